"""Reads the records below a table's header, skipping titles, totals and notes.

A reader lists its ``Column``s, calls ``read`` with the header and the file's options, and converts
the records. It must also pass the table to ``unused.account_for``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import cache
from itertools import product
from typing import Final

from msgspec.structs import replace

from scenarios.errors import did_you_mean, quoted
from scenarios.files.absent_values import apply_nil_names, warn_of_unused_defaults
from scenarios.files.double_counting import doubt_double_counting
from scenarios.files.formats import SIX_DIGITS, Dates, Numbers, order_near, written
from scenarios.files.header import DEEPEST_HEADER, Column, Header, Places
from scenarios.files.options import REST, OptionNeeded, Reading, SkippedLines
from scenarios.files.records import ERRORS, SECTION, CellEntry, Record, Table
from scenarios.files.sheets import (
    MAX_ROWS,
    Cell,
    FileError,
    Remedy,
    SheetRow,
    folded,
    header_key,
    same,
    too_large,
    words,
)
from scenarios.files.totals import question_sum, without_totals
from scenarios.support.short_lists import listed

MAX_REMARK: Final = 5_000
"""The maximum length of a title or note."""
MAX_AREA: Final = 10_000_000
"""The limit on rows times unread columns, which a small file with one long row can exceed."""

_NOTE: Final = re.compile(r"(sources?|notes?) ?:.*|(\*|# )\D*", re.IGNORECASE)
_YEAR: Final = re.compile(r"\b\d{4}\b")


def read(header: Header, columns: tuple[Column, ...], options: Reading, size: int = 1) -> Table:
    """Parse the rows below a header: at most ``size * MAX_ROWS`` records. Raises ``FileError``."""
    sheet, places = header.sheet, header.places
    options.summary.sheet = sheet.name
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
    if remarks:
        options.summary.note(f"skipped as titles: {listed(quoted(it.text) for it in remarks)}")
    records = _records(header, rows, columns, options, remarks)
    if len(records) > (limit := MAX_ROWS * (size if sheet.separator else min(size, 2))):
        raise too_large(limit, "rows")
    names = header.names
    apply_nil_names(records, options)
    found = Table(
        records=tuple(records),
        units=units | {key: words(unit) for key, unit in options.units.items()},
        own_units=units,
        codes=options.codes,
        numbers=_number_formats(header, records, columns, options),
        dates=_date_format(records, options),
        six_digits=_six_digit_orders(records, names, options),
        remarks=tuple(remarks[: 2 * DEEPEST_HEADER]),
        headers={key: names[number] for number, (key, _) in places.items()},
    )
    _check_options(found, names, options)
    skipped = [_record(it, places) for it in sheet.rows[header.index + 1 :] if it.line in skip]
    hidden = {row.line for row in rows if row.is_hidden}
    try:
        records = without_totals(found, columns, skipped, [it.line for it in remarks], options)
    except OptionNeeded as question:
        if hidden:  # the total of a filtered table often covers only the rows that are shown
            question.details.append(f"hidden rows are counted too: line {listed(sorted(hidden))}")
        raise
    if not records:
        raise FileError("the table has a header, but no rows", remedy=Remedy.EXPORT)
    if not sheet.separator:
        selecting = (n for n, it in enumerate(names) if any(same(it, k) for k in options.where))
        for record, index in product(records, (*places, *selecting)):
            record.refuse_uncalculated(index)
    has_totals = len(records) < len(found.records) or "total" in options.lines.values()
    kept = {it.line for it in records}
    totals = [it for it in found.records if it.line not in kept]
    totals += [it for it in skipped if options.lines.get(str(it.line)) == "total"]
    skipped = [it for it in skipped if options.lines.get(str(it.line)) != "total"]
    found = replace(found, records=tuple(records))
    records = _selected(records, header, options)
    if any(it.summed for it in columns):
        if has_totals or not question_sum(found, records, options):
            lines = {it.line for it in records}
            doubt_double_counting(found, totals, skipped, lines, header, options)
        if options.skip:
            options.summary.note(f"left out by the options: line {listed(options.skip)}")
    filled = {n for record in records for n, cell in enumerate(record.row) if cell != ""}
    options.summary.rows = len(records)
    if hidden:
        options.summary.hidden_lines = hidden.intersection(record.line for record in records)
    unread = {n: names[n] for n in sorted(filled) if n not in places}
    if len(records) * len(unread) > size * MAX_AREA:
        raise too_large(size * MAX_AREA, "cells, counting empty ones")
    found = replace(found, records=tuple(records), unread=unread)
    for number, (key, _) in () if sheet.separator else places.items():
        found.formats[number + 1] = frozenset(it.format for it in found.column(key))
    warn_of_unused_defaults(found, options)
    return found


def _check_options(found: Table, names: list[str], options: Reading) -> None:
    """Raises ``FileError`` for an entry of ``ignore`` or ``units`` that names nothing."""
    known = set(map(header_key, names))
    for name in options.ignore:
        if name not in (SECTION, REST) and header_key(name) not in known:
            text = f"ignore names the unknown column {quoted(name)}{did_you_mean(name, names)}"
            raise FileError(text, remedy=Remedy.OPTION)
    for key in options.units.keys() - found.headers.keys() - options.defaults.keys():
        raise FileError(f"units.{key} has no effect: no column has the {key}", remedy=Remedy.OPTION)


def _record(row: SheetRow, places: Places, section: str = "") -> Record:
    cells = {
        key: CellEntry(row.cells[n], row.line, n + 1, row.formats[n] if row.formats else "")
        for n, (key, _) in places.items()
        if n < len(row.cells) and row.cells[n] != ""
    }
    return Record(row.line, cells, row.cells, section)


def _records(
    header: Header,
    rows: list[SheetRow],
    columns: tuple[Column, ...],
    options: Reading,
    remarks: list[SheetRow],
) -> list[Record]:
    """Separate records from notes, which are appended to ``remarks``."""
    title, section = header.title, remarks[-1].text if remarks else ""
    defaults = {key: CellEntry(value, 0, 0) for key, value in options.defaults.items()}
    summed = {n for n, (key, _) in header.places.items() if key in ("amount", "quantity")}
    needs_several = sum(column.required for column in columns) > 1
    records, skipped, titles = [], [], len(remarks)
    for row in rows:
        if row.unclosed:
            text = "a quotation mark is never closed; add or remove one"
            raise FileError(text, row.line, len(row.cells), Remedy.STATED)
        if summed.isdisjoint(row.merged) and _is_note(row, options, needs_several=needs_several):
            remarks.append(row)
            section = row.text
            skipped.append(row.line)
        elif row.cells == title:
            skipped.append(row.line)
        else:
            record = _record(row, header.places, section)
            for index in summed.intersection(row.merged):
                text = "the amount's cell is merged with the one above; unmerge them"
                raise FileError(text, row.line, index + 1)
            if header.sheet.separator == "," and any(row.cells[len(title) :]):
                numeric = (record.cells.get(it.key) for it in columns if it.numeric)
                _refuse_split(row, filter(None, numeric))
            records.append(replace(record, cells=defaults | record.cells) if defaults else record)
    if long := [row.line for row in remarks if len(row.text) > MAX_REMARK]:
        text = f"a title or note has more than {MAX_REMARK:,} characters; to leave it out"
        raise OptionNeeded(text, long[0], skip=long)
    if skipped:
        options.summary.note(f"skipped as notes: line {listed(skipped)}")
    if notes := [quoted(row.text) for row in remarks[titles:]]:
        options.summary.note(f"the notes say: {listed(notes)}")
    return records


def _selected(records: list[Record], header: Header, options: Reading) -> list[Record]:
    """The records that ``where`` selects. Raises ``FileError`` if there are none."""
    names = header.names
    for name, value in options.where.items():
        like = [n for n, it in enumerate(names) if it == name]
        like += [n for n, it in enumerate(names) if same(it, name)]
        if not like and name != SECTION:
            text = f'where names the unknown column "{name}"{did_you_mean(name, names)}'
            raise FileError(text, remedy=Remedy.OPTION)
        shown = _shown_ids(header, like[0], value) if like else {}
        cells = [shown.get(it.line, it.at(like[0])) if like else it.section for it in records]
        labels = [cell for cell in cells if cell]
        repeats = options.blanks == "repeat"
        if not options.blanks and cells[0] and len(set(labels)) == len(labels) < len(cells):
            cause, repeats = f'empty cells of "{name}" are taken to repeat the cell above', True
            options.doubt(cause, 'if not, write "empty"; if so', blanks="repeat")
        for index in range(1, len(cells)) if repeats else ():
            cells[index] = cells[index] or cells[index - 1]
        present = set(map(folded, set(cells)))
        wanted = [value] if folded(value) in present else value.split("|")
        for absent in (it for it in wanted if folded(it) not in present):
            text = f'no row has {name} = "{absent}"{did_you_mean(absent, labels)}'
            text += "" if like or labels else "; the lines that are read include no heading"
            raise FileError(text, remedy=Remedy.OPTION)
        chosen = {it for it in set(cells) if folded(it) in map(folded, wanted)}
        kept = [record for record, cell in zip(records, cells, strict=True) if cell in chosen]
        options.summary.note(f'{len(kept):,} of {len(records):,} rows have {name} = "{value}"')
        records = kept
    return records


def _shown_ids(header: Header, index: int, value: str) -> dict[int, str]:
    """By line, the cells of a workbook's column that are shown as a choice in ``value``."""
    wanted, rows = folded(value).split("|"), (it for it in header.sheet.rows if it.formats)
    cells = (it for row in rows for it in _record(row, {index: ("id", "")}).cells.values())
    return {it.line: it.text for it in cells if folded(it.text) in wanted}


def _refuse_split(row: SheetRow, numbers: Iterable[CellEntry]) -> None:
    """Raises ``FileError`` if a row is too long because a comma may have split a number."""
    for cell in numbers:
        both = ",".join(map(str, row.cells[cell.column - 1 : cell.column + 1]))
        if re.search(r"\d,\d", both) and written(both):
            text = f"the row has more cells than the header; if {both} is one number, quote it"
            raise FileError(text, cell.line, cell.column, Remedy.STATED)


def _number_formats(
    header: Header, records: list[Record], columns: tuple[Column, ...], options: Reading
) -> Callable[[int], Numbers]:
    """Return a function that gives a column (counted from 1) the number parser inferred from its
    cells. The unnamed columns of a matrix share one parser."""
    separator, numeric = header.sheet.separator, {it.key: it for it in columns if it.numeric}
    others = [n for n, (key, _) in header.places.items() if key in numeric]

    def inferred(indexes: list[int]) -> Numbers:
        cells = (it.row[n] for it in records for n in indexes if n < len(it.row))
        return Numbers(_texts(cells), options.decimal, separator)

    @cache
    def of(column: int) -> Numbers:
        if column and not any(it.names for it in numeric.values()):
            return of(0)
        own = inferred([column - 1] if column else others)
        if own.mark or not own.ambiguous:
            return own
        if separator == "," and "." in own.ambiguous:
            options.summary.note(f'default: the point in "{own.ambiguous}" is a decimal mark')
        elif not options.is_strict and (usual := inferred(others)).mark == own.likely_mark:
            text = f'"{own.ambiguous}" is read with the decimal mark of the other numbers; '
            options.summary.warn(f'{text}confirm it with decimal = "{usual.mark}"')
            return usual
        return own

    return of


def _date_format(records: list[Record], options: Reading) -> Callable[[], Dates]:
    """Return a function that gives the date parser inferred from the columns in use. Under schema
    1, the unused columns decide the order of day and month if it is still ambiguous."""

    @cache
    def dates() -> Dates:
        cells = (cell.value for record in records for cell in record.cells.values())
        own = Dates(_texts(cells), options.dates, options.codes)
        if own.order or options.is_strict:
            return own
        return Dates(_texts(cell for record in records for cell in record.row), None, options.codes)

    return dates


def _six_digit_orders(
    records: list[Record], names: list[str], options: Reading
) -> Callable[[int], str]:
    """Return a function that gives the order of a column's dates of six digits, if the run's first
    day leaves only one. Each column has its own, since SWIFT's dates may stand beside others."""

    @cache
    def of(column: int) -> str:
        if options.dates or options.first_day is None or not column:
            return ""
        cells = (cell for record in records for cell in record.cells.values())
        texts = {cell.text for cell in cells if cell.column == column}
        order = order_near(sorted(filter(SIX_DIGITS.fullmatch, texts)), options.first_day)
        if order:
            text = f"the dates of six digits in {quoted(names[column - 1])} are read as {order}"
            options.summary.note(f"{text}, which alone fits calendar.start")
        return order

    return of


def _texts(cells: Iterable[Cell]) -> Iterable[str]:
    return dict.fromkeys(cell for cell in cells if isinstance(cell, str))


def _is_units(row: SheetRow, places: Places, columns: tuple[Column, ...]) -> bool:
    """Whether a row contains only unit words in the numeric columns."""
    units = {column.key: column.units for column in columns if column.numeric}
    below = [
        bool(named := words(row.cells[number]).split()) and all(it in units[key] for it in named)
        for number, (key, _) in places.items()
        if key in units and number < len(row.cells) and row.cells[number] != ""
    ]
    return bool(below) and all(below)


def _is_note(row: SheetRow, options: Reading, *, needs_several: bool) -> bool:
    """Whether a row is a single text that is marked as a note or cannot be a complete record."""
    filled = [cell for n, cell in enumerate(row.cells) if cell != "" and n not in row.merged]
    if len(filled) != 1 or not isinstance(filled[0], str) or filled[0] in ERRORS:
        return False
    if options.directory.has_account(filled[0]) or filled[0] in options.directory.parties:
        return False  # a record without its amount
    if options.lines.get(str(row.line)) == "record":
        return False
    number = written(filled[0])
    is_heading = number is None or bool(re.search(r"(?i)day|week|month|year|[a-z]{2}\d", filled[0]))
    if SECTION in options.where and not needs_several:  # a calendar's row may be a date alone
        return bool(_NOTE.fullmatch(filled[0])) or not re.search(r"\d", _YEAR.sub("", filled[0]))
    return bool(_NOTE.fullmatch(filled[0])) or (needs_several and is_heading)
