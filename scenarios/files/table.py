"""Reads the records below a table's header, skipping titles, totals and notes.

A reader lists its ``Column``s, calls ``find`` and ``read`` with the file's options, and converts
the records. ``read`` applies the options and records rows and ignored columns in the summary.
"""

from __future__ import annotations

import datetime
import re
from bisect import bisect
from collections.abc import Iterable
from decimal import Decimal
from itertools import accumulate
from typing import Final

import msgspec

from scenarios.errors import did_you_mean
from scenarios.files.formats import AmbiguousMark, AmbiguousOrder, Dates, Numbers, Unclear, written
from scenarios.files.header import DEEPEST_HEADER, Column, Header, find, same, words
from scenarios.files.options import FileTable, OptionNeeded, Reading, SkippedLines, summary_of
from scenarios.files.sheets import MAX_ROWS, Cell, FileError, Remedy, Row, Sheet
from scenarios.files.summary import listed

__all__ = [
    "DEEPEST_HEADER", "Column", "Entry", "FileTable", "Header", "Reading", "Record", "Table",
    "find", "read", "words",
]  # fmt: skip

SECTION: Final = "section"
"""The name by which ``where`` refers to the heading above a group of rows."""

_TOTALS: Final = re.compile(
    r"((sub ?|grand )?totals?|sum|(weighted )?average|mean|summe|gesamt|insgesamt|totale|totaal)"
    r"( (of|all|bids?|amounts?|balances?|offered|price|yield|rate))*|cut off( price| yield| rate)?"
)
_MAYBE_TOTAL: Final = re.compile(r"(?i)(?<![\w/-])((sub-?)?totals?|sum|summe|gesamt)(?![\w/]|-\w)")
_NOTE: Final = re.compile(r"(sources?|notes?) ?:.*|(\*|# )\D*", re.IGNORECASE)


class Entry(msgspec.Struct, frozen=True):
    """A cell's value with its line and column."""

    value: Cell
    line: int
    column: int


class Record(msgspec.Struct, frozen=True):
    """A row of a table: its cells by the columns' keys; empty ones are left out."""

    line: int
    cells: dict[str, Entry]
    row: tuple[Cell, ...] = ()
    """All cells, including those of ignored columns."""
    section: str = ""
    """The nearest line of text above the row, which may be the heading of a group of rows."""

    def required(self, key: str) -> Entry:
        """Return a mandatory cell. Raises ``FileError`` if it is empty."""
        if key not in self.cells:
            raise FileError(f"the {key} is missing", self.line)
        return self.cells[key]


class Table(msgspec.Struct, frozen=True):
    """The records below a header, with their units and number and date formats."""

    records: tuple[Record, ...]
    units: dict[str, str]
    """Each column's unit, taken from the options, the header or the row below it."""
    numbers: Numbers
    dates: Dates
    remarks: tuple[Row, ...]
    """Titles above the header, and notes below it."""
    headers: dict[str, str] = {}
    """Each column's header, as written."""
    ignored: dict[int, str] = {}
    """The headers of the other columns that have cells, by index."""

    def remarked(self, unit: re.Pattern[str]) -> str:
        """Search a spreadsheet's title and note rows for a unit, such as "Rs in millions".

        Return the first group of the pattern ``unit``, or an empty string if nothing matches.
        Raises ``FileError`` if the rows name two different units.
        """
        name = ""
        for row in self.remarks:
            for found in unit.finditer(" ".join(map(str, row.cells)).strip()):
                if name and name.rstrip("s") != words(found[1]).rstrip("s"):
                    text = f'both "{name}" and "{found[1]}" may be the unit; put it in the header'
                    raise FileError(text, row.line, remedy=Remedy.STATED)
                name = words(found[1])
        return name

    def number(self, cell: Entry) -> tuple[Decimal, str]:
        """A cell's number, and the unit beside it. Raises ``FileError``."""
        if isinstance(cell.value, Decimal):
            return cell.value, ""
        try:
            return self.numbers.number(str(cell.value))
        except Unclear as error:
            if isinstance(error, AmbiguousMark):
                mark = self.numbers.likely_mark
                text = f"{error}; for a decimal {'point' if mark == '.' else 'comma'}"
                raise OptionNeeded(text, cell.line, cell.column, decimal=mark) from None
            raise FileError(
                str(error), cell.line, cell.column, Remedy.GENERAL.unless_stated(error)
            ) from None

    def date(self, cell: Entry) -> datetime.date:
        """A cell's date. Raises ``FileError``."""
        if isinstance(cell.value, datetime.date):
            return cell.value
        try:
            return self.dates.date(str(cell.value))
        except Unclear as error:
            if isinstance(error, AmbiguousOrder):
                text = f"{error}; if the day is first"
                raise OptionNeeded(text, cell.line, cell.column, dates="day-first") from None
            raise FileError(
                str(error), cell.line, cell.column, Remedy.GENERAL.unless_stated(error)
            ) from None


def read(header: Header, columns: tuple[Column, ...], options: FileTable, size: int = 1) -> Table:
    """Parse the rows below a header: at most ``size * MAX_ROWS`` records. Raises ``FileError``."""
    sheet, places = header.sheet, header.places
    title = sheet.rows[header.index].cells if header.index >= 0 else ()
    skip = SkippedLines(options)
    rows = [row for row in sheet.rows[header.index + 1 :] if row.line not in skip]
    units = {key: unit for key, unit in places.values() if unit}
    if rows and _is_units(rows[0], places, columns):
        for number, (key, _) in places.items():
            if number < len(rows[0].cells) and rows[0].cells[number]:
                both = f"{units.get(key, '')} {words(rows[0].cells[number])}".split()
                units[key] = " ".join(dict.fromkeys(both))
        del rows[0]
    remarks = [row for row in sheet.rows[: max(0, header.index)] if row.line not in skip]
    records = _records(header, rows, columns, options, remarks)
    if len(records) > size * MAX_ROWS:
        raise FileError(f"has more than {size * MAX_ROWS:,} rows", remedy=Remedy.SIZE)
    if not records:
        raise FileError("has a header and no rows", remedy=Remedy.EXPORT)
    numbers = _numbers(records, rows, columns, options, sheet)
    for key in (column.key for column in columns if column.summed):
        records = _without_sums(records, key, numbers, options)
    records = _selected(records, title, options)
    filled = {n for record in records for n, cell in enumerate(record.row) if cell != ""}
    names = {n: str(title[n]) if n < len(title) else "" for n in sorted({*filled, *places})}
    ignored = {
        n: name or f"column {n + 1}"
        for n, name in names.items()
        if n not in places and not any(same(name, it) for it in options.where)
    }
    summary = summary_of(options)
    summary.rows, summary.ignored = len(records), list(ignored.values())
    if not numbers.decided and (example := _with_point(records, columns)):
        summary.note(f'default: the point in "{example}" is a decimal mark')
    return Table(
        records=tuple(records),
        units=units | {key: words(unit) for key, unit in options.units.items()},
        numbers=numbers,
        dates=Dates(_texts(rows), options.dates),
        remarks=tuple(remarks[: 2 * DEEPEST_HEADER]),
        headers={key: names[number] for number, (key, _) in places.items()},
        ignored=ignored,
    )


def _records(
    header: Header,
    rows: list[Row],
    columns: tuple[Column, ...],
    options: FileTable,
    remarks: list[Row],
) -> list[Record]:
    """Separate records from totals, and from notes, which are appended to ``remarks``."""
    title = header.sheet.rows[header.index].cells if header.index >= 0 else ()
    section = text_of(remarks[-1]) if remarks else ""
    defaults = {key: Entry(value, 0, 0) for key, value in options.defaults.items()}
    records, skipped = [], []
    for row in rows:
        if row.unclosed:
            raise FileError(
                "a quotation mark is never closed; add or remove one",
                row.line,
                len(row.cells),
                Remedy.STATED,
            )
        cells = {
            key: Entry(row.cells[number], row.line, number + 1)
            for number, (key, _) in header.places.items()
            if number < len(row.cells) and row.cells[number] != ""
        }
        if _is_note(row, columns):
            remarks.append(row)
            section = text_of(row)
            skipped.append(row.line)
        elif row.cells == title or _is_total(row):
            skipped.append(row.line)
        else:
            if header.sheet.separator == "," and any(row.cells[len(title) :]):
                _refuse_split(row, (cells[c.key] for c in columns if c.numeric and c.key in cells))
            records.append(Record(row.line, defaults | cells, row.cells, section))
    if skipped:
        summary_of(options).note(f"skipped as totals or notes: line {listed(skipped)}")
    return records


def _without_sums(
    records: list[Record], key: str, numbers: Numbers, options: FileTable
) -> list[Record]:
    """Drop rows such as "Total banks" whose ``key`` is the sum of the rows above or below.

    Raises ``OptionNeeded`` if it isn't, because the label may also be a party's name.
    """

    def value(record: Record) -> Decimal:
        cell = record.cells[key].value if key in record.cells else ""
        try:
            return cell if isinstance(cell, Decimal) else numbers.number(str(cell))[0]
        except Unclear:
            return Decimal(0)  # reported when the record is converted

    labels = {
        r.line: label for r in records if (label := _total_label(r, key, options)) is not None
    }
    if not labels:
        return records
    kept = [record for record in records if record.line not in labels]
    lines = [record.line for record in kept]
    sums = list(accumulate(map(value, kept), initial=Decimal(0)))
    reached, dropped = set(sums), []
    for record in (record for record in records if record.line in labels):
        here, total = sums[bisect(lines, record.line)], value(record)
        if total and (here - total in reached or here + total in reached):
            dropped.append(record.line)
        elif label := labels[record.line]:
            text = (
                f'"{label}" may be a total, but isn\'t the sum of its rows; if it is a name, add '
            )
            text += f'names = {{ "{label}" = "{label}" }}; to leave it out'
            raise OptionNeeded(text, record.line, skip=[record.line])
    if dropped:
        summary_of(options).note(f"skipped as sums of other rows: line {listed(dropped)}")
    left_out = set(dropped)
    return [record for record in records if record.line not in left_out]


def _total_label(record: Record, key: str, options: FileTable) -> str | None:
    """The text that may mark a row as a total; empty for a row with only its ``key``."""
    filled = [cell for cell in record.row if cell != ""]
    if len(filled) == 1 and key in record.cells:
        return ""
    for cell in (*filled[:1], *(entry.value for entry in record.cells.values())):
        if isinstance(cell, str) and _MAYBE_TOTAL.search(cell) and cell not in options.names:
            return cell
    return None


def text_of(row: Row) -> str:
    """The cells of a title or note, joined by spaces."""
    return " ".join(str(cell) for cell in row.cells if cell != "")


def _selected(records: list[Record], title: tuple[Cell, ...], options: FileTable) -> list[Record]:
    """The records that ``where`` selects. Raises ``FileError`` if there are none."""
    for name, value in options.where.items():
        number = next((n for n, cell in enumerate(title) if same(cell, name)), None)
        if number is None and name != SECTION:
            hint = did_you_mean(name, (str(cell) for cell in title if cell != ""))
            raise FileError(f'where names the unknown column "{name}"{hint}', remedy=Remedy.OPTION)
        cells = [r.section if number is None else cell_at(r, number) for r in records]
        labels = [cell for cell in cells if cell]
        if cells[0] and len(set(labels)) == len(labels) < len(cells):  # merged cells
            for index in range(1, len(cells)):
                cells[index] = cells[index] or cells[index - 1]
            summary_of(options).note(f'empty cells of "{name}" repeat the cell above')
        kept = [r for r, cell in zip(records, cells, strict=True) if words(cell) == words(value)]
        if not kept:
            raise FileError(
                f'no row has {name} = "{value}"{did_you_mean(value, cells)}', remedy=Remedy.OPTION
            )
        summary_of(options).note(f'{len(kept):,} of {len(records):,} rows have {name} = "{value}"')
        records = kept
    return records


def cell_at(record: Record, index: int) -> str:
    """The text of a record's cell in any column; empty if the row is shorter."""
    return str(record.row[index]) if index < len(record.row) else ""


def _refuse_split(row: Row, numbers: Iterable[Entry]) -> None:
    """Raises ``FileError`` if a row is too long because a comma may have split a number."""
    for cell in numbers:
        both = ",".join(map(str, row.cells[cell.column - 1 : cell.column + 1]))
        if re.search(r"\d,\d", both) and written(both):
            text = f"the row has more cells than the header; if {both} is one number, quote it"
            raise FileError(text, cell.line, cell.column, Remedy.STATED)


def _numbers(
    records: list[Record],
    rows: list[Row],
    columns: tuple[Column, ...],
    options: FileTable,
    sheet: Sheet,
) -> Numbers:
    """Infer the number format from the numeric columns or, failing that, from all cells."""
    keys = [column.key for column in columns if column.numeric]
    wanted = [str(r.cells[k].value) for r in records for k in keys if k in r.cells]
    own = Numbers(wanted, options.decimal, sheet.separator)
    return own if own.decided else Numbers(_texts(rows), options.decimal, sheet.separator)


def _with_point(records: list[Record], columns: tuple[Column, ...]) -> str:
    """The first number that is written with a point, such as 5.500; empty if there is none."""
    cells = (
        r.cells[c.key].value for r in records for c in columns if c.numeric and c.key in r.cells
    )
    return next((it for it in cells if isinstance(it, str) and re.search(r"\d\.\d", it)), "")


def _texts(rows: Iterable[Row]) -> list[str]:
    return [cell for row in rows for cell in row.cells if isinstance(cell, str)]


def _is_units(row: Row, places: dict[int, tuple[str, str]], columns: tuple[Column, ...]) -> bool:
    """Whether a row contains only unit words in the numeric columns."""
    units = {column.key: column.units for column in columns if column.numeric}
    below = [
        all(word in units[key] for word in words(row.cells[number]).split())
        for number, (key, _) in places.items()
        if key in units and number < len(row.cells) and row.cells[number] != ""
    ]
    return bool(below) and all(below)


def _is_total(row: Row) -> bool:
    """Whether a row is a summary, starting with a label such as "Total" or "Average"."""
    return next((bool(_TOTALS.fullmatch(words(cell))) for cell in row.cells if cell != ""), False)


def _is_note(row: Row, columns: tuple[Column, ...]) -> bool:
    """Whether a row is a single text that is marked as a note or cannot be a complete record."""
    filled = [cell for cell in row.cells if cell != ""]
    several = sum(column.required for column in columns) > 1
    if len(filled) != 1 or not isinstance(filled[0], str):
        return False
    number = written(filled[0])
    is_heading = number is None or bool(re.search(r"(?i)day|week|month|year|[a-z]{2}\d", filled[0]))
    return bool(_NOTE.fullmatch(filled[0])) or (several and is_heading)
