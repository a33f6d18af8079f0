"""``chainsim bench``: measures the speed of the simulator on this machine.

Each benchmark is called a *row*, after its line in the table of results.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.support.exit_codes import ExitCode
from chainsim.support.output_kinds import BENCHMARK, write_output
from scenarios.errors import did_you_mean

if TYPE_CHECKING:
    from chainsim.benchmark.measure import BenchRow


@click.command("bench")
@click.argument("rows", nargs=-1)
@click.option(
    "--all",
    "everything",
    is_flag=True,
    help="Include the long rows, except a million holders and etcd: hours on a slow machine.",
)
@click.option("--list", "listing", is_flag=True, help="List the rows, measure nothing.")
@click.option("--save", type=click.Path(path_type=Path), metavar="FILE", help="Save the results.")
@click.option(
    "--compare",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Compare with saved results.",
)
@options.as_json
def command(
    rows: tuple[str, ...],
    everything: bool,
    listing: bool,
    save: Path | None,
    compare: Path | None,
    as_json: bool,
) -> int:
    """Measure how much CPU time a decision, a run or a transaction takes on this machine.

    ROWS are names from --list. Without any, all short rows are measured.
    """
    from chainsim.benchmark import runner
    from chainsim.benchmark.catalogue import ENTRIES, default_rows

    if save is not None:
        options.refuse_unwritable(save, BENCHMARK)
    if listing:
        for name, entry in ENTRIES.items():
            output.write(f"{name:<24}{entry.about}{' (long)' if entry.long else ''}\n")
        return ExitCode.OK
    for name in rows:
        if name not in ENTRIES:
            raise click.UsageError(f'unknown row "{name}"{did_you_mean(name, ENTRIES)}; see --list')
    try:
        before = {} if compare is None else {row.name: row for row in runner.read(compare).rows}
    except runner.NotSaved as problem:
        raise click.UsageError(str(problem)) from problem
    return _measure_and_print(rows or default_rows(long=everything), before, save, as_json)


def _measure_and_print(
    names: Iterable[str], before: dict[str, BenchRow], save: Path | None, as_json: bool
) -> int:
    """Measures the named rows and returns the exit code. ``before`` has the rows of --compare."""
    from chainsim.benchmark import runner, table
    from chainsim.benchmark.measure import BenchmarkFailed

    if not as_json:
        output.write(table.HEADER + ("  change\n" if before else "\n"))
    measured = []
    for name in names:
        try:
            row = runner.measured(name)
        except BenchmarkFailed as problem:
            output.note(str(problem))
            return ExitCode.EXPECTATION
        measured.append(row)
        if not as_json:
            output.write(table.format_bench_row(row, before.get(name)) + "\n")
        if save is not None:  # Save after each row, so that an interrupt loses only one.
            write_output(save, BENCHMARK, runner.encode_bench_rows(tuple(measured)))
    if as_json:
        output.write_utf8_to_stdout(runner.encode_bench_rows(tuple(measured)).decode())
    elif before:
        for text in (*table.differences(tuple(measured), before), table.NOISE):
            output.write(text + "\n")
    return ExitCode.OK
