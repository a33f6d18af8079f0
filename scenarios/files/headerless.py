"""Recognises a data file that lacks a header or separators, so that its error can say so.

Scenarios import tables from CSV files and spreadsheets. If that fails, these heuristics look for
two common mistakes: a first row that is already data, and columns that are aligned by spaces. They
judge by the form of the cells: whether each is a time, a number or text.
"""

import datetime
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from scenarios.files.decoding.line_ends import normalise_line_ends
from scenarios.files.decoding.sheets import (
    END_OF_FILE,
    MAX_TEXT,
    WORKBOOK,
    Cell,
    FileError,
    Remedy,
    Sheet,
    SheetRow,
    decoded,
)

_NUMBER: Final = re.compile(r"(?i)[^\w.,]*\d[\d.,' ]*(e[+-]?\d+)?\W*")
_MOMENT: Final = re.compile(r"(\d{1,4}([-/.])\w{1,3}\2\d{2,4}\b|\d\d?:\d\d).*")
_SAMPLED: Final = 20
"""The number of rows that are examined."""
_SEPARATOR: Final = re.compile(r"[;\t|]|(?<!\d),|,(?!\d{3}(?!\d))")
"""Matches a semicolon, tab, bar or comma, except a comma between thousands, as in 1,000."""


def classify_cell(cell: Cell) -> str:
    """Classify a cell as "time" (also a date), "number" or "text"."""
    if isinstance(cell, datetime.date) or _MOMENT.fullmatch(str(cell)):
        return "time"
    return "number" if _NUMBER.fullmatch(str(cell)[:MAX_TEXT]) else "text"


def with_header(sheet: Sheet, names: tuple[str, ...]) -> Sheet:
    """A copy of the sheet with a header row of ``names`` added above its data."""
    return replace(sheet, rows=(SheetRow(0, names), *sheet.rows))


def numbered_column_names(row: SheetRow) -> list[str]:
    """A neutral name for each of a row's columns."""
    return [f"column {number + 1}" for number in range(len(row.cells))]


def bare_sheet(sheets: Iterable[Sheet]) -> Sheet | None:
    """Return the widest sheet if its first row is data instead of a header; otherwise None."""
    tables = (sheet for sheet in sheets if len(sheet.rows) > 1)
    sheet = max(
        tables, key=lambda sheet: min(len(row.cells) for row in sheet.rows[:2]), default=None
    )
    if sheet is None or not sheet.rows[0].line:  # line 0 is a header that chainsim has added
        return None
    first, *others = (list(map(classify_cell, row.cells)) for row in sheet.rows[:_SAMPLED])
    filled = [sum(cell != "" for cell in row.cells) for row in sheet.rows[:_SAMPLED]]
    # The first row is data if it isn't all text, and a later row has the same kinds of cell. But a
    # row that is at least half empty is taken for a title.
    is_preamble = 2 * filled[0] <= max(filled)
    return sheet if {*first} != {"text"} and first in others and not is_preamble else None


def refuse_fixed_width(data: bytes, encoding: str | None) -> None:
    """Raises ``FileError`` for a text whose columns are aligned by spaces, and not separated."""
    if data.startswith(WORKBOOK):
        return
    text = decoded(data, encoding).removesuffix(END_OF_FILE)[: _SAMPLED * 10 * MAX_TEXT]
    lines = [line.rstrip() for line in normalise_line_ends(text).split("\n") if line.strip("-=_ ")]
    lines = lines[: 10 * _SAMPLED]
    # Titles and totals may break the pattern, so most lines are enough.
    min_aligned = max(2, len(lines) * 4 // 5)
    # A file in which nearly all lines have a separator is not of fixed width.
    if len(lines) - sum(bool(_SEPARATOR.search(line)) for line in lines) < max(1, len(lines) // 5):
        return
    gaps = Counter(place for line in lines for place in _gaps(line))
    if max(gaps.values(), default=0) < min_aligned and not _have_touching_fields(lines):
        return
    has_header = not any(map(str.isdecimal, lines[0]))
    message = "the file seems to have columns of fixed width"
    message += "" if has_header else " and no header"
    message += "; import it into a spreadsheet, and save it with a header as CSV or as a workbook"
    raise FileError(message, remedy=Remedy.STATED)


def _have_touching_fields(lines: list[str]) -> bool:
    """Whether all lines have the same length, and fields that touch, as in "20270329BANKA 100"."""
    has_one_length = len(lines) > 1 and len(set(map(len, lines))) == 1
    return has_one_length and all(re.search(r"\d{3}[A-Za-z]{3}.* ", line) for line in lines)


def _gaps(line: str) -> Iterator[int]:
    """Yield the positions in a line that are part of a gap of two or more spaces."""
    for gap in re.finditer(r"(?<=\S) {2,}(?=\S)", line):
        yield from range(*gap.span())


def are_row_numbers(cells: Sequence[str]) -> bool:
    """Whether the cells are consecutive row numbers, from 0 or 1."""
    return any(all(cell == str(n) for n, cell in enumerate(cells, start)) for start in (0, 1))
