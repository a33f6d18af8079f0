"""A market's opening hours (``calendar.hours``) as periods of the simulator's virtual time.

A simulated day may be *compressed* to less than 24 hours, and its opening hours shrink with it. If
a day takes 24 virtual minutes, ``09:00-15:00`` lasts from its 9th to its 15th minute. Times on the
*market's clock* are uncompressed, like 09:00; all others are virtual.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import count

import msgspec

from scenarios.calendar.business_days import DayGrid
from scenarios.calendar.real_weeks import StoredWeeks
from scenarios.values.units import CLOCK_DAY_US, parse_hours


class OpeningHours(msgspec.Struct, frozen=True, dict=True):
    """The period of each business day in which the market is open, up to but excluding the
    close."""

    text: str
    """The clock times, such as ``09:00-15:00``."""
    day_us: int
    """The virtual length of a business day."""
    day_starts_us: tuple[int, ...] = ()
    """The explicit start times of the first days. Later days follow every ``day_us``."""
    real_weeks: StoredWeeks | msgspec.UnsetType = msgspec.UNSET
    """The calendar of weekends and holidays, if they take virtual time instead of being skipped."""

    @property
    def clock_us(self) -> int:
        """The length of a day's opening hours in real time, even if days are compressed."""
        opens_us, closes_us = self._times_us
        return closes_us - opens_us

    def of_day(self, number: int) -> tuple[int, int]:
        """The opening and the close of the business day with this number, from 0."""
        start_us, length_us = self._day_grid.span_us(number)
        opens_us, closes_us = (start_us + us * length_us // CLOCK_DAY_US for us in self._times_us)
        return opens_us, closes_us

    def of_day_at(self, at_us: int) -> tuple[int, int]:
        """The opening and the close of the latest business day that has begun at ``at_us``."""
        return self.of_day(self._day_grid.number_at(at_us))

    def __contains__(self, at_us: int) -> bool:
        opens_us, closes_us = self.of_day_at(at_us)
        return opens_us <= at_us < closes_us

    def close_after(self, at_us: int) -> int:
        """The first time after ``at_us`` at which the market closes."""
        number = self._day_grid.number_at(at_us)
        _, close_us = self.of_day(number)
        return close_us if at_us < close_us else self.of_day(number + 1)[1]

    def extended(self, close_us: int, extension_us: int = CLOCK_DAY_US) -> int:
        """Return the virtual time of the close at ``close_us`` if the hours are extended by
        ``extension_us`` on the market's clock. They end at midnight at the latest."""
        # A close at midnight belongs to the day before, hence the - 1.
        start_us, length_us = self._day_grid.span_us(self._day_grid.number_at(close_us - 1))
        clock_us = min(self._times_us[1] + extension_us, CLOCK_DAY_US)
        return start_us + clock_us * length_us // CLOCK_DAY_US

    def extension_until(self, close_us: int, at_us: int) -> int:
        """The inverse of ``extended``: the shortest extension that lasts until ``at_us``."""
        start_us, length_us = self._day_grid.span_us(self._day_grid.number_at(close_us - 1))
        # The clock time of ``at_us``, rounded up so that the extension reaches it.
        clock_us = -((start_us - at_us) * CLOCK_DAY_US // length_us)
        return max(0, clock_us - self._times_us[1])

    def periods(self, from_us: int, until_us: int) -> Iterator[tuple[int, int]]:
        """Yield the start and the end of each open period between two times."""
        for opens_us, closes_us in map(self.of_day, count(self._day_grid.number_at(from_us))):
            if opens_us >= until_us:
                return
            if max(opens_us, from_us) < min(closes_us, until_us):
                yield max(opens_us, from_us), min(closes_us, until_us)

    def within(self, from_us: int, until_us: int) -> int:
        """The time for which the market is open between two times."""
        return self._day_grid.daily_total_us(self.periods, from_us, until_us)

    @cached_property
    def _times_us(self) -> tuple[int, int]:
        """The opening and the close on the market's clock, in microseconds since midnight."""
        return parse_hours(self.text)

    @cached_property
    def _day_grid(self) -> DayGrid:
        if self.real_weeks:
            return self.real_weeks.timetable(self.day_starts_us)
        return DayGrid(self.day_us, self.day_starts_us)


def total_us(periods: Iterable[tuple[int, int]]) -> int:
    """The total length of some periods."""
    return sum(until_us - from_us for from_us, until_us in periods)


def clipped_to(
    periods: Iterable[tuple[int, int]], from_us: int, until_us: int
) -> list[tuple[int, int]]:
    """The parts of some periods that lie between two times."""
    parts = ((max(start_us, from_us), min(end_us, until_us)) for start_us, end_us in periods)
    return [(start_us, end_us) for start_us, end_us in parts if start_us < end_us]


def placed(offsets_us: Iterable[int], periods: Iterable[tuple[int, int]]) -> Iterator[int]:
    """Convert ascending offsets, which count only time within ``periods``, to virtual times.
    With the periods (10, 20) and (50, 60), the offsets 3 and 12 become 13 and 52."""
    remaining, passed_us, until_us = iter(periods), 0, 0
    for offset_us in offsets_us:
        while offset_us >= passed_us:
            from_us, until_us = next(remaining)
            passed_us += until_us - from_us
        yield until_us - (passed_us - offset_us)
