"""``chainsim run --vary``: compares or ranks settings, or finds the limit of one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

from rich.text import Text

from chainsim.api import junit, variation_export
from chainsim.api.capacity import Capacity, SearchInterrupted, search
from chainsim.api.varying import rank_cells
from chainsim.cli import options, output
from chainsim.cli.by_hand import with_options
from chainsim.cli.progress import interruptible, until_stopped
from chainsim.cli.ranking_table import ranking_view
from chainsim.cli.report import needs_extra
from chainsim.cli.run_request import Request
from chainsim.cli.scenario_argument import load
from chainsim.cli.sweeping import watching
from chainsim.cli.variation_table import (
    HARMS,
    MONEY,
    NOTE,
    brief_table,
    hold_up_note,
    search_columns,
    tables,
    verdict_of,
)
from chainsim.report.terminal import layout
from chainsim.studies.planning.medians import by_point
from chainsim.studies.planning.money import PHRASES
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.confirmation import ScreenedRuns
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.outages.ranges import START_PATH, is_range
from chainsim.studies.stress.outages.variants import Variants, Varied
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.runs import Runs
from chainsim.studies.stress.selection import leading_rows, quoted_rows
from chainsim.support.cores import available_cores
from chainsim.support.exit_codes import ExitCode, Refused, decisive
from chainsim.support.output_files import write_or_refuse
from scenarios.reading.by_hand import LIMIT
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.overrides import parse_setting, split_values

RANGE: Final = ".."
PAGE: Final = ".html"
MANY_RUNS: Final = 100
"""The size from which a test says how many runs it has."""
STRICT_IN_FULL: Final = "--strict runs every row in full, because screening checks nothing."


def command(request: Request, suites: list[junit.Suite]) -> int:
    """Runs a scenario with each ``--vary`` value and prints the results, which it also adds
    to ``suites``. Raises ``Refused``."""
    limit_s = None if request.time is None else options.seconds("--time", request.time)
    listed = parsed(request.vary)
    varied = [_split(text) for text in request.vary]
    has_range = any(is_range(path, it) for path, values in listed for it in values)
    if request.chart is not None:
        _check_chart(request.chart, is_ranked=has_range or request.rank is not None)
    ranges = [(path, values) for path, values in varied if _is_searched(path, values)]
    jobs = request.jobs or available_cores()
    if request.limits and (has_range or request.rank is not None or request.screen):
        raise Refused("--limit doesn't work with a stress test's ranges, --rank or --screen")
    if not ranges:
        if request.burst or request.time is not None:
            raise Refused("--burst and --time require a search, with --vary PATH=LOW..HIGH")
        return _compare(request, jobs, listed, suites)
    if request.limits and len(varied) > 1:
        raise Refused("a search requires one range, and a single value for every other setting")
    if not request.limits:
        is_start = any(START_PATH.fullmatch(path) for path, _ in ranges)
        raise Refused(
            'a search requires one range and a limit, like --vary "network.loss=0..0.5" '
            '--limit "finality_p99 <= 1s"'
            + (
                "; a stress test needs a step, as in FROM..TO/1h"
                if is_start
                else "; to compare values, list them with commas"
            )
        )
    if request.strict or request.junit:
        raise Refused("--limit searches for runs that fail: leave out --strict and --junit")
    answer = _search(request, jobs, limit_s, *ranges[0])
    _print_in_order(request, answer.rows, answer)
    return answer.exit_code


def _is_searched(path: str, values: str) -> bool:
    """Whether the values of a setting are ``LOW..HIGH``."""
    return any(RANGE in it and not is_range(path, it) for it in values_of(values))


def _compare(request: Request, jobs: int, varied: Varied, suites: list[junit.Suite]) -> int:
    """Runs each combination of values with every seed, after validating them all. If it is
    stopped, it prints the runs that are finished."""
    screens = request.screen and not request.strict
    if request.screen and request.strict:
        output.note(STRICT_IN_FULL)

    def announce(variants: Variants) -> None:
        if (count := len(variants.points) * request.seeds) >= MANY_RUNS:
            output.note(f"This test has {count:,} runs.")
        warning = variants.long_run_warning(request.seeds, jobs, may_screen=not request.strict)
        if warning and not screens:
            output.note(f"warning: {warning}")

    limits = [f"{LIMIT}={text}" for text in request.limits]
    with watching("scenarios prepared") as show:
        variants = Variants(
            lambda point: _load(request, None, (*point, *limits)),
            varied,
            request.rank,
            reloads=not screens,
            on_size=announce,
            progress=show,
        )
    runs = Runs(variants, request.seeds)
    if screens:
        confirms = [leading_rows, quoted_rows] if _is_page(request.chart) else [leading_rows]
        runs = ScreenedRuns(variants, request.seeds, output.note, confirms=confirms)
    with watching("runs") as show:
        stop_code = until_stopped(partial(runs.run, jobs, show), jobs)
    if runs.rows and variants.figure is None:
        _print_in_order(request, runs.rows, None, is_interrupted=not runs.is_complete)
    elif runs.rows:
        _print_ranked(request, variants, runs.ranking(asks_screening=request.screen))
    strict = request.strict or bool(limits)  # a missed limit fails, as it does in a single run
    return conclude(runs, request.sources[0], suites, stop_code, strict=strict)


def conclude(
    runs: Runs, name: str, suites: list[junit.Suite], stop_code: int, *, strict: bool
) -> int:
    """Adds the runs to ``suites``, says what is missing or fails, and returns the exit code."""
    rows = runs.rows
    is_interrupted = not runs.is_complete
    suites.append(junit.of_rows(name, rows, runs.total, is_interrupted=is_interrupted))
    if strict and (failing := [row for row in rows if row.exit_code]):
        reason = "; ".join(failing[0].failures) or failing[0].verdict
        output.note(f"{len(failing):,} of {len(rows):,} runs fail, as {failing[0].title}: {reason}")
    codes = [ExitCode(row.exit_code) for row in rows if row.exit_code]
    codes = [it for it in codes if strict or it == ExitCode.SAFETY]
    if len(rows) < runs.total:
        output.note(f"Interrupted: only {len(rows):,} of {runs.total:,} runs are included.")
    elif is_interrupted:
        output.note("Interrupted: full runs have not confirmed the worst rows.")
    return stop_code if is_interrupted else decisive(codes)


def _print_in_order(
    request: Request,
    rows: Sequence[RunRow],
    answer: Capacity | None,
    *,
    is_interrupted: bool = False,
) -> None:
    if request.as_csv:
        output.write(variation_export.as_csv(rows, answer))
    elif request.as_json:
        output.write_json({"interrupted": is_interrupted} | variation_export.as_json(rows, answer))
    else:
        _show(rows, answer)
    if request.chart is not None:
        from chainsim.studies.planning.charts.variation_chart import draw

        with output.drawing():
            draw(rows, request.chart)
        output.note(f"{request.chart}")


def _print_ranked(request: Request, variants: Variants, ranking: Ranking) -> None:
    start = f"{output.invocation()} run {shell.quote_path(request.sources[0])}"
    is_seeded = request.seed is not None or request.seeds > 1
    settings = partial(_overrides, request)
    repeat = partial(variants.command, start, (), seeded=is_seeded, complete=settings)
    rows, further = rank_cells(ranking, repeat)
    if request.as_csv:
        output.write(variation_export.as_csv(rows, None, further))
    elif request.as_json:
        head = {"ranked_by": ranking.figure, "interrupted": not ranking.is_complete}
        output.write_json(head | variation_export.as_json(rows, None, further))
    else:
        console = output.console()
        for part in ranking_view(ranking, repeat, console.width):
            console.print(part, soft_wrap=isinstance(part, Text) and bool(part.no_wrap))
    if request.chart is not None:
        if _is_page(request.chart):
            from chainsim.studies.stress.page.sheets import stress_page

            page = stress_page(Analysis(ranking, variants.scenarios), repeat)
            write_or_refuse(request.chart, page)
        else:
            from chainsim.studies.stress.page.heat_map import draw

            with output.drawing():
                draw(ranking, request.chart)
        output.note(f"{request.chart}")


def _is_page(chart: Path | None) -> bool:
    return chart is not None and chart.suffix.lower() == PAGE


def _check_chart(target: Path, *, is_ranked: bool) -> None:
    if target.suffix.lower() in (".svg", ".png", ".pdf"):
        needs_extra("a chart", "Matplotlib")
    elif not (_is_page(target) and is_ranked):
        raise Refused(
            f"--chart {target}: expected a name that ends in .svg, .png or .pdf, "
            f"or in {PAGE} for a stress test or with --rank"
        )
    options.refuse_unwritable(target)


def parsed(texts: Sequence[str]) -> Varied:
    """The path and the values of each ``--vary``. Raises ``Refused``."""
    varied = [(path, values_of(values)) for path, values in map(_split, texts)]
    for path, count in Counter(path for path, _ in varied).items():
        if count > 1:
            raise Refused(f'--vary: "{path}" is varied twice')
    return varied


def _split(text: str) -> tuple[str, str]:
    setting = parse_setting(text)
    if not values_of(setting.value):
        raise Refused(f'--vary requires PATH=A,B,C, like "network.loss=0,0.05,0.1", got "{text}"')
    return setting.path, setting.value


def values_of(text: str) -> list[str]:
    """The values of a list with commas."""
    return [value.strip() for value in split_values(text) if value.strip()]


def _search(request: Request, jobs: int, limit_s: float | None, path: str, values: str) -> Capacity:
    """Searches the range ``values`` of setting ``path``, until it is done or interrupted."""
    low, _, high = (part.strip() for part in values.partition(RANGE))
    try:
        with interruptible():
            return search(
                partial(_load, request),
                path,
                (low, high),
                request.limits[-1],
                seeds=request.seeds,
                jobs=jobs,
                burst=request.burst,
                limit_s=limit_s,
                progress=output.note,
            )
    except SearchInterrupted as interrupted:
        return interrupted.so_far


def _overrides(request: Request, point: Point) -> Point:
    if not request.resizes:
        return (*request.overrides, *point)
    size, *others = point
    return with_options((*request.overrides, *others), [parse_setting(size).value], ())


def _load(request: Request, seed: int | None, point: Point) -> Scenario:
    seed = request.seed if seed is None else seed
    return load(request.sources[0], _overrides(request, point), seed, to_run=True)


def _show(rows: Sequence[RunRow], answer: Capacity | None) -> None:
    console = output.console()
    further = () if answer is None else search_columns(answer.trials)
    if options.is_brief():
        console.print(brief_table(rows, console.width, further))
        console.print("--verbose prints every figure", style="dim")
    else:
        for number, table in enumerate(tables(rows, console.width, further)):
            if number:
                console.print()
            console.print(table)
        console.print(NOTE, style="dim")
    if note := hold_up_note(rows):
        console.print(note, style="dim")
    points = by_point(rows)
    if len(rows) > len(points):
        seeds = "the seeds that tried a value" if answer else f"{len(rows) // len(points)} seeds"
        is_even = any(len(runs) % 2 == 0 for runs in points.values())
        which = ": the better of the two middle values" if is_even else ""
        console.print(f"medians of {seeds}{which}", style="dim")
        if any(harm in MONEY for row in rows for harm in row.money.harms):
            console.print("amounts of money are those of the worst seed", style="dim")
    for harm, verdict in HARMS.items():
        if verdict in map(verdict_of, rows):
            console.print(f"{verdict}: no violation, but {PHRASES[harm]}", style="yellow")
    if any(row.verdict == "unmet" for row in rows):
        console.print("unmet: no violation, but an expectation of the scenario failed", style="dim")
    if forks := sum(bool(row.money.story and row.money.story.fork) for row in rows):
        note = "their figures describe only one branch"
        console.print(f"the ledger forked in {forks} of {len(rows)} runs; {note}", style="red")
    if any(row.rising for row in rows):
        console.print("at least: a lower bound, because requests were still pending", style="dim")
    for fault, runs in Counter(fault for row in rows for fault in set(row.idle)).items():
        console.print(f"did nothing in {runs} of {len(rows)} runs: {fault}", style="yellow")
    for warning, runs in Counter(warning for row in rows for warning in row.warnings).items():
        console.print(Text(f"warning in {runs} of {len(rows)} runs: {warning}", style="yellow"))
    if answer is not None:
        console.print(f"\n{answer.verdict}", style="bold")
        details = layout.grid("", "", header=False)
        for label, text in answer.details:
            details.add_row(f"  {label}", text)
        console.print(details)
