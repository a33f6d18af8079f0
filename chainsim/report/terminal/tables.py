"""Turns the rows and tables of ``report.wording``, which suit any medium, into terminal output."""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.report.terminal.layout import ASCII, UNICODE, borderless_table, section
from chainsim.report.wording.summary.table import Cell, Row, Style, Table

STYLES: Final[dict[Style, str]] = {
    "": "",
    "good": "green",
    "warning": "yellow",
    "bad": "red",
    "dim": "dim",
}
_IN_ASCII: Final = {
    ord(getattr(UNICODE, mark)): getattr(ASCII, mark) for mark in UNICODE.__struct_fields__
}
"""A table for ``str.translate``, from each Unicode status symbol to its ASCII form."""


def cell_text(cell: Cell | str, console: Console) -> Text:
    """Returns a cell as coloured text, with ASCII symbols if the console needs them. Brackets in it
    are never read as rich's markup."""
    text, style = (cell, "") if isinstance(cell, str) else (cell.text, STYLES[cell.style])
    return Text(text.translate(_IN_ASCII) if console.options.ascii_only else text, style)


def row_grid(rows: Sequence[Row], console: Console) -> RenderableType:
    """Renders rows as an indented table of two columns: label and text."""
    lines = borderless_table("", "", header=False)
    lines.columns[0].no_wrap = True
    lines.columns[1].overflow = "fold"
    for row in rows:
        label, text = Cell(row.label, row.style or "dim"), Cell(row.text, row.style)
        lines.add_row(cell_text(label, console), cell_text(text, console))
    return Padding(lines, (0, 0, 0, 2))


def table_section(table: Table, console: Console) -> Iterator[RenderableType]:
    """Yield a table below its title, unless it has no rows."""
    if table.rows:
        yield section(table.title, _lines_and_note(table, console))


def table_view(table: Table, console: Console) -> RenderableType:
    """Renders a table without its title, indented like ``row_grid``."""
    return Padding(_lines_and_note(table, console), (0, 0, 0, 2))


def _lines_and_note(table: Table, console: Console) -> Group:
    shown = [place for place, name in enumerate(table.columns) if name not in table.page_only]
    headings = [table.columns[place] for place in shown]
    lines = borderless_table(*headings, header=any(headings))
    for column in lines.columns:
        # Text breaks into lines where it must, but a number or a time stays whole.
        column.overflow = "fold"
        column.no_wrap = column.justify == "right"
    for row in table.rows:
        lines.add_row(*(cell_text(row[place], console) for place in shown))
    notes = [Text(table.note, "dim")] if table.note else []
    return Group(lines, *notes)
