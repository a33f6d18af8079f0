"""Recognises a table without a header, and suggests names for its columns."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from scenarios.files.options import OptionNeeded
from scenarios.files.sheets import MAX_TEXT, Cell, Row, Sheet

_NUMBER: Final = re.compile(r"(?i)[^\w.,]*\d[\d.,' ]*(e[+-]?\d+)?\W*")
_MOMENT: Final = re.compile(r"(\d{1,4}([-/.])\w{1,3}\2\d{2,4}\b|\d\d?:\d\d).*")
_SAMPLED: Final = 20


def kind_of(cell: Cell) -> str:
    """Classify a cell as "time" (also a date), "number" or "text"."""
    if isinstance(cell, datetime.date) or _MOMENT.fullmatch(str(cell)):
        return "time"
    return "number" if _NUMBER.fullmatch(str(cell)[:MAX_TEXT]) else "text"


def with_header(sheet: Sheet, names: tuple[str, ...]) -> Sheet:
    """A copy of the sheet with a header row of ``names`` added above its data."""
    return Sheet(sheet.name, (Row(0, names), *sheet.rows), sheet.separator)


def numbered(row: Row) -> list[str]:
    """A neutral name for each of a row's columns."""
    return [f"column {number + 1}" for number in range(len(row.cells))]


def bare_rows(sheets: Iterable[Sheet]) -> tuple[Row, ...]:
    """The first rows of the widest sheet, if it begins with data; otherwise none."""
    starts = (sheet.rows[:_SAMPLED] for sheet in sheets if len(sheet.rows) > 1)
    rows = max(starts, key=lambda it: min(len(it[0].cells), len(it[1].cells)), default=())
    kinds = [list(map(kind_of, row.cells)) for row in rows]
    is_data = rows and rows[0].line and {*kinds[0]} != {"text"} and kinds[0] in kinds[1:]
    return rows if is_data else ()


def header_needed(rows: tuple[Row, ...], wanted: Mapping[str, str]) -> OptionNeeded | None:
    """An error that suggests a ``header`` for a file without one, matching columns by the kind of
    their values; None if the match is impossible or ambiguous."""
    first = rows[0]
    names = numbered(first)
    free = [
        n for n, cell in enumerate(first.cells) if cell != "" and not counts_rows(_column(rows, n))
    ]
    for name, kind in wanted.items():
        number = next((n for n in free if kind_of(first.cells[n]) == kind), None)
        if number is None:
            return None
        free.remove(number)
        names[number] = name
    if "number" in wanted.values() and any(kind_of(first.cells[n]) == "number" for n in free):
        return None
    text = "has no header, because it begins with data; name its columns by position with header; "
    return OptionNeeded(f"{text}if this order is right", first.line, header=names)


def _column(rows: tuple[Row, ...], index: int) -> list[str]:
    return [str(row.cells[index]) for row in rows if index < len(row.cells)]


def counts_rows(cells: Sequence[str]) -> bool:
    """Whether the cells are consecutive row numbers, from 0 or 1."""
    return any(all(it == str(n) for n, it in enumerate(cells, start)) for start in (0, 1))
