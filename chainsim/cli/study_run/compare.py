"""``chainsim compare``: shows the differences between recorded runs, as a table or HTML.

Each row of a comparison has one setting or figure, with its value in every run. A *parting* is the
first *milestone* (a protocol step, such as a commit) at which two runs' traces differ.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.study_run.report import require_report_extra
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import COMPARISON, write_output
from chainsim.support.text.columns import align_columns, column_widths

if TYPE_CHECKING:
    from rich.console import RenderableType

    from chainsim.report.comparison.differences import ComparedRow, Comparison

NAME_WIDTH: Final = 30
"""Maximum width of the name column, per 80 terminal columns."""

MAX_ITEMS: Final = 10
"""If more rows on single obligations and value dates differ, they are hidden without ``--all``."""
HASHES: Final = ("digest", "state_root")
DIGITS: Final = 16
"""Maximum number of hash digits shown on a terminal; HTML and JSON have the full value."""


@click.command("compare")
@click.argument(
    "runs", metavar="RUN RUN...", nargs=-1, required=True, shell_complete=options.complete_run
)
@click.option("--all", "everything", is_flag=True, help="Show equal values and all details too.")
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
        raise Refused(f"got {len(labels)} labels for {len(runs)} runs: give one --label per run")
    if len(set(labels)) < len(labels):
        raise Refused("two runs have the same --label")
    if target is not None:
        options.refuse_other_format(target, ".html")
        require_report_extra("HTML")
        require_report_extra("HTML", "Matplotlib")
        options.refuse_unwritable(target, COMPARISON)
    from chainsim.report.comparison.differences import compare

    last = [run_folder.find(run) for run in runs if run_folder.means_last_run(run)]
    folders = [run_folder.find(run, taken=last) for run in runs]
    compared = compare(folders, labels)
    if len(set(folders)) < len(folders):
        output.note(f"The same run is given more than once: {', '.join(map(str, folders))}")
    if target is not None:
        _write_html_page(compared, folders, target)
    if as_json:
        output.write_json(_comparison_json(compared))
    else:
        _print_comparison(compared, everything=everything)
    if target is not None and not as_json:
        output.write(f"{target}\n")
    return ExitCode.OK if compared.equal else ExitCode.EXPECTATION


def _write_html_page(compared: Comparison, folders: list[Path], target: Path) -> None:
    """Writes the HTML page. If the charts can't be drawn, the page says why."""
    from chainsim.report.drawing.figure_files import svg
    from chainsim.report.exports.slides import charts, read_run
    from chainsim.report.pages.page import comparison
    from chainsim.report.replay.observed import NoSummary

    drawn, missing = [], ""
    try:
        runs = [read_run(*pair) for pair in zip(folders, compared.runs, strict=True)]
        with output.drawing():
            drawn = [(chart.sentence, svg(chart.figure)) for chart in charts(runs)]
    except NoSummary as error:
        missing = str(error)
    write_output(target, COMPARISON, comparison(compared, drawn, missing))


def _comparison_json(compared: Comparison) -> dict[str, object]:
    fields = ("section", "name", "values", "change", "equal")
    rows = [{field: getattr(row, field) for field in fields} for row in compared.rows]
    return {
        "equal": compared.equal,
        "runs": compared.runs,
        "rows": rows,
        "partings": compared.partings,
        "effect": compared.effect,
    }


def _heading_and_label(row: ComparedRow) -> tuple[str, str]:
    """Splits the name of a comparison row into its section heading and its label."""
    parent, dot, name = row.name.rpartition(".")
    if row.section == "settlement" and dot:
        return f"{row.section}: {parent}", name
    return row.section, row.name


def _sections(
    rows: Sequence[ComparedRow], runs: Sequence[str], width: int
) -> Iterator[RenderableType]:
    """Renders the run names, then a table per section, with columns aligned across all tables."""
    from rich.table import Column, Table
    from rich.text import Text

    def cells(row: ComparedRow, room: int = DIGITS) -> list[str]:
        values = [
            value[: min(room, DIGITS)] if row.topic in HASHES else value for value in row.shown
        ]
        return [f"{' ' if row.equal else '≠'} {_heading_and_label(row)[1]}", *values, row.change]

    def table(lines: Sequence[Sequence[str]], style: str = "") -> Table:
        grid = Table.grid(*(Column(width=size, overflow="fold") for size in widths), padding=(0, 2))
        for line in lines:
            grid.add_row(*map(Text, line[: len(widths)]), style=style)
        return grid

    # The columns are the name, a value for each run, and the change. The values share the width
    # that the others leave, with two spaces between columns.
    names, *values, changes = column_widths(map(cells, rows))
    names = min(names, width * NAME_WIDTH // 80)
    room = max(1, (width - names - (changes and changes + 2)) // len(runs) - 2)
    widths = [names, *(min(room, max(*values, len(run))) for run in runs)]
    widths += [max(changes, len("change"))] if changes else []
    # A run's name that is too long is broken at its last hyphen.
    headers = (run if len(run) <= room else "-\n".join(run.rsplit("-", 1)) for run in runs)
    yield table([("", *headers, "change")], "dim")
    for heading, group in groupby(rows, key=lambda row: _heading_and_label(row)[0]):
        yield Text(heading, style="bold")
        yield table([cells(row, room) for row in group])


def _print_comparison(compared: Comparison, *, everything: bool) -> None:
    from rich.text import Text

    from chainsim.report.comparison.differences import MONEY, verdict
    from scenarios.tables.metrics import LOAD_THROUGHPUT, WHOLE_RUN_RATES

    console = output.console()
    if compared.words:
        console.print(Text(compared.title, style="bold"))
        console.print(Text(f"{compared.words}\n"))
    rows = compared.rows if everything else compared.differing
    has_load = any(row.topic == LOAD_THROUGHPUT and row.is_in_all for row in compared.rows)
    if has_load and not everything:  # The rates of the whole run understate a steady load.
        rows = tuple(row for row in rows if row.topic not in WHOLE_RUN_RATES)
    money = [row for row in compared.rows if row.section == MONEY] if rows else []
    items = sum(row.itemises_money for row in rows)
    # Rows on single obligations are hidden if the totals of money differ, or if there are many.
    totals_differ = any(not row.equal for row in money)
    is_folded = not everything and items > (0 if totals_differ else MAX_ITEMS)
    others = [
        row for row in rows if row.section != MONEY and not (is_folded and row.itemises_money)
    ]
    for group in filter(None, (money, others)):  # amounts need wider columns than the rest
        for part in _sections(group, compared.runs, console.width):
            console.print(part)
    if is_folded:
        console.print(
            f"--all adds the differing fields of obligations and value dates: {items:,}",
            style="dim",
        )
    for parting in compared.partings:
        if parting.difference is not None:
            first = compared.runs[0]
            sides = (
                (f"  {first}:", parting.difference.recorded or "nothing more"),
                (f"  {parting.run}:", parting.difference.replayed or "nothing more"),
            )
            title = f"{parting.run} differs from {first} at milestone {parting.difference.index:,}"
            lines = (title, *align_columns(sides, " "))
            console.print(Text("\n".join(lines)), soft_wrap=True)
    console.print(Text(verdict(compared), style="bold"))
