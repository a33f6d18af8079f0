"""Lists the options that may make a log's times readable, each with the condition for using it.

``ClockTimes`` tries them on the file, and proposes only one that works.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import tzinfo
from itertools import product
from typing import Any, Final

from scenarios.files.logs.zones import zones_called
from scenarios.files.records import Table

Settings = Iterator[tuple[str, dict[str, Any]]]

_BY_DIGITS: Final = {6: "%H%M%S", 10: "unix", 13: "unix-ms", 14: "%Y%m%d%H%M%S", 16: "unix-us"}
"""The likely format of a numeric time, by its number of digits."""
_DATES: Final = ("", "%Y-%m-%d ", "%Y-%m-%dT", "%Y%m%d ", "%Y%m%d-", "%d.%m.%Y ", "%Y-%m-%d-")
"""The layouts of dates in which day and month can't be swapped."""
_CLOCKS: Final = ("%H:%M:%S", "%H:%M", "%H:%M:%S.%f", "%I:%M:%S %p", "%I:%M %p")
_OTHER_CLOCKS: Final = ("%H.%M.%S", "%H.%M", "%H.%M.%S.%f", "%H-%M-%S", "%H%M", "%H%M%S")


def layout_settings(text: str) -> Settings:
    """The formats that a column may have whose first time, ``text``, is not understood."""
    digits = text.partition(".")[0]
    if digits.isdigit() and len(digits) > 4:
        layouts = [layout for count, layout in _BY_DIGITS.items() if count == max(6, len(digits))]
    else:
        layouts = [day + clock for day, clock in product(_DATES, _OTHER_CLOCKS)]
    for layout in layouts:
        yield f"if it is {layout}", {"time_format": layout}


def zone_settings(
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
