"""Compares a run on all fast paths (vote counting, CPU lookahead, memo) with a plain run."""

from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation, build
from chainsim.simulation import world
from scenarios.schema import Scenario
from tests.unit.explore.support import shipped_base

BUSY = """
schema = 6
name = "busy"
title = "CPUs that can hardly keep up"
seed = {seed}
duration = "30s"
ends_with_work = true
calendar.day = "20s"
validators = {n}

[consensus]
signatures = "fast"
checkpoint_interval = 4
window = 8

[cpu]
verify = "{verify}"
sign = "1ms"

[genesis]
include = "cash"

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "40/s"
start = "1s"
stop = "2s"
"""


def came_to(scenario: Scenario, *, plain: bool) -> tuple[Any, ...]:
    """Return a run's comparable results, and whether it used CPU lookahead."""
    simulation = build(scenario, memoise=not plain, plain=plain)
    result = simulation.run()
    return seen(result), went_ahead(simulation)


def seen(result: RunResult) -> tuple[Any, ...]:
    """Return the parts of a result that fast paths must not change."""
    return (
        result.digest,
        result.messages,
        result.virtual_time_us,
        result.metrics,
        result.checks,
        result.end,
        result.measures.faults,
    )


def went_ahead(simulation: Simulation) -> bool:
    return any(host.inbox is not None for host in simulation.world.validators)


def drawn_foreseen(strategy: str, seed: int) -> Scenario:
    """Draw a scenario without event-triggered faults, which would disable CPU lookahead."""
    base = shipped_base()
    return STRATEGIES[strategy].draw(base, replace(model_of(base), triggered=0), seed)


def compared(strategy: str, seed: int) -> tuple[bool, bool]:
    """Return (fast and plain paths agree, CPU lookahead was used) for one seed."""
    scenario = drawn_foreseen(strategy, seed)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world, "MIN_LOOK_AHEAD_NODES", 1)
        short, ahead = came_to(scenario, plain=False)
        plain, plain_ahead = came_to(scenario, plain=True)
    assert not plain_ahead, "a plain run must not look ahead"
    return short == plain, ahead
