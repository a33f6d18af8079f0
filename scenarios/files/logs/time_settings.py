"""The errors in a log's times, and the settings that are tried before one is proposed."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import tzinfo
from itertools import product
from typing import Any, Final

from scenarios.errors import quoted
from scenarios.files.logs.zones import zones_called
from scenarios.files.options import OptionNeeded
from scenarios.files.records import Entry, Table
from scenarios.files.sheets import MAX_TEXT, FileError, Remedy

Settings = Iterator[tuple[str, dict[str, Any]]]

_BY_DIGITS: Final = {6: "%H%M%S", 10: "unix", 13: "unix-ms", 14: "%Y%m%d%H%M%S", 16: "unix-us"}
"""The likely format of a numeric time, by its number of digits."""
_DATES: Final = ("", "%Y-%m-%d ", "%Y-%m-%dT", "%Y%m%d ", "%Y%m%d-", "%d.%m.%Y ", "%Y-%m-%d-")
"""The layouts of dates in which day and month can't be swapped."""
_CLOCKS: Final = ("%H:%M:%S", "%H:%M", "%H:%M:%S.%f", "%I:%M:%S %p", "%I:%M %p")
_OTHER_CLOCKS: Final = ("%H.%M.%S", "%H.%M", "%H.%M.%S.%f", "%H-%M-%S", "%H%M", "%H%M%S")


class UnknownZone(FileError):
    """A cell names a zone that is neither unique in the world nor the market's own."""

    def __init__(self, name: str, cell: Entry, year: int) -> None:
        text = f"the time zone {quoted(name)} is unknown or ambiguous"
        super().__init__(text, cell.line, cell.column, Remedy.STATED)
        self.name: Final = name
        self.year: Final = year


class NotATime(FileError):
    """A cell has no known layout of a time."""

    def __init__(self, text: str, cell: Entry) -> None:
        wanted = f"expected a time like 09:30:00 or 2026-01-05T09:30:00Z, got {quoted(text)}"
        super().__init__(wanted, cell.line, cell.column)
        self.text: Final = text[:MAX_TEXT]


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
        for zone in zones_called(name, year):
            yield "name the market's zone; for example", {"timezone": zone}
    as_written = "if it is the market's zone, so that all times are local"
    zones = table.column("zone")
    if not any(cell.column == column for cell in zones):
        for day, clock, gap in product(_DATES, _CLOCKS, (" ", "")):
            yield as_written, {"time_format": f"{day}{clock}{gap}{name}"}
    elif column and all(cell.text == name for cell in zones):
        yield as_written, {"ignore": [table.headers["zone"]]}
