"""Explains why a log's times can't be read, and suggests an option that makes them readable.

A *setting* is such an option, like ``time_format = "unix"`` or ``timezone = "Asia/Karachi"``.
``clock_times.py`` passes in a function ``works`` that tries a setting on the whole table, so only
one that helps is suggested.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import date, tzinfo
from itertools import product
from typing import Any, Final

from msgspec import Struct

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import MAX_TEXT, FileError, Remedy
from scenarios.files.logs.zones import is_home_zone, zones_called
from scenarios.files.options import IGNORE, OptionNeeded
from scenarios.files.records import CellEntry, Table
from scenarios.files.summary import Shift

Settings = Iterator[tuple[str, dict[str, Any]]]
"""Candidate settings, each with the clause that introduces it in a message."""

_BY_DIGITS: Final = {6: "%H%M%S", 10: "unix", 13: "unix-ms", 14: "%Y%m%d%H%M%S", 16: "unix-us"}
"""The likely format of a numeric time, by its number of digits."""
_DATES: Final = ("", "%Y-%m-%d ", "%Y-%m-%dT", "%Y%m%d ", "%Y%m%d-", "%d.%m.%Y ", "%Y-%m-%d-")
"""The layouts of dates in which day and month can't be swapped."""
_CLOCKS: Final = ("%H:%M:%S", "%H:%M", "%H:%M:%S.%f", "%I:%M:%S %p", "%I:%M %p")
_OTHER_CLOCKS: Final = ("%H.%M.%S", "%H.%M", "%H.%M.%S.%f", "%H-%M-%S", "%H%M", "%H%M%S")
_DOTTED_CLOCK: Final = re.compile(r"(?<![\d.])([01]?\d|2[0-3])(\.[0-5]\d){1,2}$")


class UnknownZone(FileError):
    """A cell names a zone that is neither unique in the world nor the market's own."""

    def __init__(self, name: str, cell: CellEntry, year: int) -> None:
        text = f"the time zone {quoted(name)} is unknown or ambiguous"
        super().__init__(text, cell.line, cell.column, Remedy.STATED)
        self.name: Final = name
        self.year: Final = year


class NotATime(FileError):
    """A cell has no known layout of a time."""

    def __init__(self, text: str, cell: CellEntry) -> None:
        wanted = f"expected a time like 09:30:00 or 2026-01-05T09:30:00Z, got {quoted(text)}"
        super().__init__(wanted, cell.line, cell.column)
        self.text: Final = text[:MAX_TEXT]


def with_colon(error: NotATime) -> FileError:
    """The error for a cell such as "11.30", which may also be a number or a date. Its row is
    likely sound, so the remedy corrects the cell. Any other error is returned as it is."""
    clock = _DOTTED_CLOCK.search(error.text)
    if clock is None:
        return error
    text = f"{error.message}; if it is a time, write {clock[0].replace('.', ':')} in the cell"
    return FileError(text, error.line, error.column, Remedy.STATED)


def advised(
    error: UnknownZone | NotATime,
    table: Table,
    market: tzinfo | None,
    works: Callable[[dict[str, Any]], bool],
) -> FileError:
    """An error with the first setting that ``works`` for all the table's times, if there is one."""
    if isinstance(error, UnknownZone):
        settings = _zone_settings(error.name, error.year, error.column, table, market)
        otherwise = 'write offsets such as "+05:00" in its place, and set timezone'
    else:
        settings = _layout_settings(error.text)
        otherwise = "write the times like that, or state their strptime layout in time_format"
    for condition, setting in settings:
        if works(setting):
            text = f"{error.message}; {condition}"
            return OptionNeeded(text, error.line, error.column, **setting)
    return FileError(f"{error.message}; {otherwise}", error.line, error.column, Remedy.STATED)


class OutOfSeason(Struct, frozen=True):
    """The times with a zone's abbreviation of the wrong season, such as CET in July: the first such
    cell with its day and zone, and the lines of all."""

    cell: CellEntry
    day: date
    zone: tzinfo
    lines: set[int]


def shift_of(
    name: str,
    use: OutOfSeason,
    table: Table,
    market: tzinfo,
    works: Callable[[dict[str, Any]], bool],
) -> Shift:
    """Describe the times whose zone ``name`` the market doesn't keep in that season, with the first
    setting that ``works`` to read them as written."""
    cause = f"{market} does not keep {quoted(name)} on {use.day}, so such times are converted "
    cause += f"from {use.zone}, and times without a zone are not"
    for condition, setting in _zone_settings(name, use.day.year, use.cell.column, table, market):
        if works(setting):
            return Shift(use.lines, f"{cause}; {condition}", setting)
    remedy = f"if they are local times, write {market} in place of {quoted(name)}"
    return Shift(use.lines, f"{cause}; {remedy}", {})


def _layout_settings(text: str) -> Settings:
    """The formats that a column may have whose first time, ``text``, is not understood."""
    digits = text.partition(".")[0]
    if digits.isdigit() and len(digits) > 4:
        layouts = [layout for count, layout in _BY_DIGITS.items() if count == max(6, len(digits))]
    else:
        layouts = [day + clock for day, clock in product(_DATES, _OTHER_CLOCKS)]
    for layout in layouts:
        yield f"if it is {layout}", {"time_format": layout}


def _zone_settings(
    name: str, year: int, column: int, table: Table, market: tzinfo | None
) -> Settings:
    """The options for a log with the unknown zone ``name`` in a ``column``, counted from 1."""
    if market is None:
        called = zones_called(name, year)
        for zone in [
            candidate for candidate in called if is_home_zone(candidate, table.codes)
        ] or called:
            yield "name the market's zone; for example", {"timezone": zone}
    elif not is_home_zone(str(market), table.codes):
        for zone in zones_called(name, year):
            if is_home_zone(zone, table.codes):
                yield f"if the market's zone is {zone}", {"timezone": zone}
    as_written = "if all times are local as they are written"
    zones = table.column("zone")
    if not any(cell.column == column for cell in zones):
        for day, clock, gap in product(_DATES, _CLOCKS, (" ", "")):
            yield as_written, {"time_format": f"{day}{clock}{gap}{name}"}
    elif column and all(cell.text == name for cell in zones):
        header = table.headers["zone"]
        # The column may be read for its header, or because the option meanings names it.
        yield as_written, {"ignore": [header]}
        yield as_written, {"meanings": {header: IGNORE}}
