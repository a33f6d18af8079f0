"""Finds the starts between those of the grid from which an outage should hold up most.

Each outage of the grid shows in which minutes the value that it held up was to settle. Together, a
target's outages so show all that depends on it during the day, and thus its busiest period. That is
only a forecast, since knock-on effects depend on the start; the outage still has to run.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate, groupby, pairwise
from statistics import median_low
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.planning.variation import Point, Row
from chainsim.stress_testing.outages.key_times import clear_of_close
from chainsim.stress_testing.outages.points import is_city, roles_of
from chainsim.stress_testing.outages.variants import MINUTE_US
from chainsim.stress_testing.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.text.moments import Clock, clock_of
from scenarios.schema import Scenario

LEADING: Final = 3
"""The number of targets whose peak is tested, besides that of the leading institution."""


class _Peak(NamedTuple):
    """A target's largest hold-up, whether tested or forecast."""

    value: int
    point: Point
    """Any outage of the target."""
    start_us: int | None
    """None if no start promises more than a tested one."""


def peak_outages(rows: Sequence[Row], scenarios: Mapping[Point, Scenario]) -> dict[Point, Scenario]:
    """The outages to add to ``rows``, which are the whole grid of one market and seed."""
    first = scenarios[rows[0].point]
    clock = clock_of(first)
    targets: dict[Point, dict[int, Row]] = {}
    for row in rows:
        start_us = scenarios[row.point].faults[0].at or 0
        targets.setdefault(roles_of(row.point).target, {})[start_us] = row
    starts_us = list(_minutes_between(sorted(next(iter(targets.values()))), clock))
    length_us = first.faults[0].for_ or 0
    minutes = length_us // MINUTE_US
    outages = {}
    for asset in Ranking(HELD_UP, rows).assets[:MAX_ASSETS]:
        peaks = [_peak(runs, asset, starts_us, minutes) for runs in targets.values()]
        peaks.sort(key=lambda peak: -peak.value)
        institutions = [peak for peak in peaks if not is_city(peak.point)]
        for _, point, best_us in (*peaks[:LEADING], *institutions[:1]):
            at_us = best_us and clear_of_close(first, best_us, length_us)
            if at_us and at_us in starts_us and (moment := clock.moment(at_us)):
                target, _, *settings = point
                moved = (target, f"faults[0].at={moment.isoformat()}", *settings)
                fault = replace(scenarios[point].faults[0], at=at_us)
                outages[moved] = replace(scenarios[point], faults=(fault,))
    return outages


def _minutes_between(starts_us: Sequence[int], clock: Clock) -> Iterator[int]:
    """Yield the untested starts, except for those in the night between two days of the grid."""
    for earlier_us, later_us in pairwise(starts_us):
        first, last = map(clock.moment, (earlier_us, later_us - MINUTE_US))
        if first and last and first.date() == last.date():
            yield from range(earlier_us + MINUTE_US, later_us, MINUTE_US)


def _peak(runs: Mapping[int, Row], asset: str, starts_us: Sequence[int], minutes: int) -> _Peak:
    """The peak of a target that has these ``runs`` by their starts, each of so many ``minutes``."""
    due = Counter[int]()
    for start_us, row in runs.items():
        for minute, value in (row.money.backlogs or {}).get(asset, {}).items():
            # A lost bid holds up a later settlement, which an outage at that time would not.
            if minute - start_us // MINUTE_US < minutes:
                due[minute] = max(due[minute], value)
    times = sorted(due)
    totals = list(accumulate((due[minute] for minute in times), initial=0))

    def forecast(start_us: int) -> int:
        first = start_us // MINUTE_US
        return totals[bisect_left(times, first + minutes)] - totals[bisect_left(times, first)]

    tested = max(row.money.amount(asset, HELD_UP) or 0 for row in runs.values())
    peak = _Peak(tested, next(iter(runs.values())).point, None)
    for value, equal_starts in groupby(starts_us, forecast):
        if value > peak.value:
            # The first and the last of them would race with a payment.
            peak = _Peak(value, peak.point, median_low(equal_starts))
    return peak
