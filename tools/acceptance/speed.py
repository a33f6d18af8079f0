"""Acceptance of speed: benchmark targets, and equal results with and without the fast paths.

``--sample N`` compares N seeds of each strategy, and skips the long benchmarks.
"""

from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from chainsim.benchmark.catalogue import default_rows
from chainsim.explore.sweep.pools import executor_for
from tests.unit.explore.both_ways import compared
from tools.acceptance.command import CORES, Scale, Verdict
from tools.acceptance.measure import bench
from tools.journal import Journal, Step

STRATEGIES: Final = ("random", "swarm")
SEEDS: Final = 2_000
"""Seeds per strategy."""
CHUNK: Final = 100
"""Seeds per journal entry; an interrupt loses at most this many."""
TARGETS: Final = {
    "decide-4": {"ms_each": 1.1},
    "decide-16": {"ms_each": 5, "delivered_per_s": 150_000},
    "decide-32": {"delivered_per_s": 150_000},
    "decide-64": {"ms_each": 50, "delivered_per_s": 150_000},
    "decide-128": {"ms_each": 220, "delivered_per_s": 150_000},
    "decide-256": {"ms_each": 1_000},
    "decide-512": {"ms_each": 5_000, "peak_mb": 300},
    "explore": {"per_s": 35},
    "twins": {"per_s": 100},
    "ledger-1000": {"per_s": 20_000},
    "ledger-1000000": {"per_s": 20_000},
    "million": {"cpu_s": 360},
    "million-once": {"cpu_s": 250},
    "start-help": {"ms_each": 200},
    "start-quick": {"ms_each": 1_000},
}
"""Bounds on benchmark fields for a 2.5 GHz core: minima for rates, maxima otherwise."""


def steps(scale: Scale) -> list[Step]:
    """The measurements: comparisons on all cores, then benchmarks, which need an idle machine."""
    seeds = scale.of(SEEDS)
    found = [
        Step(f"ways/{strategy}/{first}", partial(_compare_paths, strategy, first, last))
        for strategy in STRATEGIES
        for first in range(0, seeds, CHUNK)
        for last in (min(first + CHUNK, seeds),)
    ]
    rows = default_rows(long=scale.sample is None)
    return [*found, *(Step(f"bench/{name}", partial(bench, name)) for name in rows)]


def _compare_paths(strategy: str, first: int, last: int) -> dict[str, Any]:
    with executor_for(CORES) as executor:
        futures = [executor.submit(compared, strategy, seed) for seed in range(first, last)]
        found = [future.result() for future in futures]
    return {
        "seeds": len(found),
        "ahead": sum(ahead for _, ahead in found),
        "differing": [seed for seed, (same, _) in enumerate(found, first) if not same],
    }


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Require that fast paths change no result, and that each benchmark meets its target."""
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
    return [
        Verdict(
            "seeds with equal results with and without fast paths",
            f"{wanted:,}",
            same.strip(),
            seeds == wanted and not differing and ahead > 0,
        ),
        *_benchmarks(journal),
    ]


def _benchmarks(journal: Journal) -> Iterator[Verdict]:
    for row in journal.matching("bench/").values():
        for field, bound in TARGETS.get(row["name"], {}).items():
            value, is_rate = row[field], field.endswith("per_s")
            target = f"{field} {'>=' if is_rate else '<='} {bound:,}"
            met = value >= bound if is_rate else value <= bound
            yield Verdict(row["name"], target, f"{value:,}", met)
