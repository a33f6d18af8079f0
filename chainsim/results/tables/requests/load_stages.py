"""Measures a load with stages over time: a row for each stage, and the points of its chart.

An *arrival* is one request, transfer or trade of the load. A trade counts by its last transaction,
which is due a fixed *lag* after the trade has arrived. All times here are those at which that
transaction is due, so the stages of trades are shifted by the lag.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import pairwise
from math import ceil
from typing import Final

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.backlog_spells import backlog_spells
from chainsim.results.tables.requests.latency_trend import LONG_US
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.load_stages import LoadPoint, ServedStage
from chainsim.results.values.percentiles import percentile
from chainsim.results.values.steady_load import ServedLoad
from scenarios.calendar.opening_hours import clipped_to, total_us
from scenarios.values.units import HOUR_US
from scenarios.workload.rate_profile import RateProfile
from scenarios.workload.steady import Steady

MAX_POINTS: Final = 120
MIN_POINT_ARRIVALS: Final = 10
"""A chart's intervals have at least this many arrivals on average, or chance would dominate."""


class Arrivals:
    """The arrivals of one load, to be counted in intervals of time."""

    def __init__(self, requests: Requests, rows: Sequence[RequestRow]) -> None:
        """``rows`` are in order of due time."""
        self._requests: Final = requests
        self._rows: Final = rows
        self._due_us: Final = [row.due_us for row in rows]
        self.results_us: Final = sorted(row.final_us for row in rows if row.final_us is not None)
        self._ended_us: Final = sorted(requests.ended_us(row) for row in rows if not row.open)

    def due(self, from_us: int, until_us: int) -> Sequence[RequestRow]:
        return self._rows[bisect_left(self._due_us, from_us) : bisect_left(self._due_us, until_us)]

    def served(self, from_us: int, until_us: int) -> int:
        return bisect_left(self.results_us, until_us) - bisect_left(self.results_us, from_us)

    def backlog(self, at_us: int) -> int:
        return bisect_left(self._due_us, at_us) - bisect_left(self._ended_us, at_us)

    def percentiles_us(self, rows: Sequence[RequestRow], *percents: int) -> list[int | None]:
        """The time to finality of ``rows`` at these percentiles; so far, for the open ones."""
        waits_us = sorted(us for us in map(self._requests.finality_us, rows) if us is not None)
        return [percentile(waits_us, percent) if waits_us else None for percent in percents]


class _BlockWork:
    """Counts the arrivals of each block as served evenly while the network worked on it. Under an
    overload, blocks are large and rare, so a chart of the results would show only spikes."""

    def __init__(self, rows: Sequence[RequestRow]) -> None:
        sizes: Counter[tuple[int, int]] = Counter()
        for row in rows:
            if row.final_us is not None and row.batch and row.batch.executed_us:
                sizes[row.batch.executed_us, row.batch.proposed_us or row.batch.executed_us] += 1
        self._times_us: Final = [0]
        self._totals: Final = [0]
        for (executed_us, proposed_us), size in sorted(sizes.items()):
            # A block may be proposed early, but the work on it follows that on the one before.
            self._times_us.extend((max(proposed_us, self._times_us[-1]), executed_us))
            self._totals.extend((self._totals[-1], self._totals[-1] + size))

    def done_by(self, at_us: int) -> Fraction:
        later = bisect_right(self._times_us, at_us)
        if later == len(self._times_us):
            return Fraction(self._totals[-1])
        from_us, until_us = self._times_us[later - 1 : later + 1]
        before, after = self._totals[later - 1 : later + 1]
        return before + Fraction((after - before) * (at_us - from_us), until_us - from_us)


def with_stages(
    load: ServedLoad,
    requests: Requests,
    workload: Steady,
    rows: Sequence[RequestRow],
    periods: Sequence[tuple[int, int]],
) -> ServedLoad:
    """Add the course of its stages to a ``load`` whose last stage has been judged. ``rows`` are
    its arrivals, and ``periods`` the times in which it was offered."""
    if not (workload.stages and periods):
        return load
    lag_us = workload.last_step_us
    profile = RateProfile(workload.start + lag_us, workload.stages)
    periods = [(from_us + lag_us, until_us + lag_us) for from_us, until_us in periods]
    arrivals = Arrivals(requests, rows)
    start_us, stop_us = profile.ramps[0].from_us, periods[-1][1]
    interval_us = requests.history.settings.at(stop_us).block_interval_us
    load = replace(
        load,
        stages=tuple(_stages(arrivals, profile, periods)),
        spells=tuple(backlog_spells(requests, rows, profile, interval_us)),
        curve=tuple(_curve(arrivals, start_us, stop_us, interval_us)),
    )
    if load.keeps_up is None and not (load.stages[-1].to_per_hour or load.open):
        # The load ends at a rate of zero, so a longer one would have nothing more to serve.
        load = replace(load, keeps_up=True, needs_us=None)
    elif load.keeps_up and load.ends_with_backlog and load.stages[-1].to_per_hour:
        # The trend misses an overload that a ramp reaches only just before its end.
        load = replace(load, keeps_up=None, kept_up_us=None, needs_us=stop_us - start_us + LONG_US)
    served_per_hour = load.counted_per_hour
    if load.keeps_up is False or load.ends_with_backlog:
        served_per_hour = arrivals.served(start_us, stop_us) * HOUR_US // load.length_us
    return replace(load, served_per_hour=served_per_hour, cleared_us=None)


def _stages(
    arrivals: Arrivals, profile: RateProfile, periods: Sequence[tuple[int, int]]
) -> Iterator[ServedStage]:
    """Yield the stages that began. The last one lasts for as long as the load does."""
    stop_us = periods[-1][1]
    starts_us = [ramp.from_us for ramp in profile.ramps if ramp.from_us < stop_us]
    for ramp, (from_us, until_us) in zip(
        profile.ramps, pairwise([*starts_us, stop_us]), strict=False
    ):
        offered = clipped_to(periods, from_us, until_us)
        length_us = total_us(offered) or until_us - from_us
        volume = sum(profile.volume_at(end) - profile.volume_at(start) for start, end in offered)
        rows = arrivals.due(from_us, until_us)
        p50_us, p95_us, p99_us = arrivals.percentiles_us(rows, 50, 95, 99)
        yield ServedStage(
            from_us=from_us,
            until_us=until_us,
            from_per_hour=ramp.from_per_hour,
            to_per_hour=profile.rate_at(until_us) if until_us < ramp.until_us else ramp.to_per_hour,
            offered_per_hour=volume // length_us,
            served_per_hour=arrivals.served(from_us, until_us) * HOUR_US // length_us,
            p50_us=p50_us,
            p95_us=p95_us,
            p99_us=p99_us,
            open=sum(row.open for row in rows),
            backlog=arrivals.backlog(until_us),
        )


def _curve(
    arrivals: Arrivals, start_us: int, stop_us: int, block_interval_us: int
) -> Iterator[LoadPoint]:
    end_us = max([stop_us, *arrivals.results_us[-1:]])
    count = len(arrivals.due(start_us, stop_us)) // MIN_POINT_ARRIVALS
    width_us = ceil(Fraction(end_us - start_us, max(1, min(count, MAX_POINTS))))
    if block_interval_us:  # Intervals with equally many blocks give a served rate without a beat.
        width_us = ceil(Fraction(width_us, block_interval_us)) * block_interval_us
    blocks = _BlockWork(arrivals.due(start_us, stop_us))
    for from_us in range(start_us, end_us, width_us):
        until_us = from_us + width_us
        rows = arrivals.due(from_us, until_us)
        served = blocks.done_by(until_us) - blocks.done_by(from_us)
        yield LoadPoint(
            until_us,
            len(rows) * HOUR_US // width_us,
            round(served * HOUR_US / width_us),
            *arrivals.percentiles_us(rows, 50, 99),
        )
