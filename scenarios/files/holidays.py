"""Holidays from a table with a column of dates, or a bare list of dates."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from scenarios.errors import quoted
from scenarios.files import regions, table
from scenarios.files.formats import Dates, Unclear
from scenarios.files.header import same, words
from scenarios.files.options import OptionNeeded, summary_of
from scenarios.files.remedies import converted
from scenarios.files.sheets import Cell, FileError, Remedy, Sheet
from scenarios.files.summary import listed
from scenarios.files.table import Column, FileTable, Header, Record, Table, cell_at

LONGEST: Final = 60
"""The maximum length of one holiday in days; a longer one is treated as an input error."""

Days = list[tuple[datetime.date, int]]
"""Holiday dates, each with its line number in the source file."""

_COLUMNS: Final = (
    Column("date", ("date", "dates", "holiday date", "start date", "start", "from", "from date")),
    Column("until", ("end date", "end", "to", "until", "to date"), required=False),
)
_OF_KIND: Final = re.compile(r"\b(types?|typ|tipo|kind|category|status|class)\b")
_YES: Final = frozenset(("x", "y", "yes", "true", "1", "ja", "oui", "si", "sí", "closed"))
_NO: Final = frozenset(("", "n", "no", "false", "0", "nein", "non", "open"))
_PARTIAL: Final = re.compile(r"(regional|local|optional|observance|half day)( holiday)?")


def holidays(sheets: list[Sheet], options: FileTable) -> Days:
    """Read holiday dates from a table, in file order. Raises ``FileError``."""
    try:
        header = table.find(sheets, _COLUMNS, options)
    except FileError:
        bare = _bare_list(sheets)
        if bare is None:
            raise
        header = bare
    chosen = _chosen_regions(header, options)
    others = {name: it for name, it in options.where.items() if name not in chosen}
    found = table.read(header, _COLUMNS, replace(options, where=others))
    _refuse_notes(found)
    records, summary = list(found.records), summary_of(options)
    for name, index in chosen.items():
        wanted = options.where[name]
        regions.check_choice(name, [cell_at(it, index) for it in records], wanted, options)
        if not any(same(name, it) for it in options.ignore):
            regions.refuse_general(name, list(_dated(found, records, index)), wanted)
        records = [it for it in records if regions.applies(cell_at(it, index), wanted)]
        summary.ignored = [it for it in summary.ignored if not same(it, name)]
    if not records:
        raise FileError("no holiday is left; choose another region in where", remedy=Remedy.STATED)
    summary.rows = len(records)
    _refuse_restrictions(found, records, options)

    def days_of(record: Record) -> Days:
        first = found.date(record.required("date"))
        last = found.date(record.cells["until"]) if "until" in record.cells else first
        return list(span(first, last, record.line))

    days = [day for each in converted(found, days_of, options, records)[0] for day in each]
    summary.note(extent(day for day, _ in days))
    return days


def _dated(found: Table, records: list[Record], index: int) -> Iterator[tuple[str, datetime.date]]:
    """Yield the cell at ``index`` and the date of each record that has a readable one."""
    for record in records:
        with suppress(FileError):
            yield cell_at(record, index), found.date(record.required("date"))


def _chosen_regions(header: Header, options: FileTable) -> dict[str, int]:
    """The index of each column of regions that ``where`` names."""
    rows, chosen = header.sheet.rows[header.index + 1 :], {}
    title = header.sheet.rows[header.index].cells if header.index >= 0 else ()
    for name in options.where:
        for index in (n for n, cell in enumerate(title) if same(cell, name)):
            cells = [str(row.cells[index]) for row in rows if index < len(row.cells)]
            has_general = not _OF_KIND.search(words(name)) and any(map(regions.is_all, cells))
            if has_general or regions.names_regions(name, cells):
                chosen[name] = index
    return chosen


def _refuse_notes(found: Table) -> None:
    """Raises ``OptionNeeded`` if the column of dates has footnotes or headings."""
    cells = [record.cells["date"] for record in found.records if "date" in record.cells]
    lone = {it.line for it in found.records if sum(cell != "" for cell in it.row) == 1}
    notes = [
        cell
        for cell in cells
        if cell.line in lone
        and (not re.search(r"\d", str(cell.value)) or len(str(cell.value).split()) > 6)
        and not _is_date(cell.value)
    ]
    if notes:
        first, lines = notes[0], [cell.line for cell in notes]
        text = f"{quoted(first.value)} is not a date; to leave out the lines that have only text"
        raise OptionNeeded(text, first.line, first.column, skip=lines)


def _refuse_restrictions(found: Table, records: list[Record], options: FileTable) -> None:
    """Raises ``OptionNeeded`` if an ignored column may say that some rows close no market."""
    has_flag = any(words(value) in _YES for value in options.where.values())
    for index, header in found.ignored.items():
        if any(same(header, name) for name in (*options.ignore, *options.where)):
            continue
        cells = [cell_at(record, index) for record in records]
        values = {words(cell): cell for cell in reversed(cells)}
        is_flag = values.keys() <= _YES | _NO
        if len(values) < 2 or (is_flag and has_flag):
            continue
        if header == f"column {index + 1}":
            if regions.names_regions("", cells):
                text = f'{header} may list regions; give it a header, or add ignore = ["{header}"]'
                raise FileError(text, remedy=Remedy.STATED)
        elif not is_flag and regions.names_regions(header, cells):
            regions.refuse_mixed(header, cells)
        elif is_flag or _OF_KIND.search(words(header)) or any(map(_PARTIAL.fullmatch, values)):
            full = (it for it in cells if words(it) not in _NO and not _PARTIAL.match(words(it)))
            text = f'the holidays differ in "{header}" ({listed(map(quoted, values.values()))}), '
            text += f'so some may not close this market; if all do, add ignore = ["{header}"]; '
            raise OptionNeeded(f"{text}to choose one kind", where={header: next(full, "")})


def _bare_list(sheets: list[Sheet]) -> Header | None:
    """Detect a headerless list with one date per row below any titles. Raises ``FileError``."""
    for sheet in sheets:
        dates = [[n for n, cell in enumerate(row.cells) if _is_date(cell)] for row in sheet.rows]
        first = next((index for index, found in enumerate(dates) if found), None)
        above = (str(cell) for row in sheet.rows[:first] for cell in row.cells)
        if first is None or any(re.search(r"(?<!\d)\d\d?(?!\d)", text) for text in above):
            continue  # a line with a day number is an unreadable date, not a title
        for row, found in zip(sheet.rows, dates, strict=True):
            if len(found) > 1:
                text = 'a second date; put one in each row, or add the header "date, end date"'
                raise FileError(text, row.line, found[1] + 1, Remedy.STATED)
        return Header(sheet, first - 1, {dates[first][0]: ("date", "")})
    return None


def _is_date(cell: Cell) -> bool:
    try:
        Dates((str(cell), "31/1/2000"), None).date(str(cell))  # day first, unless it can't be
    except Unclear:
        return False
    return True


def extent(days: Iterable[datetime.date]) -> str:
    """Describe a calendar by its number of holidays, and its first and last."""
    found = sorted(set(days))
    return f"closed days: {len(found):,}" + (f", from {found[0]} to {found[-1]}" if found else "")


def span(
    first: datetime.date, last: datetime.date, line: int
) -> Iterator[tuple[datetime.date, int]]:
    """Yield (date, line) for each day from ``first`` to ``last``. Raises ``FileError``."""
    length = (last - first).days + 1
    if not 1 <= length <= LONGEST:
        raise FileError(f"a holiday from {first} to {last} lasts {length} days", line)
    for number in range(length):
        yield first + datetime.timedelta(number), line
