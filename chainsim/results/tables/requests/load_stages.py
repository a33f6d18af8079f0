"""Measures a load with stages over time: a row for each stage, and the points of its chart.

An *arrival* is one request, transfer or trade of the load. A trade counts by its last transaction,
which is due a fixed *lag* after the trade has arrived. All times here are those at which that
transaction is due, so the stages of trades are shifted by the lag.
"""

from bisect import bisect_left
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
MAX_JUMP_SHARE: Final = Fraction(1, 10)
"""A stage that takes less than this share of an interval, and has few arrivals, is only a jump to
another rate. In an interval of its own, a single arrival would dwarf the rest of the chart."""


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
    stages = tuple(_stages(arrivals, profile, periods))
    edges_us = _interval_edges_us(arrivals, stages, interval_us)
    load = replace(
        load,
        stages=stages,
        spells=tuple(backlog_spells(requests, rows, profile, interval_us)),
        curve=tuple(_point(arrivals, *interval) for interval in pairwise(edges_us)),
        backlogs=tuple(map(arrivals.backlog, edges_us[1:])),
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


def _interval_edges_us(
    arrivals: Arrivals, stages: Sequence[ServedStage], block_interval_us: int
) -> list[int]:
    """The edges of the chart's intervals, from the load's start to its last result. Each stage
    ends at an edge, so that its intervals add up to its row of the table."""
    start_us, stop_us = stages[0].from_us, stages[-1].until_us
    last_us = max([stop_us - 1, *arrivals.results_us[-1:]])
    count = len(arrivals.due(start_us, stop_us)) // MIN_POINT_ARRIVALS
    width_us = ceil(Fraction(last_us + 1 - start_us, max(1, min(count, MAX_POINTS))))
    if block_interval_us:  # Intervals with equally many blocks give a served rate without a beat.
        width_us = ceil(Fraction(width_us, block_interval_us)) * block_interval_us
    edges_us = [start_us]
    for stage in stages:
        from_us, until_us = edges_us[-1], stage.until_us
        is_brief = until_us - from_us < MAX_JUMP_SHARE * width_us
        if is_brief and len(arrivals.due(from_us, until_us)) < MIN_POINT_ARRIVALS:
            continue
        # The stage's last interval takes the remainder, so it has 0.5 to 1.5 times the width.
        edges_us += range(from_us + width_us, until_us - width_us // 2, width_us)
        edges_us.append(until_us)
    while edges_us[-1] <= last_us:
        edges_us.append(edges_us[-1] + width_us)
    return edges_us


def _point(arrivals: Arrivals, from_us: int, until_us: int) -> LoadPoint:
    rows, length_us = arrivals.due(from_us, until_us), until_us - from_us
    return LoadPoint(
        until_us,
        round(Fraction(len(rows) * HOUR_US, length_us)),
        round(Fraction(arrivals.served(from_us, until_us) * HOUR_US, length_us)),
        *arrivals.percentiles_us(rows, 50, 99),
    )
