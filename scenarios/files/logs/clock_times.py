"""Parses the clock times of a log of payments, and converts them to the market's time zone.

The log is a user's table, such as a CSV file, whose times may be written in many ways. The option
``timezone`` names the market's zone. A time's own zone may stand in its cell, in a column of zones
or in the header; a *bare* time has none. ``log.py`` uses one ``ClockTimes`` for each file.

A zone is *out of season* if its abbreviation doesn't fit the date, as with CET in July. If an
option of the import would repair an error, the message ends with it. So the text of an
``OptionNeeded`` stops in mid-sentence.
"""

import re
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from itertools import islice
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.conventions.calendar import business_days
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.errors import quoted
from scenarios.files.decoding.sheets import MAX_TEXT, FileError, Remedy
from scenarios.files.formats import date_and_weekdays
from scenarios.files.locales.moments import normalise_local_time
from scenarios.files.logs.header_zones import check_unread_zone, header_zone
from scenarios.files.logs.log_deadlines import deadline_of
from scenarios.files.logs.time_settings import (
    NotATime,
    OutOfSeason,
    UnknownZone,
    advised,
    with_colon_advice,
    zone_shift,
)
from scenarios.files.logs.zones import abbreviated, is_out_of_season, offsets_on, region_of, zone_of
from scenarios.files.options import OptionNeeded, Reading, as_records
from scenarios.files.records import CellEntry, Table
from scenarios.files.summary import FileSummary
from scenarios.market.genesis import USUAL_START
from scenarios.support.short_lists import join_capped

Moment = tuple[date | None, time]
"""A date, if known, and a time in the market's zone."""
_Written = tuple[date | None, time, tzinfo | None]
"""The date, time and zone as a cell states them."""

_CLOCK: Final = re.compile(
    r"(?:(?P<date>.*?)[T ,_-] ?)??(?P<h>\d\d?):(?P<m>\d\d)(?::(?P<s>\d\d)(?:[.,](?P<f>\d{1,9}))?)?"
    r"\s?(?P<half>[ap]\.?\s?m\.?(?![a-z]))?\s?(?P<zone>[a-z+-].*)?",
    re.IGNORECASE,
)
_WORD_BEFORE_CLOCK: Final = re.compile(r"([^:]*[^\d\s,.:-])[,.]* \d\d?:")
_COMPACT: Final = re.compile(r"(\d{8}|\d{6})T(\d\d)(\d\d)(\d\d)(.*)")
_DAY: Final = re.compile(
    r"(19|20)\d{6}|\w{1,9}([-/]|\.? )(?!h )\w{1,9},?[-/ ]\d{2,4}|\d+\.\d+\.\d{4}"
)
"""Matches the form of a date without a time, but not the French time "14 h 05"."""
_WORDED_DAY: Final = re.compile(r"[^\d:]*\d{1,4}(?:[^\d:]+\d{1,4}){1,2}[^\d:]*")
"""Matches two or three numbers with words around them, as in the date "10 de mar. de 2027"."""
_DAY_NUMBER: Final = re.compile(r"[0-9]{1,3}")
DATES_ALONE: Final = "dates"
"""The value of ``table.units["time"]`` if a log has no times, and its dates stand in for them."""
_DOTTED: Final = re.compile(r"\d\d?\.\d\d?\.\d\d")
"""Matches a cell such as "09.03.15", which may be a date or a time."""
_TIMEDELTA: Final = re.compile(r"(-?[0-9]{1,18})us")
"""A DataFrame's timedelta, as the API writes it."""
_UNIX: Final = {"unix": 10**6, "unix-ms": 10**3, "unix-us": 1}
"""Microseconds in one unit of each Unix ``time_format``."""


class ClockTimes:
    """Reads the cells of a time column as local dates and times of the market.

    Without the option ``timezone``, all cells must be in one zone, and they are taken as written.
    A log in UTC needs that option.
    """

    def __init__(self, table: Table, options: Reading) -> None:
        self._table: Final = table
        self._options: Final = options
        self._format: Final = options.time_format
        self._market: Final = region_of(options.timezone) if options.timezone else None
        if options.timezone and self._market is None:
            examples = '"Europe/Berlin" or "+05:00"'
            raise FileError(
                f"unknown timezone {quoted(options.timezone)}; write it like {examples}",
                remedy=Remedy.STATED,
            )
        year = (options.first_day or USUAL_START).year
        self._column_zone: Final = header_zone(table, "time", self._market, year)
        self._deadline_zone: Final = header_zone(table, "deadline", self._market, year)
        self._has_bare_times = False
        """Whether any time has no zone in its cell, its row or its header."""
        self._bare_deadlines: Final[dict[tzinfo | None, list[int]]] = {}
        """The lines of the deadlines that state no zone, by the zone in which they were read."""
        self._dates: Final[dict[tuple[object, int], date]] = {}
        self._has_parsed = False
        """Whether any cell so far had the form of a clock time."""
        reads_dotted_as_date = options.dates and not (
            table.column("date") or table.column("settlement_date")
        )
        is_date_column = table.units.get("time") == DATES_ALONE
        self._days: Final = self._numbered_days("time" if is_date_column else "date")
        self.has_dates_only: Final = not self._format and all(
            isinstance(cell.value, date)
            or (is_date_column and cell.text.isdecimal() and len(cell.text) <= len("YYYYMMDD"))
            or (is_date_column and _WORDED_DAY.fullmatch(cell.text))
            or _DAY.fullmatch(str(cell.value))
            or (reads_dotted_as_date and _DOTTED.fullmatch(str(cell.value)))
            for cell in table.column("time")
        )
        """Whether the column of times has dates without times."""
        self.had_date = False
        """Whether the last parsed cell contained a date as well as a time."""
        self._first: tuple[tzinfo | None, int] | None = None
        """The zone and line of the first cell."""
        self._converted: Final[dict[str, None]] = {}
        """The other zones from which times were converted to the market's."""
        self._shifted: Final[dict[str, OutOfSeason]] = {}
        """Abbreviation -> the times that use it out of season, and are therefore shifted."""

    @property
    def remark(self) -> str:
        """A note on the time zone in which the times were read; empty if none was named."""
        if self._converted:
            return f"times in {join_capped(self._converted)} are converted to {self._market}"
        if self._market is not None:
            return f"times are local times in {self._market}"
        zone = self._first and self._first[0]
        return f"times are taken as written, in {zone}; timezone sets the market's" if zone else ""

    def check_shifts(self) -> None:
        """Doubt the times that were shifted because their zone is out of season.

        The shift may be unwanted: many systems write one abbreviation all year, and mean local
        time.
        """
        options = self._options
        for name, use in self._shifted.items():
            assert self._market is not None
            first = use.cell.line or self._table.records[0].line  # it stands for all such lines
            if not options.unconfirmed([first]):
                continue
            shift = zone_shift(name, use, self._table, self._market, self._is_readable_with)
            options.summary.shifts.append(shift)
            keeping = options.summary.advice.ending(shift.cause, {"lines": as_records([first])})
            question = f"if that is right{keeping}; {shift.question}"
            options.doubt(shift.cause, question, first, **shift.setting)

    def report_assumed_zones(self, *, has_dates: bool) -> None:
        """Tell the user which zone was assumed for bare cells, if the file hints at another one."""
        if self._market is None:
            # All times are taken as written. But many systems write UTC wherever they stand.
            zone, line = self._first or (None, 0)
            if zone and zone.utcoffset(None) == timedelta(0):
                cause = "the times are in UTC, which may not be the market's clock"
                question = 'state its time zone, such as "Europe/Berlin"; if it is UTC'
                self._options.doubt(cause, question, line, timezone="UTC")
            return
        if self._has_bare_times:
            check_unread_zone(self._table, "time", self._options, has_dates=has_dates)
        if self._market in self._bare_deadlines:
            check_unread_zone(self._table, "deadline", self._options, has_dates=has_dates)
        if not self._converted:
            return
        for zone, lines in self._bare_deadlines.items():
            text = f"deadlines without a zone are read in {zone} (line {join_capped(lines)}); "
            self._options.summary.note(f'{text}"(local)" or "(UTC)" in their header sets the zone')

    def day(self, cell: CellEntry) -> date:
        """A cell's date. Raises ``FileError``."""
        key = cell.value, cell.column
        if key not in self._dates:
            is_number = self._days and _DAY_NUMBER.fullmatch(cell.text)
            self._dates[key] = (
                self._days[int(cell.text) - 1] if is_number else self._table.date(cell)
            )
        return self._dates[key]

    def _numbered_days(self, key: str) -> list[date]:
        """The run's business days from the first on, if the column ``key`` refers to them by the
        numbers 1, 2, …; otherwise an empty list."""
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
            correction = f"if {header} has days of the month, write whole dates"
            options.doubt_reading(text, correction, [first.line or self._table.records[0].line])
        return days

    def moment(self, cell: CellEntry, day: date | None, zone_cell: CellEntry | None) -> Moment:
        """A cell's local date and time; ``day`` applies if it has none. Raises ``FileError``."""
        try:
            own_day, clock, zone = self._read_unconverted(cell, day, zone_cell)
        except UnknownZone as error:
            raise advised(error, self._table, self._market, self._is_readable_with) from None
        except NotATime as error:
            # If other times were parsed, or this one has hardly any digits, the row is wrong and
            # no option for the whole column would help.
            if self._has_parsed or sum(map(str.isdigit, error.text)) < 3:
                raise self._cell_error(error) from None
            raise advised(error, self._table, self._market, self._is_readable_with) from None
        self.had_date = own_day is not None
        zone = zone or self._column_zone
        if zone is None:
            self._has_bare_times = True
        return self._local(cell, own_day or day, clock, zone)

    def deadline(self, cell: CellEntry, day: date | None, zone_cell: CellEntry | None) -> Moment:
        """The local date and time of a deadline for a payment that is sent on ``day``. The date is
        None if the cell has none. Raises ``FileError``."""
        if isinstance(cell.value, date):
            text = f"the deadline {cell.value} has no time of day; add one, such as 23:59:59"
            raise FileError(text, cell.line, cell.column)
        written = None
        if self._format:
            with suppress(FileError):  # the format describes the times, and may not fit here
                written = self._parse_with_format(cell)
        try:
            own_day, clock, zone = written or self._parse_without_format(cell, day)
        except UnknownZone as error:
            if error.name.isalpha() and not error.name.isupper():  # a word, and no abbreviation
                raise NotATime(cell.text, cell) from None
            raise FileError(error.message, cell.line, cell.column) from None
        except NotATime as error:
            raise self._cell_error(error) from None
        zone = zone or self._deadline_zone
        if zone is None:
            zone = self._column_zone
            if zone_cell is not None:
                zone = self._zone(str(zone_cell.value), zone_cell, own_day or day)
            self._bare_deadlines.setdefault(zone or self._market, []).append(cell.line)
        if zone is None:
            return own_day, clock
        local_day, clock = self._local(cell, own_day or day, clock, zone)
        return own_day and local_day, clock

    def _cell_error(self, error: NotATime) -> FileError:
        """Return the error for a cell that is not a time, with advice on writing it with a colon.

        The advice is left out if the user has asked to skip unreadable rows: only errors without a
        remedy are skipped, so the advice would stop the import.
        """
        return error if self._options.unreadable else with_colon_advice(error)

    def _read_unconverted(
        self, cell: CellEntry, day: date | None, zone_cell: CellEntry | None
    ) -> _Written:
        """The date, time and zone of a row's time, before any conversion."""
        if self._format:
            own_day, clock, zone = self._parse_with_format(cell)
        elif self.has_dates_only or isinstance(cell.value, date):  # a date alone means midnight
            own_day, clock, zone = self.day(cell), time(), None
        else:
            own_day, clock, zone = self._parse_without_format(cell, day)
        if zone is None and zone_cell is not None:
            zone = self._zone(str(zone_cell.value), zone_cell, own_day or day)
        return own_day, clock, zone

    def _local(self, cell: CellEntry, day: date | None, clock: time, zone: tzinfo | None) -> Moment:
        """Convert a time in ``zone`` to the market's."""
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
        if local.time() != clock:
            self._converted[str(zone)] = None
        return local.date(), local.time()

    def _parse_without_format(self, cell: CellEntry, day: date | None) -> _Written:
        """Parse a cell without a ``time_format``. If that fails, try again after rewriting words of
        other languages, such as those for "p.m.", with ``normalise_local_time``."""
        text = cell.value if isinstance(cell.value, str) else f"{cell.value:f}"
        if len(text) > MAX_TEXT:
            raise NotATime(text, cell)
        if since_midnight := _TIMEDELTA.fullmatch(text):
            text = str(timedelta(microseconds=int(since_midnight[1])))
            if "day" in text:
                message = f"expected a time since midnight below 24 hours, got {quoted(text)}; "
                message += "put the day in a date column"
                raise FileError(message, cell.line, cell.column, Remedy.STATED)
        worded = _WORD_BEFORE_CLOCK.match(text)
        if worded and date_and_weekdays(worded[1], self._table.codes)[1]:
            # A word before the time reads as a weekday, but may be another language's "p.m.".
            # ``codes`` are the scenario's currencies, whose countries' languages are tried.
            text = normalise_local_time(text, self._table.codes) or text
        try:
            return self._parse_clock_time(text, cell, day)
        except OptionNeeded:
            raise
        except FileError:
            plain = normalise_local_time(text, self._table.codes)
            if plain is None:
                raise
        return self._parse_clock_time(plain, cell, day)

    def _parse_clock_time(self, text: str, cell: CellEntry, day: date | None) -> _Written:
        """Parse a time with colons, which may have a date, "am" or "pm", and a zone."""
        parts = _CLOCK.fullmatch(text) or _CLOCK.fullmatch(_COMPACT.sub(r"\1T\2:\3:\4\5", text))
        if parts is None:
            raise NotATime(text, cell)
        self._has_parsed = True
        hour = int(parts["h"])
        if parts["half"]:
            # An hour outside 1 to 12 becomes -1, which `time` refuses below.
            half_day = 12 if parts["half"][0] in "pP" else 0
            hour = hour % 12 + half_day if 0 < hour <= 12 else -1
        micros = int((parts["f"] or "").ljust(6, "0")[:6])
        try:
            clock = time(hour, int(parts["m"]), int(parts["s"] or 0), micros)
        except ValueError:
            raise FileError(f"{quoted(text)} is not a valid time", cell.line, cell.column) from None
        own_day = zone = None
        if parts["date"]:
            own_day = self.day(CellEntry(parts["date"].strip(" ,\u060c"), cell.line, cell.column))
        if parts["zone"]:
            zone = self._zone(parts["zone"], cell, own_day or day)
        return own_day, clock, zone

    def _parse_with_format(self, cell: CellEntry) -> _Written:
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
        except ValueError, OverflowError, re.error:
            message = f"{quoted(text)} doesn't fit time_format = {quoted(self._format)}"
            raise FileError(message, cell.line, cell.column) from None
        has_date = re.search("%[Yy]", self._format)
        return moment.date() if has_date else None, moment.time(), moment.tzinfo

    def _zone(self, name: str, cell: CellEntry, day: date | None) -> tzinfo:
        """The zone that a cell names for a time on ``day``."""
        market, zone = self._market, zone_of(name)
        day = day or self._options.first_day or USUAL_START
        if zone is None and market is not None:
            zone = abbreviated(name, market, day.year)
            if zone and offsets_on(day, market) == {zone.utcoffset(None)}:
                return market
        if zone is None:
            raise UnknownZone(name, cell, day.year)
        if market is not None and is_out_of_season(name, market, day):
            use = self._shifted.setdefault(name, OutOfSeason(cell, day, zone, set()))
            use.lines.add(cell.line)
        return zone

    def _is_readable_with(self, setting: dict[str, Any]) -> bool:
        """Whether adding the options ``setting`` would make every row's time readable, with no zone
        out of season. This tests a remedy before it is suggested to the user."""
        options = replace(self._options.assuming(setting), summary=FileSummary(file=""))
        trial = ClockTimes(self._table, options)
        header = self._table.headers.get("zone", "")
        has_zones = not options.ignores(header) or "zone" in options.columns
        for record in self._table.records:
            cell = record.cells.get("time")
            if cell is None or not any(map(str.isdecimal, cell.text)):
                continue  # no setting repairs such a row, and its own error follows
            day = None
            if dated := record.cells.get("date") or record.cells.get("settlement_date"):
                with suppress(FileError):  # no setting for the times repairs a date
                    day = trial.day(dated)
            zone_cell = record.cells.get("zone") if has_zones else None
            if deadline := deadline_of(record, options):
                with suppress(FileError):  # read only to find a zone that is out of season
                    trial.deadline(deadline, day, zone_cell)
            try:
                trial._read_unconverted(cell, day, zone_cell)
            except OptionNeeded:
                continue  # another option, such as the order of day and month, is requested later
            except FileError:
                return False
            if trial._shifted:
                return False
        return True
