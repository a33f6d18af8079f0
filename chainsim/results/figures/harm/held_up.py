"""Finds the largest value that the faults held up at any one moment.

A payment is *held up* from the time at which it settles in the run without faults, until it settles
in the run with them (perhaps never). Deadlines play no part in this.

A wait only begins to count once it exceeds the normal tolerance, or ``calendar.held_up_after`` if
that is longer. So a payment that joins a backlog just before it drains doesn't add to the peak.
Waits that arise only because the simulator sends transactions in order don't count (``turns``).

Amounts are compared within each *business*: an auction or offer, a coupon or redemption, or else a
single settlement. So a bid that wins in place of another makes up for it, but a payment that
settles early doesn't make up for an unrelated one that waits. Coupons and redemptions count only as
far as they are owed; nothing is owed on bonds that the faults left unsold. The same goes for the
debts of contracts. What a contract's call moves without the faults waits until the call executes.
If it then moves other amounts, that is a gain or a loss, and no delay.

A row's ``Comparison`` describes the same settlement in the run without faults. ``minor`` is an
amount in minor units, such as cents, and a ``unit`` is the currency or asset in which amounts are
added up.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain, count
from math import lcm
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.comparison.harm import business_key
from chainsim.results.figures.harm.turns import Senders, Turns, senders_of
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.totals import HoldUp, LongerWaits
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.spans import NEVER_US
from scenarios.schema import Calendar
from scenarios.values.units import CLOCK_DAY_US

BRIEF_US: Final = 60_000_000
"""A hold-up is brief if all its waits are shorter than this, on the market's clock."""

FAR_LONGER: Final = 3
"""A wait outside the peak is reported if it is this many times the longest wait at the peak."""

_Flow = list[tuple[int, int, int, Senders]]
"""(time, amount, ``HeldAmount.intended_us``, senders) of each settlement of one business in one
asset."""


class HeldAmount(NamedTuple):
    """An amount that was held up from ``from_us`` until just before ``until_us``."""

    from_us: int
    until_us: int
    asset: str
    minor: int
    intended_us: int = NEVER_US
    """A time on the day on which the amount was meant to settle. Even without the faults, it may
    settle later."""
    senders: Senders = ()
    """The senders of the settlement that ended the wait. In a sale, that may be another bid."""
    changes_cash_supply: bool = False

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us


class _SupplyChange(NamedTuple):
    """The key of a business that issues or withdraws cash."""

    business: Hashable


class HoldUpRule:
    """Decides which waits count as held up. Full runs and the stress test's faster estimates share
    this rule."""

    def __init__(self, calendar: Calendar, tolerance_us: int) -> None:
        """``tolerance_us`` is the longest wait that is normal."""
        stated_us = (calendar.held_up_after or 0) * calendar.day // CLOCK_DAY_US
        self.after_us: Final = max(tolerance_us, stated_us)
        """The time for which value must have waited before it counts."""
        self.brief_us: Final = BRIEF_US * calendar.day // CLOCK_DAY_US

    def counts(self, from_us: int, until_us: int) -> bool:
        """Whether a wait is long enough to count at any moment."""
        return until_us - from_us > self.after_us

    def peak(self, waits: Iterable[tuple[int, int, int]]) -> tuple[int, int]:
        """The most value that is held up at one moment, and the first such moment. Each wait is
        given as (start, end, value)."""
        changes = Counter[int]()
        for from_us, until_us, value in waits:
            if self.counts(from_us, until_us):
                changes[from_us + self.after_us] += value
                changes[until_us] -= value
        waiting = peak = peak_us = 0
        for at_us in sorted(changes):
            waiting += changes[at_us]
            if waiting > peak:
                peak = waiting
                peak_us = at_us
        return peak, peak_us


class DayValues:
    """The value that was to settle on each day of a run, whether or not it did."""

    def __init__(self, table: SettlementTable, valuation: Valuation) -> None:
        self.day_of: Final = table.clock.day_number
        self._valuation: Final = valuation
        self._values: Final = defaultdict[tuple[int, str], Counter[str]](Counter)
        for row in table.rows:
            day = table.day_of(row)
            if day is None or row.is_void or row.is_routine_refund or row.changes_cash_supply:
                continue
            for account in row.amounts:
                for asset, minor in row.by_asset(account, row.value(account), valuation):
                    self._values[day, valuation.unit_of(asset)][asset] += minor or 0

    def at(self, at_us: int, unit: str) -> int:
        """The value of the day that contains ``at_us``."""
        return round(self._valuation.total(self._values[self.day_of(at_us), unit]))


def hold_ups(
    table: SettlementTable,
    days: DayValues,
    valuation: Valuation,
    turns: Turns,
    calendar: Calendar,
    more: Iterable[HeldAmount] = (),
) -> tuple[HoldUp, ...]:
    """The hold-up in the home currency, and in each other affected asset that has no rate to it.

    ``table`` must have been joined with that of the run without faults, from which ``days`` comes.
    ``more`` has the waits of payments that the table lacks.
    """
    rule = HoldUpRule(calendar, table.normal_wait.longest_us)
    waits = defaultdict[str, list[HeldAmount]](list, {valuation.home: []})
    for wait in chain(more, _waits_in(table, valuation)):
        period = wait.from_us, wait.until_us
        if rule.counts(*period) and not turns.explain(*period, wait.senders):
            waits[valuation.unit_of(wait.asset)].append(wait)
    return tuple(
        _hold_up(unit, waits[unit], days, valuation, rule) for unit in valuation.ordered(waits)
    )


def _waits_in(table: SettlementTable, valuation: Valuation) -> Iterator[HeldAmount]:
    """Yield the waits of a table's rows, however short they are."""
    expected, actual = _flows(table, valuation)
    debts = _debts(table)
    for (business, asset), flow in expected.items():
        owed = _cap_flow(flow, debts[business]) if business in debts else flow
        for wait in _match_waits(asset, owed, actual.get((business, asset), [])):
            is_supply = isinstance(business, _SupplyChange)
            yield wait._replace(changes_cash_supply=True) if is_supply else wait


def _debts(table: SettlementTable) -> dict[Hashable, int]:
    """The amount owed on each coupon, redemption and debt, as a cap on what can be held up.

    Rows that end the same way in both runs are not counted, since ``_flows`` omits them too. A
    coupon or redemption with an unknown amount gets no cap.
    """
    debts: dict[Hashable, int] = {}
    unknown = set()
    for row in table.rows:
        if row.kind not in ("coupon", "redemption", "debt"):
            continue
        business = business_key(row, 0)
        debts.setdefault(business, 0)
        if not row.is_owed or (row.kind == "debt" and row.is_void):
            continue
        for account, minor in row.amounts.items():
            comparison = row.comparisons.get(account)
            if minor is None:
                unknown.add(business)
            elif row.settled_us is not None:
                debts[business] += minor if comparison else 0
            elif not (comparison and comparison.outcome in FAILURES):
                debts[business] += minor
    return {business: minor for business, minor in debts.items() if business not in unknown}


def _cap_flow(flow: _Flow, limit: int) -> _Flow:
    """The earliest settlements of a flow, up to a total of ``limit``."""
    capped = []
    for at_us, minor, intended_us, senders in sorted(flow):
        capped.append((at_us, min(minor, limit), intended_us, senders))
        limit = max(0, limit - minor)
    return capped


def _flows(
    table: SettlementTable, valuation: Valuation
) -> tuple[dict[tuple[Hashable, str], _Flow], ...]:
    """The settled flows of each (business, asset), first without the faults and then with them.
    Rows without a comparison are alike in both runs, and so cancel out."""
    expected = defaultdict[tuple[Hashable, str], _Flow](list)
    actual = defaultdict[tuple[Hashable, str], _Flow](list)
    positions = count()
    for row in table.rows:
        if row.is_routine_refund:
            continue
        executed_us = _call_executed_us(row) if row.is_of_contract else None
        for account, comparison in row.comparisons.items():
            business = business_key(row, next(positions))
            if row.changes_cash_supply:
                business = _SupplyChange(business)
            plan = table.intended_us(row), senders_of(table, row, account)
            if comparison.settled_us is not None:
                for asset, minor in row.by_asset(account, comparison.value, valuation):
                    expected[business, asset].append((comparison.settled_us, minor or 0, *plan))
                    if executed_us is not None:
                        actual[business, asset].append((executed_us, minor or 0, *plan))
            if row.settled_us is not None and executed_us is None:
                for asset, minor in row.by_asset(account, row.value(account), valuation):
                    actual[business, asset].append((row.settled_us, minor or 0, *plan))
    return expected, actual


def _call_executed_us(row: Movement) -> int | None:
    """When the call of a contract's payment or trade succeeded; None if it has not."""
    call = row.plan.origin
    if row.kind == "debt" or call is None or not call.succeeded:
        return None
    return row.settled_us or call.executed_us


def _match_waits(asset: str, expected: _Flow, actual: _Flow) -> Iterator[HeldAmount]:
    """Yields the waits of one business by matching its expected amounts with its settled ones,
    oldest first. What never settled waits until ``NEVER_US``."""
    arrivals = iter(sorted(actual))
    arrived_us = available = 0
    senders: Senders = ()
    for expected_us, amount, intended_us, _ in sorted(expected):
        missing = amount
        while missing > 0:
            if not available:
                arrived_us, available, _, senders = next(
                    arrivals, (NEVER_US, missing, NEVER_US, ())
                )
            part = min(missing, available)
            if part:
                yield HeldAmount(expected_us, arrived_us, asset, part, intended_us, senders)
            missing -= part
            available -= part


def _hold_up(
    unit: str, waits: Sequence[HeldAmount], days: DayValues, valuation: Valuation, rule: HoldUpRule
) -> HoldUp:
    """Sum up the waits in one unit: the peak, and what is known of the waits at that moment."""
    if not waits:
        return HoldUp(asset=unit)
    peak_us = _peak_us(waits, valuation, rule)
    at_peak = [wait for wait in waits if wait.from_us + rule.after_us <= peak_us < wait.until_us]
    endless = [wait for wait in at_peak if wait.until_us == NEVER_US]
    settled = [wait for wait in at_peak if wait.until_us != NEVER_US]
    peak_day = days.day_of(peak_us)
    carried = [
        wait for wait in at_peak if days.day_of(min(wait.from_us, wait.intended_us)) != peak_day
    ]
    # A day's value leaves out changes of the cash supply, but must cover what is held up.
    of_supply = [wait for wait in at_peak if wait.changes_cash_supply and wait not in carried]
    hold_up = HoldUp(
        asset=unit,
        value_held_up=_value(at_peak, valuation),
        peak_us=peak_us,
        duration_us=max((wait.length_us for wait in settled), default=0),
        mean_wait_us=_mean_wait_us(settled, valuation),
        never_settled=_value(endless, valuation),
        day_value=days.at(peak_us, unit) + _value(of_supply, valuation),
        carried_over=_value(carried, valuation) or UNSET,
    )
    if any(wait.asset != unit for wait in at_peak):
        hold_up = replace(hold_up, converted_from=dict(sorted(_amounts(at_peak).items())))
    # Test all waits, not only those at the peak: a smaller amount may have waited for hours.
    if all(wait.length_us < rule.brief_us for wait in waits):
        return replace(hold_up, is_brief=True)
    long_us = max(FAR_LONGER * hold_up.duration_us, rule.brief_us)
    ended = (wait for wait in waits if wait.until_us != NEVER_US)
    longer = [wait for wait in ended if wait.length_us >= long_us]
    if settled and longer:
        longest_us = max(wait.length_us for wait in longer)
        is_converted = any(wait.asset != unit for wait in longer) or UNSET
        return replace(
            hold_up, longer=LongerWaits(_value(longer, valuation), longest_us, is_converted)
        )
    return hold_up


def _peak_us(waits: Sequence[HeldAmount], valuation: Valuation, rule: HoldUpRule) -> int:
    """The first moment at which the most value waits."""
    # Scale the exchange rates to integers, which stay exact and add much faster than fractions.
    rates = {asset: valuation.worth(1, asset) for asset in {wait.asset for wait in waits}}
    scale = lcm(*(rate.denominator for rate in rates.values()))
    weights = {asset: int(rate * scale) for asset, rate in rates.items()}
    _, peak_us = rule.peak(
        (wait.from_us, wait.until_us, wait.minor * weights[wait.asset]) for wait in waits
    )
    return peak_us


def _mean_wait_us(waits: Sequence[HeldAmount], valuation: Valuation) -> int:
    """The mean length of these waits, weighted by value; 0 if there are none."""
    weighted = Counter[str]()
    for wait in waits:
        weighted[wait.asset] += wait.minor * wait.length_us
    return round(valuation.total(weighted) / valuation.total(_amounts(waits))) if waits else 0


def _value(waits: Iterable[HeldAmount], valuation: Valuation) -> int:
    return round(valuation.total(_amounts(waits)))


def _amounts(waits: Iterable[HeldAmount]) -> Counter[str]:
    amounts = Counter[str]()
    for wait in waits:
        amounts[wait.asset] += wait.minor
    return amounts
