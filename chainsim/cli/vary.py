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
from chainsim.api.varying import measure_all
from chainsim.cli import options, output, variation_export
from chainsim.cli.capacity_answer import Answer
from chainsim.cli.report import needs_extra
from chainsim.cli.scenario_argument import load
from chainsim.cli.variation_table import NOTE, tables
from chainsim.exit_codes import ExitCode, Refused, decisive
from chainsim.explore.sweep.runner import executor_for
from chainsim.planning.capacity import Capacity, CapacitySearch
from chainsim.planning.variation import Limit, Point, Row, Search, grid, parse_limit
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
    answer = None
    with executor_for(request.jobs or os.cpu_count() or 1) as executor:
        if ranges or request.limit is not None:
            if len(varied) != 1 or not ranges or request.limit is None:
                raise Refused(
                    'a search requires one range and a limit, like --vary "network.loss=0..0.5" '
                    '--limit "finality_p99 <= 1s"'
                )
            answer = _search(request, executor, *ranges[0])
            rows = answer.rows
        else:
            points = grid([(path, _values(values)) for path, values in varied])
            rows = _run(request, executor, points)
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
    if request.strict:
        return decisive(ExitCode(row.exit_code) for row in rows)
    unsafe = any(row.exit_code == ExitCode.SAFETY for row in rows)
    return ExitCode.SAFETY if unsafe else ExitCode.OK


def _check_chart(target: Path) -> None:
    if target.suffix.lower() not in (".svg", ".png", ".pdf"):
        raise Refused(f"--chart {target}: wanted a name that ends in .svg, .png or .pdf")
    needs_extra("a chart", "Matplotlib")
    options.refuse_unwritable(target)


def _split(text: str) -> tuple[str, str]:
    path, equals, values = text.partition("=")
    if not equals or not _values(values):
        raise Refused(f'--vary requires PATH=A,B,C, like "network.loss=0,0.05,0.1", got "{text}"')
    return path.strip(), values.strip()


def _values(text: str) -> list[str]:
    return [value.strip() for value in options.split_values(text) if value.strip()]


def _run(request: Request, executor: Executor, points: Sequence[Point]) -> list[Row]:
    """Runs each combination of ``--vary`` values with every seed, after validating them all."""
    scenarios = [(point, _load(request, request.seed, point)) for point in points]

    def progress(done: int, total: int) -> None:
        if output.animated():
            output.note(f"{done} of {total} runs")

    return measure_all(executor, scenarios, request.seeds, progress)


def _search(request: Request, executor: Executor, path: str, values: str) -> Answer:
    """Searches the range ``values`` of setting ``path`` for the highest within ``--limit``."""
    low, _, high = (part.strip() for part in values.partition(RANGE))
    try:
        limit, search = parse_limit(request.limit or ""), Search(low, high)
    except ValueError as error:
        raise Refused(str(error)) from None
    first, _ = (_load(request, request.seed, (f"{path}={end}",)) for end in (low, high))
    one_seed = partial(_search_seed, request, path, limit, (low, high))
    if request.seeds == 1:
        found = [one_seed(first.seed)]
    else:
        running = [executor.submit(one_seed, first.seed + n) for n in range(request.seeds)]
        found = [future.result() for future in running]
    return Answer(path, limit, found, search.number, has_faults=bool(first.faults))


def _search_seed(
    request: Request, path: str, limit: Limit, ends: tuple[str, str], seed: int
) -> Capacity:
    def announced(point: Point) -> Scenario:
        output.note(f"seed {seed}: {point[0]}")
        return _load(request, seed, point)

    return CapacitySearch(announced, path, limit, burst=request.burst).run(Search(*ends))


def _load(request: Request, seed: int | None, point: Point) -> Scenario:
    return load(request.scenario, (*request.overrides, *point), seed, to_run=True)


def _show(rows: Sequence[Row], answer: Answer | None) -> None:
    console = output.console()
    further = () if answer is None else answer.columns()
    for number, table in enumerate(tables(rows, console.width, further)):
        if number:
            console.print()
        console.print(table)
    console.print(NOTE, style="dim")
    points = len({row.point for row in rows})
    if len(rows) > points:
        seeds = f"{len(rows) // points} seeds" if answer is None else "the seeds that tried a value"
        console.print(f"medians of {seeds}", style="dim")
    if any(row.verdict == "unmet" for row in rows):
        console.print("unmet: no violation, but an expectation of the scenario failed", style="dim")
    if any(row.rising for row in rows):
        console.print("over: a lower bound, because requests were still pending", style="dim")
    for fault, runs in Counter(fault for row in rows for fault in set(row.idle)).items():
        console.print(f"did nothing in {runs} of {len(rows)} runs: {fault}", style="yellow")
    if answer is not None:
        answer.show(console)
