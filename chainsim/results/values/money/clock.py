"""Business time: when each business day of a run begins and ends.

A day begins at the time for which the scenario plans its DAY_OPEN transaction, even if the ledger
executes that later. A stalled chain opens no new days, so by the ledger's own date nothing would
ever be late. A day that is not planned begins when the ledger opens it.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping
from datetime import date, datetime, time
from typing import Final, NamedTuple

from nodes.ledger.conventions.calendar import ONE_DAY, next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.transactions import DayOpen, decode_body
from scenarios.calendar.business_days import DayGrid
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.values.units import CLOCK_DAY_US
from scenarios.workload import Submission


def planned_openings(plan: Iterable[Submission]) -> list[tuple[int, date]]:
    """(time, date) of each DAY_OPEN in a plan, in order of time."""
    return sorted(
        (submission.at_us, body.date)
        for submission in plan
        if submission.type == "DAY_OPEN"
        and isinstance(body := decode_body(submission.operation), DayOpen)
    )


def starts_of(
    planned: Iterable[tuple[int, date]],
    opened: Mapping[date, int],
    first: date,
    closed: ClosedDays,
) -> dict[date, int]:
    """Map each business day to its start: the earlier of its planned and its actual opening."""
    starts, wanted = dict(opened), first
    # The ledger opens days only in their order, so any other planned opening is ignored.
    for at_us, day in planned:
        if day == wanted:
            starts[day] = min(at_us, starts.get(day, at_us))
            wanted = next_business_day(day, closed)
    return starts


class RealCalendar(NamedTuple):
    """The real dates of a deployment's times, in this machine's time zone."""

    origin_us: int
    """The run's time 0, in microseconds since 1970."""
    since: date
    """The first business day that ends at a real midnight; earlier ones are historical dates."""

    def moment(self, at_us: int) -> datetime:
        return datetime.fromtimestamp((self.origin_us + at_us) / 10**6).astimezone()

    def stamp(self, at_us: int | None) -> str | None:
        """The local date and time for tables, in ISO 8601."""
        return None if at_us is None else f"{self.moment(at_us):%Y-%m-%d %H:%M:%S.%f}"

    def end_of(self, day: date, closed: ClosedDays) -> int:
        """The midnight that ends ``day``, or else the next business day."""
        midnight = datetime.combine(payment_day(day, closed) + ONE_DAY, time())
        return round(midnight.timestamp()) * 10**6 - self.origin_us


class BusinessClock:
    """Converts between business dates and times of the run.

    All methods return regular closes, without any extension of the day.
    """

    def __init__(
        self,
        starts: Mapping[date, int],
        day_us: int,
        *,
        timed: bool = True,
        hours: OpeningHours | None = None,
        real_weeks: RealWeeks | None = None,
        extension_us: int = 0,
    ) -> None:
        """``starts`` has each day's opening time, and ``day_us`` is the length of a day.

        ``timed`` says that the days follow a plan, so that the last one ends after ``day_us``.
        ``real_weeks`` is the scenario's timetable if weekends and holidays take time.
        ``extension_us`` is the longest time for which a day may stay open after its close.
        """
        self.day_us: Final = day_us
        self.timed: Final = timed
        self.hours: Final = hours
        self.extension_us: Final = extension_us
        self._days: Final = sorted(starts)
        self._starts: Final = sorted(starts.values())
        self.days: Final = real_weeks or DayGrid(day_us, self._starts)

    def today(self, at_us: int) -> date | None:
        """The business date at a time; None before the first day."""
        begun = bisect_right(self._starts, at_us)
        return self._days[begun - 1] if begun else None

    def day_number(self, at_us: int) -> int:
        """The number, from 0, of the business day on which a settlement at ``at_us`` counts."""
        # Opening hours and real time divide a run into days even if the ledger opens none.
        if self.hours or self.day_us == CLOCK_DAY_US:
            return self.days.number_at(at_us)
        return bisect_right(self._starts, at_us) - 1

    def business_date(self, day: date) -> date:
        """The first day of the run on or after ``day``; ``day`` itself if it is outside the run."""
        place = bisect_left(self._days, day)
        return self._days[place] if 0 < place < len(self._days) else day

    def start_of(self, day: date) -> int | None:
        """When ``day``, or else the next business day, begins; None if the run doesn't tell."""
        place = bisect_left(self._days, day)
        return self._starts[place] if place < len(self._days) else None

    def has_day_at(self, at_us: int) -> bool:
        """Whether ``at_us`` falls within an opened business day, which gives it a value date."""
        return bool(self._starts) and at_us < self._starts[-1] + self.day_us

    @property
    def closes_at_midnight(self) -> bool:
        """Whether the planned days have 24 hours, and no opening hours."""
        return self.timed and self.hours is None and self.day_us == CLOCK_DAY_US

    def has_cut_off(self, at_us: int) -> bool:
        """Whether a payment requested at ``at_us`` has a deadline: a close or a day's end. Only a
        compressed day must have been opened for that."""
        return self.hours is not None or self.closes_at_midnight or self.has_day_at(at_us)

    def cut_off(self, at_us: int) -> int:
        """When a payment that is requested at a time is due: at the next close or, without opening
        hours, at the next end of a business day."""
        return self.hours.close_after(at_us) if self.hours else self.days.end_after(at_us)

    def end_of(self, day: date) -> int | None:
        """When ``day``, or else the next business day, ends or closes; None if that is unknown."""
        place = bisect_left(self._days, day)
        if place == len(self._days):
            return None
        if day < self._days[0]:
            return self._starts[0]
        if self.hours:
            return self.hours.close_after(self._starts[place])
        following_us = self._starts[place + 1 : place + 2]
        if not following_us and not self.timed:
            return None
        return min([self.days.end_after(self._starts[place]), *following_us])

    def end_of_day_at(self, at_us: int) -> int:
        """The end of the last business day that began by ``at_us``, or else of the first."""
        return self.days.end_of(self.days.number_at(at_us))
