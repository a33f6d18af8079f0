"""The longest wait for a result that counts as normal, at each time of a run.

It follows from the block interval and the time-out, which a running chain can change. A wait is
judged by the settings of its time, and one that spans a change by the laxer ones.
"""

from bisect import bisect_right
from typing import Final


class NormalWait:
    """A limit that begins at ``first_us``, and changes with the consensus settings."""

    def __init__(self, first_us: int = 0) -> None:
        self._changes_us: Final[list[int]] = []
        self._limits_us: Final = [first_us]

    def change(self, at_us: int, limit_us: int) -> None:
        """Set the limit from ``at_us`` on. Calls come in the order of time."""
        self._changes_us.append(at_us)
        self._limits_us.append(limit_us)

    @property
    def longest_us(self) -> int:
        """The highest limit so far, for rules that need one value for the whole run."""
        return max(self._limits_us)

    def at(self, at_us: int) -> int:
        return self._limits_us[bisect_right(self._changes_us, at_us)]

    def during(self, from_us: int, until_us: int) -> int:
        """The limit for a wait in this interval: the highest one, if it spans a change."""
        if not self._changes_us:
            return self._limits_us[0]
        first = bisect_right(self._changes_us, from_us)
        last = bisect_right(self._changes_us, until_us)
        return max(self._limits_us[first : max(first, last) + 1])

    def is_exceeded(self, from_us: int, until_us: int) -> bool:
        """Whether a wait from ``from_us`` to ``until_us`` is longer than normal."""
        return until_us - from_us > self.during(from_us, until_us)
