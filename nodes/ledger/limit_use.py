"""Reports how much of each limit on a security's holders is used, and when an investor may sell.

A series (a security) may limit the share held abroad, one investor's share and the number of
investors, and may set a holding period. Fields that end in ``_e4`` are percentages times 10,000.

The ledger refuses only transfers that make an excess worse. So a series can be above a limit, for
example after the limit was lowered. The state doesn't say why, so the reasons for an excess are
found by replaying the series' postings (its changes of balances).
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Final, Literal, NamedTuple, Protocol

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Parts, ReadKey, Value
from nodes.ledger.store.tally import running_lockups
from nodes.ledger.succession import first_state, opening_balances
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import (
    LIMITS,
    UNKNOWN_COUNTRY,
    Account,
    LimitName,
    Lockup,
    Party,
    Series,
)

ExcessReason = Literal[
    "opening-balances", "lowered-limit", "seizure", "buy-back", "redemption", "incomplete-sale"
]
"""A cause of an exceeded limit. ``lowered-limit`` includes a newly set limit. A sale is incomplete
if allotments that counted towards the total have lapsed, or have not settled yet."""

_MEASURED: Final = ("max_abroad_e4", "max_share_e4", "max_investors")
"""The limits that can be exceeded, and that ``_Holdings`` therefore measures."""
_REASONS: Final[dict[str, ExcessReason]] = {
    "SERIES_RESTRICT": "lowered-limit",
    "FORCED_TRANSFER": "seizure",
    "SECURITIES_CANCEL": "buy-back",
    "REDEEM": "redemption",
    "PAY_DUE": "redemption",
    "COMMODITY_REDEEM": "redemption",
    "AUCTION_SETTLE": "incomplete-sale",
    "OFFER_SETTLE": "incomplete-sale",
}
"""The transaction types that can take a series above a limit, with the reason that each gives. An
offer that reduces the supply counts as a buy-back instead."""
TRACED_TYPES: Final = ("SERIES_DEFINE", *_REASONS)
"""The transaction types that a ``History`` must identify; of others it needs only the postings."""


# ``A`` is the type in which an output gives amounts.
class HolderLimit[A](msgspec.Struct, frozen=True, kw_only=True):
    """One limit of a series with its use."""

    series: str
    """The series' id."""
    name: LimitName
    """The name of the limit, such as ``max_abroad``."""
    limit: Decimal
    """A percentage of the outstanding amount, a number of investors, or a number of days."""
    used: Decimal | None = None
    """In the unit of ``limit``; None for ``hold_days``. It has two decimals, or as many as show
    whether it is above the limit."""
    held: A | None = None
    """The amount that is held abroad, by the largest investor, or within holding periods."""
    headroom: A | int | None = None
    """The further amount, in whole denominations, or number of investors that fits."""
    is_above: bool = False
    """Whether the limit is exceeded."""
    reasons: tuple[ExcessReason, ...] = ()
    """What has raised the excess since the limit was last kept: ``opening-balances``,
    ``lowered-limit``, ``seizure``, ``buy-back``, ``redemption`` or ``incomplete-sale`` (allotments
    that did not settle). Empty if that is unknown, as when a folder lacks the blocks."""
    investor: str | None = None
    """For ``max_share``: the largest investor."""
    unknown_country: A | None = None
    """For ``max_abroad``: the part of ``held`` whose owners have no country."""


class Accepted(NamedTuple):
    """An accepted transaction or an action of the ledger, as a step of a chain's history."""

    type: str
    body: tx.Body | None
    postings: Sequence[Posting]


History = Callable[[str], Iterable[Accepted]]
"""Takes the id of a series, and yields at least the steps that concern it, in their order."""


class _Holdings:
    """The limits of one series, and the minor units that each owner holds of it."""

    def __init__(self, series: Series, owner_of: Callable[[str], Party]) -> None:
        self.series: Final = series
        self.limits = series.rules.limits
        self.owner_of: Final = owner_of
        self.by_owner: Final = Counter[Party]()

    def uses(self, field: str) -> list[int]:
        """The figures that a limit applies to: one per investor, or one for the whole series."""
        if field == "max_abroad_e4":
            home = self.owner_of(self.series.issuer_account).country
            return [sum(held for owner, held in self.by_owner.items() if owner.country != home)]
        amounts = list(self.investors().values())
        return amounts if field == "max_share_e4" else [len(amounts)]

    def investors(self) -> dict[str, int]:
        holdings = self.by_owner.items()
        return {owner.id: held for owner, held in holdings if held and owner.role == "investor"}

    def allowed(self, field: str) -> int:
        """The largest figure within a limit."""
        if field == "max_investors":
            return self.limits[field]
        return self.by_owner.total() * self.limits[field] // PER_100_E4

    def excesses(self) -> Counter[str]:
        """By how much each limit is exceeded. Limits that are kept are left out."""
        excesses = Counter[str]()
        for field in self.limits.keys() & _MEASURED:
            allowed = self.allowed(field)
            excesses[field] = sum(max(0, used - allowed) for used in self.uses(field))
        return +excesses  # unary plus drops the zero counts


def limits_of[A](
    series: Series,
    genesis: Genesis,
    parties: Mapping[str, Party],
    accounts: Mapping[str, Account],
    balances: Iterable[tuple[str, int]],
    amount: Callable[[int, str], A],
    history: History | None = None,
    locked: int = 0,
) -> tuple[HolderLimit[A], ...]:
    """Measure each limit of a series. ``balances`` are (account, minor units), and ``locked`` is
    the total within holding periods. ``amount`` converts (minor units, asset) for the output."""

    def owner_of(account: str) -> Party:
        if account not in accounts:  # A broken ledger may post to an account that nobody opened.
            return Party(id=account, role="investor", public_key=b"", country=UNKNOWN_COUNTRY)
        return parties[accounts[account].owner]

    holdings = _Holdings(series, owner_of)
    for account, minor in balances:
        holdings.by_owner[owner_of(account)] += minor
    reasons: Mapping[str, Sequence[ExcessReason]] = {}
    if history and holdings.excesses():
        reasons = _excess_reasons(holdings, genesis, history(series.id))
    limits = []
    for field in holdings.limits:
        limit = _measure_limit(holdings, field, lambda minor: amount(minor, series.id), locked)
        if limit.is_above:
            limit = replace(limit, reasons=tuple(dict.fromkeys(reasons.get(field, ()))))
        limits.append(limit)
    return tuple(limits)


class StateReader(Protocol):
    """A live ledger, or the stored state of one."""

    @property
    def genesis(self) -> Genesis: ...
    def get(self, *key: *ReadKey[Value, *Parts]) -> Value | None: ...


def sale_dates(state: StateReader, investor: str, series: str, held: int) -> tuple[Lockup, ...]:
    """The parts of a holding that the investor may not sell yet, each with the first day on which
    it may, earliest first. ``held`` is its total in all accounts; the rest of that is unlocked."""
    day = state.get(*kinds.DAY)
    today = state.genesis.first_business_day if day is None else day.date
    # After a seizure or a buy-back, less may be held than was received. What is left counts as
    # the most recently received, and so stays locked the longest.
    parts: list[Lockup] = []
    for end, received in reversed(running_lockups(state.get(kinds.LOCKS, investor, series), today)):
        if locked := min(received, held):
            parts.insert(0, (end, locked))
            held -= locked
    return tuple(parts)


def stated_limit(field: str, value: int) -> Decimal:
    """The value of a field of ``Rules`` in percent, investors or days."""
    return Decimal(value) / 10_000 if LIMITS[field].unit == "percent" else Decimal(value)


def _measure_limit[A](
    holdings: _Holdings, field: str, amount: Callable[[int], A], locked: int
) -> HolderLimit[A]:
    """Measure the use of the limit ``field``, without the reasons for any excess."""
    stated = stated_limit(field, holdings.limits[field])
    limit: HolderLimit[A] = HolderLimit(
        series=holdings.series.id, name=LIMITS[field].name, limit=stated
    )
    if field == "hold_days":
        return replace(limit, held=amount(locked))
    if field not in _MEASURED:
        return limit
    used, allowed = max(holdings.uses(field), default=0), holdings.allowed(field)
    headroom = max(0, allowed - used)
    limit = replace(limit, is_above=used > allowed)
    if field == "max_investors":
        return replace(limit, used=Decimal(used), headroom=headroom)
    headroom -= headroom % holdings.series.denomination
    exact = Decimal(100 * used) / max(1, holdings.by_owner.total())
    # Rounding must not take the figure to the other side of its limit.
    decimals = 2
    while (round(exact, decimals) > stated) != (exact > stated):
        decimals += 2
    percent = round(exact, decimals)
    limit = replace(limit, used=percent, held=amount(used), headroom=amount(headroom))
    if field == "max_share_e4":
        largest = (id_ for id_, held in holdings.investors().items() if held == used)
        return replace(limit, investor=min(largest, default=None))
    owners = holdings.by_owner.items()
    unknown = sum(held for owner, held in owners if owner.country == UNKNOWN_COUNTRY)
    return replace(limit, unknown_country=amount(unknown))


def _excess_reasons(
    final: _Holdings, genesis: Genesis, history: Iterable[Accepted]
) -> Mapping[str, Sequence[ExcessReason]]:
    """For each limit, the events that have raised its excess since it was last complied with."""
    id_, holdings = final.series.id, _Holdings(final.series, final.owner_of)
    opening = first_state(genesis).values.get((kinds.SERIES, id_))
    holdings.limits = opening.rules.limits if opening else {}
    for (account, asset, _), minor in opening_balances(genesis).items():
        if asset == id_:
            holdings.by_owner[holdings.owner_of(account)] += minor
    reasons = defaultdict[str, list[ExcessReason]](list)
    for field in holdings.excesses():
        reasons[field].append("opening-balances")
    for step in history:
        changes = Counter[Party]()
        for posting in step.postings:
            if posting.asset == id_:
                changes[holdings.owner_of(posting.account)] += posting.delta
        limits = _limits_after(step.body, id_, holdings.limits)
        # Measuring scans all owners, so it is left to the few steps that can raise an excess.
        may_raise = step.type in _REASONS and (any(changes.values()) or limits != holdings.limits)
        before = holdings.excesses() if may_raise else Counter[str]()
        holdings.by_owner.update(changes)
        holdings.limits = limits
        if not may_raise:
            continue
        is_buy_back = step.type == "OFFER_SETTLE" and changes.total() < 0
        for field in holdings.excesses() - before:
            if field not in before:  # The excess is new, so the earlier reasons no longer apply.
                reasons[field].clear()
            reasons[field].append("buy-back" if is_buy_back else _REASONS[step.type])
    # A copy of the chain may lack blocks, and with them the true reason.
    is_complete = holdings.by_owner == final.by_owner and holdings.limits == final.limits
    return reasons if is_complete else {}


def _limits_after(body: tx.Body | None, series: str, limits: dict[str, int]) -> dict[str, int]:
    if isinstance(body, tx.SeriesDefine) and body.id == series:
        return body.rules.limits
    if not isinstance(body, tx.SeriesRestrict) or body.series != series:
        return limits
    return {field: value for field, value in (limits | body.changes).items() if value is not None}
