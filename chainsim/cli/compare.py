"""``chainsim compare``: shows the differences between recorded runs, as a table or HTML."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec
import rich_click as click

from chainsim.cli import options, output
from chainsim.cli.report import needs_extra
from chainsim.exit_codes import ExitCode, Refused
from chainsim.results import run_folder

if TYPE_CHECKING:
    from chainsim.report.differences import Comparison

NAME_WIDTH: Final = 30
"""Maximum width of the name column, per 80 terminal columns."""

HASH_ROWS: Final = ("digest", "state root")
DIGITS: Final = 16
"""Hash digits shown on a terminal; HTML and JSON have the full value."""


@click.command("compare")
@click.argument(
    "runs", metavar="RUN RUN...", nargs=-1, required=True, shell_complete=options.complete_run
)
@click.option("--all", "everything", is_flag=True, help="Show equal values too.")
@click.option(
    "--label",
    "labels",
    metavar="NAME",
    multiple=True,
    help="A run's display name; give one per run, in order.  [default: its folder]",
)
@options.written_file("Also write an HTML file with charts and every value.")
@options.as_json
def command(
    runs: tuple[str, ...],
    everything: bool,
    labels: tuple[str, ...],
    target: Path | None,
    as_json: bool,
) -> int:
    """Show the differences between recorded runs.

    Each RUN is a path, a unique prefix of a name in runs/, or @last. If @last is given, prefixes
    don't match that run. Nothing is executed. Traces of the same scenario are compared up to the
    first milestone that differs. Exits with 0 if the runs are equal, otherwise with 1.
    """
    if len(runs) < 2:
        raise Refused("compare takes two runs or more")
    if labels and len(labels) != len(runs):
        raise Refused(f"{len(labels)} --label for {len(runs)} runs: give one per run")
    if len(set(labels)) < len(labels):
        raise Refused("two runs have the same --label")
    if target is not None:
        needs_extra("HTML")
        needs_extra("HTML", "Matplotlib")
    from chainsim.report.differences import compare

    last = [run_folder.find(run) for run in runs if run == run_folder.LAST]
    folders = [run_folder.find(run, taken=last) for run in runs]
    compared = compare(folders, labels)
    if len(set(folders)) < len(folders):
        output.note(f"The same run is given more than once: {', '.join(map(str, folders))}")
    if target is not None:
        _write(compared, folders, target)
    if as_json:
        output.write_json(_fields(compared))
    else:
        _show(compared, everything=everything)
    if target is not None and not as_json:
        output.write(f"{target}\n")
    return ExitCode.OK if compared.equal else ExitCode.EXPECTATION


def _write(compared: Comparison, folders: list[Path], target: Path) -> None:
    from chainsim.report.figure_files import svg
    from chainsim.report.observed import NoSummary
    from chainsim.report.page import comparison
    from chainsim.report.slides import charts, read_run

    options.refuse_unwritable(target)
    drawn, missing = [], ""
    try:
        runs = [read_run(*pair) for pair in zip(folders, compared.runs, strict=True)]
        drawn = [(chart.sentence, svg(chart.figure)) for chart in charts(runs)]
    except NoSummary as error:
        missing = str(error)
    with output.writing(target):
        target.write_text(comparison(compared, drawn, missing), encoding="utf-8")


def _fields(compared: Comparison) -> dict[str, object]:

    rows = [{**msgspec.to_builtins(row), "equal": row.equal} for row in compared.rows]
    return {
        "equal": compared.equal,
        "runs": compared.runs,
        "rows": rows,
        "partings": compared.partings,
    }


def _show(compared: Comparison, *, everything: bool) -> None:
    from rich.table import Table
    from rich.text import Text

    from chainsim.report.differences import verdict

    console = output.console()
    if compared.words:
        console.print(Text(f"{compared.words}\n"))
    rows = compared.rows if everything else compared.differing
    changes = any(row.change for row in rows)
    section = ""
    table = Table(box=None, header_style="dim", pad_edge=False)
    for name in ("", *compared.runs, *(["change"] if changes else [])):
        table.add_column(name, overflow="fold")
    longest = max((len(row.name) for row in rows), default=0)
    # A fixed width: rich ignores min_width when it shrinks columns, and truncates the last one.
    table.columns[0].width = min(longest + 2, console.width * NAME_WIDTH // 80)
    table.columns[-1].no_wrap = changes
    for row in rows:
        if row.section != section:
            section = row.section
            table.add_row(Text(section, style="bold"))
        mark = "  " if row.equal else "≠ "
        values = [v[:DIGITS] if row.name in HASH_ROWS else v for v in row.values]
        cells = [Text(f"{mark}{row.name}"), *map(Text, values)]
        table.add_row(*cells, *([Text(row.change)] if changes else []))
    if rows:
        console.print(table)
    for parting in compared.partings:
        if parting.difference is not None:
            first = compared.runs[0]
            width = max(len(first), len(parting.run)) + 1
            lines = (
                f"{parting.run} differs from {first} at milestone {parting.difference.index:,}",
                f"  {first + ':':<{width}} {parting.difference.recorded or 'nothing more'}",
                f"  {parting.run + ':':<{width}} {parting.difference.replayed or 'nothing more'}",
            )
            console.print(Text("\n".join(lines)), soft_wrap=True)
    console.print(Text(verdict(compared), style="bold"))
