"""The types that make up a statement, which is the history of one asset in one account.

``chainsim show --json`` prints their fields, so these must stay stable. A *receipt* is the ledger's
result of one transaction, and may settle several *deals*, such as one for each bidder in an
auction. A balance has *partitions*: its free, reserved, frozen and pledged parts. Minor units are
those such as cents, and major units those such as dollars.
"""

import datetime
from decimal import Decimal
from typing import Literal

import msgspec

from nodes.ledger.outcomes.settled_deals import SettledKind


class Amount(msgspec.Struct, frozen=True):
    """An exact amount of an asset, in minor units and in major ones."""

    minor: int
    major: Decimal
    asset: str


class StatementLine(msgspec.Struct, frozen=True):
    """The effect of one receipt on a balance. Reserving or freezing changes only ``partitions``."""

    height: int
    time_us: int
    transaction: str
    line: str
    change: Amount
    balance: Amount
    partitions: dict[str, Amount]
    """The change of each partition."""


class DealLine(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of one deal on one balance. The lines of a deal, such as those of a trade's cash
    and securities, differ only in ``counterparty``, ``account``, ``change`` and ``balance``."""

    id: str
    """Names the deal, uniquely within the chain. A trade appears in the statements of both its
    assets, so add up only ``change``."""
    kind: SettledKind
    """``transfer``, ``payment`` (queued), ``trade``, ``allotment``, ``buy-back``, ``coupon``,
    ``redemption``, ``claim`` (a coupon that a seller passes on), ``tax`` (for the account that
    collects it), ``mint``, ``burn``, ``credit``, ``repayment``, ``seizure``, ``move`` (to another
    custodian) or ``other``."""
    date: datetime.date | None
    """The ledger's business day; None if none is known to have been open."""
    height: int
    """The height of the deal's block."""
    time_us: int
    """The time of that block."""
    transaction: str
    """The name of the transaction."""
    line: str
    """The transaction in words."""
    counterparty: str | None
    """The other party; credit has none."""
    asset: str
    """The asset of the deal: the security of a trade or a coupon, or the currency of a payment."""
    quantity: Amount | None
    """The amount of the asset that was transferred; absent for a coupon."""
    price: Decimal | None
    """``cash`` for 100 of face value, or else for one unit."""
    clean_price: Decimal | None = None
    """``price`` without accrued interest, as ``line`` gives it."""
    cash: Amount | None
    """The cash paid for the asset or as its income, with accrued interest and before ``tax``. A
    transfer has none."""
    tax: Amount | None
    """The part of ``cash`` that was withheld."""
    reference: str
    """The sender's reference, or else the id of any payment, trade, sale or official order."""
    account: str
    """The account of the statement."""
    change: Amount
    """The change of its balance."""
    balance: Amount
    """Its balance afterwards."""


class Reservation(msgspec.Struct, frozen=True):
    """An amount that an unsettled trade, an order in an offer, or a contract has reserved."""

    kind: Literal["trade", "offer", "contract"]
    reference: str
    counterparty: str | None
    amount: Amount


DebtOutcome = Literal["open", "overdue", "written-off", "forgiven"]
"""The state of an unpaid debt. An ``overdue`` one is ``unpaid`` in the table of settlements."""


class ContractDebt(msgspec.Struct, frozen=True, kw_only=True):
    """A debt that a contract has recorded. ``amount`` is the part that is still unpaid. It is due
    at the block time ``due_us``, or else by the end of the business day ``due_date``."""

    number: int
    debtor: str
    creditor: str
    amount: Amount
    due_us: int | None
    due_date: datetime.date | None
    outcome: DebtOutcome = "open"


class StatementDebt(ContractDebt, frozen=True, kw_only=True):
    """A debt that is still owed, or that its contract has ended without payment."""

    contract: str
    ended_us: int | None = None
    """The time of the block that ended it."""
    transaction: str | None = None
    """The name of the transaction that ended it."""


class Statement(msgspec.Struct, frozen=True):
    """The history of one asset in one account."""

    account: str
    """The account's id."""
    asset: str
    """The asset's id."""
    opening: Amount
    """The balance in the genesis."""
    lines: tuple[StatementLine, ...]
    """A line for each receipt, even if it only reserves or freezes."""
    closing: Amount
    """The balance after the last block."""
    partitions: dict[str, Amount]
    """The parts of the closing balance."""
    deals: tuple[DealLine, ...] = ()
    """A line for each deal that changed the balance."""
    reservations: tuple[Reservation, ...] | None = None
    """The amounts that unsettled trades, orders and contracts have reserved."""
    custodian: str | None = None
    """The firm that keeps the account. It and ``reservations`` need the ledger's state."""
    debts: tuple[StatementDebt, ...] = ()
    """The unpaid debts of contracts that the account owes or is owed. Their ``outcome`` is
    ``written-off``, ``forgiven`` or, if the state is known, ``open`` or ``overdue``."""
