"""Fits the contents of a box of the market view into its fixed size, without cutting any text.

An *entry* is the rows of one token, holder or deal, and a *note* is the rows of one sentence below
the entries. Each is shown whole or not at all. The title counts the entries that are out of sight,
and further *pages* show them.
"""

from bisect import bisect_right
from collections.abc import Sequence
from decimal import Decimal
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

from rich.cells import cell_len

from chainsim.dashboard.panels.charts import BARS
from chainsim.dashboard.panels.palette import SHADES
from chainsim.dashboard.panels.rows import Row, length_of, row, rule, span, spread, wrap_lines

type Rows = list[Row]

COUNT_CELLS: Final = len("↓ 1,000 more ")
MIN_CHART_RANGE: Final = Decimal("0.02")
"""The share of its largest value that a chart's height stands for at least, so that a tiny change
doesn't look like a crash."""
_TIME: Final = itemgetter(0)


class Contents(NamedTuple):
    """What a box would show if it had room."""

    entries: Sequence[Rows]
    """The first entries, at least as many as ``entries_needed`` says."""
    total: int = 0
    """The number of all entries that the title counts if they are out of sight."""
    headings: Row = ()
    """A table's headings, for the right end of the title. Without any, a note may stand there."""
    alerts: Sequence[Rows] = ()
    """The notes that may displace half of the entries' rows. Others may displace a sixth, and only
    if not all entries would fit without them."""
    notes: Sequence[Rows] = ()
    selected: Rows | None = None
    """An entry that is shown on the first page, wherever its place is."""


def entries_needed(height: int, page: int) -> int:
    """The most entries that can stand on the pages up to ``page``, which counts from 0."""
    return height * (page + 1)


def box(title: str, contents: Contents, width: int, height: int, page: int) -> Rows:
    """Draws a box's title, a page of its entries, and the notes that fit."""
    name, right, space = row(span(f" {title} ", "title")), contents.headings, height - 1
    spare = space - sum(map(len, contents.entries))
    below: Rows = []
    note_rows = space // 6 if spare < 0 else 0
    for notes, share in ((contents.alerts, space // 2), (contents.notes, note_rows)):
        for note in filter(None, notes):
            fits_title = len(note) == 1 and length_of(name + note[0]) + COUNT_CELLS < width
            if fits_title and not right:
                right = row(*note[0], " ")
            elif len(below) + len(note) <= max(share, spare):
                below += note
    space -= len(below)
    first, shown = _page(contents, space, page)
    rows = [line for entry in shown for line in entry]
    line = _title_row(name, first, contents.total - first - len(shown), right, width)
    return [line, *rows, *[()] * (space - len(rows)), *below]


def _title_row(name: Row, before: int, after: int, right: Row, width: int) -> Row:
    """The title with the numbers of entries out of sight. ``right`` gives up its rules for them,
    from the left."""
    counts = [f"{mark} {count:,} " for mark, count in (("↑", before), ("↓", after)) if count > 0]
    if text := "".join(counts):
        free = width - length_of(name + right) - len(text)
        name += row(span(text + "more " * (free >= len("more ")), "dim"))
        if after > 0 and free >= len("more page-down "):
            name += row(span("page-down ", "key"))
    parts = list(right)
    for part in right:
        if part[1] == "rule" and length_of((*name, *parts)) > width:
            parts.remove(part)
    return rule(name, tuple(parts), width)


def _page(contents: Contents, space: int, page: int) -> tuple[int, list[Rows]]:
    """The number of entries before a page, and those on it. The first page follows the last."""
    entries, selected = contents.entries, contents.selected
    shown, end = _fill(entries, 0, space, space)
    if selected and selected not in shown and len(selected) <= space:
        shown, end = _fill(entries, 0, space - len(selected), space)
        shown.append(selected)
    pages = [(0, shown)]
    while end < len(entries) and len(pages) <= page:
        first = end
        shown, end = _fill(entries, first, space, space)
        pages.append((first, shown))
    return pages[page % len(pages)]


def _fill(entries: Sequence[Rows], first: int, free: int, space: int) -> tuple[list[Rows], int]:
    """The entries from the index ``first`` on that fit into ``free`` of a page's ``space`` rows,
    and the next index."""
    shown = []
    for index, entry in enumerate(entries[first:], first):
        if len(entry) <= free:
            shown.append(entry)
            free -= len(entry)
        elif len(entry) <= space:  # One that no page can hold must not hide all later ones.
            return shown, index
    return shown, len(entries)


def paragraph(text: str, style: str, width: int, indent: int = 1) -> Rows:
    """Wraps a whole text, and leaves the last cell of each row free. No text gives no rows."""
    space = width - indent - 1
    lines = [text] if 0 < cell_len(text) <= space else wrap_lines(text, space, len(text))
    return [((" " * indent + line, style),) for line in lines]


class Column(NamedTuple):
    """A right-aligned column of a table, with a text for each entry."""

    heading: str
    cells: Sequence[str]
    style: str = ""

    @property
    def width(self) -> int:
        """The cells that the column takes, with the gap before it."""
        return 2 + max(map(len, (self.heading, *self.cells)))


def fitting_columns(groups: Sequence[Sequence[Column]], width: int) -> list[Column]:
    """The columns of each group that still fits into ``width`` as a whole, and is not empty."""
    columns: list[Column] = []
    for group in groups:
        needed = sum(column.width for column in group)
        if needed <= width and any(any(column.cells) for column in group):
            columns += group
            width -= needed
    return columns


def table(
    names: Sequence[Row], columns: Sequence[Column], width: int, tails: Sequence[Row] = ()
) -> tuple[Row, list[Rows]]:
    """The headings and entries of a table. Each entry has a name at the left, and its figures and
    its tail, such as a chart, at the right. A name that is too long gets rows of its own."""
    widths = [column.width for column in columns]
    headings = row()
    for column, cells in zip(columns, widths, strict=True):
        line = "─" * (cells - len(column.heading) - 2)
        headings += row(span(line, "rule"), span(f" {column.heading} ", "head"))
    entries = []
    for index, name in enumerate(names):
        figures = [
            (column.cells[index].rjust(cells), column.style)
            for column, cells in zip(columns, widths, strict=True)
        ]
        if figures:  # A long name may use the padding of the first figure.
            figures[0] = f" {figures[0][0].lstrip()}", figures[0][1]
        right = (*figures, (" ", ""), *(tails[index] if tails else ()))
        if length_of(name + right) <= width:
            entries.append([spread(name, right, width)])
        else:
            entries.append([*_name_rows(name, width), spread((), right, width)])
    return headings, entries


def _name_rows(name: Row, width: int) -> Rows:
    if length_of(name) <= width:
        return [name]
    (mark, _), (text, style), *tags = name
    first, *rest = paragraph(text + "".join(tag for tag, _ in tags), style, width - 1, 0)
    return [row(mark, *first), *(row(" ", *line) for line in rest)]


def small_chart(
    history: Sequence[tuple[int, Decimal | None]],
    until_us: int,
    width: int,
    min_range: Decimal = MIN_CHART_RANGE,
) -> Row:
    """One row of bars for a value from time 0 to ``until_us``. ``history`` has the time of each
    change with the new value, which is None while there is none. For ``min_range``, see
    ``MIN_CHART_RANGE``."""
    # Each bar has the value at its right edge, and the last one the latest value.
    counts = [
        bisect_right(history, until_us * edge // width, key=_TIME) for edge in range(1, width)
    ]
    steps = [
        (history[count - 1][1] if count else None, len(list(same)))
        for count, same in groupby([*counts, len(history)])
    ]
    known = [value for value, _ in steps if value is not None] or [Decimal(0)]
    low, high = min(known), max(known)
    height = max(high - low, max(high, -low) * min_range) or 1
    floor = (low + high - height) / 2 if high or low else low
    bars = []
    for value, cells in steps:
        if value is None:
            bars.append((" " * cells, ""))
        else:
            # The tallest bar leaves a gap to the chart above it.
            level = 1 + round((value - floor) * (len(BARS) - 3) / height)
            bars.append((BARS[level] * cells, f"meter.{level * SHADES // len(BARS)}"))
    return tuple(bars)
