"""Compares what generated runs say about Byzantine validators with what their traces show.

It covers only PBFT and QBFT.
"""

from collections import Counter
from functools import partial
from typing import Any

from nodes.byzantine import BEHAVIOURS
from tests.properties.attack_relations import examine
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST, SEEDS = 60_000, 300
"""The relations were developed on seeds below 1,000."""


def steps(scale: Scale) -> list[Step]:
    """One step per seed."""
    seeds = range(FIRST, FIRST + scale.of(SEEDS))
    return [Step(f"seed/{seed}", partial(_examine, seed)) for seed in seeds]


def _examine(seed: int) -> dict[str, Any]:
    return {"seed": seed} | examine(seed)._asdict()


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """No relation may be broken, and each must apply somewhere, unless this is only a sample."""
    runs = journal.matching("seed/").values()
    broken = [run["seed"] for run in runs if run["broken"]]
    applied: Counter[str] = Counter()
    for run in runs:
        applied.update(run["applied"])
    rows = [Verdict("seeds that break a relation", "0", f"{broken} of {len(runs)}", not broken)]
    for name, count in applied.items():
        rows.append(Verdict(f"cases of {name}", "some", str(count), bool(count or scale.sample)))
    unused = set(BEHAVIOURS).difference(*(run["attacks"] for run in runs))
    return [*rows, Verdict("behaviours that never attacked", "any", str(sorted(unused)), True)]
