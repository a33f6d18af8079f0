"""Screens the runs of one market, which differ only in their faults."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from itertools import chain
from typing import NamedTuple

from msgspec.structs import replace

from chainsim.planning.money import Money, ScreeningPath
from chainsim.planning.variation import Point, Row, screened_row
from chainsim.runs.baseline import undisturbed
from chainsim.runs.build import Simulation, build
from chainsim.simulation.scheduler import gc_disabled
from chainsim.stopping import checkpoint
from chainsim.stress_testing.screening.estimates import Undisturbed
from chainsim.stress_testing.screening.fast_estimates import FastEstimates
from chainsim.stress_testing.screening.fast_market import FastMarket
from chainsim.stress_testing.screening.forks import Forks
from chainsim.stress_testing.screening.market import Market
from chainsim.stress_testing.screening.plain_plan import plain_payments
from chainsim.stress_testing.screening.probe import Probe
from chainsim.stress_testing.screening.refusals import NewValidators, light_pace
from chainsim.stress_testing.screening.schedule import Pace, Schedule
from scenarios.schema import Scenario

Tasks = Mapping[int, tuple[Scenario, Point]]
"""The scenario and the settings of each run, by its number."""
Keep = Callable[[int, Row], None]


def screen(rounds: Iterator[Tasks], forks: Forks[Row], keep: Keep) -> None:
    """Finish each round before taking the next. Raises ``NotScreenable`` before the first run."""
    tasks = next(rounds, None)
    if not tasks:
        return
    first, _ = next(iter(tasks.values()))
    with gc_disabled():
        setup = build(undisturbed(first))
        try:
            _fork_each(setup, chain([tasks], rounds), forks, keep)
        finally:
            setup.discard()


def screened(tasks: Tasks) -> dict[int, Row]:
    """The rows of these runs, for a worker of a cluster."""
    rows: dict[int, Row] = {}
    with Forks[Row](1, checkpoint) as forks:
        screen(iter([tasks]), forks, rows.__setitem__)
    return rows


class Route(NamedTuple):
    """A market that can ``advance`` to a time without faults, and ``estimate`` an outage there."""

    name: ScreeningPath
    advance: Callable[[int], None]
    estimate: Callable[[Schedule], Money]


def routes(setup: Simulation, pace: Pace, baseline: Undisturbed) -> Iterator[Route]:
    """Yield any number of markets at time 0. They take the fast path if the payments are plain,
    and if it reproduces the undisturbed run."""
    name: ScreeningPath = "ordinary"
    if payments := plain_payments(setup.genesis, baseline.requests):
        estimates = FastEstimates(baseline, payments)
        if estimates.is_reproduced_by(FastMarket(setup, pace, payments)):
            while True:
                fast = FastMarket(setup, pace, payments)
                yield Route("fast", fast.advance, partial(estimates.estimate, fast))
        name = "fallback"
    while True:
        market = Market(setup, pace)
        yield Route(name, market.run, partial(baseline.estimate, market))


def _fork_each(setup: Simulation, rounds: Iterable[Tasks], forks: Forks[Row], keep: Keep) -> None:
    probe = Probe(setup)
    pace = light_pace(setup, probe.health())
    baseline = Undisturbed(setup, pace)
    if baseline.changes_validators:
        raise NewValidators("the ledger changes its validators during the run")
    for tasks, path in zip(rounds, routes(setup, pace, baseline), strict=False):
        _fork_round(tasks, path, probe, forks, keep)
        forks.wait()


def _fork_round(tasks: Tasks, path: Route, probe: Probe, forks: Forks[Row], keep: Keep) -> None:
    def start_us(index: int) -> int:
        return min((fault.at or 0 for fault in tasks[index][0].faults), default=0)

    def estimate(index: int, schedule: Schedule) -> Row:
        scenario, point = tasks[index]
        halt_us = schedule.longest_halt_us(scenario.duration)
        money = replace(path.estimate(schedule), screening_path=path.name)
        return screened_row(point, scenario.seed, money, halt_us)

    # One market runs through the day without faults, and each outage branches off at its start.
    for index in sorted(tasks, key=start_us):
        path.advance(start_us(index))
        schedule = probe.schedule(tasks[index][0].faults)
        forks.start(partial(estimate, index, schedule), partial(keep, index))
