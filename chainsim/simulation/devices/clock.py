"""A node's local clock: the time that it shows, and how long its timers run.

*Virtual time* is the simulator's true time. Clock faults make a node's local time differ from it,
by an offset (``skew``, ``jump``) or by a rate (``drift``). A node without such faults needs no
``Clock``. If a clock jumps back, its node treats the negative elapsed time as zero.
"""

from typing import Final

import msgspec

from nodes.touched import READINGS, Touched
from scenarios.support.rng import PPM

SLOWEST_PPM: Final = PPM // 1000
"""The minimum clock rate, so that timers expire however many faults slow the clock."""


class Pace(msgspec.Struct, frozen=True):
    """One drift fault: from ``since_us`` on, the clock runs at ``rate_ppm`` millionths of the true
    speed."""

    since_us: int
    rate_ppm: int


class Clock:
    """Converts virtual time to a node's local time, and local durations to virtual ones."""

    def __init__(
        self,
        ahead_us: int = 0,
        paces: tuple[Pace, ...] = (),
        because: tuple[Touched, ...] = (),
    ) -> None:
        """``ahead_us`` is a fixed offset, and ``paces`` are the drift faults. ``because`` has one
        counter for each clock fault. ``read`` counts every wrong reading there, so that the run's
        summary can tell whether the fault had any effect."""
        self._ahead_us: Final = ahead_us
        self._paces: Final = paces
        self._because: Final = because
        drift_ppm = sum(pace.rate_ppm - PPM for pace in paces)
        self.rate_ppm: Final = max(SLOWEST_PPM, PPM + drift_ppm)
        """The clock's speed in parts per million of the true speed; 1,000,000 is exact."""
        self.read_at_us = 0
        """The virtual time at which ``read`` was last called."""

    def peek(self, now_us: int) -> int:
        """Return the local time at virtual time ``now_us``, without counting it as a reading. It
        can be negative."""
        reading_us = now_us + self._ahead_us
        for pace in self._paces:
            reading_us += (now_us - pace.since_us) * (pace.rate_ppm - PPM) // PPM
        return reading_us

    def read(self, now_us: int) -> int:
        """Return the local time; if it is wrong, count that as an effect of the clock faults."""
        self.read_at_us, reading_us = now_us, self.peek(now_us)
        if reading_us != now_us:
            for touched in self._because:
                touched.add(READINGS)
        return reading_us

    def delay(self, local_us: int) -> int:
        """Convert a local duration to virtual time, rounding up."""
        return -(-local_us * PPM // self.rate_ppm)

    def elapses(self, virtual_us: int) -> int:
        """Convert a virtual duration to local time, rounding down."""
        return virtual_us * self.rate_ppm // PPM


RIGHT: Final = Clock()
"""An exact clock, which shows virtual time."""
