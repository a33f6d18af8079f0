"""Compares what generated markets say about parties and outages with their traces.

Each market is compared with only one of report, dashboard, ``--vary`` and ``stress``.
"""

from collections import Counter
from functools import partial
from typing import Final

from tests.properties.site_relations import survey
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Result, Step

FIRST_SEED: Final = 30_000
"""Once the code has been changed because of one of these seeds, they must be replaced."""
SEEDS: Final = 300
CHUNK: Final = 10


def steps(scale: Scale) -> list[Step]:
    end = FIRST_SEED + scale.of(SEEDS)
    return [
        Step(f"seeds/{first}", partial(_measure, range(first, min(end, first + CHUNK))))
        for first in range(FIRST_SEED, end, CHUNK)
    ]


def _measure(seeds: range) -> Result:
    applied, breaches = survey(seeds)
    return {"applied": dict(applied), "breaches": breaches}


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """No relation may be broken. Unless this is a sample, each must have applied to some market."""
    applied, breaches = Counter[str](), []
    for part in journal.matching("seeds/").values():
        applied.update(part["applied"])
        breaches += part["breaches"]
    rows = [Verdict("broken relations", "0", "; ".join(breaches) or "0", not breaches)]
    for name, count in applied.items():
        is_enough = count > 0 or scale.sample is not None
        rows.append(Verdict(f"markets to which {name} applied", "some", str(count), is_enough))
    return rows
