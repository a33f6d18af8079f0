"""Scores the default search on the bugs of ``tests/unseen/``, which it was not developed on.

Each bug gets three sweeps of ``chainsim explore explore-protocol``, of 45 CPU seconds each.
``--sample N`` takes N bugs.
"""

from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Final

from chainsim.api.sweep_plan import Plan, job_for
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.support import wall_clock
from scenarios.loader import load
from tests.known_bugs import name_of
from tests.unseen import FLAWED
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step

FIRST_SEEDS: Final = (10_000, 20_000, 30_000)
LIMIT_S: Final = 45
FOUND: Final = "sweeps that found their bug"
NEVER_FOUND: Final = "bugs that no sweep found"


def search(protocol: str, first: int, limit_s: float = LIMIT_S) -> dict[str, Any]:
    """Sweep until a seed violates safety, or the CPU time is used up.

    Every bug of the set is a fork, so a stall or an exception doesn't count as finding it.
    """
    base = load("explore-protocol", overrides=[f"consensus.protocol={protocol}"])
    plan = Plan(first=first, last=first + 1, strategy="swarm", out=Path())
    job, start_ns = job_for(base, plan, fixed_size=False), wall_clock.cpu_ns()
    for seed in count(first):
        outcomes = run_chunk(job, seed, 1).outcomes
        used_s = (wall_clock.cpu_ns() - start_ns) / 1e9
        unsafe = [it.check for outcome in outcomes for it in outcome.found if it.kind == "safety"]
        if unsafe or used_s > limit_s:
            break
    found_by = unsafe if used_s <= limit_s else []
    return {"found_by": found_by, "seeds": seed + 1 - first, "cpu_s": round(used_s, 1)}


def _protocols(scale: Scale) -> list[str]:
    return [name_of(flawed) for flawed in FLAWED[: scale.sample]]


def searches(protocols: list[str]) -> list[Step]:
    """One search for each protocol and first seed."""
    return [
        Step(f"{protocol}/{first}", partial(search, protocol, first))
        for protocol in protocols
        for first in FIRST_SEEDS
    ]


def finds_of(protocol: str, journal: Journal) -> int:
    """The number of a protocol's searches that found its bug."""
    return sum(bool(journal[f"{protocol}/{first}"]["found_by"]) for first in FIRST_SEEDS)


def steps(scale: Scale) -> list[Step]:
    """One search for each bug and first seed."""
    return searches(_protocols(scale))


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """The sweeps that found their bug, and the bugs that every sweep or no sweep found."""
    finds = [finds_of(protocol, journal) for protocol in _protocols(scale)]
    each = len(FIRST_SEEDS)
    return [
        Verdict.without_target(figure, f"{part} of {whole}")
        for figure, part, whole in (
            (FOUND, sum(finds), each * len(finds)),
            ("bugs that every sweep found", finds.count(each), len(finds)),
            (NEVER_FOUND, finds.count(0), len(finds)),
        )
    ]
