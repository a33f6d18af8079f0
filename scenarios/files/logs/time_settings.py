"""Explains why the times in an imported payment log can't be read, and suggests a fix.

A *setting* is such an option, like ``time_format = "unix"`` or ``timezone = "Asia/Karachi"``.
``clock_times.py`` passes in a function ``works`` that tries a setting on the whole table, so only
one that helps is suggested.
"""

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
    """A cell has a time zone's abbreviation that is unknown, or ambiguous like "IST"."""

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


def with_colon_advice(error: NotATime) -> FileError:
    """If the cell looks like "11.30", return an error that suggests writing "11:30". That is better
    advice than to skip the row. Any other error is returned unchanged."""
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
    """Extend ``error`` with the first setting that ``works``, or else with general advice.
    ``market`` is the time zone of the simulated market, if known."""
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


def zone_shift(
    name: str,
    use: OutOfSeason,
    table: Table,
    market: tzinfo,
    works: Callable[[dict[str, Any]], bool],
) -> Shift:
    """Build the doubt about times whose zone ``name`` is out of season, such as CET in July. They
    were converted, but the author may have meant local time. So suggest a setting that reads them
    unconverted."""
    cause = f"{market} does not keep {quoted(name)} on {use.day}, so such times are converted "
    cause += f"from {use.zone}, and times without a zone are not"
    for condition, setting in _zone_settings(name, use.day.year, use.cell.column, table, market):
        if works(setting):
            return Shift(use.lines, cause, condition, setting)
    remedy = f"if they are local times, write {market} in place of {quoted(name)}"
    return Shift(use.lines, cause, remedy, {})


def _layout_settings(text: str) -> Settings:
    """Yield candidates for ``time_format``, given ``text``, a time that could not be parsed."""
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
    """Yield candidate settings for a log whose ``column`` (from 1) has the unknown zone ``name``.

    First try the zones with that abbreviation, preferably *home* zones: those of the countries
    whose currencies the log uses. Then try to ignore the abbreviation.
    """
    if market is None:
        called = zones_called(name, year)
        home_zones = [zone for zone in called if is_home_zone(zone, table.codes)]
        for zone in home_zones or called:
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
        # Stop reading the column of zones. Which option does so depends on how it was selected.
        yield as_written, {"ignore": [header]}
        yield as_written, {"meanings": {header: IGNORE}}
