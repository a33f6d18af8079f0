"""Tests once for a sweep that its contracts give the same results in another process.

The test runs the base scenario itself, since a seed's faults could keep calls from executing. Its
failure counts as that of the sweep's first seed.
"""

from typing import NamedTuple

from msgspec.structs import replace

from chainsim.explore.sweep.outcome import Outcome, broken, with_seed_and_scenario
from chainsim.explore.sweep.watchdog import watchdog
from chainsim.runs.build import Simulation, build
from chainsim.runs.long_runs.progress_limit import with_progress_limit
from chainsim.support.repetition import NotRepeated
from chainsim.support.stopping import checkpoint
from consensus.errors import Nondeterminism
from scenarios.schema import Scenario


class Repetition(NamedTuple):
    """The result of the test."""

    failure: Outcome | None = None
    gap: str = ""
    """The reason why the test was impossible; empty if it was made."""


def repeat_calls_of(base: Scenario, seed: int) -> Repetition:
    """Runs ``base`` with ``seed``, and executes its calls again. Raises ``Abandoned``."""
    scenario = replace(base, seed=seed)
    simulation: Simulation | None = None
    try:
        with watchdog(lambda: simulation and simulation.world.now_us):
            simulation = build(scenario, memoise=True)
            simulation.repeat_calls_at_end()
            simulation.play(with_progress_limit(simulation, checkpoint))
        simulation.repeat_calls()
    except Nondeterminism as error:
        failure = Outcome(seed=seed, found=(broken(error, scenario),))
        return Repetition(with_seed_and_scenario(failure, seed, scenario))
    except NotRepeated as reason:
        return Repetition(gap=str(reason))
    except Exception as error:  # The user's code may raise anything; the seeds report that.
        return Repetition(gap=f"the scenario's own run ended in {type(error).__name__}")
    finally:
        if simulation is not None:
            simulation.discard()
    return Repetition()
