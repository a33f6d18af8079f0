"""The base class of workloads with a ``rate``, which decides when their transactions arrive."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, Literal

from scenarios.errors import ScenarioError
from scenarios.units import Rate, Time, show_rate
from scenarios.workload.base import HOUR_US, Context, Workload

MAX_SUBMISSIONS: Final = 10_000_000
"""The limit per workload: the plan is kept in memory, at about 1 kB per submission."""


class Steady(Workload, frozen=True, kw_only=True):
    """A workload whose requests, transfers or trades arrive at a constant mean rate."""

    rate: Rate
    """The rate at which requests, transfers or trades arrive."""
    start: Time = 1_000_000
    """When the load begins."""
    stop: Time
    """The time from which nothing more arrives."""
    arrivals: Literal["even", "random"] | None = None
    """How arrivals are spread: at equal intervals from ``start``, or the same number at random
    times, as in a Poisson process. Left out: even, with a warning if they can lock onto the block
    timer."""

    @property
    def each(self) -> int:
        """The number of submissions for each arrival."""
        return 1

    def even_times(self) -> Iterator[int]:
        """Yield the times of evenly spaced arrivals."""
        count = -((self.start - self.stop) * self.rate // HOUR_US)
        return (self.start + index * HOUR_US // self.rate for index in range(count))

    def arrival_times(self, context: Context) -> Iterable[int]:
        """The times of the arrivals, in order.

        Given their number, the arrivals of a Poisson process are independent and uniform over the
        period. They have their own stream, so senders and amounts don't depend on ``arrivals``.
        """
        if self.arrivals != "random":
            return self.even_times()
        stream = context.stream("arrivals")
        return sorted(stream.between(self.start, self.stop - 1) for _ in self.even_times())

    def steady_count(self) -> int:
        return self.each * self.rate * (self.stop - self.start) // HOUR_US

    def period_problems(self, duration_us: int) -> Iterator[ScenarioError]:
        """Report a period that is empty, outlasts the run or plans too many submissions."""
        if self.start >= self.stop:
            yield ScenarioError("stop", "wanted a time later than start")
        elif self.stop > duration_us:
            yield ScenarioError("stop", "later than the end of the run (duration)")
        count = self.each * self.rate * (min(self.stop, duration_us) - self.start) // HOUR_US
        if count > MAX_SUBMISSIONS:
            planned = f"{show_rate(self.rate)} until stop comes to {count:,} submissions"
            yield ScenarioError(
                "rate", f"{planned}, wanted at most {MAX_SUBMISSIONS:,}: lower it, or stop earlier"
            )
