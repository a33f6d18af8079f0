"""Converts between virtual time (microseconds since a run began) and dates and clock times.

A run has one of three kinds of calendar. With *real days*, a business day takes 24 virtual hours,
and times are shown as clock times. With *compressed days*, it takes less, and times are shown as
seconds with a date. A run without dates shows seconds alone.
"""

from __future__ import annotations

import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from chainsim.support.text.quantities import rounded_us, seconds
from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, ClosedDays, Weekend
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.plan.timetable import Timetable, timetable_of
from scenarios.values.units import (
    CLOCK_DAY_US,
    HOUR_US,
    SECOND_US,
    UnitError,
    parse_duration,
    parse_moment,
)

if TYPE_CHECKING:
    from scenarios.schema import Scenario

CLOCK_STEPS_S: Final = (1, 5, 15, 60, 300, 900, 3600, 3 * 3600, 6 * 3600, 12 * 3600)
"""The distances between the ticks of a time axis that give round clock times."""


class Clock(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """Formats virtual times as dates and clock times, or as seconds if ``first`` is None."""

    first: datetime.date | None = None
    """The date of the first business day."""
    day_us: int = 0
    """The virtual time that one business day takes."""
    closed: tuple[datetime.date, ...] = ()
    """The holidays."""
    openings_us: tuple[int, ...] = ()
    """The times at which the first business days open; later ones follow every ``day_us``."""
    weekend: Weekend = USUAL_WEEKEND
    real_weeks: bool = False
    """Whether weekends and holidays take virtual time too, instead of being skipped."""

    @property
    def is_real(self) -> bool:
        """Whether a business day takes 24 hours, so that times are shown as clock times."""
        return self.day_us == CLOCK_DAY_US

    @cached_property
    def timetable(self) -> Timetable:
        assert self.first is not None
        closed = ClosedDays(frozenset(self.closed), self.weekend)
        kind = RealWeeks if self.real_weeks else Timetable
        return kind(self.first, closed, self.day_us, self.openings_us)

    def date(self, at_us: int) -> datetime.date | None:
        """The date at a time; None if the run has no dates."""
        return self.first and self.timetable.date_at(at_us)

    def business_date(self, at_us: int) -> datetime.date | None:
        """The date at a time or, on a closed day, that of the business day before it."""
        return self.first and self.timetable.date_of(self.timetable.number_at(at_us))

    def moment(self, at_us: int) -> datetime.datetime | None:
        """The local date and time; None unless days are real."""
        return self.timetable.moment_at(at_us) if self.is_real else None

    def stamp(self, at_us: int | None) -> str | None:
        """A time for tables, in ISO 8601: date and time with real days, else the date, if any."""
        when = None if at_us is None else self.moment(at_us) or self.date(at_us)
        if isinstance(when, datetime.datetime):
            return when.isoformat(" ", "microseconds")
        return None if when is None else when.isoformat()

    def rounded(self, at_us: int) -> datetime.datetime | int:
        """Round a time as ``time`` displays it. The result is a date and time in whole seconds with
        real days, and otherwise a number of microseconds."""
        moment = self.moment(at_us)
        if moment is None:
            return rounded_us(at_us)
        later = moment + datetime.timedelta(microseconds=SECOND_US // 2)
        # Never round up past midnight, which would change the date.
        return (later if later.day == moment.day else moment).replace(microsecond=0)

    def at(self, at_us: int, *, exact: bool = False) -> str:
        """A point in time: ``2027-03-29 10:15`` with real days, ``50 s (2021-03-04)`` with
        compressed ones, else ``50 s``. ``exact`` gives microseconds."""
        day, time = self.date(at_us), self.time(at_us, exact=exact)
        if self.is_real:
            return f"{day} {time}"
        return f"{time} ({day})" if day else time

    def time(self, at_us: int, *, exact: bool = False) -> str:
        """A point in time without its date: ``10:15``, ``10:15:04`` or ``50 s``."""
        moment = self.moment(at_us)
        if moment is None:
            return f"{at_us // SECOND_US}.{at_us % SECOND_US:06d} s" if exact else seconds(at_us)
        if exact:
            return f"{moment:%H:%M:%S.%f}"
        text = f"{self.rounded(at_us):%H:%M:%S}"
        # Keep ":00" in a run's first hour: beside "00:00:02", "00:01" would read as one second.
        return text if SECOND_US <= at_us < HOUR_US else text.removesuffix(":00")

    def span(self, from_us: int, until_us: int | None) -> str:
        """A period, such as ``2027-03-29 10:15 to 12:15``; ``until_us`` is None if it never ends.
        A date that both ends share is given once."""
        if until_us is None:
            return f"{self.at(from_us)} to the end"
        if self.date(from_us) != self.date(until_us):
            return f"{self.at(from_us)} to {self.at(until_us)}"
        if self.rounded(from_us) == self.rounded(until_us):
            return self.at(from_us)
        if self.is_real:
            return f"{self.at(from_us)} to {self.time(until_us)}"
        return f"{self.time(from_us)} to {self.at(until_us)}"


def clock_of(scenario: Scenario) -> Clock:
    """The ``Clock`` that formats a scenario's times; it shows dates only if the run has any."""
    days = timetable_of(scenario)
    if not (days.is_real or days.has_days):
        return Clock()
    # Keep the holidays of twice the duration, since a run may continue until its work is settled.
    last = days.date_at(2 * scenario.duration + days.day_us)
    within = tuple(sorted(day for day in days.closed.holidays if days.first <= day <= last))
    openings_us = days.openings_us if days.has_days else ()
    return Clock(
        first=days.first,
        day_us=days.day_us,
        closed=within,
        weekend=days.closed.weekend,
        openings_us=openings_us,
        real_weeks=isinstance(days, RealWeeks),
    )


def parse_time(text: str, scenario: Scenario) -> int:
    """Parses seconds, a duration or a local time into microseconds. Raises ``UnitError``."""
    moment = parse_moment(text, scenario.calendar.start)
    if moment is None:
        return parse_duration(f"{text}s" if text.replace(".", "", 1).isdecimal() else text)
    if clock_of(scenario).first is None:
        raise UnitError("this run has no dates; expected a time like 12.5s")
    return timetable_of(scenario).time_of(moment)
