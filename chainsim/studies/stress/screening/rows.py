"""Screening: estimates quickly what each outage of a stress test costs, without simulating
consensus.

The runs of a stress test share their business (the *market*), and differ only in their faults. Each
gives one *row* (``RunRow``) of results. To avoid repeating work, one copy of the market runs
through the day without faults. At each outage's start, the OS process forks, and the child
simulates the rest of the day with that outage.

If an outage coincides with an authority's order, such as a freeze, the outcome depends on whether
the order or a payment gets through first. Screening can't tell, so the estimate is unreliable. So
it is if the wait for a new leader could make a settlement miss its deadline. The code calls both
kinds of run *racing*.
"""

import gc
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from functools import cached_property, partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.runs.build import Simulation
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.simulation.scheduler import gc_disabled
from chainsim.studies.planning.money import Money, ScreeningPath
from chainsim.studies.planning.variation import Point, RunRow, screened_row
from chainsim.studies.stress.screening.close_deadlines import CloseDeadlines
from chainsim.studies.stress.screening.estimates import Undisturbed
from chainsim.studies.stress.screening.fast_estimates import FastEstimates
from chainsim.studies.stress.screening.fast_market import FastMarket
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.plain_plan import plain_payments
from chainsim.studies.stress.screening.probe import CompleteWorld, FaultProbe
from chainsim.studies.stress.screening.races import Races
from chainsim.studies.stress.screening.refusals import (
    NeedsFullRuns,
    NotScreenable,
    pace_under_light_load,
    screening_obstacle,
)
from chainsim.studies.stress.screening.schedule import OutageSchedule, Pace
from chainsim.support import system
from chainsim.support.stopping import checkpoint
from chainsim.trace.recorder import Recorder
from scenarios.schema import Scenario

Tasks = Mapping[int, tuple[Scenario, Point]]
"""The scenario and the settings of each run, by its number."""
Keep = Callable[[int, RunRow], None]
"""Receives the number and the row of a finished run."""

MAX_KEPT: Final = 3
"""The number of markets that ``Screenings`` keeps in memory."""
MAX_REPLAYED: Final = 150
"""A market with at most this many planned transactions and accounts is *small*: running it again
costs less than a fork. (The 71 transactions of ``sovereign-week`` take half as long as a fork.)"""
ROWS_PER_FORK: Final = 64
"""The number of a small market's rows that one child process computes; Ctrl-C loses them all."""


class Route(NamedTuple):
    """One copy of the market, with the functions that drive it. See ``fresh_markets`` for its
    kinds."""

    name: ScreeningPath
    advance: Callable[[int], None]
    """Runs the market without faults up to a time."""
    estimate: Callable[[OutageSchedule], Money]
    """Continues from there with an outage, and returns its cost. It can be called only once."""
    market: Market


class Screening:
    """Screens the outages of one market and seed. It keeps the measurements of the network and the
    run without faults, which all outages share. Call ``close`` to free them."""

    def __init__(self, scenario: Scenario) -> None:
        with gc_disabled():
            self.setup: Final = Simulation(undisturbed(scenario), Recorder(), world=CompleteWorld)
            self.probe: Final = FaultProbe(self.setup)
            self._refusal: NotScreenable | None = None
            try:
                if obstacle := screening_obstacle(scenario):
                    raise NotScreenable(obstacle)
                self._pace = pace_under_light_load(self.setup, self.probe.health())
            except NotScreenable as refusal:
                self._refusal = refusal
                # The search for the worst time to start an outage still runs this market. It needs
                # only the order of the transactions, so assume a network without delays.
                links_us = dict.fromkeys(self.setup.clients, 1)
                self._pace = Pace(at_us=0, interval_us=1, agreement_us=1, links_us=links_us)

    @cached_property
    def baseline(self) -> Undisturbed:
        with gc_disabled():
            return Undisturbed(self.setup, self._pace)

    @cached_property
    def races(self) -> Races:
        return Races(self.setup, self.baseline.requests, self.baseline.table)

    @cached_property
    def _deadlines(self) -> CloseDeadlines:
        return CloseDeadlines(self.setup, self.baseline.requests, self.baseline.table)

    def may_miss_deadline(self, scenario: Scenario) -> bool:
        """Whether the scenario's outage is racing because of the waits for a new leader."""
        return self._deadlines.may_be_missed(self.probe.schedule(scenario.faults))

    @property
    def obstacle(self) -> NotScreenable | None:
        """The reason why this market's rows can't be screened, if there is one."""
        if self._refusal is None and self.baseline.changes_validators:
            return NeedsFullRuns("the ledger changes its validators or settings during the run")
        if self._refusal is None and self.races.without_outage:
            return NeedsFullRuns(
                "screening can't judge the race between an authority's order and what it blocks, "
                "which this market has even without an outage"
            )
        return self._refusal

    @cached_property
    def _fresh_markets(self) -> Iterator[Route]:
        return fresh_markets(self.setup, self._pace, self.baseline)

    def screen(
        self, tasks: Tasks, forks: Forks[RunRow], keep: Keep, keep_racing: Keep | None = None
    ) -> None:
        """Screen ``tasks``, and pass each row to ``keep``, or to ``keep_racing`` if the run is
        racing. If the market can't be screened, raises ``NotScreenable`` before any row."""
        if obstacle := self.obstacle:
            raise obstacle

        def keep_all(rows: Mapping[int, tuple[RunRow, bool]]) -> None:
            for index, (row, is_racing) in rows.items():
                if not is_racing:
                    keep(index, row)
                elif keep_racing:
                    keep_racing(index, row)

        # Find the slack before forking, so that the children share it.
        deadlines = self._deadlines
        ordered = sorted(tasks, key=lambda index: _start_us(tasks[index][0]))
        size = self._batch_size(len(ordered), forks.jobs)
        with gc_disabled():
            route = next(self._fresh_markets)
            # One market runs through the day without faults, and each batch branches off it.
            for first in range(0, len(ordered), size):
                batch = {index: tasks[index] for index in ordered[first : first + size]}
                route.advance(_start_us(tasks[ordered[first]][0]))
                # Compute these before forking, so that the probe's cache stays in this process.
                schedules = {index: self.probe.schedule(tasks[index][0].faults) for index in batch}
                forks.start(partial(self._rows, route, batch, schedules, deadlines), keep_all)
                if not system.can_fork():  # the outage ran on this process's copy of the market
                    route = next(self._fresh_markets)
                    gc.collect()
            forks.wait()

    def _batch_size(self, rows: int, jobs: int) -> int:
        """The number of rows that share a fork. Few rows are still spread over all jobs."""
        is_small = len(self.setup.plan) + len(self.setup.genesis.accounts) <= MAX_REPLAYED
        if not (is_small and system.can_fork()):
            return 1
        return max(1, min(ROWS_PER_FORK, rows // jobs))

    def _rows(
        self,
        route: Route,
        batch: Tasks,
        schedules: Mapping[int, OutageSchedule],
        deadlines: CloseDeadlines,
    ) -> dict[int, tuple[RunRow, bool]]:
        """Computes (row, whether the run is racing) for each run of a batch. The market of
        ``route`` must have advanced to the start of the first outage."""
        rows: dict[int, tuple[RunRow, bool]] = {}
        for index, (scenario, point) in batch.items():
            if rows:  # the previous outage has used up the market
                route = next(self._fresh_markets)
                route.advance(_start_us(scenario))
            halt_us = schedules[index].longest_halt_us(scenario.duration)
            money = replace(route.estimate(schedules[index]), screening_path=route.name)
            meets_order = bool(scenario.faults) and self.races.meets_order(
                _start_us(scenario), schedules[index], route.market
            )
            is_racing = meets_order or deadlines.may_be_missed(schedules[index])
            rows[index] = screened_row(point, scenario.seed, money, halt_us), is_racing
        return rows

    def close(self) -> None:
        self.setup.discard()


def _start_us(scenario: Scenario) -> int:
    return min((fault.at or 0 for fault in scenario.faults), default=0)


class Screenings:
    """A cache of the latest ``Screening`` objects. A stress test uses each market twice: to find
    the worst times for an outage to start, and to screen its rows."""

    def __init__(self) -> None:
        self._kept: Final[dict[tuple[Point, int], Screening]] = {}

    def of(self, scenario: Scenario, settings: Point) -> Screening:
        """The screening of a scenario's market, which its seed and these ``settings`` identify."""
        key = settings, scenario.seed
        if key not in self._kept:
            if len(self._kept) == MAX_KEPT:
                self._kept.pop(next(iter(self._kept))).close()
            self._kept[key] = Screening(scenario)
        return self._kept[key]

    def close(self) -> None:
        while self._kept:
            self._kept.popitem()[1].close()


def screen_tasks(tasks: Tasks) -> dict[int, RunRow]:
    """Screen runs on a remote worker. A racing run gets no row."""
    rows: dict[int, RunRow] = {}
    first, _ = next(iter(tasks.values()))
    with closing(Screening(first)) as screening, Forks[RunRow](1, checkpoint) as forks:
        screening.screen(tasks, forks, rows.__setitem__)
    return rows


def fresh_markets(setup: Simulation, pace: Pace, baseline: Undisturbed) -> Iterator[Route]:
    """Yield an endless supply of new markets at time 0.

    They are of the "fast" kind, which builds no transactions or blocks, if the market has only
    simple payments. If that kind fails to reproduce the run without faults, they are ordinary
    markets labelled "fallback".
    """
    name: ScreeningPath = "ordinary"
    if payments := plain_payments(setup.genesis, baseline.requests):
        estimates = FastEstimates(baseline, payments)
        if estimates.is_reproduced_by(FastMarket(setup, pace, payments)):
            while True:
                fast = FastMarket(setup, pace, payments)
                yield Route("fast", fast.advance, partial(estimates.estimate, fast), fast)
        name = "fallback"
    while True:
        market = Market(setup, pace)
        yield Route(name, market.run, partial(baseline.estimate, market), market)
