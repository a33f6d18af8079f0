"""Adds up the value that was due and that has settled during a day, for the dashboard's chart.

An *item* is a payment, a trade or a similar settlement. The day is divided into equal intervals,
which are numbered from the start of the run.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from itertools import accumulate
from typing import Final, NamedTuple

from chainsim.dashboard.model.market.items import Item
from scenarios.values.units import SECOND_US

INTERVALS: Final = 288
"""The intervals of a day; each takes five minutes of a real one."""


class Day(NamedTuple):
    """The running totals of one day's settlements in one currency, for each interval so far."""

    start_us: int
    interval_us: int
    due: list[int]
    settled: list[int]

    def at(self, at_us: int) -> tuple[int, int]:
        """The value that was (due, settled) by the end of the interval that contains a time."""
        interval = min(max(0, at_us - self.start_us) // self.interval_us, len(self.due) - 1)
        return self.due[interval], self.settled[interval]


class Days:
    """Collects the value of items in one currency. Each counts on the day it was planned for."""

    def __init__(self, day_us: int, currency: str, *, is_short: bool) -> None:
        """A run that ``is_short`` is followed second by second."""
        self._intervals: Final = day_us // SECOND_US if is_short else INTERVALS
        self.interval_us: Final = -(-day_us // self._intervals)  # rounded up
        self._currency: Final = currency
        self._due: Final[dict[int, Counter[int]]] = defaultdict(Counter)
        """Day -> interval -> the value that became due in it. ``_settled`` has the same form."""
        self._settled: Final[dict[int, Counter[int]]] = defaultdict(Counter)

    def add(self, items: Iterable[Item], sign: int = 1) -> None:
        """Counts items that are due or have ended; a ``sign`` of -1 takes them out again."""
        for item in items:
            if item.asset != self._currency or item.rows[0].kind == "refund":
                continue
            row, value = item.rows[0], sign * item.value.value
            # An item counts as due at the earliest of these times.
            times_us = (item.planned_us, item.ended_us, row.due.at_us)
            interval = min(us for us in times_us if us is not None) // self.interval_us
            day = interval // self._intervals
            self._due[day][interval] += value
            if row.settled_us is not None:
                self._settled[day][row.settled_us // self.interval_us] += value

    def clear(self) -> None:
        self._due.clear()
        self._settled.clear()

    def today(self, now_us: int, provisional: list[Item]) -> Day:
        """The present day, including some items that may still change."""
        last = now_us // self.interval_us
        day = last // self._intervals
        intervals = range(day * self._intervals, last + 1)
        # The provisional items count only for this result, and are taken out again below.
        self.add(provisional)
        due, settled = (
            list(accumulate(values.get(interval, 0) for interval in intervals))
            for values in (self._due[day], self._settled[day])
        )
        self.add(provisional, -1)
        return Day(intervals[0] * self.interval_us, self.interval_us, due, settled)
