"""Speed, and that nothing is paid for it.

Every row of the benchmark beside its goals, and thousands of faulty seeds that come to the same by
the short ways and by the long one.

``--sample N`` compares N seeds of each strategy, and measures the rows that take seconds.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

import msgspec

from chainsim.explore.sweep.runner import executor_for
from chainsim.selftest.bench.catalogue import ENTRIES
from chainsim.selftest.bench.goals import judged
from chainsim.selftest.bench.measure import Row
from chainsim.selftest.goals.measure import bench
from tests.acceptance.command import CORES, Scale
from tests.acceptance.journal import Journal, Step, Verdict
from tests.unit.explore.both_ways import compared

STRATEGIES: Final = ("random", "swarm")
SEEDS: Final = 2_000
"""Of each strategy."""
CHUNK: Final = 100
"""Seeds of one step: what an interrupt can cost."""


def steps(scale: Scale) -> list[Step]:
    """The seeds first: they want all cores, and the benchmark a quiet machine."""
    seeds = scale.of(SEEDS)
    found = [
        Step(f"ways/{strategy}/{first}", partial(_both_ways, strategy, first, last))
        for strategy in STRATEGIES
        for first in range(0, seeds, CHUNK)
        for last in (min(first + CHUNK, seeds),)
    ]
    rows = [name for name, row in ENTRIES.items() if scale.sample is None or not row.long]
    return [*found, *(Step(f"bench/{name}", partial(bench, name)) for name in rows)]


def _both_ways(strategy: str, first: int, last: int) -> dict[str, Any]:
    with executor_for(CORES) as executor:
        futures = [executor.submit(compared, strategy, seed) for seed in range(first, last)]
        found = [future.result() for future in futures]
    return {
        "seeds": len(found),
        "ahead": sum(ahead for _, ahead in found),
        "differing": [seed for seed, (same, _) in enumerate(found, first) if not same],
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """How many seeds are the same, and each goal of the benchmark."""
    chunks = journal.matching("ways/")
    seeds = sum(chunk["seeds"] for chunk in chunks.values())
    ahead = sum(chunk["ahead"] for chunk in chunks.values())
    differing = [
        f"{name.split('/')[1]} {seed}"
        for name, chunk in chunks.items()
        for seed in chunk["differing"]
    ]
    wanted = len(STRATEGIES) * scale.of(SEEDS)
    same = f"{seeds - len(differing):,}, CPUs ahead in {ahead:,} {' '.join(differing[:5])}"
    rows = [msgspec.convert(row, Row) for row in journal.matching("bench/").values()]
    return [
        Verdict(
            "faulty seeds that come to the same by short ways and by the long one",
            f"{wanted:,}",
            same.strip(),
            seeds == wanted and not differing and ahead > 0,
        ),
        *(Verdict(each.row, each.goal, each.reading, each.reached) for each in judged(rows)),
    ]
