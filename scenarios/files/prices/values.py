"""Converts the rows of a published series to the fields of the workload ``prices``.

The workload's table (``Reading.parent``) names the file, and may say which ``column`` to read, and
what its values mean (``as`` and ``unit``). The result has the values in the scenario's own units,
so a stored run needs neither the file nor these options.
"""

import re
from datetime import date
from decimal import Decimal
from functools import partial
from pathlib import PurePosixPath
from typing import Any, Final, NamedTuple

from scenarios.errors import quoted
from scenarios.files import table
from scenarios.files.column_questions import commonest
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet
from scenarios.files.formats import normalise_sign, split_number
from scenarios.files.number_formats import text_in_format
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.prices.layout import THIRTY_SECONDS, find_layout
from scenarios.files.prices.meaning import meaning_of
from scenarios.files.prices.periods import date_of
from scenarios.files.quantities.money_words import SCALES
from scenarios.files.records import CellEntry, Column, Record, Table
from scenarios.files.remedies import convert_records

_COLUMNS: Final = (Column("date", ("date",)), Column("value", ("value",), numeric=True))
_DIGIT: Final = re.compile(r"\d")
_PLAIN: Final = re.compile(r"[0-9]{1,12}\.[0-9]{1,30}")


class _Observation(NamedTuple):
    """A row's date and value; None if the row has no value."""

    day: date
    value: Decimal | None
    record: Record


def price_fields(sheets: list[Sheet], options: Reading) -> dict[str, Any]:
    """Read a series, and return the workload's fields for it. Raises ``FileError``."""
    header, labels, titles = find_layout(sheets, options)
    parsed = table.read(header, _COLUMNS, options)
    marks: set[str] = set()
    rows, _ = convert_records(parsed, partial(_observation, parsed, marks), options)
    values = _by_date(rows, parsed)
    if not values:
        text = f"the column {quoted(labels[0])} has no values; choose another `column`"
        raise FileError(text, remedy=Remedy.STATED)
    summary, first, last = options.summary, min(values), max(values)
    options.require_near(last, 0)
    summary.ignored = list(parsed.unread.values())
    summary.note(f"{quoted(labels[0])}: {values[first]} on {first}, to {values[last]} on {last}")
    if gaps := sum(row.value is None for row in rows):
        summary.note(f"rows without a value, on which the last one stays: {gaps:,}")
    as_, currency, factor = meaning_of([*labels, *sorted(marks)], titles, values.values(), options)
    if factor != 1:
        values = {day: v * factor.numerator / factor.denominator for day, v in values.items()}
    fields = {
        "as": as_,
        "values": {day.isoformat(): values[day] for day in sorted(values)},
        "origin": PurePosixPath(options.file.replace("\\", "/")).name,
    }
    return fields | {"unit": currency} if currency else fields


def _observation(parsed: Table, marks: set[str], record: Record) -> _Observation:
    """Parse a row, and add the unit beside its number to ``marks``. A cell without a digit, such
    as "." or "N/A", is a gap in the series."""
    day, cell = date_of(record.required("date"), parsed), record.cells.get("value")
    if cell is None or cell.value == "#DIV/0!" or not _DIGIT.search(str(cell.value)):
        return _Observation(day, None, record)
    value, mark = _number(cell, parsed)
    if mark.lower() in SCALES:
        text = f'expected a number without a scale, got "{cell.value}"'
        raise FileError(text, cell.line, cell.column)
    if mark:
        marks.add(mark)
    return _Observation(day, value, record)


def _number(cell: CellEntry, parsed: Table) -> tuple[Decimal, str]:
    """A cell's number, and the unit beside it."""
    if isinstance(cell.value, str) and _PLAIN.fullmatch(cell.value):
        numbers = parsed.numbers(cell.column)
        if numbers.mark == "." and not numbers.contrary:  # the usual cell of a large file
            return Decimal(cell.value), ""
    if isinstance(cell.value, str) and (parts := THIRTY_SECONDS.fullmatch(cell.value)):
        sixty_fourths = 2 * int(parts[2]) + len(parts[3])
        if sixty_fourths < 64:
            return int(parts[1]) + Decimal(sixty_fourths) / 64, ""
    number, mark = parsed.figure(cell)
    return number, mark or (text_in_format(cell.format, number) if cell.format else "")


def _by_date(rows: list[_Observation], parsed: Table) -> dict[date, Decimal]:
    """Each date's value. A date may repeat, but only with the same value."""
    firsts: dict[date, _Observation] = {}
    values = {}
    for row in rows:
        if row.value is not None:
            first = firsts.setdefault(row.day, row)
            if first.value != row.value:
                raise _repeated_date_question(first, row, parsed)
            values[row.day] = row.value
    return values


def _repeated_date_question(first: _Observation, second: _Observation, parsed: Table) -> FileError:
    """Ask which of a date's values is meant. If another column tells the rows apart, the file
    probably has several series, one below the other."""
    one, other = first.record, second.record
    text = f"{first.day} has the value {second.value}, but {first.value} on line {one.line}"
    for index, name in parsed.unread.items():
        is_figure = (number := split_number(normalise_sign(one.at(index)))) and not number.unit
        if one.at(index) != other.at(index) and not is_figure:
            where = {name: one.at(index)}
            question = OptionNeeded(f"{text}; to read one series", other.line, where=where)
            question.details.append(commonest(name, (row.at(index) for row in parsed.records)))
            return question
    return OptionNeeded(f"{text}; to keep the first", other.line, skip=[other.line])
