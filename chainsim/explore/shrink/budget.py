"""Limits the work of shrinking, which reruns ever smaller versions of a failing scenario.

The main limit counts simulated events, so that the result doesn't depend on the machine's speed.
"""

from math import inf
from typing import Final

from chainsim.support import wall_clock

MAX_EVENTS: Final = 1_000_000
"""Default limit on the events of all runs for one failure. They take a core one to two minutes."""
SETUP_EVENTS: Final = 50
"""The cost of validating and building a candidate, counted as this many events."""


class ShrinkBudget:
    """The events and the real time, from now on, that shrinking one failure may take."""

    def __init__(self, limit_s: float = inf, max_events: float = MAX_EVENTS) -> None:
        self._start_ns: Final = wall_clock.now_ns()
        self._limit_s: Final = limit_s
        self._max_events: Final = max_events
        self._events = 0

    def count_run(self, events: int) -> None:
        self._events += SETUP_EVENTS + events

    @property
    def elapsed_s(self) -> float:
        return wall_clock.seconds_since(self._start_ns)

    @property
    def left_s(self) -> float:
        """The seconds of real time that the next run may take; 0 once the events are spent."""
        return self._limit_s - self.elapsed_s if self._events < self._max_events else 0

    @property
    def used(self) -> float:
        """The share of the nearer limit that is spent, from 0 to 1."""
        if self.left_s <= 0:
            return 1
        return max(self._events / self._max_events, self.elapsed_s / self._limit_s)
