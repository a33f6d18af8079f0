"""Sends an extra payment into reported stops of the service, and into faults that stopped nothing.

``tests/properties/stops.py`` defines a wrong and a missed stop. The scenarios have crashes, cuts,
slow and lossy links, slow disks, wrong clocks, and leaders that are silent, slow or censor. In a
third of them, the first fault is a censor. Missed stops have no target: a fault that no request
meets leaves no evidence in the trace.
"""

from collections import Counter
from functools import partial
from typing import Final

from tests.properties.stops import Case, measure
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST: Final = 9000
SEEDS: Final = 150
MAX_WRONG_PERCENT: Final = 2


def steps(scale: Scale) -> list[Step]:
    seeds = range(FIRST, FIRST + scale.of(SEEDS))
    return [Step(f"seed/{seed}", partial(_measure, seed)) for seed in seeds]


def _measure(seed: int) -> dict[str, int]:
    # Of each six seeds, the first runs PBFT and the second QBFT. Nothing can censor under Raft.
    return dict(measure(Case(seed, "censor" if seed % 6 < 2 else None)))


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    total = Counter[str]()
    for counts in journal.matching("seed/").values():
        total.update(counts)
    wrong, stops = total["wrong"], total["stops"]
    is_met = 100 * wrong <= MAX_WRONG_PERCENT * stops
    return [
        Verdict("wrong stops", f"at most {MAX_WRONG_PERCENT} %", f"{wrong} of {stops}", is_met),
        Verdict.without_target(
            "payments that met a missed stop", f"{total['missed']} of {total['payments']}"
        ),
    ]
