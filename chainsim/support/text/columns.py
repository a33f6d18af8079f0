"""Aligns plain text in columns. Tables that wrap or have styles are drawn by rich."""

from collections.abc import Callable, Iterable, Sequence


def column_widths(rows: Iterable[Sequence[str]], measure: Callable[[str], int] = len) -> list[int]:
    """The width of each column's widest cell. All rows must have the same number of cells."""
    return [max(map(measure, column)) for column in zip(*rows, strict=True)]


def align_columns(rows: Sequence[Sequence[str]], gap: str = "  ") -> list[str]:
    """A line for each row, with left-aligned cells. The last cell is not padded."""
    widths = column_widths(rows)
    return [gap.join([*map(str.ljust, row[:-1], widths), row[-1]]) for row in rows]
