"""Runs sweeps and saves their findings, for ``chainsim explore`` and ``chainsim.sweep``.

A *sweep* runs one base scenario under random faults, once for each seed, and groups similar
failures. The first run of each group is saved, and *shrunk* to a smaller scenario that still fails.
A *journal* records finished seeds, so that a sweep can be resumed. If the scenario has contracts, a
search of their calls comes first (``chainsim.api.call_search``).

The ``Plan`` holds the user's options. With ``--vary``, there is one sweep for each *row* (one
combination of the varied settings), and a ``Job`` describes that sweep. A job with a ``goal`` is
not a random sweep: it searches for the attack that does the most harm.
"""

from collections import deque
from collections.abc import Sequence
from concurrent.futures import Executor
from contextlib import closing, suppress
from itertools import zip_longest
from typing import Final

import msgspec

from chainsim._version import __version__
from chainsim.api.findings import Observer, Saver, keep_regression
from chainsim.api.loading import adapt_for_full_runs, load
from chainsim.api.sweep_plan import Plan, job_for
from chainsim.api.worst_attacks import shrink_and_save_worst
from chainsim.explore.generate.budget import scenario_for_search
from chainsim.explore.sweep.call_report import CallSearchReport
from chainsim.explore.sweep.executors import require_importable, workers
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import Journal, folder_of, similar_sweep_folders
from chainsim.explore.sweep.report import (
    SweepReport,
    report,
    report_without_seeds,
    with_call_search,
)
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.search import AttackSearch
from chainsim.explore.sweep.strategies import scenario_of
from chainsim.runs.folder_writing.new_folder import require_room
from chainsim.runs.follow_ups.baseline import SHARED
from chainsim.support.exit_codes import ExitCode, decisive_exit_code
from chainsim.support.stopping import (
    Abandoned,
    is_interrupted,
    shorten_time_limit,
    time_left_s,
    time_limit,
)
from chainsim.support.text.quantities import plural
from chainsim.users_protocols.external.protocol_code import UNKNOWN
from scenarios.derived_facts import is_long_run
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code

SAVED: Final = 10
"""Maximum number of failure groups that are saved after a sweep, besides those of errors."""
SHRINK_S: Final = 60.0
"""The time that a sweep with a time limit reserves for shrinking one failure."""
SHRINK_SHARE: Final = 0.5
"""The largest share of its time limit that a sweep gives up for shrinking its failures."""
UNDECIDED_SAVED: Final = 3
"""Maximum number of runs without a verdict that are saved after a sweep."""
LONG_SEED: Final = 2**32
"""A seed of the maximum length, for checking that the names of run folders will fit."""
SEARCH_SHARE: Final = 0.8
"""The share of ``--time`` that a search for the worst attack gets; shrinking gets the rest."""


def explore(
    bases: Sequence[tuple[dict[str, str], Scenario]], plan: Plan, observer: Observer
) -> list[tuple[Job, SweepReport]]:
    """Sweeps each (varied settings, scenario) of ``bases``; returns a report per started sweep.

    Raises ``Refused`` before the first run if any of the sweeps is impossible.
    """
    with time_limit(plan.limit_s):
        jobs = [_job_of_row(row, base, plan, observer) for row, base in bases]
        scenarios = [job.base for job in jobs]
        behaviours = [name for job in jobs for name in job.model.behaviours]
        if plan.jobs is not None:
            require_importable(scenarios, plan.jobs, behaviours)
        for scenario in scenarios:  # failing runs are saved only after the sweep
            require_room(plan.out, scenario.name, max(plan.last, LONG_SEED))
        rows = [row for row, _ in bases]
        searches = _search_calls(jobs, rows, plan, observer)
        has_failed = any(search and search.confirmed for search in searches)
        reports = []
        if plan.has_seeds and not has_failed and not (any(searches) and is_interrupted()):
            reports = _run_sweeps(jobs, rows, plan, observer)
    done = []
    for job, row, swept, search in zip_longest(jobs, rows, reports, searches):
        if swept or search:
            done.append((job, with_call_search(swept or report_without_seeds(job, row), search)))
    return done


def _search_calls(
    jobs: Sequence[Job], rows: Sequence[dict[str, str]], plan: Plan, observer: Observer
) -> list[CallSearchReport | None]:
    if not any(job.base.contracts for job in jobs):
        return []
    from chainsim.api.call_search import search_calls  # Other sweeps need none of its imports.

    titled = [(_title(job, row), job.base) for job, row in zip(jobs, rows, strict=True)]
    return search_calls(titled, plan, observer)


def _title(job: Job, row: dict[str, str]) -> str:
    return ", ".join(f"{path}={value}" for path, value in row.items()) or job.base.name


def _run_sweeps(
    jobs: Sequence[Job], rows: Sequence[dict[str, str]], plan: Plan, observer: Observer
) -> list[SweepReport]:
    """Runs the seeds of each job, and saves the failures. Returns a report per started sweep."""
    done: list[tuple[Job, SweepReport, Sweep]] = []
    reserved_s = 0.0
    with workers(
        plan.jobs,
        plan.where,
        twice=plan.twice,
        say=observer.note,
        scenarios=[job.base for job in jobs],
        drawn=[name for job in jobs for name in job.model.behaviours],
    ) as pool:
        for job, row in zip(jobs, rows, strict=True):
            run = _search_worst_attacks if job.goal else _run_sweep
            # The sweeps share the remaining time evenly, less what is reserved for shrinking.
            share_s = (time_left_s() - reserved_s) / (len(jobs) - len(done))
            with time_limit(share_s):
                result, progress = run(job, row, plan, *pool, observer)
            reserved_s += _shrinking_time_s(progress, plan, share_s)
            done.append((job, result, progress))
            if progress.interrupted or (progress.failures and plan.stop_on_failure):
                break
    _save_failures([(job, result) for job, result, _ in done], plan, observer)
    return [_finish(job, result, tally, plan, observer) for job, result, tally in done]


def _job_of_row(row: dict[str, str], base: Scenario, plan: Plan, observer: Observer) -> Job:
    """The job of one sweep. Each seed draws the number of validators and the fsync time at random,
    unless the row sets them."""
    fixed_size, fixed_disk = "validators" in row, not {"disk", "disk.fsync"}.isdisjoint(row)
    return job_for(_explorable(base, observer), plan, fixed_size=fixed_size, fixed_disk=fixed_disk)


def _shrinking_time_s(so_far: Sweep, plan: Plan, limit_s: float) -> float:
    """The part of a sweep's time limit that is reserved for shrinking the failures so far."""
    groups = len(so_far.findings.groups[:SAVED]) if plan.shrink else 0
    return min(groups * SHRINK_S, max(0, limit_s) * SHRINK_SHARE)


def _explorable(loaded: Scenario, observer: Observer) -> Scenario:
    """Adapts a scenario for a sweep, and tells the observer what that changes."""
    loaded = adapt_for_full_runs(loaded, lambda text: observer.note(f"note: {text}"))
    base = scenario_for_search(loaded)
    if base is not loaded:
        observer.note(
            f"Liveness is not judged: depending on the seed, the faults of {base.name} may leave "
            "no honest quorum or leader. To judge it, give them an end, or fixed nodes and times."
        )
    return base


def _search_worst_attacks(
    job: Job,
    row: dict[str, str],
    plan: Plan,
    executor: Executor,
    jobs: int,
    observer: Observer,
) -> tuple[SweepReport, Sweep]:
    """Sweeps for the worst attacks, then shrinks and saves them."""
    SHARED.forget()
    if is_long_run(job.base):  # the first line of progress may be minutes away
        attacks = plural(plan.last - plan.first, "attack")
        observer.note(f"Running {job.base.name} as it is, and then under up to {attacks}.")
    search = AttackSearch(job)
    with time_limit(time_left_s() * (SEARCH_SHARE if plan.shrink else 1)):
        _, progress = _run_sweep(search.job, row, plan, executor, jobs, observer, search)
    shrink_s = time_left_s() if plan.shrink else 0
    worst = shrink_and_save_worst(search, progress, folder_of(plan.out, job), shrink_s, observer)
    progress.findings.add(search.failures)
    progress.failures = min(progress.failures + len(search.failures), max(1, progress.runs))
    untried = tuple(name for name in search.attacks.methods if name not in search.tried)
    result = report(job, plan.first, row, progress)
    return msgspec.structs.replace(result, worst=worst, never_seen=untried), progress


def _run_sweep(
    job: Job,
    row: dict[str, str],
    plan: Plan,
    executor: Executor,
    jobs: int,
    observer: Observer,
    search: AttackSearch | None = None,
) -> tuple[SweepReport, Sweep]:
    """Runs one sweep. Returns its report, and the raw tallies from which that was made."""
    first, last, out = plan.first, plan.last, plan.out
    title = _title(job, row)
    journal = Journal(folder_of(out, job), job, resume=plan.resume)
    if journal.code == UNKNOWN:
        observer.note(
            "Your code has no file, or its file has changed since Python imported it. So this "
            "sweep runs all seeds, and can't be resumed."
        )
    elif plan.resume and (notice := _resumption_notice(journal, job, plan, title)):
        observer.note(notice)
    limit_s, reserved_s = time_left_s(), 0.0
    with closing(journal), observer.watching_sweep(title, last - first) as show:

        def on_progress(progress: Sweep) -> None:
            nonlocal reserved_s
            show(progress)
            # The sweep may use up a time limit. So save failures as they appear, and stop early
            # enough to shrink them.
            if plan.limit_s is not None:
                for group in progress.findings.groups:
                    Saver(job, out, observer).record(group)
                needed_s = _shrinking_time_s(progress, plan, limit_s)
                shorten_time_limit(needed_s - reserved_s)
                reserved_s = needed_s

        progress = sweep(
            job, first, last, executor, jobs=jobs, journal=journal, tell=on_progress, search=search
        )
    return report(job, first, row, progress), progress


def _resumption_notice(journal: Journal, job: Job, plan: Plan, title: str) -> str:
    """Returns a note on why ``--resume`` can't use the journal, or on the older version that wrote
    it. Returns "" if the sweep resumes normally."""
    if journal.changed == "hash-seed":
        return "PYTHONHASHSEED has changed, so all seeds of this sweep run again."
    if journal.changed == "release":
        return (
            f"Version {journal.version} began a sweep of {title}, but it read scenarios "
            "differently, so all seeds run again. Each failure that it found counts unless its "
            "recorded faults pass now. To drop those failures, leave out --resume."
        )
    if journal.changed:
        kinds = dict.fromkeys(users_code(job.base, job.model.behaviours).values())
        owners = " or ".join(f"{kind}'s" for kind in kinds)
        return f"The {owners} code has changed, so all seeds of this sweep run again."
    if journal.has_results(plan.first, plan.last):
        if journal.version == __version__:
            return ""
        return (
            f"Version {journal.version} began this sweep, and its results count as recorded. "
            "The remaining seeds may be drawn differently than in that version. "
            f"To run all seeds with version {__version__}, leave out --resume."
        )
    if journal.failures(plan.first, plan.last):
        return (
            f"All seeds of {title} run again. The saved batches had failures, and each of those "
            "counts unless its recorded faults pass now."
        )
    if not journal.is_new:
        reason = "its journal has no result for this range of seeds"
    elif others := similar_sweep_folders(plan.out, job):
        reason = f"the journal in {others[0]} is of another scenario text or other settings"
    else:
        reason = f"{plan.out} has no journal of it"
    return f"Nothing to resume for {title}: {reason}. The sweep starts from its first seed."


def _groups_to_save(done: SweepReport) -> list[Group]:
    """Selects all groups of exceptions, and the first ``SAVED`` groups of violations."""
    # Each exception is a bug of its own, whereas one bug may violate many properties.
    # A group with ``recorded_by`` comes from an earlier version's journal, and this version has not
    # reproduced it. So there is no failing run to save.
    repeatable = [group for group in done.groups if not group.recorded_by]
    errors = [group for group in repeatable if group.kind == "error"]
    return errors + [group for group in repeatable if group.kind != "error"][:SAVED]


def _save_failures(
    reports: Sequence[tuple[Job, SweepReport]], plan: Plan, observer: Observer
) -> None:
    """Saves the first run of each failure group, and shrinks it if ``plan`` asks for that. The
    groups share the remaining time evenly; time that one group leaves unused goes to the rest."""
    waiting: deque[tuple[Saver, Group]] = deque()
    for job, done in reports:
        saver = Saver(job, plan.out, observer)
        for group in done.groups:
            if group.recorded_by:
                saver.confirm(group)  # clears ``recorded_by`` if the failure repeats
            if group.recorded_by:
                observer.note(
                    f"The violation of {group.check} in seed {group.seed} stands as version "
                    f"{group.recorded_by} recorded it, because this sweep could not repeat it "
                    "with the same faults. If you have repaired it, leave out --resume."
                )
        for group in _groups_to_save(done):
            saver.record(group)
            if plan.shrink and not (done.interrupted or group.needs_hash_seed):
                waiting.append((saver, group))
    while waiting:
        limit_s = time_left_s() / len(waiting)
        saver, group = waiting.popleft()
        try:
            saver.shrink(group, limit_s)
        except Abandoned:
            observer.note(f"No time is left to shrink the violation of {group.check}.")


def _finish(
    job: Job, done: SweepReport, progress: Sweep, plan: Plan, observer: Observer
) -> SweepReport:
    """Saves the first few runs that ended without a verdict, and returns the report with their
    folders. If ``plan`` asks for it, also keeps each failure group as a regression scenario."""
    saver = Saver(job, plan.out, observer)
    if plan.regressions:
        for group in _groups_to_save(done):
            small = load(group.shrunk) if group.shrunk else saver.scenario_of(group)
            how = f"--worst {job.goal.metric}" if job.goal else f"--strategy {job.strategy}"
            origin = f"explore {job.base.name} {how}, seed {group.seed}"
            keep_regression(observer, small, group.check, f"{origin}: {group.detail}")
    undecided: list[str] = []
    with suppress(Abandoned):
        for seed in progress.undecided[:UNDECIDED_SAVED]:
            if not undecided or time_left_s() > 0:
                toml = progress.undecided_scenarios.get(seed, "")
                undecided.append(saver.run_folder(scenario_of(job, seed, toml)))
    if is_interrupted():
        code = decisive_exit_code((ExitCode(done.exit_code), ExitCode.INTERRUPTED))
        done = msgspec.structs.replace(done, interrupted=True, exit_code=int(code))
    return msgspec.structs.replace(done, undecided_runs=tuple(undecided))
