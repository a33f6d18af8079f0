"""Lays out a ``Screen`` as lines of text for a terminal, or as HTML for a notebook.

A screen is a title and some tables, such as everything that ``chainsim show`` prints about one
block. Widths are counted in terminal cells, of which a wide character takes two. ``sanitise_line``
makes untrusted text safe to print on one line.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

from rich.cells import cell_len, chop_cells

from chainsim.support.text.columns import column_widths
from chainsim.support.text.foreign import sanitise_line

GAP: Final = "  "
"""The space between two columns."""
MIN_TEXT_WIDTH: Final = 26
"""A last column that would wrap within fewer characters gets lines of its own."""


class Link(NamedTuple):
    """A cell that opens another screen; ``target`` is a name for ``Chain.find``."""

    text: str
    target: str

    def __str__(self) -> str:
        return self.text


Cell = str | Link
TableRow = tuple[Cell, ...]
"""A row with a single cell spans all columns."""
Style = Literal["", "bold", "dim"]


class Section(NamedTuple):
    """A table, or a list of paragraphs. A column whose name begins with ">" is right-aligned."""

    title: str
    rows: Sequence[TableRow]
    columns: tuple[str, ...] = ()
    omitted: int = 0
    """The number of items that were cut from the rows."""


class Screen(NamedTuple):
    """Everything that is shown about one value. Its texts are untrusted, and not yet escaped."""

    title: str
    sections: Sequence[Section]


def text_lines(screen: Screen, width: int, remedy: str) -> Iterator[tuple[str, Style]]:
    """Yields lines of at most ``width`` cells. ``remedy`` says how to see the omitted rows."""
    for line in wrap_to_width(screen.title, width):
        yield line, "bold"
    for section in screen.sections:
        yield "", ""
        for line in wrap_to_width(section.title, width):
            yield line, "bold"
        yield from _table_lines(section, width)
        if section.omitted:
            for line in wrap_to_width(f"{section.omitted:,} more are not shown; {remedy}.", width):
                yield line, "dim"


def _table_lines(section: Section, width: int) -> Iterator[tuple[str, Style]]:
    rows = [[sanitise_line(str(cell)) for cell in row] for row in section.rows]
    if section.columns:
        rows.insert(0, [sanitise_line(name.lstrip(">")) for name in section.columns])
    widths = column_widths((row for row in rows if len(row) > 1), cell_len)
    right_aligned = {index for index, name in enumerate(section.columns) if name.startswith(">")}
    for number, row in enumerate(rows):
        lines = (
            _row_lines(row, widths, right_aligned, width)
            if len(row) > 1
            else wrap_to_width(row[0], width)
        )
        for line in lines:
            yield line.rstrip(), "dim" if section.columns and number == 0 else ""


def _row_lines(cells: list[str], widths: list[int], right: set[int], width: int) -> list[str]:
    """Aligns a row's cells, and wraps the last one. No cell is cut, since amounts are exact."""
    padded = []
    for index, cell in enumerate(cells):
        padding = " " * (widths[index] - cell_len(cell))
        padded.append(padding + cell if index in right else cell + padding)
    head = GAP.join(padded[:-1]) + GAP
    room = width - cell_len(head)
    # The last cell fits, or wraps within its column, or else goes indented below the others.
    if widths[-1] <= room:
        return [head + padded[-1]]
    if room >= MIN_TEXT_WIDTH:
        first, *rest = wrap_to_width(cells[-1], room) or [""]
        return [head + first, *(" " * cell_len(head) + line for line in rest)]
    # If even the other cells are too wide (without the trailing gap), they are wrapped too.
    lines = [head] if room >= -len(GAP) else wrap_to_width(" | ".join(cells[:-1]), width)
    indent = 3 * GAP
    return lines + [indent + line for line in wrap_to_width(cells[-1], width - len(indent))]


def wrap_to_width(text: str, width: int) -> list[str]:
    """Breaks text at spaces. Unlike ``textwrap``, it counts a wide character as two."""
    lines: list[str] = []
    for word in sanitise_line(text).split():
        if lines and cell_len(lines[-1]) + 1 + cell_len(word) <= width:
            lines[-1] += f" {word}"
        else:
            lines += chop_cells(word, max(width, 2))
    return lines


def notebook_html(screen: Screen, remedy: str) -> str:
    """Renders a screen as HTML, without links. Its classes keep Jupyter from typesetting text
    between dollar signs as mathematics."""
    html = f"<h4>{_escape_cell(screen.title)}</h4>"
    for section in screen.sections:
        column_count = max(map(len, section.rows))
        sides = ["right" if name.startswith(">") else "left" for name in section.columns]
        heading = tuple(name.lstrip(">") for name in section.columns)
        html += f"<p><b>{_escape_cell(section.title)}</b></p><table>"
        for tag, row in (("th", heading), *(("td", row) for row in section.rows)):
            span = column_count if len(row) == 1 else 1
            html += "<tr>"
            for index, cell in enumerate(row):
                side = sides[index] if len(sides) == len(row) else "left"
                html += f'<{tag} colspan="{span}" style="text-align:{side}">'
                html += f"{_escape_cell(cell)}</{tag}>"
            html += "</tr>"
        html += "</table>"
        if section.omitted:
            html += f"<p>{section.omitted:,} more are not shown; {remedy}.</p>"
    return f'<div class="tex2jax_ignore mathjax_ignore">{html}</div>'


def _escape_cell(cell: Cell) -> str:
    from html import escape

    return escape(sanitise_line(str(cell)))
