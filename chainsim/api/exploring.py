"""Runs sweeps and saves their findings, for ``explore`` and ``chainsim.sweep``."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import Executor
from contextlib import closing, suppress
from typing import Final

import msgspec

from chainsim import __version__
from chainsim.api.findings import Observer, Saver, keep_regression
from chainsim.api.loading import load
from chainsim.api.sweep_plan import Plan, job_for
from chainsim.api.workers import require_importable, workers
from chainsim.api.worst_attacks import worst_of
from chainsim.exit_codes import ExitCode, decisive
from chainsim.explore.generate.budget import explorable
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import Journal, folder_of, namesakes
from chainsim.explore.sweep.report import SweepReport, report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.search import Search
from chainsim.explore.sweep.strategies import scenario_of
from chainsim.runs.baseline import SHARED
from chainsim.stopping import Abandoned, is_interrupted, left_s, time_limit
from scenarios.schema import Scenario

SAVED: Final = 10
"""Maximum number of failure groups that are saved as runs after a sweep."""
SHRINK_S: Final = 60.0
"""The time limit for shrinking one failure."""
UNDECIDED_SAVED: Final = 3
"""Maximum number of runs without a verdict that are saved after a sweep."""
SEARCH_SHARE: Final = 0.8
"""The share of ``--time`` that a search for the worst attack gets; shrinking gets the rest."""


def explore(
    bases: Sequence[tuple[dict[str, str], Scenario]], plan: Plan, observer: Observer
) -> list[tuple[Job, SweepReport]]:
    """Sweeps each (varied settings, scenario) of ``bases``; returns a report per started sweep.

    Raises ``Refused`` before the first run if any of the sweeps is impossible.
    """
    with time_limit(plan.limit_s):
        jobs = [
            job_for(_explorable(base, observer), plan, fixed_size="validators" in row)
            for row, base in bases
        ]
        require_importable((job.base for job in jobs), plan.jobs)
        done: list[tuple[Job, SweepReport, Sweep]] = []
        with workers(plan.jobs, plan.where, twice=plan.twice, say=observer.note) as pool:
            for job, (row, _) in zip(jobs, bases, strict=True):
                run = _search if job.goal else _sweep
                with time_limit(left_s() / (len(jobs) - len(done))):
                    result, found = run(job, row, plan, *pool, observer)
                done.append((job, result, found))
                if found.interrupted or (found.failures and plan.stop_on_failure):
                    break
        return [(job, _saved(job, result, found, plan, observer)) for job, result, found in done]


def _explorable(loaded: Scenario, observer: Observer) -> Scenario:
    base = explorable(loaded)
    if base is not loaded:
        observer.note(
            f"Liveness is not judged: depending on the seed, the faults of {base.name} may leave "
            "no honest quorum. To judge it, give them an end, or fixed nodes and times."
        )
    return base


def _search(
    job: Job,
    row: dict[str, str],
    plan: Plan,
    executor: Executor,
    jobs: int,
    observer: Observer,
) -> tuple[SweepReport, Sweep]:
    """Sweeps for the worst attacks, then shrinks and saves them."""
    SHARED.forget()
    search = Search(job)
    with time_limit(left_s() * (SEARCH_SHARE if plan.shrink else 1)):
        _, found = _sweep(job, row, plan, executor, jobs, observer, search)
    shrink_s = left_s() if plan.shrink else 0
    worst = worst_of(search, found, folder_of(plan.out, job), shrink_s, observer)
    found.findings.add(search.failures)
    found.failures = min(found.failures + len(search.failures), max(1, found.runs))
    untried = tuple(name for name in search.attacks.methods if name not in search.tried)
    result = report(job, plan.first, row, found)
    return msgspec.structs.replace(result, worst=worst, never_seen=untried), found


def _sweep(
    job: Job,
    row: dict[str, str],
    plan: Plan,
    executor: Executor,
    jobs: int,
    observer: Observer,
    search: Search | None = None,
) -> tuple[SweepReport, Sweep]:
    first, last, out = plan.first, plan.last, plan.out
    title = ", ".join(f"{path}={value}" for path, value in row.items()) or job.base.name
    journal = Journal(folder_of(out, job), job, resume=plan.resume)
    if plan.resume and (notice := _resumption_notice(journal, job, plan, title)):
        observer.note(notice)
    with closing(journal), observer.watching_sweep(title, last - first) as show:

        def tell(found: Sweep) -> None:
            show(found)
            if plan.limit_s is not None:  # no time may be left after the sweep
                for group in found.findings.representatives:
                    Saver(job, out, observer).record(group)

        found = sweep(
            job, first, last, executor, jobs=jobs, journal=journal, tell=tell, search=search
        )
    return report(job, first, row, found), found


def _resumption_notice(journal: Journal, job: Job, plan: Plan, title: str) -> str:
    """Says why ``--resume`` uses no saved result, or that another version saved them."""
    if journal.changed:
        what = "protocol's code" if journal.changed == "program" else "scenario's schema"
        return f"The {what} has changed, so all seeds of this sweep run again."
    if journal.has_results(plan.first, plan.last):
        if journal.version == __version__:
            return ""
        return (
            f"Version {journal.version} began this sweep, and its results count as recorded. "
            f"To run all seeds with version {__version__}, leave out --resume."
        )
    if not journal.is_new:
        reason = "its journal has no result for this range of seeds"
    elif others := namesakes(plan.out, job):
        reason = f"the journal in {others[0]} is of another scenario text or other settings"
    else:
        reason = f"{plan.out} has no journal of it"
    return f"Nothing to resume for {title}: {reason}. The sweep starts from its first seed."


def _saved(
    job: Job, done: SweepReport, found: Sweep, plan: Plan, observer: Observer
) -> SweepReport:
    """Saves a sweep's first run of each failure group, and its first runs without a verdict. If
    ``plan`` asks for it, also shrinks one failure per class and saves it as a regression."""
    saver = Saver(job, plan.out, observer)
    classes: dict[tuple[str, str], Group] = {}
    for group in done.groups[:SAVED]:
        is_first = classes.setdefault((group.check, group.category), group) is group
        if is_first or left_s() > 0:
            saver.record(group)
    for group in classes.values():
        if plan.shrink and not done.interrupted:
            try:
                saver.shrink(group, min(SHRINK_S, left_s()))
            except Abandoned:
                observer.note(f"No time is left to shrink the violation of {group.check}.")
        if plan.regressions:
            small = load(group.shrunk) if group.shrunk else saver.scenario_of(group)
            how = f"--worst {job.goal.metric}" if job.goal else f"--strategy {job.strategy}"
            origin = f"explore {job.base.name} {how}, seed {group.seed}"
            keep_regression(observer, small, group.check, f"{origin}: {group.detail}")
    undecided: list[str] = []
    with suppress(Abandoned):
        for seed in found.undecided[:UNDECIDED_SAVED]:
            if not undecided or left_s() > 0:
                toml = found.undecided_scenarios.get(seed, "")
                undecided.append(saver.run_folder(scenario_of(job, seed, toml)))
    if is_interrupted():
        code = decisive((ExitCode(done.exit_code), ExitCode.INTERRUPTED))
        done = msgspec.structs.replace(done, interrupted=True, exit_code=int(code))
    return msgspec.structs.replace(done, undecided_runs=tuple(undecided))
