"""Explores each mutant as ``chainsim explore`` does, in a process with limits.

Ledger mutants run on ``explore-money``, and those of a protocol on ``explore-base`` under that
protocol. For other code, PBFT and QBFT take turns, and Raft runs what neither reaches.

One instrumented pass over the unmodified code finds the seeds that each mutant changes. Only those
run, but the time of the others counts. A mutant that exceeds 60 s of CPU in one seed, or 2 GiB,
doesn't count as found. Mutants of code that runs only during an import always survive.
"""

import gc
import resource
import signal
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from itertools import count
from multiprocessing import get_context
from typing import Any, Final, NamedTuple

from chainsim.api.sweep_plan import Plan, job_for
from chainsim.explore.generate.budget import scenario_for_search
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Found
from chainsim.support import wall_clock
from scenarios.loader import load
from tools.mutation import patching
from tools.mutation.sites import ROOT, Site, area_of

SEED_LIMIT_S: Final = 60
"""The CPU time after which a seed is stopped; one takes a fraction of a second."""
MEMORY_LIMIT: Final = 2 << 30
OUTSIDE: Final = "error before a run"

SWEEPS: Final = {
    "money": ("explore-money", ()),
    "qbft": ("explore-base", ("consensus.protocol=qbft",)),
    "pbft": ("explore-base", ()),
    "raft": ("explore-base", ("consensus.protocol=raft",)),
}
"""The scenario and the ``--set`` options of each sweep."""

SWEEPS_OF: Final = {
    "nodes/ledger/": ("money",),
    "nodes/": ("pbft", "qbft"),
    "consensus/common/": ("pbft", "qbft"),
    "consensus/pbft/": ("pbft",),
    "consensus/qbft/": ("qbft",),
}
"""The sweeps of each area. Two take turns, and share the time."""

FALLBACK_OF: Final = {"consensus/common/": "raft"}
"""The sweep for a mutant that changes no seed of its area's sweeps. Raft runs little of the shared
code, so it gets no regular turn, but some of that code runs under no other built-in protocol."""

Result = dict[str, Any]


class Turn(NamedTuple):
    """One seed of a mutant's search, as measured on unmodified code."""

    sweep: str
    seed: int
    cpu_s: float
    changed: bool
    """Whether the mutant changes the seed's execution."""


@cache
def job_of(sweep: str) -> Job:
    """The default sweep of one of ``SWEEPS``."""
    plan = Plan(first=0, last=1, strategy="swarm", out=ROOT)
    return job_for(scenario_for_search(load(*SWEEPS[sweep])), plan, fixed_size=False)


def _cpu_s() -> float:
    return wall_clock.cpu_ns() / 1e9


def _failure(sweep: str, seed: int) -> Found | None:
    signal.setitimer(signal.ITIMER_PROF, SEED_LIMIT_S)  # its signal ends the process
    failures = run_chunk(job_of(sweep), seed, 1).outcomes
    return failures[0].worst if failures else None


def isolated(work: Callable[[], Result]) -> Result:
    """Call ``work`` in a forked process. If it doesn't return, the result has ``stopped``."""
    context = get_context("fork")
    receiver, sender = context.Pipe(duplex=False)

    def child() -> None:
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_LIMIT, MEMORY_LIMIT))
        try:
            sender.send(work())
        except Exception as error:
            sender.send({"stopped": f"{type(error).__name__} outside a run"})

    process = context.Process(target=child, daemon=True)
    process.start()
    sender.close()
    try:
        result: Result = receiver.recv()
    except EOFError:
        process.join()
        if process.exitcode != -signal.SIGPROF:
            raise RuntimeError(f"a mutant's process ended with {process.exitcode}") from None
        result = {"stopped": "time limit"}
    process.join()
    receiver.close()
    return result


def probe(sites: Sequence[Site], sweep: str, first: int, limit_s: float) -> Result:
    """Run a sweep of unmodified code from seed ``first`` for ``limit_s`` of CPU time. Return each
    seed with its CPU time and the mutants that would change it, and any alarms."""
    probes = patching.instrument(sites)
    probes.reached.clear()
    job_of(sweep)
    loading = set(probes.reached)
    rows: list[tuple[int, float, list[str]]] = []
    alarms = []
    gc.freeze()
    seeds, spent_s = count(first), 0.0
    while spent_s < limit_s:
        patching.clear_caches()
        probes.reached.clear()
        seed, start_s = next(seeds), _cpu_s()
        failure = _failure(sweep, seed)
        cpu_s = _cpu_s() - start_s
        if failure:  # it says nothing about a mutant
            alarms.append(f"{sweep}, seed {seed}: {failure.check}")
        reached = () if failure else probes.reached | loading
        rows.append((seed, cpu_s, [sites[index].name for index in reached]))
        spent_s += cpu_s
    return {"seeds": rows, "alarms": alarms}


def turns(site: Site, probes: dict[str, Result], limit_s: float) -> list[Turn]:
    """The seeds that a mutant's sweeps complete within ``limit_s``, given their probes."""
    area = area_of(site.file)
    regular = _turns_of(SWEEPS_OF[area], site, probes, limit_s)
    if area in FALLBACK_OF and not any(turn.changed for turn in regular):
        return _turns_of([FALLBACK_OF[area]], site, probes, limit_s)
    return regular


def _turns_of(
    sweeps: Sequence[str], site: Site, probes: dict[str, Result], limit_s: float
) -> list[Turn]:
    found, spent_s = [], 0.0
    for rows in zip(*(probes[sweep]["seeds"] for sweep in sweeps), strict=False):
        for sweep, (seed, cpu_s, changed) in zip(sweeps, rows, strict=True):
            spent_s += cpu_s
            if spent_s <= limit_s:
                found.append(Turn(sweep, seed, cpu_s, site.name in changed))
    return found


def explore(site: Site, seeds: Iterable[Turn], limit_s: float) -> Result:
    """Apply a mutant and run ``seeds`` up to the first failure that ``explore`` would report.
    An unchanged seed is skipped, but its CPU time counts."""
    patching.apply(site)
    gc.freeze()
    spent_s = 0.0
    for turn in seeds:
        start_s = _cpu_s()
        try:
            failure = _failure(turn.sweep, turn.seed) if turn.changed else None
        except Exception as error:  # ``explore`` ends with this error, outside any run
            failure = Found(OUTSIDE, "error", "", category=type(error).__name__)
        spent_s += _cpu_s() - start_s if turn.changed else turn.cpu_s
        if spent_s > limit_s:
            break
        if failure and failure.category.startswith("MemoryError"):
            return {"stopped": "memory limit"}
        if failure:
            run = {"sweep": turn.sweep, "seed": turn.seed}
            return {"found_by": failure.check, **run, "cpu_s": round(spent_s, 1)}
    return {}
