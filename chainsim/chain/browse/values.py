"""The types that the lookups in a stored chain return: blocks, transactions, accounts and assets.

``chainsim show FOLDER --json`` prints their fields, so these must stay stable. Hashes are
hexadecimal, and times are microseconds from the start. None means unknown.

A *screen* is a value's printed form. A transaction's *line* is a sentence on what it does, and its
*life* is its timeline. A *series* is one bond or commodity token.
"""

# The values of statements are imported from here too.
# mypy: implicit-reexport

import datetime
from collections.abc import Callable, Iterator
from typing import Any, Final, Literal

import msgspec

from chainsim.chain.browse.layout import Screen, notebook_html, text_lines
from chainsim.chain.browse.statement_values import Amount, Statement, StatementDebt
from chainsim.chain.browse.token_values import TokenValue
from chainsim.chain.browse.trades import TradedPrices
from chainsim.results.values.reserves import Backing
from chainsim.support.text.hints import HasNoTruthValue
from consensus.support.decimals import standard_context
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.outcomes.custody import Custody
from nodes.ledger.values.row_keys import RowKey

ROWS: Final = 20
"""The number of rows to which a screen cuts a long list."""
_REMEDY: Final = "the attributes have all"
"""Completes the sentence "12 more are not shown; ..." under a table that was cut."""

Outcome = Literal[
    "settled",
    "accepted",
    "waiting",
    "refused",
    "repeated",
    "expired",
    "cancelled",
    "lapsed",
    "unfilled",
    "unordered",
    "unknown",
]
"""The state of a transaction after the last block.

- ``settled``: The payment, trade, bid or order has moved value. A bid or an order may be filled
  only in part; ``reason`` says what it got.
- ``accepted``: Any other transaction has the code ``OK``.
- ``waiting``: It was accepted, and has not settled yet.
- ``refused``, ``repeated``: The ledger refused it, or had already executed its reference.
- ``expired``, ``cancelled``: It ended without settling.
- ``unfilled``, ``lapsed``: A bid or an order was allotted nothing, or its allotment could not
  settle.
- ``unordered``: The request is in no stored block. One that was never sent is called
  ``bank-a#unsent-1``.
- ``unknown``: It may have ended in a block that the folder lacks.
"""


class Shown(msgspec.Struct, frozen=True, dict=True, tag_field="kind", tag=str.lower):
    """A value that prints as its screen."""

    notes: tuple[str, ...]
    """Caveats on the value, such as the branch of a fork that it belongs to."""

    def draw_with(self, draw: Callable[[Shown, int | None], Screen]) -> None:
        """Set the function behind ``screen``, which needs the chain's calendar and names."""
        self.__dict__["_draw"] = draw

    def screen(self, limit: int | None = ROWS) -> Screen:
        """The value in words, with about ``limit`` rows of each list, or with all."""
        if "_draw" not in self.__dict__:  # a copy has only the fields
            return Screen(super().__repr__(), ())
        with standard_context():  # A user's program may print the value.
            screen: Screen = self.__dict__["_draw"](self, limit)
        return screen

    def __repr__(self) -> str:
        return "\n".join(line for line, _ in text_lines(self.screen(), 80, _REMEDY))

    def _repr_html_(self) -> str:
        return notebook_html(self.screen(), _REMEDY)


class _HasOutcome(HasNoTruthValue):
    __slots__ = ()
    _WHAT_TO_TEST = "`.outcome`, or `.code` for whether the ledger accepted it"


class ShownEntry(msgspec.Struct, _HasOutcome, frozen=True, kw_only=True):
    """A transaction, an action of the ledger itself, or a request that reached no block."""

    id: str
    """The name that opens it: ``SENDER#NUMBER``, or else ``HEIGHT.POSITION``."""
    sender: str
    """The party that sent it."""
    type: str
    """The transaction type."""
    line: str
    """The request in business terms."""
    outcome: Outcome
    """Its state after the last block."""
    code: str = ""
    """The receipt's code. OK means that the ledger accepted it, and not that it was paid."""
    reason: str = ""
    """Why it has this outcome, in words. At a limit on holders, it gives the limit and the amount
    that would have fitted, if the sender may know that."""
    hash: str | None = None
    """The request's hash; an action of the ledger has none."""
    height: int | None = None
    """The height of its block."""
    position: int | None = None
    """Its position in that block."""
    time_us: int | None = None
    """The time of its block."""
    wait_us: int | None = None
    """The time from its start until its client had a result, or until the run's end."""
    queued_us: int | None = None
    """The time that it then spent in the ledger's queue, at most until the end of the run."""


class Posting(msgspec.Struct, frozen=True):
    """A change of the free, reserved, frozen or pledged part of a balance."""

    account: str
    partition: str
    change: Amount


class Event(msgspec.Struct, frozen=True):
    """A moment in a transaction's life."""

    at_us: int | None
    kind: str
    text: str
    see: str = ""
    """The name of the block or transaction in which it happened, if any."""


class Transaction(Shown, _HasOutcome, frozen=True, kw_only=True):
    """A transaction in full: the fields of its ``ShownEntry``, its postings and its life."""

    id: str
    sender: str
    type: str
    line: str
    outcome: Outcome
    code: str
    reason: str
    hash: str | None
    height: int | None
    position: int | None
    time_us: int | None
    wait_us: int | None
    queued_us: int | None
    references: tuple[str, ...] = ()
    cosigners: tuple[str, ...] = ()
    body: dict[str, Any] | None = None
    postings: tuple[Posting, ...] = ()
    """The postings of its own receipt. A later settlement has its own, and ``life`` names it."""
    waits_us: dict[str, int] = {}
    """The parts of ``wait_us``, named like the columns of the table ``requests``."""
    life: tuple[Event, ...] = ()
    held: str = ""
    """A phrase on the step or absent party that it waited for; empty if none is on record."""


class Block(Shown, frozen=True, kw_only=True):
    """A block's header, its signers, and its receipts in the order of execution."""

    height: int
    hash: str
    parent: str
    time_us: int
    proposed_us: int | None
    """The time in its proposal. An empty block's own time is that of its parent."""
    epoch: int
    view: int
    batch_digest: str
    transactions_root: str
    receipts_root: str
    state_root: str
    proposer: str | None
    signers: tuple[str, ...]
    validators: tuple[str, ...]
    transactions: tuple[ShownEntry, ...]
    actions: tuple[ShownEntry, ...]
    """The ledger's own actions, such as settling queued payments."""


class BlockLine(msgspec.Struct, frozen=True):
    """A block in a list."""

    height: int
    hash: str
    time_us: int
    epoch: int
    view: int
    transaction_count: int


class LeaderChange(msgspec.Struct, frozen=True):
    """A change of view, or of leader with a new epoch, just before the block at ``height``."""

    height: int
    view: int
    leader: str | None
    cause: str


class Blocks(Shown, frozen=True, kw_only=True):
    """A chain's blocks, or a range of them. It can be used like the tuple ``blocks``."""

    blocks: tuple[BlockLine, ...]
    leader_changes: tuple[LeaderChange, ...]

    def __len__(self) -> int:
        return len(self.blocks)

    def __iter__(self) -> Iterator[BlockLine]:
        return iter(self.blocks)

    def __getitem__(self, index: int) -> BlockLine:
        return self.blocks[index]


class Transactions(Shown, frozen=True, kw_only=True):
    """The transactions that a name such as ``refused`` or ``slowest`` selects."""

    name: str
    transactions: tuple[ShownEntry, ...]


class Holding(msgspec.Struct, frozen=True):
    """An account's balance of one asset after the last block."""

    account: str
    owner: str | None
    balance: Amount
    partitions: dict[str, Amount]
    country: str | None = None
    """The owner's country, if it is known."""


class CustomerHolding(Holding, frozen=True, kw_only=True):
    """An investor's holding at a custodian."""

    is_frozen: bool
    """Whether an order freezes its whole account or its owner, which no partition shows."""


class Sellable(msgspec.Struct, frozen=True):
    """A part of an investor's holding of a series that has a holding period."""

    amount: Amount
    first_day: datetime.date | None
    """The first day on which it may be sold; None if no holding period binds it."""


class Account(Shown, frozen=True, kw_only=True):
    """The statements of an account, or of all accounts of a party."""

    id: str
    """The id of the account or party."""
    owner: str | None
    """The party that owns the account."""
    name: str
    """The owner's full name, if it has one."""
    statements: tuple[Statement, ...]
    """A statement for each asset in each account."""
    transactions: tuple[ShownEntry, ...]
    """For a party, everything that it sent."""
    licence: str | None = None
    """The state of the owner's licence, if it is an exchange."""
    custody: Custody[Amount] | None = None
    """For an exchange, or a bank that keeps anything for investors: the totals."""
    customer_holdings: tuple[CustomerHolding, ...] = ()
    """The holdings that ``custody`` adds up. In each, ``is_frozen`` marks a freeze of the whole
    account or party."""
    sellable: tuple[Sellable, ...] = ()
    """For an investor: the holdings of all its accounts in series with a holding period. Each
    ``amount`` has the ``first_day`` on which it may be sold; None means now."""
    country: str | None = None
    """The owner's country, if it is known."""
    values: tuple[TokenValue, ...] = ()
    """The market value of each token that its statements close with; empty if blocks are
    missing."""


class Uncovered(msgspec.Struct, frozen=True):
    """An account's share of a vault's shortfall, in proportion to its holding."""

    account: str
    owner: str | None
    amount: Amount
    value: Amount | None
    """In the home currency, at the ledger's latest price; None if it has no price."""


class Asset(Shown, frozen=True, kw_only=True):
    """A currency or a series, with its holders from the largest down."""

    id: str
    terms: dict[str, Any]
    """The fields of a series, with its conventions as ``terms``; empty for a currency."""
    supply: Amount
    holders: tuple[Holding, ...]
    reserves: Amount | None = None
    """A commodity's unencumbered stock by its vault's last count, less later redemptions."""
    attested: datetime.date | None = None
    """The business date on which the ledger got the vault's last statement."""
    redeemed: bool | None = None
    """Whether debt has been repaid at maturity."""
    limits: tuple[HolderLimit[Amount], ...] = ()
    backing: Backing[Amount] | None = None
    """A commodity's ``stock`` as the ledger records it, the quantities ``outstanding`` and
    ``missing``, and the share ``backed_ppm``."""
    refused_backing: Backing[Amount] | None = None
    """The same by the vault's last attestation, if the ledger refused that as too small."""
    is_halted: bool = False
    """Whether an authority has halted the series."""
    overdrawn: Amount | None = None
    """The quantity that was redeemed beyond the vault's last count, before its report arrived."""
    stops_redemptions: bool = False
    """Whether the halt also stops redemptions from the vault."""
    uncovered: tuple[Uncovered, ...] = ()
    """During a shortfall, the share of each of the ``holders``. The amounts add up to what the
    vault's last stated stock leaves missing, even if the ledger refused that statement."""
    priced_on: datetime.date | None = None
    """The date of the price at which ``uncovered`` is valued."""
    value: TokenValue | None = None
    """A series' price, its yield and the market value of its ``supply``."""
    traded: tuple[TradedPrices, ...] = ()
    """The prices of a series' trades in each currency, beginning with that of the last trade."""


class ContractRow(msgspec.Struct, frozen=True):
    """A row of a contract's table. Its ``value`` is as JSON has it, so a decimal is a string."""

    key: RowKey
    value: Any


class ContractHold(msgspec.Struct, frozen=True):
    """Cash or securities that a contract has reserved in a party's account, so that the party can't
    spend them. ``amount`` is the part that the contract has not yet paid out or released."""

    number: int
    account: str
    amount: Amount


class MethodCalls(msgspec.Struct, frozen=True):
    """The calls of one method of a contract. ``refused`` has their number for each code."""

    method: str
    accepted: int
    refused: dict[str, int]


class Contract(Shown, frozen=True, kw_only=True):
    """A user's contract after the last block. Tables, holds and debts need the ledger's state."""

    id: str
    """Its name in the scenario."""
    code: str
    """Its class, as ``module:Class``."""
    settings: dict[str, Any]
    """The settings that the scenario states."""
    tables: dict[str, list[ContractRow]] | None
    """The rows of each table that has any, in the order of their keys."""
    holds: tuple[ContractHold, ...] | None
    """The amounts that it has reserved."""
    debts: tuple[StatementDebt, ...] | None
    """Its unpaid debts, also those written off or forgiven."""
    calls: tuple[MethodCalls, ...]
    """For each method that was called, how many calls the ledger ``accepted``, and how many it
    ``refused`` with each code."""


class Balances(Shown, frozen=True, kw_only=True):
    """All balances other than zero, after the block at ``height``."""

    height: int
    holdings: tuple[Holding, ...]


class Match(msgspec.Struct, frozen=True):
    """A name that can be opened, and what it stands for."""

    name: str
    text: str


class Matches(Shown, frozen=True, kw_only=True):
    """The things that a name may mean, or all parties or assets."""

    name: str
    matches: tuple[Match, ...]
