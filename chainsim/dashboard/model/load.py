"""Measures the load on a running network: the rates offered and served, and the backlog.

A request *arrives* when it is due, and *leaves* when it is final or given up. The *backlog* is the
number of requests in between. Their number alone can't show an overload, because it follows the
rate even in a network that keeps up. So this module also follows the *lag*: the age of the oldest
request after a departure, if requests left in the order of their arrival. Unlike the longest wait,
the lag hardly notices a single request that is stuck. A *spell* lasts from the time at which an
overload's backlog began to grow until the lag is nearly back.

The rules are those of the summary's ``backlog_spells``, which has hindsight and reads all requests.
Here, the handlers only append times, and a frame finds its figures by bisection.
"""

from array import array
from bisect import bisect_left, bisect_right
from typing import Final, NamedTuple

from chainsim.results.tables.requests.backlog_spells import (
    is_beyond_chance,
    is_mild,
    is_nearly_back,
    least_rise_us,
)
from chainsim.results.values.spans import NEVER_US
from scenarios.values.units import HOUR_US

MIN_WINDOW_US: Final = 2_000_000
WINDOW_BLOCKS: Final = 3
"""Rates are measured, and a backlog must have grown, over this time and this many block
intervals."""
JITTER_US: Final = 100_000
"""A lag that exceeds the calm one by no more than this has not begun to rise."""
REPLIES_US: Final = 200_000
"""The results of one block reach their clients within about this time."""
SHRINKING_RATIO: Final = 1.25
"""The served rate must exceed the offered one by this factor, because both fluctuate."""


class Load(NamedTuple):
    """The load at one moment."""

    offered_per_hour: int
    served_per_hour: int
    backlog: int
    growing_since_us: int | None
    """When the backlog began to grow; None unless it has grown throughout the window."""

    @property
    def is_shrinking(self) -> bool:
        """Whether there is a backlog, and clearly more requests are served than offered."""
        return self.backlog > 0 and self.served_per_hour > self.offered_per_hour * SHRINKING_RATIO


class LoadLog:
    """The times at which requests arrived, became final, and left for any reason."""

    def __init__(self) -> None:
        self.arrived_us: Final = array("q")
        self.final_us: Final = array("q")
        self.left_us: Final = array("q")
        self.given_up_us: Final = array("q")
        self.withdrawn_us: Final = array("q")
        """The arrivals of the steps that waited for earlier ones, and then were not needed, as
        after a refusal. They were part of the backlog, but never became requests."""
        self._calm_us = self._calm_lag_us = 0
        """The time and the lag of the last departure that showed no more than a mild rise."""
        self._rising_since_us = 0
        self.spells: Final[list[tuple[int, int]]] = []
        """The spells so far, as (from, until). One that still lasts ends at ``NEVER_US``."""
        self._lag_before_spell_us = 0

    @property
    def is_in_spell(self) -> bool:
        return bool(self.spells) and self.spells[-1][1] == NEVER_US

    def has_risen(self, interval_us: int) -> bool:
        """Whether the lag is high enough for a spell, under this block interval."""
        return self._lag_us(len(self.left_us)) - self._calm_lag_us > least_rise_us(interval_us)

    def begin_spell(self, from_us: int) -> None:
        self.spells.append((from_us, NEVER_US))
        self._lag_before_spell_us = self._calm_lag_us

    def end_spell_if_cleared(self, interval_us: int, *, excused: int, wait_us: int) -> None:
        """Ends the spell at the latest departure, if the lag is nearly back. Steps that are stuck
        for good keep the lag up, so it suffices if the longest present ``wait_us`` is as short."""
        lag_us = min(wait_us, self._lag_us(len(self.left_us), excused))
        if is_nearly_back(lag_us - self._lag_before_spell_us, least_rise_us(interval_us)):
            self.spells[-1] = self.spells[-1][0], self.left_us[-1]

    def leave(self, at_us: int) -> None:
        self.left_us.append(at_us)
        lag_us = self._lag_us(len(self.left_us))
        if is_mild(lag_us - self._calm_lag_us, at_us - self._calm_us):
            self._calm_us, self._calm_lag_us = at_us, lag_us
        if lag_us <= self._calm_lag_us + JITTER_US:
            self._rising_since_us = at_us

    def offered_before(self, at_us: int) -> int:
        """The number of requests that were due before a time, as the summary counts them."""
        return bisect_left(self.arrived_us, at_us) - bisect_left(self.withdrawn_us, at_us)

    def _lag_us(self, left: int, excused: int = 0) -> int:
        """The lag after this number of departures, without ``excused`` of the waiting requests."""
        if not 0 < left < len(self.arrived_us) - excused:
            return 0
        return max(0, self.left_us[left - 1] - self.arrived_us[left + excused])

    def _backlog(self, at_us: int) -> int:
        return bisect_right(self.arrived_us, at_us) - bisect_right(self.left_us, at_us)

    def load(self, now_us: int, interval_us: int, *, from_us: int, excused: int) -> Load:
        """The present load under this block interval. Growth doesn't count before ``from_us``, nor
        do ``excused`` of the waiting requests."""
        window_us = max(MIN_WINDOW_US, WINDOW_BLOCKS * interval_us)
        offered = len(self.arrived_us) - bisect_right(self.arrived_us, now_us - window_us)
        # After an idle time, the backlog can't have grown before the next request arrived.
        left = bisect_right(self.left_us, self._rising_since_us)
        since_us = max(self._rising_since_us, from_us, *self.arrived_us[left : left + 1])
        # While a block's results come in, the lag is too high. So an earlier moment must agree.
        is_growing = now_us - since_us >= window_us and all(
            self._grew(since_us, until_us, interval_us, excused)
            for until_us in (now_us, now_us - REPLIES_US)
        )
        return Load(
            offered * HOUR_US // window_us,
            self._served_per_hour(now_us, window_us),
            len(self.arrived_us) - len(self.left_us),
            since_us if is_growing else None,
        )

    def _served_per_hour(self, now_us: int, window_us: int) -> int:
        """Results come in blocks, so a window may hold one block more or less. If the network was
        busy throughout, the rate is therefore measured from one result to another."""
        before = bisect_right(self.final_us, now_us - window_us)
        count = len(self.final_us) - before
        if before and count:
            first_us, last_us = self.final_us[before - 1], self.final_us[-1]
            if self._backlog(first_us) and 2 * (last_us - first_us) > window_us:
                return count * HOUR_US // (last_us - first_us)
        return count * HOUR_US // window_us

    def _grew(self, since_us: int, until_us: int, interval_us: int, excused: int) -> bool:
        """Whether the backlog grew from ``since_us`` to the last departure before ``until_us``. A
        step to a higher level doesn't count, so it must also have grown in the second half of that
        time. Nor does a stall count, in whose first half nothing left."""
        before, left = bisect_right(self.left_us, since_us), bisect_right(self.left_us, until_us)
        if left == before:
            return False
        last_us = self.left_us[left - 1]
        halfway = bisect_left(self.left_us, (since_us + last_us) // 2)
        if halfway <= before:
            return False
        arrived = bisect_right(self.arrived_us, last_us) - excused
        if arrived - left <= self._backlog(self.left_us[halfway - 1]):
            return False
        # A request may wait for the block interval even without a queue.
        if last_us - self.arrived_us[left + excused] <= self._lag_us(halfway) + interval_us:
            return False
        arrivals = arrived - bisect_right(self.arrived_us, since_us)
        return is_beyond_chance(arrivals - (left - before), arrivals)
