"""A node's local clock: its reading, and how long its timers run.

Most clocks are right, and such a host has no ``Clock`` at all. Faults make a clock wrong by steps
(``skew``, ``jump``) or by its rate (``drift``).
"""

from __future__ import annotations

from typing import Final

import msgspec

from nodes.touched import READINGS, Touched
from scenarios.rng import PPM

SLOWEST_PPM: Final = PPM // 1000
"""The slowest rate of a clock, so that its timers expire at some time, however many faults slow it
down."""


class Pace(msgspec.Struct, frozen=True):
    """From ``since_us`` on, a clock advances by ``rate_ppm`` millionths of the time that passes."""

    since_us: int
    rate_ppm: int


class Clock:
    """Converts virtual time into a node's readings, and its delays into virtual ones."""

    def __init__(
        self,
        ahead_us: int = 0,
        paces: tuple[Pace, ...] = (),
        because: tuple[Touched, ...] = (),
    ) -> None:
        """``ahead_us``: the error without that of the paces, which is added. ``because``: the
        faults that cause the error."""
        self._ahead_us: Final = ahead_us
        self._paces: Final = paces
        self._because: Final = because
        drift_ppm = sum(pace.rate_ppm - PPM for pace in paces)
        self.rate_ppm: Final = max(SLOWEST_PPM, PPM + drift_ppm)
        """Local time that passes in a second, in microseconds."""

    def peek(self, now_us: int) -> int:
        """The local reading at virtual time ``now_us``; before the epoch it is negative."""
        reading_us = now_us + self._ahead_us
        for pace in self._paces:
            reading_us += (now_us - pace.since_us) * (pace.rate_ppm - PPM) // PPM
        return reading_us

    def read(self, now_us: int) -> int:
        """Like ``peek``, but a wrong reading counts as an effect of the clock's faults."""
        reading_us = self.peek(now_us)
        if reading_us != now_us:
            for touched in self._because:
                touched.add(READINGS)
        return reading_us

    def delay(self, local_us: int) -> int:
        """How long ``local_us`` of local time takes in virtual time."""
        return -(-local_us * PPM // self.rate_ppm)

    def elapses(self, virtual_us: int) -> int:
        """How much local time passes in ``virtual_us``."""
        return virtual_us * self.rate_ppm // PPM


RIGHT: Final = Clock()
"""Shows virtual time."""
