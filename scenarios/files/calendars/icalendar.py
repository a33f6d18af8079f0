"""Reads the days on which a market is closed from an iCalendar file (RFC 5545).

Public calendars list more than public holidays, so each event is classified:

- An event of whole days closes the market.
- An event with times closes it on each day on which it covers 09:00 to 16:00.
- A cancelled event, an observance, an optional holiday or a half day leaves it open.
- A regional holiday is an error, until the user lists it in the option ``open`` or ``closed``.
- A recurring event closes it only in the years for which the file also has one-off events, or until
  2060 if it has none.
- A yearly rule with ``BYMONTHDAY`` but no month closes it in every month, and one with ``BYWEEKNO``
  but no day all week. That may not be what was meant, so it gets a warning.

The user's option ``where`` selects events by a property, such as their region.
"""

import re
import warnings
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date, datetime, time, timedelta, tzinfo
from itertools import starmap
from typing import Any, Final
from zoneinfo import ZoneInfo

from scenarios.errors import WithRemedy, quoted
from scenarios.files.calendars import regions
from scenarios.files.calendars.holidays import (
    HALF_DAY,
    OBSERVANCE,
    Days,
    closed_weeks,
    days_in_span,
    extent,
)
from scenarios.files.calendars.recurrence import Timing, Zones, property_values
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.options import FileTable, OptionNeeded, Reading
from scenarios.files.unused import question
from scenarios.support.short_lists import join_capped as first_few
from scenarios.syntax.toml_writer import to_inline_toml

ICALENDAR: Final = ("begin:vcalendar", "begin:vevent")
"""The prefixes, in lower case, by which an iCalendar file is recognised."""
MAX_LINES: Final = 200_000
MAX_DAYS: Final = 200_000
"""The maximum number of occurrences and days that all events expand to."""
MAX_TITLES: Final = 500
"""The number of holiday titles to list, so that a reader can spot events that are no holidays."""
MAX_PROPERTIES: Final = 100
"""The maximum number of distinct properties that are checked for regions and kinds of event."""
BUSINESS_HOURS: Final = (time(9), time(16))
"""An event with start and end times closes the market only if it covers these hours."""

_REGIONAL: Final = re.compile(r"(?im)^(?:public )?holiday in:? |regional holiday|local holiday")
_CODES_IN_TITLE: Final = re.compile(r"\(([A-Z][A-Z-]{1,5}(?:[,/] ?[A-Z][A-Z-]{1,5})*)\)")


def read_icalendar_days(text: str, options: Reading) -> Days:
    """The closed dates, each with the line of its event. Raises ``FileError``."""
    options.refuse_others("iCalendar", "encoding", "timezone", "closed", "open", "where", "ignore")
    events = list(_events(text, options))
    reader = _Reader(options, [event for event, _, _ in events])
    for (event, zones, line), places in zip(events, reader.places, strict=True):
        try:
            reader.read(event, places, zones, line)
        except (ValueError, OverflowError, TypeError, IndexError) as error:
            raise FileError(
                f"the event {quoted(_title(event))} {error}",
                line,
                remedy=Remedy.EVENT.unless_stated(error),
            ) from None
    if not events:
        raise FileError("the calendar has no events", remedy=Remedy.EXPORT)
    reader.check_properties()
    days, summary = reader.days(), options.summary
    summary.rows = len(events)
    summary.note(extent(day for day, _ in days))
    for line, cause in closed_weeks(days, options):
        event = next(candidate for candidate, _, start in events if start == line)
        if not _mentions_any(event, options.closed):
            question = "name the events that are no holidays in open; if the market does close"
            options.doubt(cause, question, line, closed=[_title(event)])
    _check_midnights(reader.midnights, options)
    if reader.closing:
        summary.note(f"closed on: {first_few(map(to_inline_toml, reader.closing), MAX_TITLES)}")
    for why, names in reader.left_open.items():
        summary.note(f"open on {why}: {first_few(map(quoted, names))}")
    summary.note('to correct an event, add the option open = ["its title"] or closed = [...]')
    return days


def _check_midnights(midnights: dict[int, str], options: Reading) -> None:
    if not midnights:
        return
    events = first_few(f"{event} (line {line})" for line, event in midnights.items())
    cause = "midnight UTC is still the day before in the market's time zone, so check the days on "
    cause += f"which these events close the market: {events}"
    options.doubt(
        cause, "to state an event's day, write its start like DTSTART;VALUE=DATE:20271224"
    )


def _events(text: str, options: FileTable) -> Iterator[tuple[Any, Zones, int]]:
    """Yield each VEVENT with its calendar's time zones and its line."""
    from icalendar import Calendar

    lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
    if len(lines) > MAX_LINES:
        raise FileError(
            f"the calendar has more than {MAX_LINES:,} lines; export fewer years",
            remedy=Remedy.STATED,
        )
    starts = (n for n, line in enumerate(lines, 1) if line.strip().upper() == "BEGIN:VEVENT")
    # Hand-edited files have spaces after BEGIN and END lines.
    lines = [
        line.rstrip() if line.upper().startswith(("BEGIN:", "END:")) else line for line in lines
    ]
    try:
        with warnings.catch_warnings(action="ignore"):
            calendars: Any = Calendar.from_ical("\r\n".join(lines).strip().encode(), multiple=True)
        walked = [
            (calendar, calendar.walk("VEVENT"), calendar.walk("VTIMEZONE"))
            for calendar in calendars
        ]
    except MemoryError:
        raise
    except Exception as error:  # the library raises various types for malformed input
        raise FileError(
            f"the file can't be read as iCalendar: {str(error)[:200]}", remedy=Remedy.EXPORT
        ) from None
    if not calendars or text.upper().count("BEGIN:VCALENDAR") > len(calendars):
        raise FileError(
            "the calendar is truncated: END:VEVENT or END:VCALENDAR is missing",
            remedy=Remedy.EXPORT,
        )
    chosen = _zone(options.timezone or "")
    if options.timezone and chosen is None:
        raise FileError(
            f'unknown timezone {quoted(options.timezone)}; expected one like "Asia/Dubai"'
        )
    for calendar, events, defined in walked:
        only = defined[0].get("TZID", "") if len(defined) == 1 else ""
        zones = Zones(chosen, _zone(str(calendar.get("X-WR-TIMEZONE", only))))
        for event in events:
            yield event, zones, next(starts, 0)


def _zone(name: str) -> tzinfo | None:
    try:
        return ZoneInfo(name.strip())
    except KeyError, ValueError, OSError:
        return None


def _title(event: Any) -> str:
    return " ".join(map(str, property_values(event, "SUMMARY"))).strip() or "without a title"


def _identity(event: Any) -> tuple[str, str]:
    """The UID and RECURRENCE-ID, which all revisions of an event share."""
    changed = "".join(str(value.to_ical()) for value in property_values(event, "RECURRENCE-ID"))
    return str(event.get("UID", "")), changed


def _revision(event: Any) -> int:
    number = event.get("SEQUENCE", 0)
    return number if isinstance(number, int) else 0


_TIMES: Final = ("DTSTART", "DTEND", "DURATION", "RRULE", "RDATE", "EXDATE", "RECURRENCE-ID")
_BOOKKEEPING: Final = ("UID", "DTSTAMP", "CREATED", "LAST-MODIFIED", "SEQUENCE")
_ABSENT: Final = "(none)"
"""The value of a label that an event lacks. An empty value would mean all regions."""
_FEW_VALUES: Final = 12
"""A free-text property may state the kind of event if it has at most this many distinct values."""


class _Reader:
    """Collects the closed days of a file's events, and the events that leave the market open.

    Two sorts of property may show that an event doesn't apply to this market. Its *places* may name
    regions (such as LOCATION), and its *labels* may state its kind (such as CATEGORIES). The option
    ``where`` can select events by both, and the dicts called ``places`` hold both.
    """

    def __init__(self, options: Reading, events: list[Any]) -> None:
        self._options: Final = options
        self._single: Days = []
        self._recurring: Days = []
        self._count = 0
        self._latest: Final[dict[tuple[str, str], int]] = defaultdict(int)
        """(UID, RECURRENCE-ID) -> the number of that event's latest revision."""
        self._replaced: Final[dict[str, list[date]]] = defaultdict(list)
        """UID -> the dates of a recurring event that other events replace."""
        self._recurring_ids: Final[set[str]] = set()
        has_codes = any(regions.is_code(name) for event in events for name in _categories(event))
        self._labels: Final[set[str]] = set()
        self.places: Final = list(map(_region_properties, events))
        """For each event, its places and labels by the names of the properties."""
        for event, places in zip(events, self.places, strict=True):
            labels = _kind_properties(event, places, has_codes)
            places.update(sorted(labels.items()))
            self._labels.update(labels)
        self._selected: Final[list[dict[str, str]]] = []
        """The places and labels of each event that closes the market."""
        self._unselected: Final[list[dict[str, str]]] = []
        """The places and labels of each holiday that ``where`` leaves out."""
        self.closing: Final[dict[str, None]] = {}
        """The titles of the events that close the market, as an ordered set."""
        self.left_open: Final[dict[str, dict[str, None]]] = defaultdict(dict)
        """The titles of the events on which the market stays open, grouped by the reason."""
        self.midnights: Final[dict[int, str]] = {}
        """Line -> title and date of each event that starts at midnight UTC. That may mean a date or
        an instant, and in the market's time zone the instant falls on the day before."""
        for event in events:
            key = _identity(event)
            self._latest[key] = max(self._latest[key], _revision(event))
            if "RRULE" in event:
                self._recurring_ids.add(key[0])
            if key[1] and not any(name == "RECURRENCE-ID" for name, _ in event.errors):
                self._replaced[key[0]] += [
                    value.dt for value in property_values(event, "RECURRENCE-ID")
                ]

    def days(self) -> Days:
        """All closed days. If there are one-off events, recurrences are limited to their years, so
        that a year whose movable holidays are missing does not appear covered."""
        years = {day.year for day, _ in self._single}
        return self._single + [
            entry for entry in self._recurring if not years or entry[0].year in years
        ]

    def read(self, event: Any, places: dict[str, str], zones: Zones, line: int) -> None:
        """Add the days of an event. Raises ``ValueError`` and ``FileError``."""
        # The user's option ``closed`` overrides the filter and the classification.
        forced = _mentions_any(event, self._options.closed)
        if "CATEGORIES" in self._labels:
            places["CATEGORIES"] = places["CATEGORIES"] or _ABSENT
        chosen = (
            (self._cell(places, key.upper()), wanted) for key, wanted in self._options.where.items()
        )
        is_selected = forced or all(starmap(regions.applies, chosen))
        for name, problem in event.errors:
            if name in _TIMES and is_selected:
                raise ValueError(f"has an invalid {name}: {problem[:120]}")
        uid, _ = key = _identity(event)
        if any("RANGE" in value.params for value in property_values(event, "RECURRENCE-ID")):
            raise WithRemedy("changes all later occurrences: end the rule, and start another")
        if uid and _revision(event) < self._latest[key]:
            why = "dates that were revised"
        elif str(event.get("STATUS", "")).strip().upper() == "CANCELLED":
            why = "cancelled events"
        else:
            why = "" if forced else self._why_open(event, line, is_selected=is_selected)
        if not (why or is_selected):
            why = "holidays of other regions or kinds"
            self._unselected.append(places)
        if why:
            self.left_open[why][_title(event)] = None
            return
        closes_market = self._add_days(event, zones, line, forced=forced)
        if closes_market and not forced:
            self._selected.append(places)

    def _add_days(self, event: Any, zones: Zones, line: int, *, forced: bool) -> bool:
        """Add the days on which an event closes the market, and return whether there are any. If
        the event is ``forced`` by the option ``closed``, days that it covers in part count too."""
        uid, instance = _identity(event)
        recurs = "RRULE" in event
        replaced = self._replaced[uid] if not instance and (recurs or "RDATE" in event) else ()
        closed_days = (
            self._recurring if recurs or (instance and uid in self._recurring_ids) else self._single
        )
        before = len(closed_days)
        timing = Timing(event, zones)
        for start, end, has_two_dates in timing.periods(replaced):
            days = _covered_days(start, end, line, partly=forced)
            # Doubt midnight UTC only where it matters: not if the event covers business hours.
            if has_two_dates and (forced or start == end):
                self.midnights.setdefault(line, f"{quoted(_title(event))} on {start.date()}")
            if days:
                self.closing[_title(event)] = None
            else:
                self.left_open["part days"][_title(event)] = None
            closed_days += days
            self._count += len(days) or 1
            if self._count > MAX_DAYS:
                raise FileError(
                    f"has more than {MAX_DAYS:,} days; end its rules with UNTIL",
                    line,
                    remedy=Remedy.STATED,
                )
        if len(closed_days) == before:
            return False
        for readings, edits in timing.disputed_rules():
            self._options.doubt(f"the event {quoted(_title(event))} {readings}", edits, line)
        return True

    def check_properties(self) -> None:
        """Check the user's ``where``, and ask about any other property whose values differ between
        holidays, since it may limit them to some regions."""
        options, unused = self._options, {}
        chosen = {name.upper(): wanted for name, wanted in options.where.items()}
        titles = len(self.closing)
        for name in dict.fromkeys([*chosen, *self._properties()]):
            cells = [self._cell(places, name) for places in self._selected]
            is_text = name in self._labels and not name.endswith(("CATEGORIES", "TRANSP", "CLASS"))
            # Free text that differs for most holidays is a description, and not a kind of event.
            max_values = min(titles - 1, max(_FEW_VALUES, titles // 2)) if is_text else len(cells)
            if name in chosen:
                cells += [self._cell(places, name) for places in self._unselected]
                regions.check_choice(name, cells, chosen[name], options)
            elif 1 < len(set(cells)) <= max_values:
                unused[name] = cells
        remark = '; these may name regions or kinds of event; "only A|B" closes the market for '
        remark += "those values, and for the holidays of all regions"
        remark += "; SUMMARY stands for the brackets in titles" if "SUMMARY" in unused else ""
        question(unused, options, (), remark)

    def _properties(self) -> list[str]:
        """Return the names of the holidays' properties that the user hasn't ignored. If they exceed
        ``MAX_PROPERTIES``, the user is asked to ignore the rarest."""
        uses = Counter(name for places in self._selected for name in places)
        names = [name for name in uses if not self._options.ignores(name)]
        cutoff = max(sorted(uses[name] for name in names)[:-MAX_PROPERTIES], default=0)
        if rare := [name for name in names if uses[name] <= cutoff]:
            text = "there are too many properties to ask what each means; these were not checked"
            self._options.doubt(f"{text}: {first_few(rare)}", "to leave them out", ignore=rare)
        return [name for name in names if uses[name] > cutoff]

    def _cell(self, places: dict[str, str], name: str) -> str:
        """The value of a property among those of one event, which may lack it."""
        return places.get(name, _ABSENT if name in self._labels else "")

    def _why_open(self, event: Any, line: int, *, is_selected: bool) -> str:
        """Why an event leaves the market open; "" if it doesn't. Raises ``FileError`` if that is
        unclear, unless ``where`` leaves the event out anyway."""
        if _mentions_any(event, self._options.open):
            return "events listed as open"
        text = _event_text(event)
        if OBSERVANCE.search(text):
            return "observances"
        if HALF_DAY.search(_title(event)) or HALF_DAY.match(text):
            if is_selected and re.search(r"(?i)\bclosed\b", _title(event)):
                raise _unclear(event, "is both a closed day and a half day", _title(event), line)
            return "half days"
        if is_selected and (regional := _REGIONAL.search(text)):
            raise _unclear(event, "is a holiday in some regions only", regional[0].strip(), line)
        return ""


def _region_properties(event: Any) -> dict[str, str]:
    """The properties that may name an event's regions; for SUMMARY, the codes in its brackets."""
    places = defaultdict(str, SUMMARY=",".join(_CODES_IN_TITLE.findall(_title(event))))
    for name in event:
        is_own = name.startswith("X-") and not name.startswith(("X-APPLE", "X-MICROSOFT"))
        if name == "LOCATION" or (is_own and regions.is_region_column(name, ())):
            places[name] = ",".join(map(str, property_values(event, name))).strip()
    places["CATEGORIES"] = ",".join(name for name in _categories(event) if regions.is_code(name))
    return places


def _kind_properties(event: Any, places: Iterable[str], has_codes: bool) -> dict[str, str]:
    """Return the properties that may state an event's kind. If the file's categories include region
    codes (``has_codes``), the other categories are filed under "OTHER CATEGORIES"."""
    others = {*event} - {*_TIMES, *_BOOKKEEPING, *places}
    labels = {
        name: " ".join(",".join(map(str, property_values(event, name))).split()) for name in others
    }
    kinds = ",".join(name for name in _categories(event) if not regions.is_code(name))
    labels["OTHER CATEGORIES" if has_codes else "CATEGORIES"] = kinds
    return {name: value for name, value in labels.items() if value}


def _categories(event: Any) -> list[str]:
    return [
        str(name)
        for value in property_values(event, "CATEGORIES")
        for name in getattr(value, "cats", ())
    ]


def _unclear(event: Any, problem: str, phrase: str, line: int) -> OptionNeeded:
    choice = 'to close on some such days, add closed = ["a word of theirs"]; to stay open'
    message = f"the event {quoted(_title(event))} {problem}; {choice}"
    return OptionNeeded(message, line, open=[phrase])


def _event_text(event: Any) -> str:
    """An event's description, categories and title, each on its own line."""
    texts = (*property_values(event, "DESCRIPTION"), *_categories(event), _title(event))
    return "\n".join(str(text).strip() for text in texts)


def _mentions_any(event: Any, phrases: Iterable[str]) -> bool:
    """Whether an event contains one of the phrases, other than inside a longer Latin word."""
    return any(
        not phrase or re.search(rf"(?i)(?<![a-z]){re.escape(phrase)}(?![a-z])", _event_text(event))
        for phrase in phrases
    )


def _covered_days(start: datetime, end: datetime, line: int, *, partly: bool) -> Days:
    """The days whose business hours lie within a period; with ``partly``, all that it overlaps."""
    if start == end and (partly or start.time() == time()):
        return [(start.date(), line)]
    if start == end:
        raise WithRemedy('has a time but no end; list it in closed = ["…"] or open = ["…"]')
    opens, closes = BUSINESS_HOURS
    first, last = start.date(), (end - timedelta(seconds=1)).date()
    if not partly:
        # Drop the first and the last day if the period misses some of their business hours.
        first += timedelta(start.time() > opens)
        last = end.date() - timedelta(end.time() < closes)
    return list(days_in_span(first, last, line)) if first <= last else []
