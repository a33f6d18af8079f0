"""Acceptance of the test harness: the measurements that ``tools.goals`` reads.

Covers sweeps of correct code with every strategy, determinism across hash seeds and Python versions
(in ``.venv-*``), shrinking against reference scenarios, fork forensics, speed, and a quick mutation
run. ``--sample N`` runs N seeds, and N items of each list.

It takes hours, and no results are published.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from chainsim.explore.sweep.strategies import WITH_NETWORK
from tests.mutants import MUTANTS
from tests.mutants.by_hand import BY_HAND
from tools.acceptance import measure as goals
from tools.acceptance.command import CORES, Scale, Verdict
from tools.goals.rating import CLEAN_SEEDS, PARTLY, REACHED, SEEDS, TABLE, rate
from tools.journal import Journal, Step

CHUNK: Final = 500
"""Seeds per journal entry; an interrupt loses at most this many."""


def steps(scale: Scale) -> list[Step]:
    """The measurements, fastest first."""
    return [
        *_quick(scale),
        *_shrinks(scale),
        *_searches(scale),
        *_forks(scale),
        *_determinism(scale),
        *_clean(scale),
    ]


def _quick(scale: Scale) -> Iterator[Step]:
    for name in goals.BENCH_ROWS:
        yield Step(f"bench/{name}", partial(goals.bench, name))
    planted = [number for number, mutant in MUTANTS.items() if mutant.apply is not None]
    yield Step("mutants/quick", partial(goals.quick_pass, planted[: scale.of(len(planted))], CORES))


def _shrinks(scale: Scale) -> Iterator[Step]:
    for number in list(BY_HAND)[: scale.of(len(BY_HAND))]:
        yield Step(f"shrink/{number}", partial(goals.shrinking, number, CORES))


def _searches(scale: Scale) -> Iterator[Step]:
    limit = "12h" if scale.sample is None else "30s"
    for name in goals.EXHAUSTIVE:
        yield Step(f"exhaust/{name}", partial(goals.exhaustive, name, limit))


def _spans(seeds: int) -> Iterator[tuple[int, int]]:
    for first in range(0, seeds, CHUNK):
        yield first, min(first + CHUNK, seeds)


def _forks(scale: Scale) -> Iterator[Step]:
    for first, last in _spans(scale.of(SEEDS)):
        yield Step(f"forensics/{first}", partial(goals.forensics, first, last, CORES))


def _determinism(scale: Scale) -> Iterator[Step]:
    """Determinism steps, ordered by chunk, so that a partial run can already compare digests."""
    for first, last in _spans(scale.of(SEEDS)):
        for name, (python, hash_seed) in goals.environments().items():
            run = partial(
                goals.determinism, first, last, hash_seed=hash_seed, python=python, jobs=CORES
            )
            yield Step(f"determinism/{name}/{first}", run)


def _clean(scale: Scale) -> Iterator[Step]:
    """Sweep steps that divide the target number of alarm-free runs among the strategies."""
    each = -(-CLEAN_SEEDS // len(WITH_NETWORK))
    for first, last in _spans(scale.of(each)):
        for strategy in WITH_NETWORK:
            yield Step(
                f"sweep/{strategy}/{first}", partial(goals.clean, strategy, first, last, CORES)
            )


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """One verdict per harness goal; for a sample, a partly reached goal passes."""
    passing = (REACHED,) if scale.sample is None else (REACHED, PARTLY)
    return [
        Verdict(f"{line.area}: {line.goal}", line.state, line.got, line.state in passing)
        for line in rate(journal.matching("")).values()
        if line.how != TABLE
    ]
