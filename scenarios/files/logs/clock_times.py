"""Parses the clock times of a log, and converts them to the market's time zone."""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from itertools import islice
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from nodes.ledger.calendar import business_days
from nodes.ledger.closed_days import ClosedDays
from scenarios.errors import quoted
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.records import Entry, Table
from scenarios.files.sheets import MAX_TEXT, FileError, Remedy

Moment = tuple[date | None, time]

_HOURS: Final = {
    "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3,
    "PKT": 5, "HKT": 8, "SGT": 8, "JST": 9,
}  # fmt: skip
"""The UTC offsets of the abbreviations that have only one meaning."""

HEADER_ZONES: Final = frozenset(name.lower() for name in _HOURS)
_SEASONAL: Final = ("WET", "CET", "EET")
"""Zone abbreviations that, in a header, include the zone's summer time."""

_OFFSET: Final = re.compile(r"(?:UTC|GMT)? ?([+-])([01]?\d)(?::?([0-5]\d))?", re.IGNORECASE)
_CLOCK: Final = re.compile(
    r"(?:(?P<date>.*?)[T ,_-] ?)??(?P<h>\d\d?):(?P<m>\d\d)(?::(?P<s>\d\d)(?:[.,](?P<f>\d{1,9}))?)?"
    r" ?(?P<half>[ap]\.?m\.?(?![a-z]))? ?(?P<zone>[a-z+-].*)?",
    re.IGNORECASE,
)
_COMPACT: Final = re.compile(r"(\d{8}|\d{6})T(\d\d)(\d\d)(\d\d)(.*)")
_DAY: Final = re.compile(r"(19|20)\d{6}|\w{1,9}([-/]|\.? )\w{1,9},?[-/ ]\d{2,4}|\d+\.\d+\.\d{4}")
"""Matches the form of a date without a time."""
_DAY_NUMBER: Final = re.compile(r"[0-9]{1,3}")
DATES_ALONE: Final = "dates"
"""The unit of a column of dates that stands in for that of the times."""
_DOTTED: Final = re.compile(r"\d\d?\.\d\d?\.\d\d")
"""Matches a cell such as "09.03.15", which may be a date or a time."""
_TIMEDELTA: Final = re.compile(r"(-?[0-9]{1,18})us")
"""A DataFrame's timedelta, as the API writes it."""
_UNIX: Final = {"unix": 10**6, "unix-ms": 10**3, "unix-us": 1}
_FORMATS: Final = {6: "%H%M%S", 10: "unix", 13: "unix-ms", 14: "%Y%m%d%H%M%S", 16: "unix-us"}
"""The likely ``strptime`` format of a numeric time, by its number of digits."""


def zone_of(name: str) -> tzinfo | None:
    """The time zone for an IANA name, a UTC offset or an abbreviation; None if it is unknown."""
    if name.upper() in _HOURS:
        return timezone(timedelta(hours=_HOURS[name.upper()]))
    if found := _OFFSET.fullmatch(name):
        offset = timedelta(hours=int(found[2]), minutes=int(found[3] or 0))
        return timezone(-offset if found[1] == "-" else offset)
    try:
        return ZoneInfo(name) if "/" in name else None
    except (ZoneInfoNotFoundError, ValueError, OSError):
        return None


def _region(name: str) -> tzinfo | None:
    return ZoneInfo(name.upper()) if name.upper() in _SEASONAL else zone_of(name)


class ClockTimes:
    """Reads the cells of a time column as local dates and times of the market.

    Without the option ``timezone``, all cells must be in one zone, and they are taken as written.
    """

    def __init__(self, found: Table, options: Reading) -> None:
        self._table: Final = found
        self._options: Final = options
        self._format: Final = options.time_format
        self._market: Final = _region(options.timezone) if options.timezone else None
        if options.timezone and self._market is None:
            examples = '"Europe/Berlin" or "+05:00"'
            raise FileError(
                f"unknown timezone {quoted(options.timezone)}; write it like {examples}",
                remedy=Remedy.STATED,
            )
        unit = found.units.get("time", "").split()
        self._column_zone: Final = next((_region(w) for w in unit if w in HEADER_ZONES), None)
        self._dates: Final[dict[tuple[object, int], date]] = {}
        self._has_parsed = False
        is_dated = options.dates and not (found.column("date") or found.column("settlement_date"))
        is_of_dates = found.units.get("time") == DATES_ALONE
        self._days: Final = self._numbered_days("time" if is_of_dates else "date")
        self.has_dates_only: Final = not self._format and all(
            isinstance(it.value, date)
            or (is_of_dates and it.text.isdecimal() and len(it.text) <= len("YYYYMMDD"))
            or _DAY.fullmatch(str(it.value))
            or (is_dated and _DOTTED.fullmatch(str(it.value)))
            for it in found.column("time")
        )
        """Whether the column of times has dates without times."""
        self.had_date = False
        """Whether the last parsed cell contained a date as well as a time."""
        self._first: tuple[tzinfo | None, int] | None = None
        """The zone and line of the first cell."""

    @property
    def remark(self) -> str:
        """A note on the time zone in which the times were read; empty if none was named."""
        if self._market is not None:
            return f"times are local times in {self._market}"
        zone = self._first and self._first[0]
        return f"times are taken as written, in {zone}; timezone sets the market's" if zone else ""

    def day(self, cell: Entry) -> date:
        """A cell's date. Raises ``FileError``."""
        key = cell.value, cell.column
        if key not in self._dates:
            is_number = self._days and _DAY_NUMBER.fullmatch(cell.text)
            self._dates[key] = (
                self._days[int(cell.text) - 1] if is_number else self._table.date(cell)
            )
        return self._dates[key]

    def _numbered_days(self, key: str) -> list[date]:
        """The run's business days, if the column ``key`` numbers them; otherwise none."""
        options, cells = self._options, self._table.column(key)
        if not cells or not all(_DAY_NUMBER.fullmatch(cell.text) for cell in cells):
            return []
        header = quoted(self._table.headers.get(key, key))
        first = min(cells, key=lambda cell: int(cell.text))
        if not int(first.text):
            text = f"{header} has the day 0; number the run's business days from 1, or write dates"
            raise FileError(text, first.line, first.column, Remedy.STATED)
        if options.first_day is None:
            text = f"{header} can number the run's business days from 1, if the scenario has "
            text += "calendar.start; otherwise write dates"
            raise FileError(text, first.line, first.column, Remedy.STATED)
        closed = ClosedDays(options.directory.genesis.holidays(), options.weekend)
        count = max(int(cell.text) for cell in cells)
        days = list(islice(business_days(options.first_day, closed), count))
        options.summary.note(f"{header} numbers the business days, from 1 for {days[0]}")
        if int(first.text) > 1 and not options.where:
            text = f"no row is on day 1, and day {first.text} is {days[int(first.text) - 1]}"
            options.summary.warn(f"{text}; if {header} has days of the month, write whole dates")
        return days

    def moment(self, cell: Entry, day: date | None, zone_cell: Entry | None) -> Moment:
        """A cell's local date and time; ``day`` applies if it has none. Raises ``FileError``."""
        own_day, clock, zone = self._formatted(cell) if self._format else self._parsed(cell)
        if zone is None and zone_cell is not None:
            zone = self._zone(str(zone_cell.value), zone_cell)
        self.had_date = own_day is not None
        day, zone = own_day or day, zone or self._column_zone
        if self._market is None:
            self._first = self._first or (zone, cell.line)
            if zone != self._first[0]:
                text = f"line {self._first[1]} is in another time zone; if the market keeps UTC"
                raise OptionNeeded(text, cell.line, cell.column, timezone="UTC")
        if zone is None or self._market is None or zone == self._market:
            return day, clock
        if day is None:
            text = 'a time in another zone needs its date: defaults = { date = "YYYY-MM-DD" }'
            raise FileError(text, cell.line, cell.column, Remedy.STATED)
        try:
            local = datetime.combine(day, clock, zone).astimezone(self._market)
        except OverflowError:
            raise FileError(f"the date {day} is out of range", cell.line, cell.column) from None
        return local.date(), local.time()

    def _parsed(self, cell: Entry) -> tuple[date | None, time, tzinfo | None]:
        if self.has_dates_only or isinstance(cell.value, date):  # or a workbook's midnight
            return self.day(cell), time(), None
        text = cell.value if isinstance(cell.value, str) else f"{cell.value:f}"
        if len(text) > MAX_TEXT:
            raise _not_a_time(text, cell, is_exception=True)
        if since_midnight := _TIMEDELTA.fullmatch(text):
            text = str(timedelta(microseconds=int(since_midnight[1])))
            if "day" in text:
                message = f"expected a time since midnight below 24 hours, got {quoted(text)}; "
                message += "put the day in a date column"
                raise FileError(message, cell.line, cell.column, Remedy.STATED)
        found = _CLOCK.fullmatch(text) or _CLOCK.fullmatch(_COMPACT.sub(r"\1T\2:\3:\4\5", text))
        if found is None:
            raise _not_a_time(text, cell, is_exception=self._has_parsed)
        self._has_parsed = True
        hour = int(found["h"])
        if found["half"]:
            hour = hour % 12 + 12 * (found["half"][0] in "pP") if 0 < hour <= 12 else -1
        micros = int((found["f"] or "").ljust(6, "0")[:6])
        try:
            clock = time(hour, int(found["m"]), int(found["s"] or 0), micros)
        except ValueError:
            raise FileError(f"{quoted(text)} is not a valid time", cell.line, cell.column) from None
        day = found["date"] and self.day(Entry(found["date"].strip(" ,"), cell.line, cell.column))
        return day or None, clock, self._zone(found["zone"], cell) if found["zone"] else None

    def _formatted(self, cell: Entry) -> tuple[date | None, time, tzinfo | None]:
        assert self._format
        text = str(cell.value)
        try:
            if self._format in _UNIX:
                micros = int(self._table.number(cell)[0] * _UNIX[self._format])
                moment = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(microseconds=micros)
                return moment.date(), moment.time(), UTC
            if self._format in ("%H%M", "%H%M%S"):  # a spreadsheet drops the leading zeros
                text = text.zfill(len(self._format))
            moment = datetime.strptime(text, self._format)  # noqa: DTZ007 - local time
        except (ValueError, OverflowError, re.error):
            message = f"{quoted(text)} doesn't fit time_format = {quoted(self._format)}"
            raise FileError(message, cell.line, cell.column) from None
        has_date = re.search("%[Yy]", self._format)
        return moment.date() if has_date else None, moment.time(), moment.tzinfo

    def _zone(self, name: str, cell: Entry) -> tzinfo:
        zone = zone_of(name)
        if zone is None:
            text = f"the time zone {quoted(name)} is unknown or ambiguous; if all times are local, "
            text += f'set a time_format that ends in it, like "%Y-%m-%d %H:%M:%S {name}"'
            raise FileError(text, cell.line, cell.column, Remedy.STATED)
        return zone


def _not_a_time(text: str, cell: Entry, *, is_exception: bool) -> FileError:
    """The error for a cell that is not a time; it may suggest a ``time_format``."""
    wanted = f"expected a time like 09:30:00 or 2026-01-05T09:30:00Z, got {quoted(text)}"
    if is_exception or sum(map(str.isdigit, text)) < 3:
        return FileError(wanted, cell.line, cell.column)
    digits = text.partition(".")[0]
    if digits.isdigit() and (likely := _FORMATS.get(max(6, len(digits)) if len(digits) > 4 else 0)):
        return OptionNeeded(
            f"{wanted}; if it is {likely}", cell.line, cell.column, time_format=likely
        )
    remedy = 'state its layout, like time_format = "%d.%m.%Y %H.%M.%S"'
    return FileError(f"{wanted}; {remedy}", cell.line, cell.column, Remedy.STATED)
