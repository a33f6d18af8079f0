"""Runs sweeps, and saves and shrinks their failures, for ``explore`` and ``chainsim.sweep``."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from concurrent.futures import Executor
from contextlib import AbstractContextManager, closing, nullcontext
from math import inf
from pathlib import Path
from typing import Final

from chainsim import __version__, wall_clock
from chainsim.api.loading import load
from chainsim.api.sweep_plan import Plan, job_for
from chainsim.api.workers import require_importable, workers
from chainsim.exit_codes import writing
from chainsim.explore.generate.budget import explorable
from chainsim.explore.generate.strategies import scenario_of_find
from chainsim.explore.shrink.listing import remaining_lines
from chainsim.explore.shrink.shrinker import Shrunk, Step, shrink
from chainsim.explore.sweep.chunks import Job
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.journal import Journal, folder_of
from chainsim.explore.sweep.outcome import NothingFails
from chainsim.explore.sweep.report import SweepReport, report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.external.commands import flag
from chainsim.results.run_folder import as_argument
from chainsim.runs import regressions
from chainsim.runs.recorded import RunFailed, run_recorded
from scenarios.loader import brief_toml
from scenarios.schema import Scenario

SAVED: Final = 10
"""Maximum number of failure groups that are saved as runs after a sweep."""
SHRINK_S: Final = 60.0
"""The time limit for shrinking one failure."""
SMALLEST: Final = "smallest.toml"
"""File name of the shrunk scenario in a run folder."""


class Observer:
    """Receives a sweep's progress and notes; this base class shows nothing."""

    def note(self, _text: str, /) -> None:
        """Shows a diagnostic line."""

    def invocation(self) -> str:
        """The name of the program in suggested command lines."""
        return "chainsim"

    def watching_sweep(
        self, _title: str, _total: int, /
    ) -> AbstractContextManager[Callable[[Sweep], None]]:
        """A context with the progress callback of one sweep."""
        return nullcontext(lambda _found: None)

    def watching_shrink(self, _limit_s: float, /) -> AbstractContextManager[Callable[[Step], None]]:
        """A context with the progress callback for shrinking one failure."""
        return nullcontext(lambda _step: None)


def explore(
    bases: Sequence[tuple[dict[str, str], Scenario]], plan: Plan, observer: Observer
) -> list[tuple[Job, SweepReport]]:
    """Sweeps each scenario, given with its varied settings, and returns the sweeps that began.

    Raises ``Refused`` before the first run if any of them is impossible.
    """
    deadline_s = _now_s() + (inf if plan.limit_s is None else plan.limit_s)
    jobs = [
        job_for(_explorable(base, observer), plan, fixed_size="validators" in row)
        for row, base in bases
    ]
    require_importable((job.base for job in jobs), plan.jobs)
    done: list[tuple[Job, SweepReport]] = []
    with workers(plan.jobs, plan.where, twice=plan.twice, say=observer.note) as (executor, count):
        for job, (row, _) in zip(jobs, bases, strict=True):
            share_s = (deadline_s - _now_s()) / (len(jobs) - len(done))
            found = _sweep(job, row, plan, executor, count, share_s, observer)
            done.append((job, found))
            if found.interrupted or (found.failures and plan.stop_on_failure):
                break
    for job, found in done:
        _save(job, found, plan, deadline_s, observer)
    return done


def _explorable(loaded: Scenario, observer: Observer) -> Scenario:
    base = explorable(loaded)
    if base is not loaded:
        observer.note(
            f"Liveness is not judged: depending on the seed, the faults of {base.name} may leave "
            "no honest quorum. To judge it, give them an end, or fixed nodes and times."
        )
    return base


def _now_s() -> float:
    return wall_clock.now_ns() / 1e9


def _sweep(
    job: Job,
    row: dict[str, str],
    plan: Plan,
    executor: Executor,
    jobs: int,
    share_s: float,
    observer: Observer,
) -> SweepReport:
    first, last, out = plan.first, plan.last, plan.out
    title = ", ".join(f"{path}={value}" for path, value in row.items()) or job.base.name
    journal = Journal(folder_of(out, job), job, resume=plan.resume)
    if journal.version != __version__:
        observer.note(
            f"Version {journal.version} began this sweep, and its results count as recorded. "
            f"To run all seeds with version {__version__}, leave out --resume."
        )
    limit_s = None if share_s == inf else share_s
    with closing(journal), observer.watching_sweep(title, last - first) as show:

        def tell(found: Sweep) -> None:
            show(found)
            if limit_s is not None:  # no time may be left after the sweep
                for group in found.findings.representatives:
                    _record(job, group, out)

        found = sweep(
            job, first, last, executor, jobs=jobs, journal=journal, limit_s=limit_s, tell=tell
        )
    return report(job, first, row, found)


def _scenario_of(job: Job, group: Group) -> Scenario:
    return scenario_of_find(job.base, job.strategy, job.model, group.seed, group.scenario)


def _record(job: Job, group: Group, out: Path) -> None:
    """Rerun the first of a group of similar failures into a run folder, unless it has one."""
    if group.run_dir:
        return
    try:
        drawn = _scenario_of(job, group)
        group.run_dir = run_recorded(drawn, out, "milestones", further=job.further).run_dir
    except RunFailed as failed:
        group.run_dir = str(failed.folder)


def _save(job: Job, done: SweepReport, plan: Plan, deadline_s: float, observer: Observer) -> None:
    """Record one failing run per group; optionally shrink and keep one per failure class."""
    classes: dict[tuple[str, str], Group] = {}
    for group in done.groups[:SAVED]:
        is_first = classes.setdefault((group.check, group.category), group) is group
        if is_first or _now_s() < deadline_s:
            _record(job, group, plan.out)
    for group in classes.values():
        drawn = _scenario_of(job, group)
        limit_s = min(SHRINK_S, deadline_s - _now_s())
        if plan.shrink and not done.interrupted and limit_s > 0:
            group.shrunk = _shrink(drawn, group.check, Path(group.run_dir), limit_s, observer)
        if plan.regressions:
            small = load(group.shrunk) if group.shrunk else drawn
            origin = f"explore {job.base.name} --strategy {job.strategy}, seed {group.seed}"
            keep_regression(observer, small, group.check, f"{origin}: {group.detail}")


def _shrink(
    scenario: Scenario, check: str, folder: Path, limit_s: float, observer: Observer
) -> str:
    """Shrinks a scenario into ``folder``; returns the file's path, or "" if it no longer fails."""
    with observer.watching_shrink(limit_s) as on_progress:
        try:
            small = shrink(scenario, check, limit_s=limit_s, tell=on_progress)
        except NothingFails:
            return ""
    target = folder / SMALLEST
    write_shrunk(small, target, observer)
    if remaining := remaining_lines(small.scenario):
        observer.note("\n".join([f"Shrunk the violation of {check}.", *remaining]))
    if not small.complete:
        line = _continuation(small, target, observer)
        observer.note(f"Shrinking ran out of time. Continue with: {line}")
    return target.as_posix()


def write_shrunk(small: Shrunk, target: Path, observer: Observer) -> None:
    """Writes a shrunk scenario; an unfinished one begins with the command that continues."""
    header = ""
    if not small.complete:
        lines = ["Unfinished: shrinking ran out of time. Continue with:"]
        lines += _continuation(small, target, observer).splitlines()
        header = "".join(f"# {line}\n" for line in lines) + "\n"
    with writing(target):
        target.write_text(header + brief_toml(small.described()), encoding="utf-8")


def _continuation(small: Shrunk, target: Path, observer: Observer) -> str:
    file = shlex.quote(as_argument(target))
    options = f"--check {small.check}" + ("" if target.name == SMALLEST else f" -o {file}")
    options += flag(small.scenario.consensus.protocol)
    return f"{observer.invocation()} shrink {file} {options}"


def keep_regression(observer: Observer, scenario: Scenario, check: str, origin: str) -> None:
    """Saves a failing scenario in ``regressions/`` and notes its path."""
    with writing(f"to {regressions.FOLDER}"):
        path = regressions.keep(scenario, check, origin)
    observer.note(f"kept: {path.as_posix()}")
