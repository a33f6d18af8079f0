"""The base class of workloads with a ``rate``, which decides when their transactions arrive.

An *arrival* is the start of one request, transfer or trade; subclasses say what it consists of.
Rates are stored per hour, and times in microseconds. Arrivals fall into *periods* in which the
market is open: its daily ``hours``, or the business days of ``weeks`` if days last a real 24 hours.
"""

from collections.abc import Iterable, Iterator
from typing import ClassVar, Final, Literal

from msgspec.structs import replace

from nodes.ledger.instruments.registry import LATEST_YEAR
from scenarios.calendar.opening_hours import OpeningHours, placed, total_us
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.errors import ScenarioError
from scenarios.values.units import HOUR_US, Rate, Time, show_rate
from scenarios.workload.base import Context, Workload

MAX_SUBMISSIONS: Final = 10_000_000
"""The limit per workload: the plan is kept in memory, at about 1 kB per submission."""


class Steady(Workload, frozen=True, kw_only=True):
    """A workload whose requests, transfers or trades arrive at a constant mean rate."""

    SKIPS: ClassVar[bool] = False
    """Whether the plan leaves out the arrivals for which no buyer has the cash."""

    rate: Rate
    """The rate at which requests, transfers or trades arrive. It must come to a whole number per
    hour, at least ``"1/h"``. For a few payments a day, use a script, or a workload for each day. A
    workload submits at most 10,000,000 transactions."""
    start: Time = 1_000_000
    """When the load begins. With ``calendar.hours``, the default is the first opening."""
    stop: Time
    """When the load ends. Left out: ``duration``."""
    arrivals: Literal["even", "random"] = "random"
    """``"random"`` sends at random times, as independent users do. ``"even"`` sends equally many
    transactions at equal intervals from ``start``; they can fall into step with the blocks, which
    biases latency."""
    within_hours: bool | None = None
    """Whether the load pauses outside ``calendar.hours``. Left out: false if both ``start`` and
    ``stop`` are given, otherwise true. The load always pauses on weekends and holidays. ``dvp`` and
    ``trades`` start only trades that can finish before the close."""

    @property
    def each(self) -> int:
        """The number of transactions that each request, transfer or trade consists of."""
        return 1

    @property
    def requests_per_hour(self) -> int:
        """The rate of the workload's transactions."""
        return self.rate * self.each

    @property
    def lasts_us(self) -> int:
        """The time that one transfer or trade takes, which must fit before the market closes."""
        return 0

    @property
    def last_step_us(self) -> int:
        """The time from an arrival to the last of its transactions."""
        return 0

    def periods(
        self, hours: OpeningHours | None, weeks: RealWeeks | None = None
    ) -> list[tuple[int, int]]:
        """The start and the end of each period in which the load runs."""
        return list(self.each_period(hours, weeks))

    def each_period(
        self, hours: OpeningHours | None, weeks: RealWeeks | None
    ) -> Iterator[tuple[int, int]]:
        """Yield the ``periods``, for a caller that doesn't need all of them."""
        open_times = hours if hours and self.within_hours else weeks
        if open_times is None:
            yield self.start, self.stop
            return
        # Each period ends early enough for its last trade to finish before the close.
        for from_us, until_us in open_times.periods(self.start, self.stop + self.lasts_us):
            if from_us < until_us - self.lasts_us:
                yield from_us, until_us - self.lasts_us

    def even_times(
        self, hours: OpeningHours | None = None, weeks: RealWeeks | None = None
    ) -> Iterator[int]:
        """Yield the times of evenly spaced arrivals."""
        periods = self.periods(hours, weeks)
        count = -(-total_us(periods) * self.rate // HOUR_US)  # rounded up
        # `placed` turns offsets that count only time within the periods into virtual times.
        return placed((index * HOUR_US // self.rate for index in range(count)), periods)

    def arrival_times(self, context: Context) -> Iterable[int]:
        """The times of the arrivals, in order.

        Random arrivals form a Poisson process with a given count, so they are independent and
        uniform. They use a separate random stream, so that senders and amounts don't depend on
        ``arrivals``.
        """
        even = self.even_times(context.hours, context.real_weeks)
        if self.arrivals != "random":
            return even
        stream = context.stream("arrivals")
        periods = self.periods(context.hours, context.real_weeks)
        length_us = total_us(periods)
        return placed(sorted(stream.below(length_us) for _ in even), periods)

    def steady_count(
        self, hours: OpeningHours | None = None, weeks: RealWeeks | None = None
    ) -> int:
        """The number of transactions that the workload plans, without generating them."""
        return self.each * self.rate * total_us(self.periods(hours, weeks)) // HOUR_US

    def period_problems(self, context: Context) -> Iterator[ScenarioError]:
        """Report a period that is empty, outlasts the run or plans too many submissions."""
        hours, clipped = context.hours, replace(self, stop=min(self.stop, context.duration_us))
        if context.real_weeks and context.real_weeks.date_at(clipped.stop).year > LATEST_YEAR:
            yield ScenarioError("stop", f"expected a time up to the year {LATEST_YEAR}")
            return
        if hours and self.within_hours and not clipped.periods(hours):
            room = " for all steps of a trade; lower step, or" if self.lasts_us else ";"
            message = f"calendar.hours leave no time from start to stop{room} change the times"
            yield ScenarioError("", message)
        elif self.start >= self.stop:
            yield ScenarioError("stop", "expected a time later than `start`")
        elif self.stop > context.duration_us:
            yield ScenarioError("stop", "this time is after the end of the run; raise duration")
        elif not self.periods(hours, context.real_weeks):
            yield ScenarioError("", "the market is closed from start to stop; change the times")
        if (count := clipped.steady_count(hours, context.real_weeks)) > MAX_SUBMISSIONS:
            planned = f"at {show_rate(self.rate)}, this workload would send {count:,} transactions"
            yield ScenarioError(
                "rate",
                f"{planned}, but the limit is {MAX_SUBMISSIONS:,}; "
                "lower `rate`, or set an earlier `stop`",
            )


def drain_us(block_interval_us: int) -> int:
    """The time after a load within which a network that keeps up answers all its requests: a
    minute, or four block intervals if that is longer."""
    return max(60_000_000, 4 * block_interval_us)
