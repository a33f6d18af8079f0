"""Explores with one strategy until a planted bug is found.

A *sweep* is one range of seeds, up to the first one that shows the bug. Sweeps over disjoint ranges
are independent. So several of them tell how many seeds a bug takes, which a single lucky seed
can't.
"""

from __future__ import annotations

from concurrent.futures import Executor

import msgspec

from chainsim.checks import SPECIFICATION
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies import scenario_of_find
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink.shrinker import LIMIT_S, shrink
from chainsim.explore.sweep.chunks import Job
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.explore.sweep.runner import Tell, sweep
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario


class Hunt(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one sweep with one strategy for one planted bug."""

    strategy: str
    sweep: int = 0
    """Which of the independent sweeps, from 0."""
    first: int = 0
    """Its first seed."""
    runs: int
    """Seeds tried, the one that found it included."""
    seed: int | None = None
    """The seed that found it; None: not found."""
    check: str = ""
    also: tuple[str, ...] = ()
    """Other properties that the same run violates."""
    detail: str = ""
    specification: str | None = None
    """The first step of the run that the specification rejects; empty: it accepts all; None: not
    checked."""
    faults: tuple[str, ...] = ()
    scenario: str = ""
    """As TOML, where the seed alone doesn't say it (``coverage``)."""
    wall_s: float = 0.0
    commit: str = ""
    """Of the code that was swept; empty if nobody knows."""
    interrupted: bool = False

    @property
    def violated(self) -> tuple[str, ...]:
        """Every property that the find violates; none if nothing was found."""
        return () if self.seed is None else (self.check, *self.also)

    def without(self, checks: frozenset[str]) -> Hunt:
        """The hunt as if these properties were switched off. What only they revealed counts as not
        found."""
        left = tuple(name for name in self.violated if name not in checks)
        if self.seed is None or len(left) == len(self.violated):
            return self
        if not left:
            return msgspec.structs.replace(self, seed=None, check="", also=(), detail="")
        return msgspec.structs.replace(self, check=left[0], also=left[1:])


class Small(msgspec.Struct, frozen=True, kw_only=True):
    """The smallest scenario that shows a planted bug."""

    strategy: str
    seed: int
    """The seed whose run was shrunk."""
    check: str
    faults: int
    sizes: tuple[int, int]
    """Before and after (see ``passes.size_of``)."""
    wall_s: float
    complete: bool
    """False if time ran out while shrinking."""
    toml: str


def hunt(
    what: Planted,
    base: Scenario,
    model: FaultModel,
    strategy: str,
    seeds: range,
    executor: Executor,
    jobs: int,
    tell: Tell | None = None,
    *,
    number: int = 0,
    commit: str = "",
) -> Hunt:
    """Search for one planted bug with one strategy, up to the first failure in order of seeds."""
    job = Job(
        base=base,
        strategy=strategy,
        model=model,
        stop_on_failure=True,
        mutant=what,
        further=judges(base),
    )
    found = sweep(job, seeds.start, seeds.stop, executor, jobs=jobs, tell=tell)
    made = Hunt(
        strategy=strategy,
        sweep=number,
        first=seeds.start,
        runs=found.runs,
        wall_s=round(found.wall_ns / 1e9, 1),
        commit=commit,
        interrupted=found.interrupted,
    )
    if not found.findings.groups:
        return made
    first = found.findings.groups[0]
    return msgspec.structs.replace(
        made,
        runs=first.seed - seeds.start + 1,
        seed=first.seed,
        check=first.check,
        also=first.also,
        detail=first.detail,
        specification=_refused(job, first),
        faults=first.faults,
        scenario=first.scenario,
        interrupted=False,
    )


def _refused(job: Job, first: Group) -> str | None:
    """Why the specification rejects the find; empty if it doesn't, None if it didn't judge it."""
    if SPECIFICATION not in job.further:
        return None
    if SPECIFICATION not in first.also:
        return first.detail if first.check == SPECIFICATION else ""
    scenario = scenario_of_find(job.base, job.strategy, job.model, first.seed, first.scenario)
    with planted(job.mutant):
        outcome = run_scenario(scenario, further=job.further)
    return next((found.detail for found in outcome.found if found.check == SPECIFICATION), "")


def shrunk(
    what: Planted, base: Scenario, model: FaultModel, found: Hunt, limit_s: float = LIMIT_S
) -> Small:
    """The smallest scenario that shows the mutant, from the one that a strategy found."""
    assert found.seed is not None
    scenario = scenario_of_find(base, found.strategy, model, found.seed, found.scenario)
    with planted(what):
        small = shrink(scenario, found.check, limit_s=limit_s)
    return Small(
        strategy=found.strategy,
        seed=found.seed,
        check=small.check,
        faults=len(small.scenario.faults),
        sizes=(small.size_before, small.size_after),
        wall_s=round(small.wall_s, 1),
        complete=small.complete,
        toml=resolved_toml(small.scenario),
    )
