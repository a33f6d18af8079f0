"""Fits columns of text into a table of a given width."""

from collections.abc import Collection, Iterable, Sequence
from itertools import accumulate

from rich.table import Table
from rich.text import Text

Column = tuple[str, ...]
"""A table column: its heading, then one cell per row."""


def fitting(columns: Iterable[Sequence[str]], width: int) -> int:
    """The number of leading columns that fit in ``width``, separated by one space."""
    ends = accumulate(width_of(column) + 1 for column in columns)
    return sum(end - 1 <= width for end in ends)


def two_lines(heading: str) -> str:
    """Breaks a heading at the space that is nearest to its middle."""
    spaces = [index for index, letter in enumerate(heading) if letter == " "]
    cut = min(spaces, key=lambda index: abs(2 * index - len(heading)), default=None)
    return heading if cut is None else f"{heading[:cut]}\n{heading[cut + 1 :]}"


def width_of(column: Sequence[str]) -> int:
    """The length of a column's longest line; a heading may have two."""
    return max(len(line) for cell in column for line in cell.split("\n"))


def table_of(columns: Sequence[Sequence[str]], left: Collection[int] = ()) -> Table:
    """A borderless table, right-aligned except in the columns whose indexes are in ``left``."""
    table = Table(box=None, pad_edge=False, header_style="dim", padding=(0, 1, 0, 0))
    for index, (heading, *_) in enumerate(columns):
        table.add_column(heading, justify="left" if index in left else "right", no_wrap=True)
    for line in zip(*(cells for _, *cells in columns), strict=True):
        table.add_row(*map(Text, line))
    return table


def shortened(settings: list[Column], width: int) -> list[Column]:
    """Fits columns of labels into ``width`` by cutting out the middle of long labels. If two labels
    of a column then look alike, that column's labels are numbered."""
    widths = [max(map(len, column)) for column in settings]
    while sum(widths) + len(widths) - 1 > width and max(widths) > 1:
        widths[widths.index(max(widths))] -= 1
    fitted = []
    for column, room in zip(settings, widths, strict=True):
        cut = {cell: _cut(cell, room) for cell in column}
        if len(set(cut.values())) < len(cut):
            # Entry 0 is the heading, which gets no number.
            cut = {cell: _cut(f"{n}: {cell}" if n else cell, room) for n, cell in enumerate(cut)}
        fitted.append(tuple(cut[cell] for cell in column))
    return fitted


def _cut(text: str, width: int) -> str:
    if len(text) <= width:
        return text
    return f"{text[: width // 2]}…{text[len(text) - (width - 1) // 2 :]}"
