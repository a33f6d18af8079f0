"""Treats the constant-rate workloads that run together in a scenario as one load.

Load tests and capacity searches ask whether the network keeps up with this load. A slight overload
shows only after many requests, and long runs are slow. So a search makes *short* runs to find the
capacity roughly, and a *long* run to confirm it. ``SteadyLoad`` computes the durations of such
runs, and ``SteadyLoad.lasting`` builds the scenario for a duration.
"""

import re
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.formulas import measure
from chainsim.results.tables.requests.backlog import backlog_of
from chainsim.results.tables.requests.latency_trend import SHORTEST_US, long_load_us
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.steady_load import Backlog, second_half
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.loading.converting.lengthening import lengthened_to
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect, ExpectMetric
from scenarios.tables.metrics import METRICS
from scenarios.values.units import HOUR_US
from scenarios.workload.steady import Steady, drain_us
from scenarios.workload.transfers import Transfers

LENGTHENING: Final = 10
"""In the long run, the load lasts at least this many times as long as in the scenario."""
SETTLING: Final = 8
"""Near capacity, a backlog may take this many times the long run's length to settle."""
MIN_REQUESTS: Final = 2_000
"""The number of requests that a run needs to reveal an overload of 1 %."""
MIN_REQUESTS_WITHIN_US: Final = 600_000_000
"""A load is not lengthened beyond this time just to reach ``MIN_REQUESTS``."""
MIN_BLOCKS: Final = 40
"""The long run lasts at least this many block intervals."""
MAX_REQUESTS: Final = 50_000
"""A load is not lengthened beyond this number of requests."""
RATES: Final = ("offered_rate", "sent_rate", "final_rate", "throughput")
"""The figures that are averaged over time, so that idle hours would distort them."""
_WORKLOAD: Final = re.compile(r"workload\[([0-9]+)\]")


class SteadyLoad(msgspec.Struct, frozen=True, kw_only=True):
    """The workloads with a ``rate`` that run together from ``start_us`` to ``stop_us``."""

    scenario: Scenario
    workloads: dict[int, Steady]
    """The workloads, keyed by their index in the scenario."""
    start_us: int
    stop_us: int
    main: int
    """The index of the workload that gives these times."""
    varied_per_hour: int = 0
    """The hourly requests of the workload whose rate a search varies; 0 if it varies no rate."""

    @property
    def length_us(self) -> int:
        return self.stop_us - self.start_us

    @property
    def second_half(self) -> tuple[int, int]:
        """The second half of the load's duration, in which its bottleneck is measured."""
        return second_half(self.start_us, self.stop_us)

    @property
    def requests_per_hour(self) -> int:
        return sum(workload.requests_per_hour for workload in self.workloads.values())

    @property
    def past_faults_us(self) -> int:
        """The load duration that puts all timed faults into its first quarter, so that the rest
        shows the undisturbed network. Of a very long fault, only the start must be there."""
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
        # A quarter of the time for ``MIN_REQUESTS``, rounded up to whole seconds.
        return max(self.length_us, -(-self._min_requests_us // 4_000_000) * 1_000_000)

    @property
    def confirming_us(self) -> int:
        """The shortest load duration that can confirm a predicted capacity. ``SHORTEST_US`` is the
        minimum for any verdict on a backlog."""
        return self._capped_duration_us(max(self._min_requests_us, 2 * SHORTEST_US))

    @property
    def overloading_us(self) -> int:
        """The duration of a run that overloads the network mildly, to measure its throughput."""
        wanted_us = max(2 * self._min_requests_us, 3 * SHORTEST_US)
        long_us = long_load_us(self.requests_per_hour, self.scenario.consensus.block_interval)
        return self._capped_duration_us(min(wanted_us, long_us))

    @property
    def _min_requests_us(self) -> int:
        """The time that the load takes to send ``MIN_REQUESTS``, up to
        ``MIN_REQUESTS_WITHIN_US``."""
        return min(MIN_REQUESTS * HOUR_US // self.requests_per_hour, MIN_REQUESTS_WITHIN_US)

    @property
    def long_us(self) -> int:
        """The load duration of the long run that confirms the result of a capacity search."""
        wanted_us = max(
            LENGTHENING * self.length_us,
            self._min_requests_us,
            MIN_BLOCKS * self.scenario.consensus.block_interval,
            self.past_faults_us,
        )
        return self._capped_duration_us(wanted_us)

    @property
    def longest_us(self) -> int:
        """The maximum duration to which the load is extended while its backlog still grows."""
        return self._capped_duration_us(SETTLING * self.long_us)

    def _capped_duration_us(self, wanted_us: int) -> int:
        """Limits a duration to ``MAX_REQUESTS``, in whole seconds, but never shortens the load."""
        allowed_us = min(wanted_us, MAX_REQUESTS * HOUR_US // self.requests_per_hour)
        return max(self.length_us, -(-allowed_us // 1_000_000) * 1_000_000)

    def lasting(self, length_us: int) -> SteadyLoad:
        """A copy of the load that lasts ``length_us``, with its scenario lengthened to match. It
        drops the opening hours and the expected totals, which describe the original."""
        scenario, stop_us = self.scenario, self.start_us + length_us
        if stop_us == self.stop_us:
            return self
        longer = {i: replace(w, stop=max(w.stop, stop_us)) for i, w in self.workloads.items()}
        last_us = stop_us + max(workload.lasts_us for workload in longer.values())
        drained_us = last_us + drain_us(scenario.consensus.block_interval)
        scenario = replace(
            lengthened_to(scenario, last_us),
            calendar=replace(scenario.calendar, hours=None, extension=None),
            # A verdict needs the results of the last requests.
            duration=max(scenario.duration + stop_us - self.stop_us, drained_us),
            workload=tuple(longer.get(i, w) for i, w in enumerate(scenario.workload)),
            expect=without_totals(scenario.expect),
        )
        return replace(self, scenario=scenario, workloads=longer, stop_us=stop_us)

    def rates(self, tables: Tables) -> dict[str, int]:
        """Measure the ``RATES`` over the load's period only. A single transaction at another time,
        such as the opening of the day, would otherwise add idle hours to the average."""
        rows = [row for row in tables.requests.rows if self.start_us <= row.due_us < self.stop_us]
        during = replace(tables, requests=replace(tables.requests, rows=rows))
        return {name: rate.value for name in RATES if (rate := measure(name, during))}

    def backlog(self, requests: Requests) -> Backlog:
        """The trend of the backlog of all requests during the load."""
        is_random = any(workload.arrivals == "random" for workload in self.workloads.values())
        period = self.start_us, self.stop_us
        return backlog_of(requests, requests.rows, period, is_random=is_random)


def steady_load(scenario: Scenario, path: str = "") -> SteadyLoad | None:
    """Groups the constant-rate workloads that run at the same time as the main one; None if no
    workload has a rate. ``path``, such as "workload[1].rate", is the setting that a search varies.
    The main workload is the one that it names, or else the one that stops last."""
    hours, weeks, loads = hours_of(scenario), real_weeks_of(scenario), enumerate(scenario.workload)
    steady = {i: _first_period(w, hours, weeks) for i, w in loads if isinstance(w, Steady)}
    if not steady:
        return None
    named = _WORKLOAD.fullmatch(path.partition(".")[0])
    is_named = named is not None and int(named[1]) in steady
    index = int(named[1]) if named and is_named else max(steady, key=lambda i: steady[i].stop)
    main = steady[index]
    varied = main.requests_per_hour if is_named and path.endswith("].rate") else 0
    middle_us = (main.start + main.stop) // 2
    together = {i: w for i, w in steady.items() if w.start <= middle_us < w.stop}
    return SteadyLoad(
        scenario=scenario,
        workloads=together,
        start_us=main.start,
        stop_us=main.stop,
        main=index,
        varied_per_hour=varied,
    )


def without_totals(expect: Expect) -> Expect:
    """A copy without the expected balances, counts and amounts, which grow with a load's length.
    The refusals that ``receipts`` names stay allowed."""
    refusals = (entry for entry in expect.receipts if entry.code != "OK")
    allowed = (entry for entry in refusals if 0 not in (entry.count, entry.max))
    return replace(
        expect,
        receipts=tuple(replace(entry, count=None, min=0, max=None) for entry in allowed),
        balance=(),
        max_view_changes=0 if expect.max_view_changes == 0 else None,
        metric=tuple(limit for limit in expect.metric if not _is_total(limit)),
    )


def _is_total(limit: ExpectMetric) -> bool:
    if limit.is_of_contract:  # Nothing tells whether such a figure grows with the load's length.
        return True
    return METRICS[limit.name].unit in ("count", "money") or limit.name == "virtual_time"


def as_pure_load(scenario: Scenario) -> Scenario:
    """A copy in which cash transfers don't wait for earlier ones, unless the workload asks for that
    with ``ordered``. Such waits would throttle the load, and pass for the network's limit."""
    workloads = tuple(
        replace(load, ordered=bool(load.ordered)) if isinstance(load, Transfers) else load
        for load in scenario.workload
    )
    return replace(scenario, workload=workloads)


def _first_period(workload: Steady, hours: OpeningHours | None, weeks: RealWeeks | None) -> Steady:
    """A copy of the workload that stops when the market first closes. Stages are tied to their
    times, so a load that has them keeps its start and its stop."""
    if workload.stages:
        return replace(workload, within_hours=None)
    start_us, stop_us = workload.periods(hours, weeks)[0]
    return replace(workload, start=start_us, stop=stop_us, within_hours=None)
