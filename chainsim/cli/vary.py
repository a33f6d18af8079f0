"""``chainsim run --vary``: compares settings, or finds the highest value that meets a limit."""

from __future__ import annotations

import csv
import io
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Executor
from pathlib import Path
from typing import Final

import msgspec

from chainsim.cli import options, output
from chainsim.cli.report import needs_extra
from chainsim.cli.scenario_argument import load
from chainsim.cli.variation_table import NOTE, tables
from chainsim.exit_codes import ExitCode, Refused
from chainsim.explore.sweep.runner import executor_for
from chainsim.runs.variation import Limit, Point, Row, Search, grid, measure, parse_limit

RANGE: Final = ".."
FIGURES: Final = (
    *("seed", "offered_per_hour", "sent_per_hour", "final_per_hour"),
    *("finality_p50", "finality_p99", "view_changes", "availability_ppm"),
    *("bytes_sent", "exit_code", "finality_max", "height"),
    *("agreement_messages", "agreement_bytes", "signatures", "verifications", "verdict"),
)
"""Columns of ``--csv``: fields of ``Row``, or its metrics."""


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


def command(request: Request) -> ExitCode:
    """Runs all settings and prints the results. Raises ``Refused``."""
    if request.chart is not None:
        _check_chart(request.chart)
    varied = [_split(text) for text in request.vary]
    for path, count in Counter(path for path, _ in varied).items():
        if count > 1:
            raise Refused(f'--vary: "{path}" is varied twice')
    ranges = [(path, values) for path, values in varied if RANGE in values]
    answer = ""
    with executor_for(os.cpu_count() or 1) as executor:
        if ranges or request.limit is not None:
            if len(varied) != 1 or not ranges or request.limit is None:
                raise Refused(
                    'a search requires one range and a limit, like --vary "network.loss=0..0.5" '
                    '--limit "finality_p99 <= 1s"'
                )
            answer, rows = _search(request, executor, *ranges[0])
        else:
            points = grid([(path, _values(values)) for path, values in varied])
            rows = _run(request, executor, points)
    if request.as_csv:
        output.write(_csv(rows))
    else:
        _show(rows, answer)
    if request.chart is not None:
        from chainsim.report.variation_chart import draw

        draw(rows, request.chart)
        output.note(f"{request.chart}")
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
    """Runs every seed of every point, in order; validates all points before the first run."""
    tasks = []
    for point in points:
        first = load(request.scenario, (*request.overrides, *point), request.seed)
        for number in range(request.seeds):
            tasks.append((msgspec.structs.replace(first, seed=first.seed + number), point))
    running = [executor.submit(measure, *task) for task in tasks]
    rows = []
    for number, future in enumerate(running, 1):
        rows.append(future.result())
        if output.animated():
            output.note(f"{number} of {len(running)} runs")
    return rows


def _search(request: Request, executor: Executor, path: str, values: str) -> tuple[str, list[Row]]:
    """Bisects the range; returns the conclusion as text, and all runs sorted by value."""
    low, _, high = (part.strip() for part in values.partition(RANGE))
    try:
        limit, search = parse_limit(request.limit or ""), Search(low, high)
    except ValueError as error:
        raise Refused(str(error)) from None
    ends = _run(request, executor, [(f"{path}={low}",), (f"{path}={high}",)])
    runs = {low: ends[: request.seeds], high: ends[request.seeds :]}
    if not _holds(limit, runs[low]):
        return f"{limit} doesn't hold even at {low}", ends
    if _holds(limit, runs[high]):
        return f"{limit} still holds at {high}", ends
    for value in search.open():
        runs[value] = _run(request, executor, [(f"{path}={value}",)])
        search.record(value, _holds(limit, runs[value]))
    holds, fails = search.answer
    ordered = sorted(runs, key=search.number)
    answer = f"{limit} holds up to {path} = {holds}, and no longer at {fails}"
    return answer, [row for value in ordered for row in runs[value]]


def _holds(limit: Limit, rows: Iterable[Row]) -> bool:
    return all(limit.holds(row) for row in rows)


def _csv(rows: Sequence[Row]) -> str:
    """One CSV row per run; times are in microseconds and rates per hour, as in JSON."""
    written = io.StringIO()
    writer = csv.writer(written, lineterminator="\n")
    writer.writerow(name for name, _ in _cells(rows[0]))
    writer.writerows([value for _, value in _cells(row)] for row in rows)
    return written.getvalue()


def _cells(row: Row) -> Iterator[tuple[str, object]]:
    """Heading and value of each column."""
    for setting in row.point:
        path, _, value = setting.partition("=")
        if path != "seed":  # already one of FIGURES
            yield path, value
    for name in FIGURES:
        yield name, getattr(row, name, row.metrics.get(name))
    yield "rising", " ".join(sorted(row.rising))
    yield "did_nothing", "; ".join(row.idle)


def _show(rows: Sequence[Row], answer: str) -> None:
    console = output.console()
    for number, table in enumerate(tables(rows, console.width)):
        if number:
            console.print()
        console.print(table)
    console.print(NOTE, style="dim")
    points = len({row.point for row in rows})
    if len(rows) > points:
        console.print(f"medians of {len(rows) // points} seeds", style="dim")
    if any(row.verdict == "unmet" for row in rows):
        console.print("unmet: no violation, but an expectation of the scenario failed", style="dim")
    if any(row.rising for row in rows):
        console.print("over: a lower bound, because requests were still pending", style="dim")
    for fault, runs in Counter(fault for row in rows for fault in set(row.idle)).items():
        console.print(f"did nothing in {runs} of {len(rows)} runs: {fault}", style="yellow")
    if answer:
        console.print(f"\n{answer}", style="bold")
