"""The public functions that make many runs, such as ``vary``, ``stress`` and ``sweep``.

Each checks its arguments, and does the work of one command of the command line. ``Source`` is a
scenario in any accepted form, such as a name or a path. A ``Point`` is one combination of varied
settings. Invalid arguments raise ``Refused``.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import BrokenExecutor
from contextlib import contextmanager
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

from chainsim.api import exploring, loading
from chainsim.api.arguments import (
    MAX_JOBS,
    MAX_VARIED_SEEDS,
    changes_of,
    duration_us,
    issue_loader_warnings,
    load_with_warnings,
    time_limit_s,
    whole_number,
)
from chainsim.api.attack import AttackJob, AttackTest
from chainsim.api.designs import DesignComparison, designs_of, save_page
from chainsim.api.findings import Observer
from chainsim.api.loading import Source
from chainsim.api.results import Sweep, Variation, VariationInterrupted
from chainsim.api.run import load, open_run, run
from chainsim.api.stress import Options, StressJob, StressTest, states_expectation
from chainsim.api.sweep_plan import MAX_VALIDATORS, Plan, with_calls
from chainsim.api.values import Settings, as_text, plain
from chainsim.explore.sweep.executors import require_importable
from chainsim.results.storage import run_folder
from chainsim.studies.designs.memo.wording import Memo, slow_search_warning
from chainsim.studies.designs.study import DesignStudy
from chainsim.studies.planning.variation import Point
from chainsim.studies.stress.confirmation import ScreenedRuns
from chainsim.studies.stress.findings.notes import unchecked_runs_note
from chainsim.studies.stress.outages.ranges import is_range
from chainsim.studies.stress.outages.variants import Variants, Varied
from chainsim.studies.stress.runs import MAX_SEED, Runs
from chainsim.support.exit_codes import Refused
from chainsim.support.output_kinds import DESIGNS_PAGE, refuse_replacing
from chainsim.support.text.hints import public_function
from chainsim.users_protocols.external import commands
from scenarios.files.summary import FileSummary
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.changes import Changes, Purpose
from scenarios.syntax.overrides import Setting, setting_of

__all__ = ["attack", "designs", "load", "open_run", "run", "stress", "sweep", "vary"]


@public_function
def vary(
    scenario: Source,
    values: Mapping[str, Iterable[object]],
    settings: Settings = (),
    *,
    seed: int | None = None,
    seeds: int = 1,
    jobs: int = 1,
    command: str | None = None,
    rank: str | None = None,
    screen: bool = False,
    protocol: str | type | None = None,
    validators: int | None = None,
    faults: str | Iterable[str] = (),
) -> Variation:
    """Runs each combination of ``values``, such as ``{"network.loss": [0, 0.05]}``, like
    ``run --vary``: with ``seeds`` consecutive seeds, in ``jobs`` processes, and saving nothing.
    The result fails if any run does.

    Ranges such as ``{"faults[0].node": "every:party", "faults[0].at": "every:2h"}`` make a stress
    test. Its runs are ranked, by the figure ``rank`` if that is given. After Ctrl-C, the attribute
    ``so_far`` of the ``KeyboardInterrupt`` has the finished runs, if there are any. ``screen`` runs
    the market without consensus, and only the worst outages in full, like ``--screen``.

    The result's ``table`` has each run's settings and figures. Its table ``medians`` has each
    figure's median across seeds, and counts the seeds with downtime in ``seeds_with_outage``. In a
    stress test, the worst run comes first, and ``ranked_by`` names the figure. The exception for a
    lost worker has ``so_far`` too.
    """
    seeds, jobs = (
        whole_number("seeds", seeds, MAX_VARIED_SEEDS),
        whole_number("jobs", jobs, MAX_JOBS),
    )
    varied, given = _read_choices(values)
    fixed, read = changes_of(settings, protocol, validators, faults), list[FileSummary | str]()

    def load(point: Point) -> Scenario:
        changes = fixed.with_settings(point)
        return loading.load(
            scenario, changes, seed, command=command, to_run=True, report=read.append
        )

    def result() -> Variation:
        if variants.figure is None:  # no figure ranks the runs, so this is no stress test
            return Variation(runs.rows, given)
        name = loading.argument_for(scenario)
        start, is_seeded = f"chainsim run {shell.quote_path(name)}", seed is not None or seeds > 1
        repeat = partial(variants.command, start, fixed.with_settings, seeded=is_seeded)
        ranking = runs.ranking(asks_screening=screen)
        if gap := unchecked_runs_note(ranking):
            issue_loader_warnings([gap])
        return Variation(runs.rows, given, ranking, repeat if name else lambda _row: None)

    def warn_of_size(variants: Variants) -> None:
        if not screen and (warning := variants.long_run_warning(seeds, jobs)):
            issue_loader_warnings([warning])

    with commands.temporary_permissions():
        variants = Variants(load, varied, rank, reloads=not screen, on_size=warn_of_size)
        issue_loader_warnings(read)
        require_importable(variants.scenarios.values(), jobs)
        runs = ScreenedRuns(variants, seeds) if screen else Runs(variants, seeds)
        with _attach_runs_on_stop(runs, result):
            runs.run(jobs)
    return result()


@contextmanager
def _attach_runs_on_stop(runs: Runs, result: Callable[[], Variation]) -> Iterator[None]:
    """Give the finished runs to the exception of Ctrl-C or of a lost worker, as ``so_far``."""
    try:
        yield
    except KeyboardInterrupt:
        if runs.rows:
            raise VariationInterrupted(result()) from None
        raise
    except BrokenExecutor as error:
        if runs.rows:
            vars(error)["so_far"] = result()
        raise


@public_function
def attack(
    scenario: Source,
    who: str | Iterable[str],
    settings: Settings = (),
    *,
    out: str | os.PathLike[str] = run_folder.RUNS,
    jobs: int = 1,
    protocol: str | type | None = None,
    validators: int | None = None,
) -> AttackTest:
    """Shows what the validators ``who`` could do together, like ``chainsim attack``. They are ids,
    or selectors such as ``role:exchange``. The sheet and the demonstrations are saved in ``out``.

    The result has ``answers``, ``findings``, ``verdict``, ``notes``, ``page`` and the
    ``exit_code`` of ``--strict``. For example, ``answers["halt"]`` is ``"yes"`` if the group halted
    the ledger in a run.

    Its ``findings``, like those of ``--json``, have the ``remedy`` and the ``goals``, each with
    ``needs``, ``answer``, ``means`` and a ``demonstration``. ``findings.evidence`` has the
    transactions that showed each power of the members' keys. ``findings.leader_remedy`` has the
    ``setting`` of ``consensus.leaders`` that ``prevents`` some goals, if one did so in a run.

    chainsim/studies/attack/values.py declares all these fields.
    On the command line, Ctrl-C keeps the finished answers.
    """
    jobs = whole_number("jobs", jobs, MAX_JOBS)
    members = [who] if isinstance(who, str) else list(map(str, who))
    changes = changes_of(settings, protocol, validators)
    with commands.temporary_permissions():
        loaded, _ = load_with_warnings(scenario, changes, None, None, to_run=False)
    job = AttackJob(
        loaded,
        members,
        Path(out),
        lambda more: loading.load(scenario, changes.with_settings([more])),
    )
    if warning := job.long_run_warning():
        issue_loader_warnings([warning])
    job.run(jobs)
    return AttackTest(job.save(), job.folder)


@public_function
def designs(
    scenarios: Source | Iterable[Source],
    settings: Settings = (),
    *,
    vary: Mapping[str, Iterable[object]] | None = None,
    protocol: str | type | Iterable[str | type] = (),
    validators: int | Iterable[int] = (),
    for_: str | timedelta = "2h",
    faults: str | Iterable[str] = (),
    group: str | Iterable[str] = (),
    labels: Iterable[str] = (),
    page: str | os.PathLike[str] | None = None,
    jobs: int = 1,
) -> DesignComparison:
    """Compares two to four designs, like ``chainsim designs``. They are a list of ``scenarios``, or
    come from lists of values in ``vary``, ``protocol`` and ``validators``.

    The result has the ``verdict``, ``notes`` and ``page``, and for each question the ``answers`` by
    label and the labels of the ``best``, as in ``best["fewest-to-fork"]``.

    Its ``findings`` are those of ``--json``; chainsim/studies/designs/values.py declares them.
    After Ctrl-C, the attribute ``so_far`` of the ``KeyboardInterrupt`` has the finished rows.
    """
    jobs, attackers = whole_number("jobs", jobs, MAX_JOBS), list(map(str, _listed(group)))
    target = None if page is None else Path(page)
    if target is not None:
        refuse_replacing(target, DESIGNS_PAGE)
    read: list[FileSummary | str] = []

    def load(source: Source, changes: Changes) -> Scenario:
        return loading.load(source, changes, to_run=True, report=read.append)

    def result() -> DesignComparison:
        memo = Memo(study.comparison(), has_group=bool(attackers))
        return DesignComparison(memo, save_page(memo, target))

    compared = designs_of(
        _listed(scenarios),
        load,
        changes_of(settings, None, None),
        protocols=[as_text(name, "protocol") for name in _listed(protocol)],
        sizes=[whole_number("validators", size, MAX_VALIDATORS) for size in _listed(validators)],
        varied=_read_choices(vary or {})[0],
        labels=list(map(str, _listed(labels))),
    )
    outages = changes_of((), None, None, faults).faults
    with commands.temporary_permissions():
        length_us = duration_us("for_", for_)
        study = DesignStudy(compared, length_us=length_us, faults=outages, group=attackers)
        issue_loader_warnings(read)
        try:
            study.run(jobs, on_slow=lambda slow: issue_loader_warnings([slow_search_warning(slow)]))
        except (KeyboardInterrupt, BrokenExecutor) as stop:
            vars(stop)["so_far"] = result()
            raise
    return result()


def _listed(given: object) -> list[Any]:
    """An argument that is one value or several, as a list. A dict is one scenario."""
    if isinstance(given, Iterable) and not isinstance(given, str | Mapping):
        return list(given)
    return [given]


@public_function
def stress(
    scenario: Source,
    settings: Settings = (),
    *,
    for_: str | timedelta = "2h",
    every: str | timedelta = "2h",
    targets: Iterable[str] = (),
    full: bool = False,
    vary: Mapping[str, Iterable[object]] | None = None,
    seeds: int = 1,
    rank: str = "value_held_up",
    out: str | os.PathLike[str] = run_folder.RUNS,
    resume: bool = False,
    jobs: int = 1,
    executor: str = "local",
    protocol: str | type | None = None,
    validators: int | None = None,
) -> StressTest:
    """Takes down every city and party in turn, in place of the scenario's faults. The arguments
    are the options of ``chainsim stress``; the page, the rows and a journal are saved in ``out``.

    The result's ``check()`` fails on a breached limit or a violation of safety. With ``full=True``,
    it is the gate of ``--strict``.

    The result is that of ``vary``, with ``findings``, ``page`` and ``notes``.

    The test ignores ``expect.sometimes``. ``resume`` continues an interrupted test, or starts again
    in a new folder if the scenario or a data file has changed.
    """
    jobs = whole_number("jobs", jobs, MAX_JOBS)
    varied, given = _read_choices(vary or {})
    overrides = changes_of(settings, protocol, validators)
    options = Options(
        scenario=loading.argument_for(scenario),
        overrides=overrides,
        varied=varied,
        targets=tuple(targets.split(",") if isinstance(targets, str) else targets),
        length_us=duration_us("for_", for_),
        step_us=duration_us("every", every),
        seeds=whole_number("seeds", seeds, MAX_VARIED_SEEDS),
        rank=rank,
        full=full or states_expectation(overrides, varied),
    )
    read: list[FileSummary | str] = []
    notes: list[str] = []
    with commands.temporary_permissions():
        load = partial(loading.load, scenario, to_run=True, report=read.append)
        job = StressJob(options, load, Path(out), say=notes.append, is_strict=options.full)
        issue_loader_warnings(read)
        require_importable(job.variants.scenarios.values(), jobs)
        result = partial(StressTest, job, given, notes)
        with _attach_runs_on_stop(job.runs, result):
            job.run(jobs, executor, None, resume=resume)
        return result()


@public_function
def sweep(
    scenario: Source,
    settings: Settings = (),
    *,
    seeds: int | range = 1000,
    calls: int | None = None,
    jobs: int = 1,
    strategy: str | None = None,
    time: str | timedelta | None = None,
    sizes: Iterable[int] = (),
    kinds: Iterable[str] = (),
    behaviours: Iterable[str | type] = (),
    worst: str | None = None,
    attackers: int | Iterable[str] | None = None,
    no_evidence: bool = False,
    stop_on_failure: bool = False,
    shrink: bool = True,
    resume: bool = False,
    out: str | os.PathLike[str] = run_folder.RUNS,
    command: str | None = None,
    protocol: str | type | None = None,
    validators: int | None = None,
) -> Sweep:
    """Searches for failures under random faults; the arguments are the options of
    ``chainsim explore``. The journal and the first run of each failure are saved in ``out``.

    The result's ``table`` lists groups of similar failures, ``attacks`` lists the costliest attacks
    (with ``worst``), and ``report`` has the fields of ``--json``.
    """
    if not isinstance(seeds, range):
        span = range(whole_number("seeds", seeds, MAX_SEED, minimum=0))
    elif seeds.step == 1 and 0 <= seeds.start < seeds.stop <= MAX_SEED:
        span = seeds
    else:
        raise Refused(f"seeds: expected consecutive seeds, like range(500, 600), got {seeds}")
    if calls is not None:
        calls = whole_number("calls", calls, MAX_SEED, minimum=0)
    if validators is not None:
        if sizes:
            raise Refused("give either validators or sizes")
        sizes = [whole_number("validators", validators, MAX_VALIDATORS)]
    plan = Plan(
        first=span.start,
        last=span.stop,
        jobs=whole_number("jobs", jobs, MAX_JOBS),
        strategy="swarm" if strategy is None else strategy,
        limit_s=time_limit_s(time),
        sizes=_join_with_commas(sizes, "sizes"),
        kinds=_join_with_commas(kinds, "kinds"),
        behaviours=_join_with_commas(behaviours, "behaviours"),
        worst=worst,
        attackers=_attackers_option_text(attackers),
        no_evidence=no_evidence,
        stop_on_failure=stop_on_failure,
        shrink=shrink,
        resume=resume,
        out=Path(out),
    )
    plan = with_calls(plan, calls, is_narrowed=isinstance(seeds, range) or strategy is not None)
    with commands.temporary_permissions():
        changes = changes_of(settings, protocol, None)
        base, _ = load_with_warnings(scenario, changes, None, command, purpose=Purpose.SWEEP)
        [(_, report)] = exploring.explore([({}, base)], plan, Observer())
    return Sweep(report)


def _read_choices(values: Mapping[str, object]) -> tuple[Varied, dict[Setting, object]]:
    """The texts to try for each path, and the caller's value of each, which tables show instead."""
    varied, given = [], dict[Setting, object]()
    for path, value in values.items():
        choices = value.split(",") if isinstance(value, str) and is_range(path, value) else value
        by_text = {}
        if isinstance(choices, Iterable) and not isinstance(choices, str | Mapping):
            by_text = {as_text(choice, path): choice for choice in choices}
        if not by_text:
            raise Refused(f"{path}: expected a list of values to try, got {choices!r}")
        varied.append((path, list(by_text)))
        given |= {setting_of(path, text): choice for text, choice in by_text.items()}
    return varied, given


def _attackers_option_text(attackers: int | Iterable[str] | None) -> str | None:
    """Converts the ``attackers`` argument of ``sweep`` to the text of ``--attackers``."""
    if isinstance(attackers, Iterable):
        return _join_with_commas(attackers, "attackers")
    return None if attackers is None else str(whole_number("attackers", attackers, MAX_VALIDATORS))


def _join_with_commas(items: Iterable[object], argument: str) -> str:
    return (
        items if isinstance(items, str) else ",".join(str(plain(item, argument)) for item in items)
    )
