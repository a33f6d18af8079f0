"""Screens the runs of one market, which differ only in their faults."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from chainsim.planning.variation import Point, Row, screened_row
from chainsim.runs.baseline import undisturbed
from chainsim.runs.build import Simulation, build
from chainsim.simulation.scheduler import gc_disabled
from chainsim.stopping import checkpoint
from chainsim.stress_testing.screening.estimates import Undisturbed
from chainsim.stress_testing.screening.forks import Forks
from chainsim.stress_testing.screening.market import Market
from chainsim.stress_testing.screening.probe import Probe
from chainsim.stress_testing.screening.refusals import NewValidators, light_pace
from chainsim.stress_testing.screening.schedule import Schedule
from scenarios.schema import Scenario

Tasks = Mapping[int, tuple[Scenario, Point]]
"""The scenario and the settings of each run, by its number."""
Keep = Callable[[int, Row], None]


def screen(tasks: Tasks, forks: Forks[Row], keep: Keep) -> None:
    """Start a fork for each run. Raises ``NotScreenable`` before the first one."""
    first, _ = next(iter(tasks.values()))
    with gc_disabled():
        setup = build(undisturbed(first))
        try:
            _fork_each(setup, tasks, forks, keep)
        finally:
            setup.discard()


def screened(tasks: Tasks) -> dict[int, Row]:
    """The rows of these runs, for a worker of a cluster."""
    rows: dict[int, Row] = {}
    with Forks[Row](1, checkpoint) as forks:
        screen(tasks, forks, rows.__setitem__)
        forks.wait()
    return rows


def _fork_each(setup: Simulation, tasks: Tasks, forks: Forks[Row], keep: Keep) -> None:
    probe = Probe(setup)
    pace = light_pace(setup, probe.health())
    baseline = Undisturbed(setup, pace)
    if baseline.changes_validators:
        raise NewValidators("the ledger changes its validators during the run")
    market = Market(setup, pace)

    def start_us(index: int) -> int:
        return min((fault.at or 0 for fault in tasks[index][0].faults), default=0)

    def estimate(index: int, schedule: Schedule) -> Row:
        scenario, point = tasks[index]
        halt_us = schedule.longest_halt_us(scenario.duration)
        return screened_row(point, scenario.seed, baseline.estimate(market, schedule), halt_us)

    # One market runs through the day without faults, and each outage branches off at its start.
    for index in sorted(tasks, key=start_us):
        market.run(start_us(index))
        schedule = probe.schedule(tasks[index][0].faults)
        forks.start(partial(estimate, index, schedule), partial(keep, index))
