"""Converts between virtual time and the dates and clock times of a scenario's business days.

Virtual time contains business days only. The planned opening of a day (DAY_OPEN) is 00:00 on its
date, and the time until the next opening stands for its 24 hours. The ledger's date follows as soon
as the opening is executed, so it lags while the chain is stalled.
"""

from __future__ import annotations

import datetime
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from typing import Final

from nodes.ledger.calendar import (
    is_business_day,
    next_business_day,
    previous_business_day,
)
from nodes.ledger.closed_days import ClosedDays
from scenarios.units import PPM, UnitError

CLOCK_DAY_US: Final = 86_400 * PPM
_TICK: Final = datetime.timedelta(microseconds=1)
_LAST_DAY: Final = datetime.date(9998, 12, 31)
"""Later dates are out of range, so that a search for the next business day can't overflow."""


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
        """The number, from 0, of the business day that contains a virtual time."""
        listed = max(1, bisect_right(self.openings_us, at_us)) - 1
        return listed + max(0, at_us - self.openings_us[-1]) // self.day_us

    def span_us(self, number: int) -> tuple[int, int]:
        """The start and the length of the business day with this number."""
        openings = self.openings_us
        if number + 1 < len(openings):
            return openings[number], max(1, openings[number + 1] - openings[number])
        return openings[-1] + (number + 1 - len(openings)) * self.day_us, self.day_us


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
        self._workdays: Final = [it for it in range(7) if it not in self.closed.weekend]
        self._skipped: Final = self._business_days_before(first.toordinal())
        self._dates: Final[dict[int, datetime.date]] = {}

    def date_at(self, at_us: int) -> datetime.date:
        """The business date at a virtual time; ``first`` before the first opening."""
        number = self.number_at(at_us)
        if number not in self._dates:
            ordinals = range(self.first.toordinal() + 1, _LAST_DAY.toordinal())
            passed = bisect_right(ordinals, self._skipped + number, key=self._business_days_before)
            self._dates[number] = self.first + datetime.timedelta(days=passed)
        return self._dates[number]

    def moment_at(self, at_us: int) -> datetime.datetime:
        """The naive local date and time at a virtual time; 00:00 before the first opening.

        A microsecond of a compressed day spans many on the clock. A whole second is preferred among
        them, so that ``moment_at(time_of(moment))`` gives 10:15:00 again, and not 10:14:59.997.
        """
        start_us, length_us = self.span_us(self.number_at(at_us))
        passed_us = max(0, at_us - start_us)
        low, high = (-(-us * CLOCK_DAY_US // length_us) for us in (passed_us, passed_us + 1))
        second = -(-low // PPM) * PPM
        clock_us = second if second < high else min(low, high - 1)
        return datetime.datetime.combine(self.date_at(at_us), datetime.time()) + clock_us * _TICK

    def time_of(self, moment: datetime.datetime) -> int:
        """The virtual time of a naive local date and time, rounded down. Raises ``UnitError``, with
        a remedy, if it is before the first day or on a closed day."""
        day = moment.date()
        if day < self.first:
            remedy = "expected a later date or an earlier calendar.start"
            raise UnitError(f"the date is before the run's first day, {self.first}; {remedy}")
        if day > _LAST_DAY:
            raise UnitError(f"expected a date up to {_LAST_DAY}")
        if not is_business_day(day, self.closed):
            why = "on a weekend" if self.closed.is_weekend(day) else "a holiday"
            before = previous_business_day(day, self.closed)
            nearest = f"{before} and {next_business_day(day, self.closed)}"
            raise UnitError(f"{day} is {why}; expected a business day (the nearest are {nearest})")
        midnight = datetime.datetime.combine(day, datetime.time())
        return self.time_on(day, (moment - midnight) // _TICK)

    def time_on(self, day: datetime.date, clock_us: int = 0) -> int:
        """The virtual time ``clock_us`` after midnight on ``day``, which is not before ``first``.
        A closed day stands for the next business day."""
        number = self._business_days_before(day.toordinal()) - self._skipped
        start_us, length_us = self.span_us(number)
        return start_us + clock_us * length_us // CLOCK_DAY_US

    def _business_days_before(self, ordinal: int) -> int:
        weeks, rest = divmod(ordinal - 1, 7)  # ordinal 1 is a Monday
        workdays = weeks * len(self._workdays) + bisect_left(self._workdays, rest)
        return workdays - bisect_left(self._holidays, ordinal)
