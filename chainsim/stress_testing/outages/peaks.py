"""Finds the starts between those of the grid from which an outage should do most harm.

Each outage of the grid shows in which minutes the value that it held up was to settle. Together, a
target's outages so show all that depends on it during the day, and thus its busiest period. That is
only a forecast, since knock-on effects depend on the start; the outage still has to run.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import accumulate, groupby, pairwise, product
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from chainsim.planning.variation import Point, Row
from chainsim.results.money.overrun import Overrun
from chainsim.stress_testing.outages.key_times import clear_of_close, closes
from chainsim.stress_testing.outages.points import is_city, roles_of
from chainsim.stress_testing.outages.variants import MINUTE_US
from chainsim.stress_testing.ranking import HELD_UP, MAX_ASSETS, Ranking
from chainsim.text.moments import Clock, clock_of
from scenarios.schema import Scenario

LEADERS: Final = 3
"""The number of institutions whose worst start is tried on all targets. Each costs one run for
each target, and further ones seldom find more."""
LATE_STARTS: Final = 3
"""The number of large amounts that an outage tries to delay past the close. One is too few, since
an amount may have waited only as a knock-on effect of an earlier one."""

_Runs = dict[int, Row]
"""The outages of one target, by their starts."""
_Starts = Iterator[tuple[_Runs, int]]
"""Targets, each with a start to try."""


class PeakSearch:
    """The added outages of one market and seed. Each of ``ROUNDS`` learns from those before it."""

    def __init__(self, grid: Sequence[Row], scenarios: Mapping[Point, Scenario]) -> None:
        """``scenarios`` must gain each added outage before the next round."""
        self._scenarios: Final = scenarios
        self._market: Final = scenarios[grid[0].point]
        self._clock: Final = clock_of(self._market)
        self._assets: Final = Ranking(HELD_UP, grid).assets[:MAX_ASSETS]
        self._length_us: Final = self._market.faults[0].for_ or 0
        self._minutes: Final = self._length_us // MINUTE_US
        grid_us = sorted(self._by_target(grid)[0])
        self._starts_us: Final = list(_minutes_between(grid_us, self._clock))

    def outages(self, choices: Sequence[Choice], rows: Sequence[Row]) -> dict[Point, Scenario]:
        """The new outages of one round, given the ``rows`` of the grid and of earlier rounds."""
        targets = self._by_target(rows)
        outages = {}
        for asset, choose in product(self._assets, choices):
            for runs, start_us in choose(self, targets, asset):
                at_us = clear_of_close(self._market, start_us, self._length_us)
                moment = self._clock.moment(at_us)
                if (
                    moment
                    and at_us in self._starts_us
                    and runs.keys().isdisjoint((start_us, at_us))
                ):
                    point = next(iter(runs.values())).point
                    target, _, *settings = point
                    moved = (target, f"faults[0].at={moment.isoformat()}", *settings)
                    fault = replace(self._scenarios[point].faults[0], at=at_us)
                    outages[moved] = replace(self._scenarios[point], faults=(fault,))
        return outages

    def own_peaks(self, targets: Sequence[_Runs], asset: str) -> _Starts:
        """Yield the busiest period of every target: knock-on effects can multiply a modest one."""
        for runs in targets:
            due = _due(runs, asset, self._minutes)
            tested = max(_held_up(row, asset) for row in runs.values())
            if start_us := _busiest_start_us(due, self._starts_us, self._minutes, tested):
                yield runs, start_us

    def peaks_of_others(self, targets: Sequence[_Runs], asset: str) -> _Starts:
        """Yield the worst starts of the leading institutions for all targets. If a large payment
        barely has its cash, the absence of almost anyone can block it."""
        peaks = []
        for runs in targets:
            start_us, row = max(runs.items(), key=lambda run: _held_up(run[1], asset))
            if not is_city(row.point):
                peaks.append((_held_up(row, asset), start_us))
        leading = sorted(peaks, reverse=True)[:LEADERS]
        for runs in targets:
            due = _due(runs, asset, self._minutes)
            for _, start_us in leading:
                if any(0 <= minute - start_us // MINUTE_US < self._minutes for minute in due):
                    yield runs, start_us

    def peaks_at_close(self, targets: Sequence[_Runs], asset: str) -> _Starts:
        """Yield the busiest periods that outlast a close, since all that they hold up misses it."""
        tested = max((overrun.value for overrun in _overruns(targets, asset)), default=0)
        starts_us = self._outlasting_close(by_us=0)
        for runs in targets:
            due = _due(runs, asset, self._minutes)
            if start_us := _busiest_start_us(due, starts_us, self._minutes, tested):
                yield runs, start_us

    def late_starts(self, targets: Sequence[_Runs], asset: str) -> _Starts:
        """Yield starts a minute before a large amount is due, which would make it later than any
        tested outage does. If business ends early, the grid's last outage comes too late."""
        latest_us = max((overrun.late_us for overrun in _overruns(targets, asset)), default=0)
        starts_us = self._outlasting_close(by_us=latest_us)

        def due_after_each_start(runs: _Runs) -> Counter[int]:
            due = _due(runs, asset, self._minutes)
            return Counter({start_us: due[start_us // MINUTE_US + 1] for start_us in starts_us})

        worst = max(targets, key=lambda runs: due_after_each_start(runs).total())
        for start_us, value in due_after_each_start(worst).most_common(LATE_STARTS):
            if value:
                yield worst, start_us

    def _outlasting_close(self, *, by_us: int) -> list[int]:
        """The starts before a close whose outage ends more than ``by_us`` after it."""
        return [
            start_us
            for _, close_us in closes(self._market)
            for start_us in self._starts_us
            if start_us < close_us < start_us + self._length_us - by_us
        ]

    def _by_target(self, rows: Sequence[Row]) -> list[_Runs]:
        targets: dict[Point, _Runs] = {}
        for row in rows:
            start_us = self._scenarios[row.point].faults[0].at or 0
            targets.setdefault(roles_of(row.point).target, {})[start_us] = row
        return list(targets.values())


Choice = Callable[[PeakSearch, Sequence[_Runs], str], _Starts]

ROUNDS: Final[Sequence[Sequence[Choice]]] = (
    [PeakSearch.own_peaks],
    [PeakSearch.peaks_of_others],
    # The second round may have revealed knock-on effects that move a target's own peak.
    [PeakSearch.own_peaks, PeakSearch.peaks_at_close, PeakSearch.late_starts],
)


def _minutes_between(starts_us: Sequence[int], clock: Clock) -> Iterator[int]:
    """Yield the untested starts, except for those in the night between two days of the grid."""
    for earlier_us, later_us in pairwise(starts_us):
        first, last = map(clock.moment, (earlier_us, later_us - MINUTE_US))
        if first and last and first.date() == last.date():
            yield from range(earlier_us + MINUTE_US, later_us, MINUTE_US)


def _held_up(row: Row, asset: str) -> int:
    return row.money.amount(asset, HELD_UP) or 0


def _overruns(targets: Sequence[_Runs], asset: str) -> Iterator[Overrun]:
    return filter(None, (row.money.overrun(asset) for runs in targets for row in runs.values()))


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
