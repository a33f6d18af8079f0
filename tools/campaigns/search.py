"""Explores with one strategy until a mutant is detected.

A sweep runs a range of seeds up to the first failure. Sweeps over disjoint ranges are independent,
so several of them estimate how many seeds detection takes.
"""

from concurrent.futures import Executor
from math import inf

import msgspec

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.generate.market.ledger import as_script
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink.shrinker import shrink
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.explore.sweep.runner import OnProgress, sweep
from chainsim.explore.sweep.strategies import scenario_of
from chainsim.support.exit_codes import Refused
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario


class Hunt(msgspec.Struct, frozen=True, kw_only=True):
    """The result of running a range of seeds, with one strategy, to detect one deliberate bug."""

    strategy: str
    sweep: int = 0
    """The zero-based index of the sweep."""
    first: int = 0
    """The sweep's first seed."""
    runs: int
    """The number of seeds run, including the failing one."""
    seed: int | None = None
    """The seed that detected the mutant, or None."""
    check: str = ""
    also: tuple[str, ...] = ()
    """Other properties that the same run violates."""
    detail: str = ""
    specification: str | None = None
    """The first step of the run that the specification rejects; empty: it accepts all; None: not
    checked."""
    faults: tuple[str, ...] = ()
    scenario: str = ""
    """The failing scenario as TOML, if the seed doesn't determine it (``coverage``)."""
    wall_s: float = 0.0
    commit: str = ""
    """The commit under test; empty if unknown."""
    interrupted: bool = False
    ledger_only: bool = False
    """Whether the failure occurred on a ledger without a network."""

    @property
    def violated(self) -> tuple[str, ...]:
        """The checks that the detecting run failed; empty if the mutant survived."""
        return () if self.seed is None else (self.check, *self.also)

    def without(self, checks: frozenset[str]) -> Hunt:
        """Return a copy as if ``checks`` were off: the bug is undetected if only they caught it."""
        left = tuple(name for name in self.violated if name not in checks)
        if self.seed is None or len(left) == len(self.violated):
            return self
        if not left:
            return msgspec.structs.replace(self, seed=None, check="", also=(), detail="")
        return msgspec.structs.replace(self, check=left[0], also=left[1:])


class Small(msgspec.Struct, frozen=True, kw_only=True):
    """The result of shrinking a scenario that exposes a deliberate bug (mutant)."""

    strategy: str
    seed: int
    """The seed whose run was shrunk."""
    check: str
    faults: int
    sizes: tuple[int, int]
    """Scenario size before and after shrinking (see ``passes.size_of``)."""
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
    tell: OnProgress | None = None,
    *,
    number: int = 0,
    commit: str = "",
) -> Hunt:
    """Search for one mutant with one strategy, up to the first failure in order of seeds."""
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
    _require_clean_control(job, first)
    return msgspec.structs.replace(
        made,
        runs=first.seed - seeds.start + 1,
        seed=first.seed,
        check=first.check,
        also=first.also,
        detail=first.detail,
        specification=_specification_detail(job, first),
        faults=first.faults,
        scenario=first.scenario,
        ledger_only=first.ledger_only,
        interrupted=False,
    )


def _require_clean_control(job: Job, first: Group) -> None:
    """Raise ``Refused`` if the failing run also fails without the mutant, since a bug of the
    unmodified code would otherwise count as the detection of every mutant that gets so far."""
    scenario = scenario_of(job, first.seed, first.scenario)
    if first.ledger_only:
        control = run_on_ledger(as_script(scenario))
    else:
        control = run_scenario(scenario, memoise=True, further=job.further)
    if control.found:
        raise Refused(
            f"seed {first.seed} of {job.base.name} violates {control.found[0].check} without the "
            "mutant too; fix that first"
        )


def _specification_detail(job: Job, first: Group) -> str | None:
    """Return how a failing run violates the PBFT specification: "" if not, None if unchecked."""
    if SPECIFICATION not in job.further:
        return None
    if SPECIFICATION not in first.also:
        return first.detail if first.check == SPECIFICATION else ""
    scenario = scenario_of(job, first.seed, first.scenario)
    with planted(job.mutant):
        outcome = run_scenario(scenario, memoise=True, further=job.further)
    return next((found.detail for found in outcome.found if found.check == SPECIFICATION), "")


def shrunk(
    what: Planted, base: Scenario, model: FaultModel, found: Hunt, limit_s: float = inf
) -> Small:
    """Shrink the scenario in which a search detected the mutant."""
    assert found.seed is not None
    scenario = scenario_of(
        Job(base=base, strategy=found.strategy, model=model), found.seed, found.scenario
    )
    with planted(what):
        start, run = (as_script(scenario), run_on_ledger) if found.ledger_only else (scenario, None)
        small = shrink(start, found.check, limit_s=limit_s, run=run)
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
