"""Reads holidays from an iCalendar file (RFC 5545), including yearly recurring events."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterator
from typing import Final

import msgspec

from scenarios.files.holidays import Days, span
from scenarios.files.sheets import FileError

ICALENDAR: Final = "begin:vcalendar"
LAST_YEAR: Final = 2060
"""The last year to which a recurring event is expanded."""


class _Event(msgspec.Struct):
    line: int
    start: datetime.date | None = None
    end: datetime.date | None = None
    cancelled: bool = False
    rule: str = ""
    """The event's RRULE; empty if it doesn't recur."""
    rule_line: int = 0
    excepted: tuple[datetime.date, ...] = ()
    """Dates excluded from the recurrence (EXDATE)."""


_VALUE: Final = re.compile(r"(\d{4})(\d\d)(\d\d)(T\d{6}Z?)?")
_EACH: Final = "write each day as an event of its own"


def from_icalendar(text: str) -> Days:
    """The dates of all events. Raises ``FileError``, also for recurrences other than yearly."""
    events: list[_Event] = []
    event: _Event | None = None
    changed = 0
    for line, content in _unfolded(text):
        name, _, value = content.partition(":")
        name = name.partition(";")[0].upper()
        if (name, value.upper()) == ("BEGIN", "VEVENT"):
            event = _Event(line)
        elif event is None:
            continue
        elif (name, value.upper()) == ("END", "VEVENT"):
            events.append(event)
            event = None
        elif name in ("RDATE", "EXRULE", "DURATION"):
            raise FileError(f"an event has {name}: {_EACH}", line)
        elif name == "RECURRENCE-ID":
            changed = line
        else:
            _set_property(event, name, value, line)
    if changed and any(event.rule for event in events):
        raise FileError(f"an event changes one day of another that repeats: {_EACH}", changed)
    return _all_days(events)


def _set_property(event: _Event, name: str, value: str, line: int) -> None:
    if name == "DTSTART":
        event.start = _day(value, line)
    elif name == "DTEND":
        event.end = _day(value, line)
    elif name == "RRULE":
        event.rule, event.rule_line = value.strip().upper(), line
    elif name == "EXDATE":
        event.excepted += tuple(_day(day, line) for day in value.split(","))
    elif name == "STATUS":
        event.cancelled = value.upper() == "CANCELLED"


def _all_days(events: list[_Event]) -> Days:
    """Expand events into dates. If there are one-off events, recurrences are limited to their
    years, so that a year whose movable holidays are missing does not appear covered."""
    days = [day for event in events if not event.rule for day in _event_days(event)]
    years = {day.year for day, _ in days}
    for event in events:
        if event.rule:
            again = (day for each in _repeated(event) for day in _event_days(each))
            days += [(day, line) for day, line in again if not years or day.year in years]
    if not days:
        raise FileError("has no events")
    return days


def _repeated(event: _Event) -> Iterator[_Event]:
    """Yield each occurrence of an event with a yearly recurrence rule."""
    first = event.start
    if first is None:
        yield event  # _event_days reports the missing DTSTART
        return
    rule = dict(part.partition("=")[::2] for part in event.rule.strip(";").split(";"))
    every, count = rule.pop("INTERVAL", "1"), rule.pop("COUNT", str(LAST_YEAR))
    until = rule.pop("UNTIL", "")
    rule.pop("WKST", None)
    month, day = str(first.month), str(first.day)
    same_day = {name: number.lstrip("0") for name, number in rule.items()} in (
        {"FREQ": "YEARLY"},
        {"FREQ": "YEARLY", "BYMONTH": month},
        {"FREQ": "YEARLY", "BYMONTH": month, "BYMONTHDAY": day},
    )
    if not (same_day and re.fullmatch(r"0*[1-9]\d{0,3} 0*[1-9]\d{0,3}", f"{every} {count}")):
        raise FileError(
            f"an event repeats by {event.rule[:80]}, and not on the same day every year: {_EACH}",
            event.rule_line,
        )
    last = _day(until, event.rule_line) if until else datetime.date.max
    left = int(count)
    for year in range(first.year, max(LAST_YEAR, first.year) + 1, int(every)):
        try:
            start = first.replace(year=year)
        except ValueError:  # 29 February
            continue
        if "T" in until and abs(start - last).days <= 1:
            text = "an event repeats until a time of day, whose date depends on the time zone: "
            raise FileError(f"{text}write UNTIL as a date", event.rule_line)
        if start > last or not left:
            return
        left -= 1
        if start not in event.excepted:
            end = event.end and start + (event.end - first)
            yield msgspec.structs.replace(event, start=start, end=end)


def _unfolded(text: str) -> Iterator[tuple[int, str]]:
    """Yield (line number, content line), joining continuation lines (RFC 5545, 3.1)."""
    begun, content = 0, ""
    for number, line in enumerate(text.splitlines(), start=1):
        if line[:1] in (" ", "\t"):
            content += line[1:]
            continue
        if content:
            yield begun, content
        begun, content = number, line.strip()
    yield begun, content


def _event_days(event: _Event) -> Days:
    if event.start is None:
        raise FileError("an event has no DTSTART", event.line)
    if event.cancelled:
        return []
    # DTEND is exclusive.
    last = event.start
    if event.end is not None and event.end > event.start:
        last = event.end - datetime.timedelta(1)
    return list(span(event.start, last, event.line))


def _day(value: str, line: int) -> datetime.date:
    found = _VALUE.fullmatch(value.strip())
    try:
        if found is not None:
            return datetime.date(int(found[1]), int(found[2]), int(found[3]))
    except ValueError:
        pass
    raise FileError(f'wanted a date, like 20260105, got "{value[:40]}"', line)
