"""QBFT's figures: long sweeps with up to f hostile, and its planted bugs.

``--sample N`` runs N seeds of each strategy, and hunts for N planted bugs.
"""

from __future__ import annotations

from typing import Final

from tests.acceptance.command import Scale
from tests.acceptance.journal import Journal, Step, Verdict
from tests.acceptance.pbft import SIZES
from tests.acceptance.sweeps import hunt_steps, hunt_verdicts, sweep_steps, sweep_verdicts
from tests.mutants.qbft import MUTANTS

SEEDS: Final = 10_000
QBFT: Final = ("--set", "consensus.protocol=qbft")


def steps(scale: Scale) -> list[Step]:
    """Planted bugs, and the long sweeps last."""
    return [
        *hunt_steps(MUTANTS.values(), scale, "--module", "tests.mutants.qbft", *QBFT),
        *sweep_steps(SEEDS, scale, "--sizes", SIZES, *QBFT),
    ]


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """No alarm for correct code, and one for each bug."""
    return [
        *sweep_verdicts(journal, SEEDS, scale),
        *hunt_verdicts(journal, list(MUTANTS.values()), scale),
    ]
