"""Measures elapsed time by a clock that may be set back."""


class Elapsed:
    """Monotonic time from a clock that may be set back: only forward steps are counted."""

    def __init__(self) -> None:
        self.reading_us = 0
        """The last reading of the clock. Assigning a later one is the same as calling ``at``."""
        self._set_back_us = 0
        """The sum of all backward steps of the clock."""

    def peek(self, reading_us: int) -> int:
        """The elapsed time if the clock shows ``reading_us``, without recording that value."""
        return max(reading_us, self.reading_us) + self._set_back_us

    def at(self, reading_us: int) -> int:
        """Record that the clock shows ``reading_us``, and return the elapsed time."""
        if reading_us < self.reading_us:
            self._set_back_us += self.reading_us - reading_us
        self.reading_us = reading_us
        return reading_us + self._set_back_us
