"""Acceptance of QBFT: long sweeps with up to f Byzantine validators, and its mutants.

``--sample N`` runs N seeds of each strategy, and N mutants.
"""

from typing import Final

from tests.mutants.qbft import MUTANTS
from tools.acceptance.command import Scale, Verdict
from tools.acceptance.pbft import SIZES
from tools.acceptance.sweeps import mutation_steps, mutation_verdicts, sweep_steps, sweep_verdicts
from tools.journal import Journal, Step

SEEDS: Final = 10_000
QBFT: Final = ("--set", "consensus.protocol=qbft")


def steps(scale: Scale) -> list[Step]:
    """The measurements: mutation runs, and then the long sweeps."""
    return [
        *mutation_steps(MUTANTS.values(), scale, "--module", "tests.mutants.qbft", *QBFT),
        *sweep_steps(SEEDS, scale, "--sizes", SIZES, *QBFT),
    ]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require no alarm for correct code, and one for each mutant."""
    return [
        *sweep_verdicts(journal, SEEDS, scale),
        *mutation_verdicts(journal, list(MUTANTS.values()), scale),
    ]
