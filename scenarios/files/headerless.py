"""Recognises a table without a header, and classifies cells by their form."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable, Sequence
from typing import Final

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


def bare_sheet(sheets: Iterable[Sheet]) -> Sheet | None:
    """The widest sheet, if it begins with data; otherwise None."""
    tables = (it for it in sheets if len(it.rows) > 1)
    sheet = max(tables, key=lambda it: min(len(row.cells) for row in it.rows[:2]), default=None)
    if sheet is None or not sheet.rows[0].line:
        return None
    first, *others = (list(map(kind_of, row.cells)) for row in sheet.rows[:_SAMPLED])
    filled = [sum(cell != "" for cell in row.cells) for row in sheet.rows[:_SAMPLED]]
    is_preamble = 2 * filled[0] <= max(filled)
    return sheet if {*first} != {"text"} and first in others and not is_preamble else None


def counts_rows(cells: Sequence[str]) -> bool:
    """Whether the cells are consecutive row numbers, from 0 or 1."""
    return any(all(it == str(n) for n, it in enumerate(cells, start)) for start in (0, 1))
