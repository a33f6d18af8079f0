"""Computes the data for a chart of the value settled during one day, with the faults and without.

The run without faults is the *baseline*. The day shown is that on which the faults held up the most
value (the peak of a ``HoldUp``). Each curve is reduced to ``MAX_POINTS`` points.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import accumulate, pairwise
from typing import Final

from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import Curve, CurvePoint, HoldUp
from chainsim.results.values.money.valuation import Valuation
from chainsim.support.text.moments import Clock
from scenarios.values.units import HOUR_US

MAX_POINTS: Final = 80
_SAMPLES: Final = 1000
"""The number of evenly spaced times from which points are chosen: more than a chart has pixels."""


class _Settled:
    """The running total of what one run settled, in one currency or unconvertible asset."""

    def __init__(self, table: SettlementTable, unit: str, valuation: Valuation) -> None:
        self._valuation: Final = valuation
        amounts = defaultdict[str, Counter[int]](Counter)
        for row in table.rows:
            settled_us = row.settled_us
            if settled_us is None or row.kind == "refund" or row.changes_cash_supply:
                continue
            for account in row.amounts:
                for asset, minor in row.by_asset(account, row.value(account), valuation):
                    if minor and valuation.unit_of(asset) == unit:
                        amounts[asset][settled_us] += minor
        self.times_us: Final = sorted(set[int]().union(*amounts.values()))
        self._totals: Final = {
            asset: list(accumulate((by_time[at_us] for at_us in self.times_us), initial=0))
            for asset, by_time in amounts.items()
        }
        self._values: Final[dict[tuple[int, int], int]] = {}
        """The values of ranges of ``times_us``. Most samples of a curve repeat the last range."""

    def between(self, from_us: int, to_us: int) -> int:
        """The value that settled in a period, which includes both its ends."""
        first = bisect_right(self.times_us, from_us - 1)
        last = bisect_right(self.times_us, to_us)
        if (first, last) not in self._values:
            amounts = {asset: sums[last] - sums[first] for asset, sums in self._totals.items()}
            self._values[first, last] = round(self._valuation.total(amounts))
        return self._values[first, last]


def settled_value_curves(
    table: SettlementTable,
    undisturbed: SettlementTable,
    valuation: Valuation,
    clock: Clock,
    end_us: int,
) -> Iterator[Curve]:
    """Yields a curve for each of the table's ``hold_ups``, if days last 24 hours and anything
    settles. ``end_us`` is the end of the run."""
    if not clock.is_real:
        return
    for hold_up in table.hold_ups:
        actual = _Settled(table, hold_up.asset, valuation)
        baseline = _Settled(undisturbed, hold_up.asset, valuation)
        if not baseline.times_us:
            continue
        if curve := _curve(table, hold_up, actual, baseline, clock, end_us):
            yield curve


def _curve(
    table: SettlementTable,
    hold_up: HoldUp,
    actual: _Settled,
    baseline: _Settled,
    clock: Clock,
    end_us: int,
) -> Curve | None:
    day = _chosen_day(hold_up, baseline, clock)
    times_us = [at_us for at_us in (*actual.times_us, *baseline.times_us) if at_us in day]
    if not times_us:  # the peak, or all business, comes before the first day opens
        return None
    # The curve spans the opening hours, and the whole hours outside them in which value settles.
    from_us = min(times_us) - (min(times_us) - day.start) % HOUR_US
    to_us = max(times_us) - (max(times_us) - day.start) % HOUR_US + HOUR_US
    # The last of those hours ends with the run, which may have taken only seconds.
    to_us = min(to_us, max(end_us, *times_us))
    close_us = None
    if (hours := table.clock.hours) and day.start in clock.timetable:
        opening_us, close_us = hours.of_day_at(day.start)
        if min(times_us) >= opening_us:
            from_us = opening_us
        if opening_us <= max(times_us) < close_us:
            to_us = close_us
    # A flat line after the end of the run would claim that nothing settles then.
    to_us = min(to_us, day[-1], table.until_us)
    if to_us <= from_us:
        return None
    fixed_us = {from_us, to_us}
    for at_us in (hold_up.peak_us, close_us):
        if at_us is not None and from_us < at_us < to_us:
            fixed_us.add(at_us)
    spaced_us = range(from_us, to_us, (to_us - from_us) // _SAMPLES + 1)
    samples = [
        CurvePoint(at_us, actual.between(day.start, at_us), baseline.between(day.start, at_us))
        for at_us in sorted({*fixed_us, *spaced_us})
    ]
    return Curve(
        asset=hold_up.asset,
        close_us=close_us,
        has_backlog=actual.between(0, day.start - 1) < baseline.between(0, day.start - 1),
        points=_simplify_curve(samples, fixed_us),
    )


def _chosen_day(hold_up: HoldUp, baseline: _Settled, clock: Clock) -> range:
    """The time range of the day with the hold-up's peak; without a peak, of the first busiest
    day."""

    def day_at(at_us: int) -> range:
        _, start_us, length_us = clock.timetable.day_at(at_us)
        return range(start_us, start_us + length_us)

    if hold_up.peak_us is not None:
        return day_at(hold_up.peak_us)
    days: list[range] = []
    for at_us in baseline.times_us:
        if not days or at_us not in days[-1]:
            days.append(day_at(at_us))
    return max(days, key=lambda day: baseline.between(day.start, day[-1]))


def _simplify_curve(samples: Sequence[CurvePoint], fixed_us: set[int]) -> tuple[CurvePoint, ...]:
    """Reduces samples to ``MAX_POINTS`` (Ramer-Douglas-Peucker).

    Starts with those at ``fixed_us``, and repeatedly adds the sample that is farthest from the
    straight lines between the kept ones. The corners of jumps therefore come first.
    """

    @cache
    def worst(first: int, last: int) -> tuple[int, int]:
        """The largest error between two kept samples, and its index."""
        ends = samples[first], samples[last]
        return max((_error(samples[index], *ends), index) for index in range(first, last))

    kept = [index for index, sample in enumerate(samples) if sample.at_us in fixed_us]
    while len(kept) < MAX_POINTS:
        error, index = max(worst(first, last) for first, last in pairwise(kept))
        if not error:
            break
        kept = sorted([*kept, index])
    return tuple(samples[index] for index in kept)


def _error(point: CurvePoint, first: CurvePoint, last: CurvePoint) -> int:
    """The distance of a point's values from the straight lines between two others."""
    passed_us = point.at_us - first.at_us
    length_us = last.at_us - first.at_us
    settled = first.settled + (last.settled - first.settled) * passed_us // length_us
    baseline = first.baseline + (last.baseline - first.baseline) * passed_us // length_us
    return max(abs(point.settled - settled), abs(point.baseline - baseline))
