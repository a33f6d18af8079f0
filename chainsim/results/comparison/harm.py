"""Finds how much of each late or failed settlement is due to the injected faults.

It compares a run with its *baseline*, the same run without faults. Each settlement is a *row*, and
the same settlement in the baseline is its *counterpart*. Comparing single rows would overstate the
harm: if a fault makes one bank miss an auction and another bank buys the bonds instead, nothing
stays unsold.

So rows are grouped into *businesses*: a whole auction or offer, a whole coupon or redemption, the
debts that one call of a contract opened, what one call moves of an asset, or else a single row. The
harm is the amount by which a business settles less, or less on time, than in the baseline. Sales
are measured in face value, so a worse price doesn't count as harm.
"""

from collections.abc import Hashable, Iterable, Sequence
from fractions import Fraction
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.totals import Breach

SALES: Final = ("auction", "allotment", "buy-back")
"""The kinds of row that make up an auction or offer."""
_BUSINESSES: Final = {
    **dict.fromkeys(SALES, "sale"),
    **{kind: kind for kind in ("coupon", "redemption", "refund")},
}
_EXPECTED_REFUSALS: Final = ("planned-refusal", "beyond-limits", "never-agreed")
"""The ``ending.kind`` of a row that didn't settle, but whose refusal the scenario expects. Such a
row is *void*: it was not meant to settle."""


class Match(NamedTuple):
    """A row, and its counterpart in the run without faults."""

    row: Movement
    account: str
    counterpart: Movement | None


class _Shortfall:
    """The value that one business lost to the faults, and that is not yet blamed on a row."""

    def __init__(self) -> None:
        self.has_baseline = False
        self.amounts: Final[dict[Breach, int]] = {"failed": 0, "late": 0}
        """Baseline minus actual: "failed" for all that settled, "late" for what settled on time."""

    def add_baseline(self, row: Movement, account: str) -> None:
        self.has_baseline = True
        self._count(row, _size(row, account))

    def add_actual(self, row: Movement, account: str) -> None:
        self._count(row, -_size(row, account))

    def _count(self, row: Movement, size: int) -> None:
        # An open row may still settle on time, so it is no harm yet.
        if row.outcome in ("on-time", "open"):
            self.amounts["late"] += size
        if row.outcome in ("on-time", "open", "late"):
            self.amounts["failed"] += size

    def blame(self, harm: int) -> None:
        """Use up a part of the shortfall, so that no other row is blamed for it."""
        self.amounts["failed"] -= harm
        self.amounts["late"] -= harm


def harms(
    matches: Sequence[Match], unmatched: Iterable[tuple[Movement, str]]
) -> dict[int, Fraction]:
    """Returns the fraction of each late or failed row that the faults caused, by the row's position
    in ``matches``. ``unmatched`` has the (row, account) pairs that exist only in the baseline.

    Each business has a shortfall against the run without faults. Its late and failed rows are
    blamed on the faults, one after the other, until that shortfall is used up.
    """
    breaches = []
    for position, match in enumerate(matches):
        if breach := _breach(match.row):
            breaches.append((breach, match.row.is_void, position))
    # Sort failed rows before late ones, because a failed row also accounts for value that is
    # missing on time. Void rows sort after other failures, so they are blamed only for a remainder.
    breaches.sort()

    affected = {business_key(matches[position].row, position) for _, _, position in breaches}
    shortfalls = _shortfalls(affected, matches, unmatched)

    shares = {}
    for breach, _, position in breaches:
        match = matches[position]
        shares[position] = _blame(match, breach, shortfalls[business_key(match.row, position)])
    return shares


def _shortfalls(
    businesses: Iterable[Hashable],
    matches: Sequence[Match],
    unmatched: Iterable[tuple[Movement, str]],
) -> dict[Hashable, _Shortfall]:
    """The shortfall of each of these businesses, from all its rows in both runs."""
    shortfalls = {business: _Shortfall() for business in businesses}
    for row, account in unmatched:
        # Such a row has no position, so it counts only as a part of a larger business.
        if shortfall := shortfalls.get(business_key(row, -1)):
            shortfall.add_baseline(row, account)
    for position, (row, account, counterpart) in enumerate(matches):
        if shortfall := shortfalls.get(business_key(row, position)):
            shortfall.add_actual(row, account)
            if counterpart:
                shortfall.add_baseline(counterpart, account)
    return shortfalls


def _blame(match: Match, breach: Breach, shortfall: _Shortfall) -> Fraction:
    """Take one row's harm out of the shortfall of its business, and return its share of the row."""
    row, account, counterpart = match
    size = _size(row, account)
    if counterpart and row.value(account) is None:
        # The faults kept the row's amount from ever being determined, so use the baseline's.
        size = _size(counterpart, account)

    harm = size
    if counterpart and _breach(counterpart) == breach:
        # This much is late, or fails, without the faults too.
        harm -= _size(counterpart, account)

    # If the business exists only in the run with faults, there is no baseline to fall short of.
    # Its failure is then blamed on the faults in full.
    is_new_failure = breach == "failed" and not shortfall.has_baseline and not row.is_void
    if not is_new_failure:
        harm = min(harm, shortfall.amounts[breach])

    harm = max(0, harm)
    shortfall.blame(harm)
    return Fraction(harm, size)


def _breach(row: Movement) -> Breach | None:
    """Returns whether a row failed or was late; None if neither."""
    if row.outcome in FAILURES or (row.ending and row.ending.kind in _EXPECTED_REFUSALS):
        return "failed"
    return "late" if row.outcome == "late" else None


def business_key(row: Movement, position: int) -> Hashable:
    """Identifies a row's business; a row that is a business by itself goes by its ``position``."""
    if row.kind == "debt":  # The faults may change the parts in which it is paid.
        return row.kind, row.reference, row.asset, step_key(row.plan.origin)
    if row.is_declared and (step := step_key(row.plan.origin)):
        return row.kind, row.series, step  # The faults may change its number and its due date.
    if row.is_of_contract and (call := step_key(row.plan.origin)):
        return "call", row.asset, call  # The faults may change whom it pays.
    kind = _BUSINESSES.get(row.kind)
    return (kind, row.series, row.reference) if kind else position


def step_key(request: RequestRow | None) -> tuple[int, str, bytes] | None:
    """Identifies a planned step in both runs; None for any other request. Its position would not
    do, since faults can add steps."""
    step = request and request.plan
    return (step.at_us, step.party, step.operation) if step else None


def _size(row: Movement, account: str) -> int:
    """The face value of a row of a sale, and the value of any other; 1 if that is unknown."""
    is_filled = row.kind in ("allotment", "buy-back")
    return (row.goods.quantities[account] if is_filled else row.value(account)) or 1
