"""Works out when an iCalendar event (RFC 5545) occurs, from its time zone, length and repeat rules.

``icalendar.py`` turns the occurrences into holidays. Times are naive datetimes in the market's
zone. Some programs write a whole day as starting at midnight UTC; such an event keeps its date in
every zone. Invalid values raise ``ValueError``.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date, datetime, time, timedelta, tzinfo
from itertools import islice, takewhile, zip_longest
from typing import Any, Final, NamedTuple

import msgspec

from scenarios.errors import WithRemedy

LAST_YEAR: Final = 2060
"""The last year to which a recurring event is expanded."""

_SEPARATE_EVENTS: Final = "write each day as an event of its own"
_RULE_PARTS: Final = {"FREQ", "INTERVAL", "WKST", "BYDAY", "BYMONTH"}
_MONTH_PARTS: Final = _RULE_PARTS | {"BYMONTHDAY", "BYYEARDAY", "BYWEEKNO", "BYSETPOS"}
_PARTS: Final = {
    "YEARLY": _MONTH_PARTS,
    "MONTHLY": _MONTH_PARTS,
    "WEEKLY": _RULE_PARTS,
    "DAILY": _RULE_PARTS,
}
"""The rule parts that are supported with each frequency, besides COUNT and UNTIL."""
_WEEKDAYS: Final = ("MO", "TU", "WE", "TH", "FR", "SA", "SU")
_DAY: Final = timedelta(days=1)
_LAST_MINUTE: Final = timedelta(hours=23, minutes=59)


class Zones(msgspec.Struct, frozen=True):
    """The time zones that decide on which date an instant falls."""

    chosen: tzinfo | None
    """The scenario's ``timezone`` option, which applies to all events."""
    declared: tzinfo | None
    """The calendar's own zone, which applies to events in UTC."""


class Period(NamedTuple):
    """One occurrence of an event."""

    start: datetime
    end: datetime
    has_two_dates: bool
    """Whether the start is written as midnight UTC, at which time the market's own date is still
    that of the day before. Either date may then be meant."""


def _is_utc_midnight(value: object) -> bool:
    if not isinstance(value, datetime):
        return False
    return value.utcoffset() == timedelta() and value.time() == time()


def property_values(event: Any, name: str) -> list[Any]:
    """The values of a property that may occur several times."""
    values = event.get(name, [])
    return values if isinstance(values, list) else [values]


class Timing:
    """The occurrences of one event."""

    def __init__(self, event: Any, zones: Zones) -> None:
        if "DTSTART" not in event:
            raise ValueError("has no DTSTART")
        for name in ("DTSTART", "DTEND", "DURATION", "RECURRENCE-ID"):
            if len(property_values(event, name)) > 1:
                raise ValueError(f"has more than one {name}")
        if "EXRULE" in event:
            raise WithRemedy(f"has EXRULE: {_SEPARATE_EVENTS}")
        self._event: Final = event
        start = event["DTSTART"].dt
        self._event_zone: Final[tzinfo | None] = getattr(start, "tzinfo", None)
        """The zone in which the event's start is written; None if it has none."""
        self._market: Final[tzinfo | None] = zones.chosen or self._zone(start, zones)
        self._first: Final = self._to_wall_clock(self._event_zone, start)
        self._length = timedelta()
        if "DTEND" in event:
            self._length = self._to_wall_clock(self._event_zone, event["DTEND"].dt) - self._first
        elif "DURATION" in event:
            length = event["DURATION"].dt
            if not isinstance(length, timedelta):
                raise ValueError("has an invalid DURATION")
            self._length = length
        if self._length < timedelta():
            raise ValueError("ends before it starts")
        starts_a_day = self._first.time() == time() and (
            not self._event_zone or _is_utc_midnight(start)
        )
        rest = self._length % _DAY
        # Some events end at 23:59 instead of midnight.
        self._has_whole_days: Final = starts_a_day and (not rest or rest >= _LAST_MINUTE)

    def _zone(self, start: date, zones: Zones) -> tzinfo | None:
        """The zone in which the event's dates count. Raises ``ValueError`` if it is unknown."""
        if not isinstance(start, datetime) or start.tzname() != "UTC":
            return self._event_zone or zones.declared
        if zones.declared is None and start.time() != time():
            raise WithRemedy(
                "is in UTC, so its date depends on the market's time zone; "
                'name it, like { file = "…", timezone = "Asia/Karachi" }'
            )
        return zones.declared or self._event_zone

    def _to_wall_clock(self, zone: tzinfo | None, value: object) -> datetime:
        """Convert a date or time to the wall clock of ``zone``, by default the market's."""
        if isinstance(value, datetime):
            zone = zone or self._market
            moved = value.astimezone(zone) if value.tzinfo and zone else value
            return moved.replace(tzinfo=None)
        if isinstance(value, date):
            return datetime.combine(value, time())
        raise ValueError(f"has {value} in place of a date")

    def _is_written_day(self, value: date) -> bool:
        """Whether ``value`` is the midnight UTC of an all-day event, and so means just its date."""
        return self._has_whole_days and _is_utc_midnight(value)

    def _local(self, value: date) -> datetime:
        """The time in the market's zone at which an occurrence with this start begins."""
        if self._is_written_day(value):
            return datetime.combine(value, time())
        return self._to_wall_clock(self._market, value)

    def periods(self, replaced: Iterable[date]) -> Iterator[Period]:
        """Yield each occurrence, except those in EXDATE and those that another event replaces."""
        excepted = [*replaced, *self._dates("EXDATE")]
        # A date without a time names the occurrence on that day in the market's zone.
        skipped = {self._local(day).date() for day in excepted}
        for as_written, length in self._occurrences():
            start = self._local(as_written)
            if start.date() in skipped:
                continue
            if self._is_written_day(as_written):
                end = start + length
            else:
                end = self._to_wall_clock(self._market, as_written + length)
            is_earlier = self._to_wall_clock(self._market, as_written).date() < as_written.date()
            yield Period(start, end, has_two_dates=is_earlier and _is_utc_midnight(as_written))

    def disputed_rules(self) -> Iterator[tuple[str, str]]:
        """Yield (both readings, the edits for each) for each yearly rule that programs dispute.

        Such a rule leaves its month or weekday open. RFC 5545, section 3.3.10, takes the missing
        part from DTSTART. dateutil, and so chainsim, instead repeats the event in every month or on
        every day of the week.
        """
        first = self._first
        for rule in property_values(self._event, "RRULE"):
            if str(property_values(rule, "FREQ")[0]).upper() != "YEARLY":
                continue
            day_parts = rule.keys() & {"BYMONTHDAY", "BYYEARDAY", "BYWEEKNO"}
            if day_parts == {"BYMONTHDAY"} and "BYMONTH" not in rule:
                ours, theirs = "in every month", f"only in {first:%B}"
                every = "BYMONTH=" + ",".join(map(str, range(1, 13)))
                only = f"BYMONTH={first.month}"
            elif day_parts == {"BYWEEKNO"} and "BYDAY" not in rule:
                ours, theirs = "on every day of the week", f"only on the {first:%A}"
                every = "BYDAY=" + ",".join(_WEEKDAYS)
                only = f"BYDAY={_WEEKDAYS[first.weekday()]}"
            else:
                continue
            text = rule.to_ical().decode()
            if self._rules_differ(rule, rule.from_ical(f"{text};{only}")):
                readings = f"closes the market {ours}, but some calendar programs repeat it "
                edits = f"for their reading, change its rule to RRULE:{text};{only} or, to keep "
                yield readings + theirs, f"{edits}these dates, to RRULE:{text};{every}"

    def _rules_differ(self, rule: Any, other: Any) -> bool:
        """Whether two rules give different dates; False if either is invalid or matches no day."""
        with suppress(ValueError):
            pairs = zip_longest(self._repeated(rule), self._repeated(other))
            return any(ours != theirs for ours, theirs in pairs)
        return False

    def _dates(self, name: str) -> list[Any]:
        return [item.dt for values in property_values(self._event, name) for item in values.dts]

    def _occurrences(self) -> Iterator[tuple[datetime, timedelta]]:
        """Yield the start of each occurrence, with its zone if it has one, and its length."""
        yield self._first.replace(tzinfo=self._event_zone), self._length
        for rule in property_values(self._event, "RRULE"):
            for start in self._repeated(rule):
                yield start.replace(tzinfo=self._event_zone), self._length
        for extra in self._dates("RDATE"):
            begin, end = extra if isinstance(extra, tuple) else (extra, self._length)
            start = self._to_wall_clock(self._event_zone, begin)
            length = (
                end
                if isinstance(end, timedelta)
                else self._to_wall_clock(self._event_zone, end) - start
            )
            yield (
                begin if self._is_written_day(begin) else start.replace(tzinfo=self._event_zone),
                length,
            )

    def _repeated(self, rule: Any) -> Iterator[datetime]:
        """The occurrences after DTSTART, which is the first even if the rule doesn't match it."""
        from dateutil.rrule import rruleset, rrulestr

        shown = f"repeats by {rule.to_ical().decode()[:80]}"
        parts = {name: ",".join(map(str, property_values(rule, name))).upper() for name in rule}
        count = int(parts.pop("COUNT")) if "COUNT" in parts else None
        last = datetime(max(LAST_YEAR, self._first.year), 12, 31, 23, 59, 59)  # noqa: DTZ001
        if parts.pop("UNTIL", None):
            last = min(last, self._rule_end(property_values(rule, "UNTIL")[0]))
        # dateutil intersects the weekdays that have a number (1MO) with those that have none (FR),
        # so each kind gets a rule of its own.
        named = parts.pop("BYDAY", "").split(",")
        plain = ",".join(day for day in named if day.isalpha())
        numbered = ",".join(day for day in named if not day.isalpha())
        days = {plain, numbered} - {""}
        supported = parts.keys() <= _PARTS.get(parts.get("FREQ", ""), set())
        supported &= len(days) < 2 or "BYSETPOS" not in parts
        if (
            not parts
            or not supported
            or min(int(parts.get("INTERVAL", 1)), 1 if count is None else count) < 1
        ):
            raise WithRemedy(f"{shown}, which isn't supported: {_SEPARATE_EVENTS}")
        text = ";".join(f"{name}={value}" for name, value in parts.items())
        matching = rruleset()
        for rule_text in [f"{text};BYDAY={group}" for group in days] or [text]:
            matching.rrule(rrulestr(rule_text, dtstart=self._first))
        if next(iter(matching), None) is None:
            raise ValueError(f"{shown}, which matches no day")
        later = (start for start in takewhile(last.__ge__, matching) if start != self._first)
        return islice(later, count and count - 1)

    def _rule_end(self, until: date) -> datetime:
        """The inclusive end of a rule, on the event's own wall clock."""
        if not isinstance(until, datetime):
            return datetime.combine(until, time.max)
        last = self._to_wall_clock(self._event_zone, until)
        day_after = last.date() + timedelta(1)
        # Midnight in a zone east of UTC (up to UTC+14) is 10:00 UTC or later on the day before.
        # Without a zone, such an end may or may not include the next day's occurrence.
        depends_on_zone = (
            until.tzinfo and not (self._event_zone or self._market) and time(10) <= last.time()
        )
        on_eve = (day_after.month, day_after.day) == (self._first.month, self._first.day)
        if depends_on_zone and on_eve and last.time() < time(23, 59):
            raise WithRemedy(
                "repeats until a time of day, whose date depends on the time zone: "
                'write UNTIL as a date, or add an option like timezone = "Asia/Karachi"'
            )
        return last
