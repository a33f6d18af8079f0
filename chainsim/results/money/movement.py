"""The rows of the table of settlements. Amounts are minor units, times microseconds of the run."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.results.money.summary.obligations import BREACHES, Comparison, Kind, Outcome
from chainsim.results.request_log import RequestRow

EXPIRED: Final = "expired"
"""The reason for the failure of a trade or queued payment whose deadline passed on the ledger."""

_EMPTY: Final[Mapping[str, Any]] = MappingProxyType({})
"""A default that all batches share, since a run may have a million."""


class Leg(NamedTuple):
    """An amount that moves between two accounts. An empty source creates it, and an empty target
    destroys it."""

    source: str
    target: str
    asset: str
    amount: int


class Movement(msgspec.Struct, kw_only=True, gc=False):
    """Rows that differ only in one account and their amounts, such as one coupon that is owed to
    many holders. Each key of ``amounts`` is a row; most batches have one."""

    kind: Kind
    series: str
    reference: str = ""
    """The coupon's number, or the id of the auction, offer, trade or queued payment."""
    debtor: str = ""
    """The account that pays in all rows."""
    creditor: str = ""
    """The account that is paid in all rows. If this is set, ``debtor`` is not."""
    amounts: dict[str, int | None]
    """The cash, keyed by the counterparty's account; None for an amount that is not known yet."""
    currency: str
    """Empty if securities or metal move without cash."""
    quantities: Mapping[str, int] = _EMPTY
    """The amounts of the series that are delivered."""
    unit: str = ""
    """The unit of ``quantities``: the currency of their face value, or "fine ounces". In an
    exchange of two currencies it is the delivered one, and so is ``series``."""
    deliveries: Mapping[str, Leg] = _EMPTY
    """The deliveries that ``delivery`` can't derive from the accounts of the cash."""
    taxes: Mapping[str, int] = _EMPTY
    """The parts of ``amounts`` that are withheld, and go to ``tax_account``."""
    tax_account: str = ""
    cash_accounts: Mapping[str, str] = _EMPTY
    """For a coupon or redemption: the holders' accounts that are paid into another account."""
    retained: Mapping[str, int] = _EMPTY
    """For those accounts: the frozen or reserved cash that they receive themselves."""
    is_owed: bool = True
    """Whether the rows are obligations; a transfer or a bid is only requested."""
    is_binding: bool = True
    """False for an obligation that only the plan has, because the ledger never got that far."""
    is_reserved: bool = False
    """Whether the obligation is paid out of the cash that a subscription reserved."""
    is_void: bool = False
    """Whether the rows were not meant to settle, for the ``reason`` given."""
    due_date: datetime.date | None = None
    due_us: int | None = None
    """The end or the close of the due date, or an earlier deadline; None if it is not known."""
    requested_us: int | None = None
    """For a payment: when it was requested. It is due by the end of that day."""
    agreed_us: int | None = None
    """For a trade without a settlement date: when it was to be agreed. It is due on that day."""
    ended_us: int | None = None
    """When the rows settled, or ended without settlement."""
    ended_on: datetime.date | None = None
    """The ledger's business date at ``ended_us``."""
    reason: str = ""
    """Why the rows will never settle; empty if they have settled or still can."""
    refusal: str = ""
    """For rows that can still settle: the code with which an attempt to pay them was refused."""
    refusal_detail: str = ""
    """The detail of the receipt with that code."""
    outcome: Outcome = "open"
    late_us: int = 0
    """The time from the due time until settlement or, if unpaid, until the end of the run."""
    closed_us: int = 0
    """The part of ``late_us`` that falls on weekends and holidays."""
    opened_by: bytes = b""
    """The digest of the request that states the movement: a payment, a proposal or a bid."""
    origin: RequestRow | None = None
    """That request, or the planned step that would have sent it."""
    request: bytes = b""
    """The digest of the request that paid the obligation, or that put it into the queue."""
    step: int | None = None
    """The position in the plan of the step that was to settle the rows."""
    planned_us: int | None = None
    """When the scenario planned to settle the rows; None if it has no such plan."""
    delay_us: int | None = None
    """The time from the planned settlement to the actual one."""
    is_delayed: bool = False
    """Whether the rows settled by their deadline, but noticeably later than planned."""
    comparisons: Mapping[str, Comparison] = _EMPTY
    """With ``expect.beside``: the rows that differ without faults, or that are late or failed."""

    @property
    def settled_us(self) -> int | None:
        """When the value moved; None if it has not."""
        return None if self.reason else self.ended_us

    @property
    def asset(self) -> str:
        """The asset in which ``value`` counts: the currency or, without cash, the series."""
        return self.currency or self.series

    def value(self, account: str) -> int | None:
        """The gross cash of a row or, without cash, the quantity that it delivers."""
        return self.amounts[account] if self.currency else self.quantities[account]

    def value_due_to_faults(self, account: str) -> int | None:
        """The part of a row's value that fails or is late only because of the faults; None if it is
        unknown. A row that would fail without them but settles late has come to no harm."""
        other, value = self.comparisons.get(account), self.value(account)
        if other is None or other.effect == "extra" or self.outcome not in BREACHES:
            return 0
        if not other.shares(self.outcome):
            return other.value if value is None else value
        return 0 if value is None or other.value is None else max(0, value - other.value)

    def sides(self, account: str) -> tuple[str, str]:
        """(debtor, creditor) of a row. The creditor of a holding's income is its cash account."""
        if account in self.cash_accounts:
            return self.debtor, self.cash_accounts[account]
        return (account, self.creditor) if self.creditor else (self.debtor, account)

    def accounts(self, account: str) -> tuple[str, str]:
        """(source, target) of a row's value. A refund only releases the holder's own cash."""
        return (account, account) if self.kind == "refund" else self.sides(account)

    def delivery(self, account: str) -> Leg | None:
        """The securities, metal or second currency that a row moves."""
        if leg := self.deliveries.get(account):
            return leg
        if self.kind == "redemption":
            return Leg(account, "", self.series, self.amounts[account] or 0)
        if not (quantity := self.quantities.get(account)):
            return None
        if self.kind == "allotment":
            return Leg("", account, self.series, quantity)
        if self.kind == "buy-back":
            return Leg(account, "", self.series, quantity)
        return Leg(*self.sides(account), self.series, quantity)

    def legs(self, account: str) -> Iterator[Leg]:
        """Yield the cash, the delivery and the tax of a row."""
        if cash := self.amounts[account]:
            yield Leg(*self.accounts(account), self.currency, cash)
        if self.series and (delivery := self.delivery(account)):
            yield delivery
        yield from self.deductions(account)

    def deductions(self, account: str) -> Iterator[Leg]:
        """Yield the parts of a row's gross cash that don't stay in the account that is paid."""
        paid = self.cash_accounts.get(account, account)
        if tax := self.taxes.get(account):
            yield Leg(paid, self.tax_account, self.currency, tax)
        if retained := self.retained.get(account):
            yield Leg(paid, account, self.currency, retained)
