"""Compares verdicts with the final cluster state in 10,000 runs; half may have permanent faults.

``--sample N`` runs N seeds. The comparison is in ``tests/properties/verdicts.py``.
"""

from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Any

from tests.properties.verdicts import judged
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

SEEDS = 10_000
PART = 250


def steps(scale: Scale) -> list[Step]:
    """One step per chunk of seeds, each run on all cores."""
    seeds = scale.of(SEEDS)
    return [
        Step(f"seeds/{first}", partial(_judge, first, min(seeds, first + PART)))
        for first in range(0, seeds, PART)
    ]


def _judge(first: int, last: int) -> dict[str, Any]:
    seeds = range(first, last)
    with ProcessPoolExecutor() as pool:
        found = dict(zip(seeds, pool.map(judged, seeds, chunksize=5), strict=True))
    return {
        "codes": Counter(f"{'lasting' if seed % 2 else 'healing'} {code}"
                         for seed, (code, _) in found.items()),
        "wrong": {str(seed): wrong for seed, (_, wrong) in found.items() if wrong},
    }  # fmt: skip


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require no wrong pass, no alarm if all faults end, and some stalls under permanent faults."""
    codes: Counter[str] = Counter()
    wrong: dict[str, str] = {}
    for part in journal.matching("seeds/").values():
        codes.update(part["codes"])
        wrong |= part["wrong"]
    alarms = {
        name: count
        for name, count in codes.items()
        if name.startswith("healing") and name != "healing 0"
    }
    stalls = codes["lasting 4"]
    return [
        Verdict("passing seeds with unfinished work", "0", f"{len(wrong)} {' '.join(wrong)}"[:60],
                not wrong),
        Verdict("alarms where all faults heal", "0", str(alarms or 0), not alarms),
        Verdict("stalls where some faults last", "some", str(stalls), stalls > 0),
        Verdict("seeds", str(scale.of(SEEDS)), str(codes.total()),
                codes.total() == scale.of(SEEDS)),
    ]  # fmt: skip
