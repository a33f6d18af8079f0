"""``chainsim run --vary``: compares settings, or finds the highest value that meets a limit."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import Executor
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from chainsim.api import junit
from chainsim.api.capacity import Capacity, SearchInterrupted, search
from chainsim.api.varying import measure_all
from chainsim.cli import options, output, variation_export
from chainsim.cli.progress import interruptible
from chainsim.cli.report import needs_extra
from chainsim.cli.scenario_argument import load
from chainsim.cli.sweeping import watching
from chainsim.cli.variation_table import (
    HARMS,
    MONEY,
    NOTE,
    brief_table,
    search_columns,
    tables,
    verdict_of,
)
from chainsim.exit_codes import ExitCode, Refused, decisive
from chainsim.explore.sweep.pools import executor_for
from chainsim.planning.medians import by_point
from chainsim.planning.money import PHRASES
from chainsim.planning.variation import Point, Row, grid
from chainsim.terminal import layout
from scenarios.schema import Scenario

RANGE: Final = ".."


class Request(msgspec.Struct, frozen=True, kw_only=True):
    """The command-line options of ``run --vary``."""

    scenario: str
    overrides: tuple[str, ...]
    vary: tuple[str, ...]
    limit: str | None
    seed: int | None
    seeds: int
    as_csv: bool
    chart: Path | None
    as_json: bool = False
    burst: bool = False
    strict: bool = False
    jobs: int | None = None
    limit_s: float | None = None


def command(request: Request, suites: list[junit.Suite]) -> ExitCode:
    """Runs a scenario with each ``--vary`` value and prints the results, which it also adds
    to ``suites``. Raises ``Refused``."""
    if request.chart is not None:
        _check_chart(request.chart)
    varied = [_split(text) for text in request.vary]
    for path, count in Counter(path for path, _ in varied).items():
        if count > 1:
            raise Refused(f'--vary: "{path}" is varied twice')
    ranges = [(path, values) for path, values in varied if RANGE in values]
    jobs, answer = request.jobs or os.cpu_count() or 1, None
    if ranges or request.limit is not None:
        if len(varied) != 1 or not ranges or request.limit is None:
            raise Refused(
                'a search requires one range and a limit, like --vary "network.loss=0..0.5" '
                '--limit "finality_p99 <= 1s"'
            )
        answer = _search(request, jobs, *ranges[0])
        rows: Sequence[Row] = answer.rows
    else:
        with executor_for(jobs) as executor:
            rows = _run(request, executor, grid([(path, _values(it)) for path, it in varied]))
    suites.append(junit.of_rows(request.scenario, rows))
    if request.as_csv:
        output.write(variation_export.as_csv(rows, answer))
    elif request.as_json:
        output.write_json(variation_export.as_json(rows, answer))
    else:
        _show(rows, answer)
    if request.chart is not None:
        from chainsim.report.variation_chart import draw

        draw(rows, request.chart)
        output.note(f"{request.chart}")
    if answer is not None:
        return answer.exit_code
    if request.strict:
        return decisive(ExitCode(row.exit_code) for row in rows)
    unsafe = any(row.exit_code == ExitCode.SAFETY for row in rows)
    return ExitCode.SAFETY if unsafe else ExitCode.OK


def _check_chart(target: Path) -> None:
    if target.suffix.lower() not in (".svg", ".png", ".pdf"):
        raise Refused(f"--chart {target}: expected a name that ends in .svg, .png or .pdf")
    needs_extra("a chart", "Matplotlib")
    options.refuse_unwritable(target)


def _split(text: str) -> tuple[str, str]:
    path, equals, values = text.partition("=")
    if not equals or not _values(values):
        raise Refused(f'--vary requires PATH=A,B,C, like "network.loss=0,0.05,0.1", got "{text}"')
    return path.strip(), values.strip()


def _values(text: str) -> list[str]:
    return [value.strip() for value in options.split_values(text) if value.strip()]


def _run(request: Request, executor: Executor, points: Sequence[Point]) -> Sequence[Row]:
    """Runs each combination of ``--vary`` values with every seed, after validating them all."""
    scenarios = [(point, _load(request, None, point)) for point in points]
    with watching("runs") as progress:
        return measure_all(executor, scenarios, request.seeds, progress)


def _search(request: Request, jobs: int, path: str, values: str) -> Capacity:
    """Searches the range ``values`` of setting ``path``, until it is done or interrupted."""
    low, _, high = (part.strip() for part in values.partition(RANGE))
    try:
        with interruptible():
            return search(
                partial(_load, request),
                path,
                (low, high),
                request.limit or "",
                seeds=request.seeds,
                jobs=jobs,
                burst=request.burst,
                limit_s=request.limit_s,
                progress=output.note,
            )
    except SearchInterrupted as interrupted:
        return interrupted.so_far


def _load(request: Request, seed: int | None, point: Point) -> Scenario:
    seed = request.seed if seed is None else seed
    return load(request.scenario, (*request.overrides, *point), seed, to_run=True)


def _show(rows: Sequence[Row], answer: Capacity | None) -> None:
    console = output.console()
    further = () if answer is None else search_columns(answer.trials)
    if output.on_terminal() and not options.is_verbose():
        console.print(brief_table(rows, console.width, further))
        console.print("--verbose prints every figure", style="dim")
    else:
        for number, table in enumerate(tables(rows, console.width, further)):
            if number:
                console.print()
            console.print(table)
        console.print(NOTE, style="dim")
    points = by_point(rows)
    if len(rows) > len(points):
        seeds = "the seeds that tried a value" if answer else f"{len(rows) // len(points)} seeds"
        is_even = any(len(runs) % 2 == 0 for runs in points.values())
        which = ": the lower of the two middle values" if is_even else ""
        console.print(f"medians of {seeds}{which}", style="dim")
        if any(harm in MONEY for row in rows for harm in row.money.harms):
            console.print("amounts of money are those of the worst seed", style="dim")
    for harm, verdict in HARMS.items():
        if verdict in map(verdict_of, rows):
            console.print(f"{verdict}: no violation, but {PHRASES[harm]}", style="yellow")
    if any(row.verdict == "unmet" for row in rows):
        console.print("unmet: no violation, but an expectation of the scenario failed", style="dim")
    if any(row.rising for row in rows):
        console.print("at least: a lower bound, because requests were still pending", style="dim")
    for fault, runs in Counter(fault for row in rows for fault in set(row.idle)).items():
        console.print(f"did nothing in {runs} of {len(rows)} runs: {fault}", style="yellow")
    if answer is not None:
        console.print(f"\n{answer.verdict}", style="bold")
        details = layout.grid("", "", header=False)
        for label, text in answer.details:
            details.add_row(f"  {label}", text)
        console.print(details)
