"""``chainsim run --vary PATH=VALUES``: runs a scenario with several values of a setting.

The form of the values selects one of three modes:

- A list (``A,B,C``) runs each value, and prints a table that compares the runs.
- A range with a step (``every:2h``) is a *stress test*, which ranks its runs by the harm done. With
  ``--screen``, the runs are first only estimated, without consensus, and the worst are confirmed.
- ``LOW..HIGH`` with ``--limit`` is a *search* for the highest value at which the limit is met.

A ``Point`` is one combination of settings. A ``RunRow`` is a run's result.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace
from rich.text import Text

from chainsim.api import junit, variation_export
from chainsim.api.capacity import Capacity, SearchInterrupted, search_capacity
from chainsim.api.varying import rank_cells
from chainsim.cli.common import options, output
from chainsim.cli.common.progress import interruptible, run_until_stopped
from chainsim.cli.common.scenario_argument import load
from chainsim.cli.common.sweep_progress import count_progress_callback
from chainsim.cli.study_run.report import require_report_extra
from chainsim.cli.write_and_run import rate_options
from chainsim.cli.write_and_run.ranking_table import ranking_view
from chainsim.cli.write_and_run.rate_options import RANGE
from chainsim.cli.write_and_run.run_request import Request
from chainsim.cli.write_and_run.variation_output import show_conclusion, show_rows
from chainsim.cli.write_and_run.variation_table import search_columns
from chainsim.runs.follow_ups.loads.joint_load import MAX_REQUESTS
from chainsim.studies.planning.variation import Point, RunRow, setting_combinations, texts_of
from chainsim.studies.stress.confirmation import ScreenedRuns, confirmation_notice
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.outages.ranges import chosen_by, is_range
from chainsim.studies.stress.outages.variants import Variants, Varied
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.runs import Runs
from chainsim.studies.stress.selection import leading_rows, quoted_rows
from chainsim.support.exit_codes import ExitCode, Refused, decisive_exit_code
from chainsim.support.output_kinds import CHART, STRESS_PAGE, write_output
from chainsim.support.system.cores import available_cores
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.changes import Changes, Purpose
from scenarios.syntax.overrides import parse_setting, setting_of, split_values

PAGE: Final = ".html"
"""The suffix for which ``--chart`` writes a stress test's page instead of a picture."""
MANY_RUNS: Final = 100
"""A test of at least this many runs announces their number."""


def command(request: Request, suites: list[junit.Suite]) -> int:
    """Runs a scenario with each ``--vary`` value and prints the results, which it also adds
    to ``suites``. Raises ``Refused``."""
    limit_s = None if request.time is None else options.seconds("--time", request.time)
    listed = parse_vary_options(request.vary)
    varied = [_split_path_and_values(text) for text in request.vary]
    has_range = any(is_range(path, value) for path, values in listed for value in values)
    if request.chart is not None:
        _check_chart(request.chart, is_ranked=has_range or request.rank is not None)
    searched = [(path, values) for path, values in varied if _is_search_range(path, values)]
    jobs = request.jobs or available_cores()
    if request.changes.limits and (has_range or request.rank is not None or request.screen):
        raise Refused("--limit doesn't work with a stress test's ranges, --rank or --screen")
    if not searched:
        if request.burst or request.time is not None:
            raise Refused("--burst and --time require a search, with --vary PATH=LOW..HIGH")
        return _compare(request, jobs, listed, suites)
    if request.changes.limits and len(searched) > 1:
        raise Refused("a search requires one range, and lists or single values for other settings")
    if not request.changes.limits:
        is_start = any(chosen_by(path) == "start" for path, _ in searched)
        raise Refused(
            'a search requires one range and a limit, like --vary "network.loss=0..0.2" '
            '--limit "finality_p99 <= 1s"'
            + (
                "; a stress test needs a step, as in FROM..TO/1h"
                if is_start
                else "; to compare values, list them with commas"
            )
        )
    if request.junit:
        raise Refused("--limit searches for runs that fail: leave out --junit")
    others = setting_combinations(
        [(path, values) for path, values in listed if path != searched[0][0]]
    )
    answers = _run_capacity_searches(request, jobs, limit_s, others, *searched[0])
    _print_searches(request, answers, is_single=len(others) == 1 and not others[0])
    codes = [ExitCode(answer.exit_code) for answer in answers.values()]
    return decisive_exit_code(
        codes if len(answers) == len(others) else [*codes, ExitCode.INTERRUPTED]
    )


def _is_search_range(path: str, values: str) -> bool:
    """Whether a setting's values are a range to search: ``LOW..HIGH``, without a step."""
    return any(RANGE in value and not is_range(path, value) for value in values_of(values))


def _compare(request: Request, jobs: int, varied: Varied, suites: list[junit.Suite]) -> int:
    """Runs each combination of values with every seed, after validating them all. If it is
    stopped, it prints the runs that are finished."""

    def announce(variants: Variants) -> None:
        if (count := len(variants.points) * request.seeds) >= MANY_RUNS:
            output.note(f"This test has {count:,} runs.")
        warning = variants.long_run_warning(request.seeds, jobs)
        if warning and not request.screen:
            output.note(f"warning: {warning}")

    source = request.sources[0]
    with count_progress_callback("scenarios prepared") as show:
        variants = Variants(
            lambda point: load(source, _changes(request, point), request.seed, to_run=True),
            varied,
            request.rank,
            reloads=not request.screen,
            on_size=announce,
            progress=show,
        )
    if request.changes.load and not request.screen:
        rate_options.announce_large_load(variants.scenarios.values(), request.seeds)
    runs = Runs(variants, request.seeds)
    if request.screen:
        # Full runs confirm the worst rows and, for a page, the rows that it quotes.
        confirms = [leading_rows, quoted_rows] if _is_html_target(request.chart) else [leading_rows]
        runs = ScreenedRuns(
            variants,
            request.seeds,
            output.note,
            confirms=confirms,
            preview=lambda _ranking, count: output.note(confirmation_notice(count)),
        )
    on_fallback = None if request.jobs else output.note
    with count_progress_callback("runs") as show:
        stop_code = run_until_stopped(partial(runs.run, jobs, show, on_fallback=on_fallback), jobs)
    if runs.rows and variants.figure is None:
        _print_in_order(request, runs.rows, is_interrupted=not runs.is_complete)
    elif runs.rows:
        _print_ranked(request, variants, runs.ranking(asks_screening=request.screen))
    return conclude_runs(runs, request.sources[0], suites, stop_code)


def conclude_runs(runs: Runs, name: str, suites: list[junit.Suite], stop_code: int) -> int:
    """Reports the runs, and returns the exit code of the worst."""
    report_runs(runs, name, suites, names_failure=True)
    codes = [ExitCode(row.exit_code) for row in runs.rows if row.exit_code]
    return decisive_exit_code(codes) if runs.is_complete else stop_code


def report_runs(runs: Runs, name: str, suites: list[junit.Suite], *, names_failure: bool) -> None:
    """Adds the runs to ``suites``, and says what is missing and, if asked, which run fails."""
    rows = runs.rows
    is_interrupted = not runs.is_complete
    suites.append(junit.suite_of_rows(name, rows, runs.total, is_interrupted=is_interrupted))
    if names_failure and (failing := [row for row in rows if row.exit_code]):
        reason = "; ".join(failing[0].failures) or failing[0].verdict
        output.note(f"{len(failing):,} of {len(rows):,} runs fail, as {failing[0].title}: {reason}")
    if len(rows) < runs.total:
        output.note(f"Interrupted: only {len(rows):,} of {runs.total:,} runs are included.")
    elif is_interrupted:
        output.note("Interrupted: full runs have not confirmed the worst rows.")


def _print_in_order(request: Request, rows: Sequence[RunRow], *, is_interrupted: bool) -> None:
    if request.as_csv:
        output.write(variation_export.as_csv(rows, None))
    elif request.as_json:
        output.write_json({"interrupted": is_interrupted} | variation_export.as_json(rows, None))
    else:
        show_rows(rows, (), tests_load=bool(request.changes.load))
    _draw_chart(request, rows)


def _print_searches(
    request: Request, answers: Mapping[Point, Capacity], *, is_single: bool
) -> None:
    """Prints the trials of all searches in one table, and then the conclusion of each."""
    trials = [
        replace(trial, row=replace(trial.row, settings=(*point, *trial.row.settings)))
        for point, answer in answers.items()
        for trial in answer.trials
    ]
    rows = [trial.row for trial in trials]
    if request.as_csv:
        cells = [
            cell for answer in answers.values() for cell in variation_export.search_cells(answer)
        ]
        output.write(variation_export.as_csv(rows, None, cells))
    elif request.as_json:
        searches = {
            texts_of(point): variation_export.as_json(answer.rows, answer)
            for point, answer in answers.items()
        }
        several = {"searches": [{"point": point, **fields} for point, fields in searches.items()]}
        output.write_json({"interrupted": False} | searches[()] if is_single else several)
    else:
        show_rows(rows, search_columns(trials), tests_load=bool(request.changes.load))
        for point, answer in answers.items():
            show_conclusion(point, answer)
    _draw_chart(request, rows)


def _draw_chart(request: Request, rows: Sequence[RunRow]) -> None:
    if request.chart is not None:
        from chainsim.studies.planning.charts.variation_chart import draw

        with output.drawing():
            draw(rows, request.chart, by_rate=len(request.rates) > 1)
        output.note(f"{request.chart}")


def _print_ranked(request: Request, variants: Variants, ranking: Ranking) -> None:
    """Prints a stress test's ranking, with commands that repeat its runs, and writes its chart."""
    start = f"{output.invocation()} run {shell.quote_path(request.sources[0])}"
    is_seeded = request.seed is not None or request.seeds > 1
    rerun_command = partial(variants.command, start, partial(_changes, request), seeded=is_seeded)
    rows, extra = rank_cells(ranking, rerun_command)
    if request.as_csv:
        output.write(variation_export.as_csv(rows, None, extra))
    elif request.as_json:
        head = {"ranked_by": ranking.figure, "interrupted": not ranking.is_complete}
        output.write_json(head | variation_export.as_json(rows, None, extra))
    else:
        console = output.console()
        for part in ranking_view(ranking, rerun_command, console.width):
            console.print(part, soft_wrap=isinstance(part, Text) and bool(part.no_wrap))
    if request.chart is not None:
        if _is_html_target(request.chart):
            from chainsim.studies.stress.page.sheets import stress_page

            page = stress_page(Analysis(ranking, variants.scenarios), rerun_command)
            write_output(request.chart, STRESS_PAGE, page)
        else:
            from chainsim.studies.stress.page.heat_map import draw

            with output.drawing():
                draw(ranking, request.chart)
        output.note(f"{request.chart}")


def _is_html_target(chart: Path | None) -> bool:
    return chart is not None and chart.suffix.lower() == PAGE


def _check_chart(target: Path, *, is_ranked: bool) -> None:
    if target.suffix.lower() in (".svg", ".png", ".pdf"):
        require_report_extra("a chart", "Matplotlib")
    elif not (_is_html_target(target) and is_ranked):
        raise Refused(
            f"--chart {target}: expected a name that ends in .svg, .png or .pdf, "
            f"or in {PAGE} for a stress test or with --rank"
        )
    options.refuse_unwritable(target, STRESS_PAGE if _is_html_target(target) else CHART)


def parse_vary_options(texts: Sequence[str]) -> Varied:
    """The path and the values of each ``--vary``. Raises ``Refused``."""
    varied = [(path, values_of(values)) for path, values in map(_split_path_and_values, texts)]
    for path, count in Counter(path for path, _ in varied).items():
        if count > 1:
            raise Refused(f'--vary: "{path}" is varied twice')
    return varied


def _split_path_and_values(text: str) -> tuple[str, str]:
    setting = parse_setting(text)
    if not values_of(setting.value):
        raise Refused(f'--vary requires PATH=A,B,C, like "network.loss=0,0.05,0.1", got "{text}"')
    return setting.path, setting.value


def values_of(text: str) -> list[str]:
    """The values of a list with commas."""
    return [value.strip() for value in split_values(text) if value.strip()]


def _run_capacity_searches(
    request: Request,
    jobs: int,
    limit_s: float | None,
    others: Sequence[Point],
    path: str,
    values: str,
) -> dict[Point, Capacity]:
    """Searches the range ``values`` of the setting ``path``, once for each combination of the other
    varied settings (``others``). The searches share the time ``limit_s`` equally."""
    low, _, high = (part.strip() for part in values.partition(RANGE))

    def load_with(other: Point, seed: int | None, point: Point) -> Scenario:
        # The search judges the limits itself.
        changes = replace(_changes(request, (*other, *point)), limits=())
        seed = request.seed if seed is None else seed
        return load(request.sources[0], changes, seed, purpose=Purpose.SEARCH, to_run=True)

    for other in others:  # validate all first, so that errors are reported at once
        load_with(other, None, (setting_of(path, low),))
    if request.changes.load:
        output.note(
            f"A search lengthens some of its loads, to at most {MAX_REQUESTS:,} transactions."
        )
    has_stop = any(setting.path.endswith("].stop") for setting in request.changes.settings)
    keeps_length = bool(request.rates) and request.changes.load.duration is None and not has_stop
    on_fallback = None if request.jobs else cache(output.note)  # one note for all searches
    answers: dict[Point, Capacity] = {}
    for other in others:
        if other:
            output.note(", ".join(texts_of(other)))
        try:
            with interruptible():
                answers[other] = search_capacity(
                    partial(load_with, other),
                    path,
                    (low, high),
                    request.changes.limits,
                    seeds=request.seeds,
                    jobs=jobs,
                    burst=request.burst,
                    has_size_limit=keeps_length,
                    limit_s=limit_s and limit_s / len(others),
                    progress=output.note,
                    on_fallback=on_fallback,
                )
        except SearchInterrupted as interrupted:
            return answers | {other: interrupted.so_far}
        except KeyboardInterrupt:
            if not answers:
                raise
            break
    return answers


def _changes(request: Request, point: Point) -> Changes:
    """All changes of one run. If ``--validators`` is varied, the point's first setting is the
    number of validators."""
    if len(request.sizes) < 2:
        return request.changes.with_settings(point)
    size, *others = point
    return replace(request.changes.with_settings(others), validators=int(size.value))
