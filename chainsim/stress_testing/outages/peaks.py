"""Finds the starts between those of the grid from which an outage should do most harm.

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
from typing import Final

from msgspec.structs import replace

from chainsim.planning.variation import Point, Row
from chainsim.stress_testing.outages.key_times import clear_of_close, closes
from chainsim.stress_testing.outages.points import roles_of
from chainsim.stress_testing.outages.variants import MINUTE_US
from chainsim.stress_testing.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.text.moments import Clock, clock_of
from scenarios.schema import Scenario

LATE_STARTS: Final = 3
"""The number of large amounts that an outage tries to delay past the close. One is too few, since
an amount may have waited only as a knock-on effect of an earlier one."""

_Runs = dict[int, Row]
"""The outages of one target, by their starts."""


def peak_outages(rows: Sequence[Row], scenarios: Mapping[Point, Scenario]) -> dict[Point, Scenario]:
    """The outages to add to ``rows``, which are the whole grid of one market and seed."""
    market = scenarios[rows[0].point]
    clock = clock_of(market)
    by_target: dict[Point, _Runs] = {}
    for row in rows:
        start_us = scenarios[row.point].faults[0].at or 0
        by_target.setdefault(roles_of(row.point).target, {})[start_us] = row
    targets = list(by_target.values())
    starts_us = list(_minutes_between(sorted(targets[0]), clock))
    length_us = market.faults[0].for_ or 0
    minutes = length_us // MINUTE_US
    crossing_us = _outlasting_close(starts_us, market, by_us=0)

    chosen: list[tuple[_Runs, int]] = []
    for asset in Ranking(HELD_UP, rows).assets[:MAX_ASSETS]:
        overruns = [overrun for row in rows if (overrun := row.money.overrun(asset))]
        most_late = max((overrun.value for overrun in overruns), default=0)
        latest_us = max((overrun.late_us for overrun in overruns), default=0)
        # Every target gets its turn, because knock-on effects can multiply a modest forecast.
        for runs in targets:
            due = _due(runs, asset, minutes)
            most_held_up = max(row.money.amount(asset, HELD_UP) or 0 for row in runs.values())
            if busiest_us := _busiest_start_us(due, starts_us, minutes, most_held_up):
                chosen.append((runs, busiest_us))
            # All that an outage holds up misses the close if the outage outlasts it.
            if busiest_us := _busiest_start_us(due, crossing_us, minutes, most_late):
                chosen.append((runs, busiest_us))
        later_us = _outlasting_close(starts_us, market, by_us=latest_us)
        chosen += _before_large_amounts(targets, asset, later_us, minutes)

    outages = {}
    for runs, start_us in chosen:
        at_us = clear_of_close(market, start_us, length_us)
        if at_us in starts_us and (moment := clock.moment(at_us)):
            point = next(iter(runs.values())).point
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


def _outlasting_close(starts_us: Sequence[int], market: Scenario, *, by_us: int) -> list[int]:
    """The starts before a close whose outage ends more than ``by_us`` after it."""
    length_us = market.faults[0].for_ or 0
    return [
        start_us
        for _, close_us in closes(market)
        for start_us in starts_us
        if start_us < close_us < start_us + length_us - by_us
    ]


def _due(runs: _Runs, asset: str, minutes: int) -> Counter[int]:
    """The value that depends on a target in each minute, as its outages' ``runs`` show it."""
    due = Counter[int]()
    for start_us, row in runs.items():
        for minute, value in (row.money.backlogs or {}).get(asset, {}).items():
            # A lost bid holds up a later settlement, which an outage at that time would not.
            if minute - start_us // MINUTE_US < minutes:
                due[minute] = max(due[minute], value)
    return due


def _busiest_start_us(
    due: Counter[int], starts_us: Sequence[int], minutes: int, tested: int
) -> int | None:
    """The start of the ``minutes`` in which most is due; None unless that exceeds ``tested``."""
    times = sorted(due)
    totals = list(accumulate((due[minute] for minute in times), initial=0))

    def forecast(start_us: int) -> int:
        first = start_us // MINUTE_US
        return totals[bisect_left(times, first + minutes)] - totals[bisect_left(times, first)]

    largest = tested
    busiest_us = None
    for value, equal_starts in groupby(starts_us, forecast):
        if value > largest:
            largest = value
            # The first and the last of them would race with a payment.
            busiest_us = median_low(equal_starts)
    return busiest_us


def _before_large_amounts(
    targets: Sequence[_Runs], asset: str, starts_us: Sequence[int], minutes: int
) -> list[tuple[_Runs, int]]:
    """Outages that start a minute before a large amount is due, and so delay it longest. If
    business ends early, the grid's last outage comes too late for that."""

    def due_after_each_start(runs: _Runs) -> Counter[int]:
        due = _due(runs, asset, minutes)
        return Counter({start_us: due[start_us // MINUTE_US + 1] for start_us in starts_us})

    worst = max(targets, key=lambda runs: due_after_each_start(runs).total())
    largest = due_after_each_start(worst).most_common(LATE_STARTS)
    return [(worst, start_us) for start_us, value in largest if value]
