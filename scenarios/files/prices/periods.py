"""Parses the dates of a published series, which may be *periods*: months, quarters or years.

A period's value applies from its first day.
"""

import re
from contextlib import suppress
from datetime import date
from decimal import Decimal
from typing import Final

from scenarios.files.decoding.sheets import Cell, FileError
from scenarios.files.formats import AmbiguousOrder, Dates, Misformatted, Unclear
from scenarios.files.locales.cldr import Codes
from scenarios.files.records import CellEntry, Table

_YEAR: Final = r"(?P<year>(?:1[6-9]|2[01])\d\d)"
_NAME: Final = r"(?P<name>[^\W\d_]{3,10}\.?)"
_PERIODS: Final = tuple(
    re.compile(pattern, re.IGNORECASE)
    for pattern in (
        rf"{_YEAR}(?:[-/.]|[-: ]?M|(?=\d\d$))(?P<month>0?[1-9]|1[0-2])",
        rf"(?P<month>0?[1-9]|1[0-2])[-/.]{_YEAR}",
        rf"{_YEAR}[-/: ]?Q(?P<quarter>[1-4])",
        rf"Q(?P<quarter>[1-4])[-/ ]?{_YEAR}",
        rf"{_YEAR}(?: \[YR\d+\])?",
        rf"{_YEAR}[-/ ]?{_NAME}",
        rf"{_NAME}[-/, ]*{_YEAR}",
        rf"{_NAME}[- ]'?(?P<year>\d\d)",
    )
)
"""Match "2020-01", "2020M01", "01/2020", "2020-Q1", "Q1 2020", "2020", "2020 Jan" and "Jan-20"."""
_FULL_YEAR: Final = re.compile(r"\d{4}")
_PIVOT_YEAR: Final = 2069
"""From this year on, two digits mean the century before, as in POSIX's ``strptime``."""
_LONGEST_DATE: Final = 60


def date_of(cell: CellEntry, table: Table) -> date:
    """A cell's date, or the first day of its period. Raises ``FileError``."""
    text = cell.text
    if len(text) == len("2020-01-31") and text[4] == "-" == text[7]:
        with suppress(ValueError):  # This spares most long files the general parser.
            return date.fromisoformat(text)
    day = period_start(text, table.codes) or table.date(cell)
    if day.year >= _PIVOT_YEAR and not _FULL_YEAR.search(text):
        try:
            return day.replace(year=day.year - 100)
        except ValueError:
            raise FileError(f'"{text}" is not a valid date', cell.line, cell.column) from None
    return day


def period_start(text: str, codes: Codes) -> date | None:
    """The first day of a month, a quarter or a year; None for any other text."""
    if text.count("/") > 1:  # This spares the dates of a long file all the patterns.
        return None
    for pattern in _PERIODS:
        if match := pattern.fullmatch(text):
            parts = match.groupdict()
            if "name" in parts:
                with suppress(Unclear):
                    return Dates((), None, codes).date(f"1 {parts['name']} {parts['year']}")
                return None
            if "quarter" in parts:
                return date(int(parts["year"]), 3 * int(parts["quarter"]) - 2, 1)
            return date(int(parts["year"]), int(parts.get("month", 1)), 1)
    return None


def is_date(cell: Cell, codes: Codes) -> bool:
    """Whether a cell is a date or a period, even if its format needs a question."""
    if isinstance(cell, date):
        return True
    text = f"{cell:f}" if isinstance(cell, Decimal) else str(cell)
    if len(text) > _LONGEST_DATE or not any(map(str.isdigit, text)):
        return False
    if period_start(text, codes):
        return True
    if len(text) == len("200131") and text.isdecimal():
        return False  # Six digits alone are more often a value.
    try:
        Dates((text,), None, codes).date(text)
    except Unclear as error:
        return isinstance(error, AmbiguousOrder | Misformatted)
    return True
