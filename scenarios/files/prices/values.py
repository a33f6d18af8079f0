"""Converts the rows of a published series to the fields of the workload ``prices``.

The workload's table (``Reading.parent``) names the file, and may say which ``column`` to read, and
what its values mean (``as`` and ``unit``). The result has the values in the scenario's own units,
so a stored run needs neither the file nor these options.
"""

import re
from datetime import date
from decimal import Context, Decimal
from fractions import Fraction
from functools import partial
from pathlib import PurePosixPath
from typing import Any, Final, NamedTuple

from nodes.ledger.conventions.currencies import USD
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
from scenarios.market.genesis import USUAL_START

_COLUMNS: Final = (
    Column("date", ("date",)),
    Column("value", ("value",), numeric=True),
    Column("dollar", ("dollar",), numeric=True, required=False),
)
_CROSS_DIGITS: Final = Context(prec=12)
"""Cross rates get a few more digits than the ledger keeps."""
_SHOWN_DIGITS: Final = Context(prec=6)
_DIGIT: Final = re.compile(r"\d")
_PLAIN: Final = re.compile(r"[0-9]{1,12}\.[0-9]{1,30}")


class _Observation(NamedTuple):
    """A row's date and value; None if the row has no value."""

    day: date
    value: Decimal | None
    record: Record


class _Dated(NamedTuple):
    """By date: the first value, any second one that differs, and the line of the later of them."""

    values: dict[date, Decimal]
    conflicts: dict[date, Decimal]
    lines: dict[date, int]


def price_fields(sheets: list[Sheet], options: Reading) -> tuple[dict[str, Any], list[int]]:
    """Read a series. Return the workload's fields for it, and for each date in order the line to
    skip if its value is refused. Raises ``FileError``."""
    header, labels, titles = find_layout(sheets, options)
    parsed = table.read(header, _COLUMNS, options)
    marks: set[str] = set()
    rows, _ = convert_records(parsed, partial(_observation, parsed, marks), options)
    values, conflicts, lines = _by_date(rows, parsed)
    if not values:
        text = f"the column {quoted(labels[0])} has no values; choose another `column`"
        raise FileError(text, remedy=Remedy.STATED)
    summary, first, last = options.summary, min(values), max(values)
    options.require_near(last, 0)
    summary.ignored = list(parsed.unread.values())
    name = quoted(labels[0])
    if "dollar" in parsed.headers:
        name += f" divided by {quoted(parsed.headers['dollar'])}"
    summary.note(f"{name}: {values[first]} on {first}, to {values[last]} on {last}")
    if gaps := sum(row.value is None for row in rows):
        summary.note(f"rows without a value, on which the last one stays: {gaps:,}")
    as_, currency, factor = meaning_of([*labels, *sorted(marks)], titles, values.values(), options)
    fields: dict[str, Any] = {
        "as": as_,
        "values": _scaled(values, factor),
        "conflicts": _scaled(conflicts, factor),
        "origin": PurePosixPath(options.file.replace("\\", "/")).name,
    }
    if currency:
        fields["unit"] = currency
    _note_first_value(fields["values"], as_, options)
    return fields, [lines[day] for day in sorted(values)]


def _scaled(values: dict[date, Decimal], factor: Fraction) -> dict[str, Decimal]:
    """The values times a factor, in order of date, as the workload has them."""
    if factor != 1:
        values = {day: v * factor.numerator / factor.denominator for day, v in values.items()}
    return {day.isoformat(): values[day] for day in sorted(values)}


def _note_first_value(values: dict[str, Decimal], as_: str, options: Reading) -> None:
    """Word the rate or the quote of debt with which the run begins, so that a wrong ``as`` or
    ``unit`` shows."""
    series = str(options.parent.get("series"))
    if series in options.metals:  # ``meaning_of`` has noted the currency and the weight.
        return
    start = str(options.parent.get("from") or options.first_day or USUAL_START)
    day = max((day for day in values if day <= start), default=min(values))
    number = f"{_SHOWN_DIGITS.normalize(values[day]):,f}"
    wordings = {
        "per_usd": f"{number} {series} per {USD}",
        "inverse": f"{number} {USD} per {series}",
        "yield": f"a yield of {number}%",
    }
    wording = wordings.get(as_, f"a price of {number} per 100 of face value")
    options.summary.note(f"read as {wording} on {day}")


def _observation(parsed: Table, marks: set[str], record: Record) -> _Observation:
    """Parse a row, and add the unit beside its number to ``marks``."""
    day = date_of(record.required("date"), parsed)
    value = _value(record.cells.get("value"), parsed, marks)
    if value is not None and "dollar" in parsed.headers:
        # The third currency cancels out, whichever way round both rates are quoted.
        dollar = _value(record.cells.get("dollar"), parsed, marks)
        value = _CROSS_DIGITS.divide(value, dollar) if dollar else None
    return _Observation(day, value, record)


def _value(cell: CellEntry | None, parsed: Table, marks: set[str]) -> Decimal | None:
    """A cell's value. A cell without a digit, such as "." or "N/A", is a gap in the series."""
    if cell is None or cell.value == "#DIV/0!" or not _DIGIT.search(str(cell.value)):
        return None
    value, mark = _number(cell, parsed)
    if mark.lower() in SCALES:
        text = f'expected a number without a scale, got "{cell.value}"'
        raise FileError(text, cell.line, cell.column)
    if mark:
        marks.add(mark)
    return value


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


def _by_date(rows: list[_Observation], parsed: Table) -> _Dated:
    """Each date's value. A date with two values matters only if it is replayed, so that is left
    for the workload to refuse."""
    firsts: dict[date, _Observation] = {}
    dated = _Dated({}, {}, {})
    for row in rows:
        if row.value is None or row.day in dated.conflicts:
            continue
        first = firsts.setdefault(row.day, row)
        if first.value == row.value:
            dated.values[row.day] = row.value
        else:
            _refuse_several_series(first, row, parsed)
            dated.conflicts[row.day] = row.value
        dated.lines[row.day] = row.record.line
    return dated


def _refuse_several_series(first: _Observation, second: _Observation, parsed: Table) -> None:
    """Raises ``OptionNeeded`` if another column tells two rows of one date apart. The file then
    probably has several series, one below the other."""
    one, other = first.record, second.record
    text = f"{first.day} has the value {second.value}, but {first.value} on line {one.line}"
    for index, name in parsed.unread.items():
        is_figure = (number := split_number(normalise_sign(one.at(index)))) and not number.unit
        if one.at(index) != other.at(index) and not is_figure:
            where = {name: one.at(index)}
            question = OptionNeeded(f"{text}; to read one series", other.line, where=where)
            question.details.append(commonest(name, (row.at(index) for row in parsed.records)))
            raise question
