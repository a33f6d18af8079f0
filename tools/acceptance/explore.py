"""Acceptance of ``explore``: sweeps without alarms, mutants found and shrunk, and speed.

``--sample N`` runs N seeds of each strategy, and N mutants.
"""

from functools import partial
from typing import Any, Final

from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Planted
from chainsim.explore.sweep.pools import executor_for
from scenarios.loader import load
from tests.mutants import MUTANTS
from tools.acceptance.command import CORES, Scale, Verdict
from tools.acceptance.sweeps import (
    MUTANT_SEEDS,
    mutation_steps,
    mutation_verdicts,
    rows_of,
    speed_verdict,
    sweep_steps,
    sweep_verdicts,
)
from tools.campaigns.search import hunt, shrunk
from tools.goals.rating import SEEDS_PER_CORE_S
from tools.journal import Journal, Step

SEEDS: Final = 10_000
SHRUNK: Final = (2, 8, 18, 23, 25)
"""Mutants whose failures are shrunk: vote counting, view changes, timers, disks, execution."""
FAULTS: Final = 3
SHRINK_S: Final = 60


def steps(scale: Scale) -> list[Step]:
    """The measurements: sweeps, mutation runs, and shrinking of the failures found."""
    numbers = [mutant.number for mutant in rows_of(MUTANTS.values(), scale)]
    shrinks = [
        Step(f"shrink/{number}", partial(_shrink, number)) for number in SHRUNK if number in numbers
    ]
    return [*sweep_steps(SEEDS, scale), *mutation_steps(MUTANTS.values(), scale), *shrinks]


def _shrink(number: int) -> dict[str, Any]:
    """Shrink the first failure that ``swarm`` finds for a mutant."""
    base = load(MUTANTS[number].base)
    model = model_of(base)
    what = Planted("tests.mutants", number)
    with executor_for(CORES) as executor:
        found = hunt(what, base, model, "swarm", range(MUTANT_SEEDS), executor, CORES)
    if found.seed is None:
        return {"check": "", "faults": -1, "wall_s": -1}
    small = shrunk(what, base, model, found, limit_s=2 * SHRINK_S)
    return {
        "check": small.check,
        "faults": small.faults,
        "sizes": list(small.sizes),
        "wall_s": small.wall_s,
        "complete": small.complete,
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Compare sweeps, speed, mutation runs and shrinking with their targets."""
    mutants = list(MUTANTS.values())
    found = [
        *sweep_verdicts(journal, SEEDS, scale),
        speed_verdict(journal, SEEDS_PER_CORE_S),
        *mutation_verdicts(journal, mutants, scale),
    ]
    for name, small in journal.matching("shrink/").items():
        found.append(
            Verdict(
                f"shrinking a counterexample of {name.partition('/')[2]}",
                f"at most {FAULTS} faults in under {SHRINK_S} s",
                f"{small['faults']} faults in {small['wall_s']} s",
                0 <= small["faults"] <= FAULTS and small["wall_s"] < SHRINK_S,
            )
        )
    return found
