"""Converts between virtual time and the dates and clock times of a scenario's business days.

Virtual time is the simulator's clock, in microseconds. A day may be *compressed*: if it takes 20 s,
noon is 10 s into it. All arithmetic with days goes through these classes. Their virtual time
contains business days only; ``real_weeks`` adds weekends and holidays.

The planned opening of a day (the transaction DAY_OPEN) is 00:00 on its date, and the time until the
next opening stands for its 24 hours. The ledger's date follows as soon as the opening is executed,
so it lags while the chain is stalled.

A holiday takes no virtual time here, so adding one moves all later dates earlier in the run. The
dates in a scenario take account of the holidays that its script adds, but not of the random ones of
the ``market`` workload.
"""

import datetime
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from nodes.ledger.conventions.calendar import (
    is_business_day,
    next_business_day,
    previous_business_day,
)
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.values.units import CLOCK_DAY_US, PPM, UnitError

TICK: Final = datetime.timedelta(microseconds=1)
LAST_DAY: Final = datetime.date(9998, 12, 31)
"""Later dates are out of range, so that a search for the next business day can't overflow."""
_MAX_DAYS: Final = 10**9
"""A cap on day numbers, which bounds the search for a date. Only very short compressed days reach
it."""

DailyPeriods = Callable[[int, int], Iterable[tuple[int, int]]]
"""Gives the start and the end of the periods between two times, such as the opening hours. They
take the same share of every business day, and nothing of other days."""


class DayGrid:
    """Divides virtual time into numbered business days.

    ``openings_us`` are the times at which the first days open, in ascending order. After the last
    of them, or from time 0 if there are none, days of ``day_us`` follow each other, whether or not
    the scenario opens them on the ledger.
    """

    def __init__(self, day_us: int, openings_us: Sequence[int] = ()) -> None:
        self.day_us: Final = day_us
        """The virtual time of one business day."""
        self.openings_us: Final = tuple(openings_us) or (0,)

    def number_at(self, at_us: int) -> int:
        """The number, from 0, of the last business day that begins by a virtual time."""
        listed = max(1, bisect_right(self.openings_us, at_us)) - 1
        return listed + max(0, at_us - self.openings_us[-1]) // self.day_us

    def span_us(self, number: int) -> tuple[int, int]:
        """The start and the length of the business day with this number."""
        openings = self.openings_us
        if number + 1 < len(openings):
            return openings[number], max(1, openings[number + 1] - openings[number])
        return openings[-1] + (number + 1 - len(openings)) * self.day_us, self.day_us

    def end_of(self, number: int) -> int:
        """The end of the business day with this number."""
        return sum(self.span_us(number))

    def end_after(self, at_us: int) -> int:
        """The first time after ``at_us`` at which a business day ends."""
        return self.end_of(self.number_at(at_us) + (at_us not in self))

    def count_before(self, at_us: int) -> int:
        """The number of business days that begin before a time."""
        return self.number_at(at_us - 1) + 1 if at_us > self.openings_us[0] else 0

    def __contains__(self, at_us: int) -> bool:
        """Whether a time belongs to a business day. Always true here; ``real_weeks`` overrides
        it."""
        return True

    def within(self, from_us: int, until_us: int) -> int:
        """The length of the part of a period that belongs to business days; here, all of it."""
        return until_us - from_us

    def daily_total_us(self, periods: DailyPeriods, from_us: int, until_us: int) -> int:
        """The total length of ``periods`` between two times. The days after the listed openings
        are all alike, so only one of them is measured, and a millennium costs as much as a week."""

        def measured_us(from_us: int, until_us: int) -> int:
            return sum(end_us - start_us for start_us, end_us in periods(from_us, until_us))

        if until_us - from_us <= self.day_us:
            return measured_us(from_us, until_us)
        # The days from ``first`` up to, but without, ``last`` are whole and alike.
        first = max(self.number_at(from_us) + 1, len(self.openings_us) - 1)
        last = self.number_at(until_us)
        if last <= first:
            return measured_us(from_us, until_us)
        first_us, last_us = self.span_us(first)[0], self.span_us(last)[0]
        whole_us = (last - first) * measured_us(first_us, self.end_of(first))
        return measured_us(from_us, first_us) + whole_us + measured_us(last_us, until_us)


class Timetable(DayGrid):
    """The dates of a run's business days, from ``first``, without the ``closed`` days."""

    def __init__(
        self,
        first: datetime.date,
        closed: ClosedDays | Iterable[datetime.date],
        day_us: int,
        openings_us: Sequence[int] = (),
    ) -> None:
        super().__init__(day_us, openings_us)
        self.first: Final = first
        self.closed: Final = ClosedDays.of(closed)
        self.is_real: Final = day_us == CLOCK_DAY_US
        """Whether a business day takes 24 hours of virtual time."""
        self.has_days: Final = bool(openings_us)
        """Whether the scenario opens a day; otherwise the ledger never has a business date."""
        self._holidays: Final = sorted(
            day.toordinal() for day in self.closed.holidays if not self.closed.is_weekend(day)
        )
        self._workdays: Final = [
            weekday for weekday in range(7) if weekday not in self.closed.weekend
        ]
        self._skipped: Final = self._business_days_before(first.toordinal())
        """The number of business days from the year 1 up to ``first``."""
        self._ordinals: Final[dict[int, int]] = {}

    def date_of(self, number: int) -> datetime.date:
        """The date of the business day with this number."""
        return datetime.date.fromordinal(min(self._ordinal_of(number), LAST_DAY.toordinal()))

    def day_at(self, at_us: int) -> tuple[datetime.date, int, int]:
        """The date, the start and the length of the day that contains a virtual time."""
        number = self.number_at(at_us)
        return (self.date_of(number), *self.span_us(number))

    def date_at(self, at_us: int) -> datetime.date:
        """The date at a virtual time; ``first`` before the first opening."""
        return self.day_at(at_us)[0]

    def dates(self, from_us: int, until_us: int) -> Iterator[tuple[datetime.date, int, int]]:
        """Yield the date, the start and the length of each day that a period touches."""
        while from_us < until_us:
            day, start_us, length_us = self.day_at(from_us)
            yield day, start_us, length_us
            from_us = start_us + length_us

    def moment_at(self, at_us: int) -> datetime.datetime:
        """The naive local date and time at a virtual time; 00:00 before the first opening.

        A microsecond of a compressed day spans many on the clock. A whole second is preferred among
        them, so that ``moment_at(time_of(moment))`` gives 10:15:00 again, and not 10:14:59.997.
        """
        day, start_us, length_us = self.day_at(at_us)
        passed_us = max(0, at_us - start_us)
        # The clock times from ``low`` up to ``high`` fall into this virtual microsecond.
        # The negations make each division round up, and ``PPM`` is the microseconds in a second.
        low, high = (-(-us * CLOCK_DAY_US // length_us) for us in (passed_us, passed_us + 1))
        second = -(-low // PPM) * PPM
        clock_us = second if second < high else min(low, high - 1)
        return datetime.datetime.combine(day, datetime.time()) + clock_us * TICK

    def time_of(self, moment: datetime.datetime) -> int:
        """The virtual time of a naive local date and time, rounded down. Raises ``UnitError``, with
        a remedy, if it is before the first day or on a day that virtual time skips."""
        day = moment.date()
        if day < self.first:
            remedy = "expected a later date or an earlier calendar.start"
            raise UnitError(f"the date is before the run's first day, {self.first}; {remedy}")
        if day > LAST_DAY:
            raise UnitError(f"expected a date up to {LAST_DAY}")
        if not is_business_day(day, self.closed):
            return self._time_on_closed_day(moment)
        midnight = datetime.datetime.combine(day, datetime.time())
        return self.time_on(day, (moment - midnight) // TICK)

    def time_on(self, day: datetime.date, clock_us: int = 0) -> int:
        """The virtual time ``clock_us`` after midnight on ``day``, which is not before ``first``.
        A closed day stands for the next business day."""
        start_us, length_us = self.span_us(self._number_from(day.toordinal()))
        return start_us + clock_us * length_us // CLOCK_DAY_US

    def closed_day_problem(self, day: datetime.date) -> str:
        """The message for a closed day that was given in place of a business day."""
        why = "on a weekend" if self.closed.is_weekend(day) else "a holiday"
        before = previous_business_day(day, self.closed)
        nearest = f"{before} and {next_business_day(day, self.closed)}"
        return f"{day} is {why}; expected a business day (the nearest are {nearest})"

    def _time_on_closed_day(self, moment: datetime.datetime) -> int:
        raise UnitError(self.closed_day_problem(moment.date()))

    def _number_from(self, ordinal: int) -> int:
        """The number of the first business day on or after a date, given as its ordinal."""
        return self._business_days_before(ordinal) - self._skipped

    def _ordinal_of(self, number: int) -> int:
        """The ordinal of a business day's date, which may be past the last possible date."""
        number = min(number, _MAX_DAYS)
        if number not in self._ordinals:
            first = self.first.toordinal()
            # Every week has a business day unless holidays take it, which bounds the search.
            later = range(first + 1, first + 7 * (number + len(self._holidays) + 1))
            self._ordinals[number] = first + bisect_right(later, number, key=self._number_from)
        return self._ordinals[number]

    def _business_days_before(self, ordinal: int) -> int:
        weeks, rest = divmod(ordinal - 1, 7)  # ordinal 1 is a Monday
        workdays = weeks * len(self._workdays) + bisect_left(self._workdays, rest)
        return workdays - bisect_left(self._holidays, ordinal)
