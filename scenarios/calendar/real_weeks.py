"""The timetable in which weekends and holidays (*closed days*) take virtual time too.

A timetable maps the simulator's time to business days, which are numbered from 0. Normally each
business day directly follows the last. Here closed days lie between them, so a timer or a repair
that begins on Friday evening may end on Saturday. This applies to scenarios with
``calendar.day = "24h"``, unless they set ``calendar.skip_closed_days``.

``openings_us`` has the times at which the scenario opens its first days; later days follow the
calendar. An *ordinal* is a date's ``toordinal()``.
"""

import datetime
from collections.abc import Iterator

import msgspec

from nodes.ledger.conventions.closed_days import ClosedDays, Weekend
from scenarios.calendar.business_days import LAST_DAY, TICK, Timetable
from scenarios.values.units import CLOCK_DAY_US


class RealWeeks(Timetable):
    """A timetable in which each closed day takes 24 hours.

    If a script opens the next business day sooner than that, the closed days are cut short.
    """

    def number_at(self, at_us: int) -> int:
        """The number of the business day at ``at_us``; on a closed day, that of the last one."""
        if at_us < self.openings_us[-1]:
            return super().number_at(at_us)
        passed = (at_us - self.openings_us[-1]) // CLOCK_DAY_US
        # Find the first business day after the date of ``at_us``, and go back by one.
        return self._number_from(self._ordinal_of(len(self.openings_us) - 1) + passed + 1) - 1

    def span_us(self, number: int) -> tuple[int, int]:
        """The start and the length of a business day, without the closed days that follow it."""
        last = len(self.openings_us) - 1
        if number >= last:
            passed = self._ordinal_of(number) - self._ordinal_of(last)
            return self.openings_us[-1] + passed * CLOCK_DAY_US, CLOCK_DAY_US
        start_us, gap_us = super().span_us(number)
        closed_us = (self._ordinal_of(number + 1) - self._ordinal_of(number) - 1) * CLOCK_DAY_US
        return start_us, min(gap_us, max(CLOCK_DAY_US, gap_us - closed_us))

    def __contains__(self, at_us: int) -> bool:
        """Whether ``at_us`` lies in a business day."""
        return at_us < self.end_of(self.number_at(at_us))

    def periods(self, from_us: int, until_us: int) -> Iterator[tuple[int, int]]:
        """Yield the start and the end of each run of business days between two times."""
        while (from_us := self._next_open_us(from_us)) < until_us:
            close_us = from_us
            while close_us < until_us and close_us in self:
                close_us = self.end_after(close_us)
            yield from_us, min(close_us, until_us)
            from_us = close_us

    def within(self, from_us: int, until_us: int) -> int:
        """The total business time between two times."""
        return self.daily_total_us(self.periods, from_us, until_us)

    def day_at(self, at_us: int) -> tuple[datetime.date, int, int]:
        """The date, start and length of the calendar day at ``at_us``, even if it is closed."""
        number = self.number_at(at_us)
        if at_us < (end_us := self.end_of(number)):
            return super().day_at(at_us)
        passed = (at_us - end_us) // CLOCK_DAY_US
        ordinal = min(self._ordinal_of(number) + 1 + passed, LAST_DAY.toordinal())
        start_us = end_us + passed * CLOCK_DAY_US
        length_us = min(CLOCK_DAY_US, self.span_us(number + 1)[0] - start_us)
        return datetime.date.fromordinal(ordinal), start_us, length_us

    def _next_open_us(self, at_us: int) -> int:
        """The first time from ``at_us`` on that belongs to a business day."""
        return at_us if at_us in self else self.span_us(self.number_at(at_us) + 1)[0]

    def _time_on_closed_day(self, moment: datetime.datetime) -> int:
        """Converts a date and time on a closed day to the simulator's time."""
        following = self._number_from(moment.toordinal())
        closed_since = datetime.datetime.fromordinal(self._ordinal_of(following - 1) + 1)
        at_us = self.end_of(following - 1) + (moment - closed_since) // TICK
        return min(at_us, self.span_us(following)[0])


class StoredWeeks(msgspec.Struct, frozen=True):
    """The dates of a ``RealWeeks``, in the form that a run's summary stores."""

    first: datetime.date
    holidays: tuple[datetime.date, ...]
    weekend: Weekend

    def timetable(self, openings_us: tuple[int, ...]) -> RealWeeks:
        closed = ClosedDays(frozenset(self.holidays), self.weekend)
        return RealWeeks(self.first, closed, CLOCK_DAY_US, openings_us)
