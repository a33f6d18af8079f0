"""A scenario's steady load: how to lengthen it, and whether its backlog grows.

Queues absorb a short overload, so latency alone doesn't show that a rate is sustainable.
"""

from __future__ import annotations

import re
from collections import Counter
from math import isqrt
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.formulas import measure
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.run_tables import Tables
from nodes.client import QUEUE_FULL
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US
from scenarios.workload.steady import Steady
from scenarios.workload.transfers import Transfers

LENGTHENING: Final = 10
"""The confirming run's load lasts at least this many times as long as the scenario's."""
SETTLING: Final = 8
"""Near capacity, a backlog may take this many times the long run's length to settle."""
MIN_REQUESTS: Final = 2_000
"""The number of requests that a run needs to reveal an overload of 1 %."""
MIN_REQUESTS_WITHIN_US: Final = 600_000_000
"""A load is not lengthened beyond this time just to reach ``MIN_REQUESTS``."""
MIN_BLOCKS: Final = 40
MAX_REQUESTS: Final = 50_000
"""A load is not lengthened beyond this number of requests."""
NOISE_REQUESTS: Final = 2
NOISE_DIVISOR: Final = 10
"""A backlog counts as steady within ``NOISE_REQUESTS`` plus its size divided by this."""
NOISE_DEVIATIONS: Final = 3
"""Standard deviations by which random arrivals may further vary a steady backlog."""
RATES: Final = ("offered_rate", "sent_rate", "final_rate", "throughput")
"""The figures whose period spans all requests of a run."""
_WORKLOAD: Final = re.compile(r"workload\[([0-9]+)\]")


class Backlog(msgspec.Struct, frozen=True, kw_only=True):
    """The trend of the number of requests that are due but not final."""

    growing: bool
    growth_per_hour: int
    """The rate of change, in requests; negative while the backlog drains."""


class SteadyLoad(msgspec.Struct, frozen=True, kw_only=True):
    """The workloads with a ``rate`` that run together from ``start_us`` to ``stop_us``."""

    scenario: Scenario
    workloads: dict[int, Steady]
    """The workloads, keyed by their index in the scenario."""
    start_us: int
    stop_us: int
    varied_per_hour: int = 0
    """The requests of the workload whose rate is being searched for; 0 for any other setting."""

    @property
    def length_us(self) -> int:
        return self.stop_us - self.start_us

    @property
    def second_half(self) -> tuple[int, int]:
        """The second half of the load's duration, in which its bottleneck is measured."""
        return self.start_us + self.length_us // 2, self.stop_us

    @property
    def requests_per_hour(self) -> int:
        return sum(map(_requests_per_hour, self.workloads.values()))

    @property
    def past_faults_us(self) -> int:
        """The load duration needed for all timed faults to fall within its first quarter. For a
        fault that outlasts a long run, only its start counts."""
        last_us = self.start_us
        for fault in self.scenario.faults:
            begins_us, length_us = fault.at or 0, fault.length_us()
            ends_us = fault.until or begins_us + (length_us or 0)
            is_lasting = ends_us - begins_us > LENGTHENING * self.length_us
            last_us = max(last_us, begins_us if is_lasting else ends_us)
        return 4 * (last_us - self.start_us)

    @property
    def short_us(self) -> int:
        """The load duration of a quick trial run, enough for a first sign of a growing backlog."""
        return max(self.length_us, -(-self._resolving_us // 4_000_000) * 1_000_000)

    @property
    def _resolving_us(self) -> int:
        return min(MIN_REQUESTS * HOUR_US // self.requests_per_hour, MIN_REQUESTS_WITHIN_US)

    @property
    def long_us(self) -> int:
        """The load duration of the long run that confirms the result of a capacity search."""
        wanted_us = max(
            LENGTHENING * self.length_us,
            self._resolving_us,
            MIN_BLOCKS * self.scenario.consensus.block_interval,
            self.past_faults_us,
        )
        return self._capped(wanted_us)

    @property
    def longest_us(self) -> int:
        """The maximum duration to which the load is extended while its backlog still grows."""
        return self._capped(SETTLING * self.long_us)

    def _capped(self, wanted_us: int) -> int:
        allowed_us = min(wanted_us, MAX_REQUESTS * HOUR_US // self.requests_per_hour)
        return max(self.length_us, -(-allowed_us // 1_000_000) * 1_000_000)

    def lasting(self, length_us: int) -> SteadyLoad:
        """A copy of the load that lasts ``length_us``, with its scenario lengthened to match. It
        drops the opening hours, and the expected receipts, balances and metrics, which describe the
        original."""
        scenario, stop_us = self.scenario, self.start_us + length_us
        if stop_us == self.stop_us:
            return self
        longer = {i: replace(w, stop=max(w.stop, stop_us)) for i, w in self.workloads.items()}
        scenario = replace(
            scenario,
            calendar=replace(scenario.calendar, hours=None, extension=None),
            duration=scenario.duration + stop_us - self.stop_us,
            workload=tuple(longer.get(i, w) for i, w in enumerate(scenario.workload)),
            expect=replace(scenario.expect, receipts=(), balance=(), metric=(), advisory=None),
        )
        return replace(self, scenario=scenario, workloads=longer, stop_us=stop_us)

    def rates(self, tables: Tables) -> dict[str, int]:
        """The ``RATES`` of the requests that are due during the load. A step at another time, such
        as the opening of the day, would spread the load over idle hours."""
        rows = [row for row in tables.requests.rows if self.start_us <= row.due_us < self.stop_us]
        during = replace(tables, requests=replace(tables.requests, rows=rows))
        return {name: rate.value for name in RATES if (rate := measure(name, during))}

    def backlog(self, requests: Requests) -> Backlog:
        """Compares the lowest backlog in the load's last quarter with that in its second quarter.

        Using the minimum ignores the sawtooth of blocks, and faults whose backlog has drained. Only
        a longer run can tell steady growth from a single step, as after a failover.
        """
        changes: Counter[int] = Counter()
        for row in requests.rows:
            if row.refused_us is None:  # time in which the client was down doesn't count
                changes[row.due_us + requests.client_down_us(row)] += 1
            if row.final_us is not None:
                changes[row.final_us] -= 1
        quarter_us = self.length_us // 4
        early = _lowest(changes, self.start_us + quarter_us, self.start_us + 2 * quarter_us)
        late = _lowest(changes, self.stop_us - quarter_us, self.stop_us)
        noise = NOISE_REQUESTS + early // NOISE_DIVISOR
        if any(workload.arrivals == "random" for workload in self.workloads.values()):
            noise += NOISE_DEVIATIONS * isqrt(late)
        return Backlog(
            growing=late - early > noise or any(it.reason == QUEUE_FULL for it in requests.rows),
            growth_per_hour=(late - early) * HOUR_US // max(1, 2 * quarter_us),
        )


def steady_load(scenario: Scenario, path: str = "") -> SteadyLoad | None:
    """Groups the constant-rate workloads that overlap the workload of setting ``path`` (by default,
    the workload that stops last). None if no workload has a rate."""
    hours, weeks, loads = hours_of(scenario), real_weeks_of(scenario), enumerate(scenario.workload)
    steady = {i: _first_period(w, hours, weeks) for i, w in loads if isinstance(w, Steady)}
    if not steady:
        return None
    named = _WORKLOAD.fullmatch(path.partition(".")[0])
    main = steady.get(int(named[1])) if named else None
    varied = _requests_per_hour(main) if main and path.endswith("].rate") else 0
    main = main or max(steady.values(), key=lambda workload: workload.stop)
    middle_us = (main.start + main.stop) // 2
    together = {i: w for i, w in steady.items() if w.start <= middle_us < w.stop}
    return SteadyLoad(
        scenario=scenario,
        workloads=together,
        start_us=main.start,
        stop_us=main.stop,
        varied_per_hour=varied,
    )


def as_pure_load(scenario: Scenario) -> Scenario:
    """A copy whose cash transfers wait for no other step, unless they state ``ordered``. Payers
    that wait for each other would spare the network, or be mistaken for its limit."""
    workloads = tuple(
        replace(load, ordered=bool(load.ordered)) if isinstance(load, Transfers) else load
        for load in scenario.workload
    )
    return replace(scenario, workload=workloads)


def _first_period(workload: Steady, hours: OpeningHours | None, weeks: RealWeeks | None) -> Steady:
    """A copy of the workload that stops when the market first closes."""
    start_us, stop_us = workload.periods(hours, weeks)[0]
    return replace(workload, start=start_us, stop=stop_us, within_hours=None)


def _requests_per_hour(workload: Steady) -> int:
    return workload.rate * workload.each


def _lowest(changes: Counter[int], since_us: int, until_us: int) -> int:
    """The minimum of a step function within a period, given its steps by time."""
    level = lowest = sum(step for at_us, step in changes.items() if at_us <= since_us)
    for at_us in sorted(at_us for at_us in changes if since_us < at_us < until_us):
        level += changes[at_us]
        lowest = min(lowest, level)
    return lowest
