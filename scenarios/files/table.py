"""Finds a table in a sheet: the header among titles, the records above totals and notes."""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Iterable
from decimal import Decimal
from typing import Final, Literal

import msgspec

from scenarios.errors import nearest
from scenarios.files.sheets import MOST_ROWS, Cell, FileError, Row, Sheet
from scenarios.files.spelling import DateOrder, Dates, DecimalMark, Numbers, Unclear, written

DEEPEST_HEADER: Final = 60
"""Rows that may stand above a header."""

_TOTALS: Final = re.compile(
    r"((sub ?|grand )?totals?|sum|(weighted )?average|mean)"
    r"( (of|all|bids?|amounts?|balances?|offered|price))*"
)
_NOTE: Final = re.compile(r"(sources?|notes?) ?:.*|(\*|# )\D*", re.IGNORECASE)


class Column(msgspec.Struct, frozen=True):
    """A column that a use wants: how its header may be called (see ``words``), and the units that a
    header may add."""

    key: str
    names: tuple[str, ...]
    required: bool = True
    numeric: bool = False
    units: Collection[str] = ()


class Entry(msgspec.Struct, frozen=True):
    """A cell that was found, with its place."""

    value: Cell
    line: int
    column: int


class Record(msgspec.Struct, frozen=True):
    """A row of a table: its cells by the columns' keys; empty ones are left out."""

    line: int
    cells: dict[str, Entry]

    def required(self, key: str) -> Entry:
        """A cell that mustn't be empty. Raises ``FileError``."""
        if key not in self.cells:
            raise FileError(f"the {key} is missing", self.line)
        return self.cells[key]


class FileTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A file with what it leaves open. Its name alone does for most."""

    file: str
    """Its name, from the scenario's folder."""
    sheet: str | None = None
    """Of a workbook; left out: the one that has such a table."""
    encoding: str | None = None
    """Of text without a byte-order mark that isn't UTF-8, like "cp1252"."""
    decimal: DecimalMark | None = None
    """The mark before decimals, if the numbers don't show it."""
    dates: DateOrder | None = None
    """The order in dates like 3/4/2021."""
    measured: Literal["one-way", "round-trip"] | None = None
    """Of latencies, if the header doesn't say it."""


class Table(msgspec.Struct, frozen=True):
    """What stands below a header."""

    records: tuple[Record, ...]
    units: dict[str, str]
    """By key: what the header, or a row below it, says of a column's unit."""
    numbers: Numbers
    dates: Dates
    remarks: tuple[Row, ...]
    """Titles above the header, and notes below it."""

    def remarked(self, unit: re.Pattern[str]) -> str:
        """The unit that titles or notes state, as in "Rs in millions": the pattern's first group.
        Raises ``FileError`` if they state two."""
        name = ""
        for row in self.remarks:
            for found in unit.finditer(" ".join(map(str, row.cells)).strip()):
                if name and name.rstrip("s") != words(found[1]).rstrip("s"):
                    text = f'both "{name}" and "{found[1]}" may be the unit; put it in the header'
                    raise FileError(text, row.line)
                name = words(found[1])
        return name

    def number(self, cell: Entry) -> tuple[Decimal, str]:
        """A cell's number, and the unit beside it. Raises ``FileError``."""
        if isinstance(cell.value, Decimal):
            return cell.value, ""
        try:
            return self.numbers.number(str(cell.value))
        except Unclear as error:
            raise FileError(str(error), cell.line, cell.column) from None

    def date(self, cell: Entry) -> datetime.date:
        """A cell's date. Raises ``FileError``."""
        if isinstance(cell.value, datetime.date):
            return cell.value
        try:
            return self.dates.date(str(cell.value))
        except Unclear as error:
            raise FileError(str(error), cell.line, cell.column) from None


def words(header: Cell) -> str:
    """A header's words in small letters: ``bid_amount``, ``BidAmount``, ``Bid Amount:`` are one."""
    apart = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", str(header))
    return " ".join(re.findall(r"[^\W_]+|[%#$]", apart.casefold()))


def _match(header: Cell, columns: Iterable[Column]) -> tuple[Column, str] | None:
    """The column that a header names, and its unit."""
    name = words(header)
    for column in columns:
        if name in column.names:
            return column, ""
        found = name.split()
        for cut in range(len(found) - 1, 0, -1):
            if found[cut] not in column.units:
                break
            if " ".join(found[:cut]) in column.names:
                return column, " ".join(found[cut:])
    return None


class Header(msgspec.Struct, frozen=True):
    """Where a table begins, and which columns it has."""

    sheet: Sheet
    index: int
    """Of its row; -1 if there is none."""
    places: dict[int, tuple[str, str]]
    """Number of a cell -> (key, unit)."""


def find(sheets: Iterable[Sheet], columns: tuple[Column, ...], *, rest: bool = False) -> Header:
    """The header that names the required columns, and most others. ``rest``: columns that nobody
    knows count too, under their own names. Raises ``FileError``."""
    best: list[Header] = []
    likeliest: tuple[int, Row | None] = (-1, None)
    for sheet in sheets:
        for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
            places = _places(row, columns, rest=rest)
            keys = [key for key, _ in places.values()]
            lacking = [c for c in columns if c.required and c.key not in keys]
            if len(keys) > likeliest[0]:
                likeliest = len(keys), row
            if not lacking:
                best.append(Header(sheet, index, places))
                break
    if not best:
        raise _no_header(columns, likeliest[1])
    best.sort(key=lambda header: -len(header.places))
    if len(best) > 1 and best[0].sheet.name and best[0].sheet.name != best[1].sheet.name:
        names = " and ".join(f'"{header.sheet.name}"' for header in best[:2])
        raise FileError(f"the sheets {names} both have such a table; say which: sheet = …")
    return best[0]


def _places(row: Row, columns: tuple[Column, ...], *, rest: bool) -> dict[int, tuple[str, str]]:
    places: dict[int, tuple[str, str]] = {}
    taken: dict[str, int] = {}
    for number, cell in enumerate(row.cells):
        if not isinstance(cell, str) or not cell:
            continue
        found = _match(cell, columns)
        if found is None and rest:
            places[number] = (words(cell).replace(" ", "_"), "")
        elif found is not None:
            key = found[0].key
            if key in taken:
                text = f'"{row.cells[taken[key]]}" and "{cell}" may both be the {key}'
                raise FileError(f"{text}; leave one out", row.line, number + 1)
            taken[key] = number
            places[number] = (key, found[1])
    return places


def _no_header(columns: tuple[Column, ...], row: Row | None) -> FileError:
    if row is None:
        return FileError("is empty")
    seen = [str(cell) for cell in row.cells if cell != ""]
    lacking = [c for c in columns if c.required and not any(_match(s, (c,)) for s in seen)]
    wanted = ", ".join(c.key for c in lacking)
    hint = nearest(lacking[0].names[0], [words(s) for s in seen]) if lacking else ""
    header = ", ".join(seen)[:100]
    return FileError(f"no column for {wanted}{hint}; the header is taken to be: {header}", row.line)


def read(header: Header, columns: tuple[Column, ...], options: FileTable) -> Table:
    """The records below a header. Raises ``FileError``."""
    sheet, places = header.sheet, header.places
    rows = list(sheet.rows[header.index + 1 :])
    units = {key: unit for key, unit in places.values() if unit}
    if rows and _is_units(rows[0], places, columns):
        for number, (key, _) in places.items():
            if number < len(rows[0].cells) and rows[0].cells[number]:
                units.setdefault(key, words(rows[0].cells[number]))
        del rows[0]
    records = []
    title = sheet.rows[header.index].cells if header.index >= 0 else ()
    remarks = list(sheet.rows[: max(0, header.index)])
    for row in rows:
        if row.unclosed:
            raise FileError("a quotation mark is never closed", row.line, len(row.cells))
        cells = {
            key: Entry(row.cells[number], row.line, number + 1)
            for number, (key, _) in places.items()
            if number < len(row.cells) and row.cells[number] != ""
        }
        if _is_note(row, columns):
            remarks.append(row)
        elif row.cells != title and not _is_total(row):
            if sheet.separator == "," and any(row.cells[len(title) :]):
                _refuse_split(row, (cells[c.key] for c in columns if c.numeric and c.key in cells))
            records.append(Record(row.line, cells))
    if len(records) > MOST_ROWS:
        raise FileError(f"has more than {MOST_ROWS:,} rows")
    if not records:
        raise FileError("has a header and no rows")
    return Table(tuple(records), units, _numbers(records, rows, columns, options, sheet),
                 Dates(_texts(rows), options.dates), tuple(remarks[:DEEPEST_HEADER]))  # fmt: skip


def _refuse_split(row: Row, numbers: Iterable[Entry]) -> None:
    """Raises ``FileError`` if a row is too long because a comma may have split a number."""
    for cell in numbers:
        both = ",".join(map(str, row.cells[cell.column - 1 : cell.column + 1]))
        if re.search(r"\d,\d", both) and written(both):
            text = f"the row has more cells than the header; if {both} is one number, quote it"
            raise FileError(text, cell.line, cell.column)


def _numbers(
    records: list[Record],
    rows: list[Row],
    columns: tuple[Column, ...],
    options: FileTable,
    sheet: Sheet,
) -> Numbers:
    """By the wanted columns, and by all others where those leave it open."""
    keys = [column.key for column in columns if column.numeric]
    wanted = [str(r.cells[k].value) for r in records for k in keys if k in r.cells]
    own = Numbers(wanted, options.decimal, sheet.separator)
    return own if own.decided else Numbers(_texts(rows), options.decimal, sheet.separator)


def _texts(rows: Iterable[Row]) -> list[str]:
    return [cell for row in rows for cell in row.cells if isinstance(cell, str)]


def _is_units(row: Row, places: dict[int, tuple[str, str]], columns: tuple[Column, ...]) -> bool:
    """Whether a row below the header says units: where numbers belong it has nothing else."""
    units = {column.key: column.units for column in columns if column.numeric}
    below = [
        all(word in units[key] for word in words(row.cells[number]).split())
        for number, (key, _) in places.items()
        if key in units and number < len(row.cells) and row.cells[number] != ""
    ]
    return bool(below) and all(below)


def _is_total(row: Row) -> bool:
    """Whether a row sums up the others: its first words say so."""
    return next((bool(_TOTALS.fullmatch(words(cell))) for cell in row.cells if cell != ""), False)


def _is_note(row: Row, columns: tuple[Column, ...]) -> bool:
    """Whether a row is a remark: one text that is marked so, or where more is required."""
    filled = [cell for cell in row.cells if cell != ""]
    several = sum(column.required for column in columns) > 1
    if len(filled) != 1 or not isinstance(filled[0], str):
        return False
    return bool(_NOTE.fullmatch(filled[0])) or (several and not written(filled[0]))
