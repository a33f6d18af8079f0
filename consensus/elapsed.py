"""Measures elapsed time by a clock that may be set back."""

from __future__ import annotations


class Elapsed:
    """Monotonic time from a clock that may be set back: only forward steps are counted."""

    def __init__(self) -> None:
        self.now_us = 0
        """Elapsed time at the last reading; equals the clock unless that was ever set back."""
        self._reading_us = 0

    def peek(self, reading_us: int) -> int:
        """The elapsed time if the clock shows ``reading_us``, without recording that value."""
        return self.now_us + max(0, reading_us - self._reading_us)

    def at(self, reading_us: int) -> int:
        """Record that the clock shows ``reading_us``, and return the elapsed time."""
        if reading_us > self._reading_us:
            self.now_us += reading_us - self._reading_us
        self._reading_us = reading_us
        return self.now_us
