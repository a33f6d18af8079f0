"""Paces virtual time against the real clock."""

import re
from decimal import Decimal
from typing import Final

SPEEDS: Final = (
    1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000,
)  # fmt: skip
"""Speed steps in virtual milliseconds per wall-clock second; the next step is unlimited (None)."""
NORMAL: Final = 1_000
AUTOMATIC: Final = 0
"""Stands for the default speed: ``AutoPace`` chooses it if days take 24 virtual hours, and
otherwise it is ``NORMAL``."""
MAX_LAG_NS: Final = 500_000_000
"""Wall-clock lag beyond which the simulation stops trying to catch up."""


class BadSpeed(Exception):
    """A speed can't be parsed; the message gives the expected form."""


def parse_speed(text: str) -> int | None:
    """Parses ``2``, ``0.1`` or ``10x`` into thousandths; None for ``max``. Raises ``BadSpeed``."""
    if text.strip().lower() == "max":
        return None
    number = re.fullmatch(r"x?([0-9]+|[0-9]*\.[0-9]{1,3})x?", text.strip().lower())
    speed = int(Decimal(number[1]) * 1_000) if number else 0
    if not 0 < speed <= 10**9:
        raise BadSpeed(f'expected a number of virtual seconds per second, or max; got "{text}"')
    return speed


def show_speed(speed: int | None) -> str:
    """Formats a speed as ``x1``, ``x0.05`` or ``max``."""
    if speed is None:
        return "max"
    whole, part = divmod(speed, 1_000)
    return f"x{whole}" + (f".{part:03d}".rstrip("0") if part else "")


class Pace:
    """Maps wall-clock time to the virtual time that the run should have reached."""

    def __init__(self, speed: int | None) -> None:
        self.speed = speed
        self._wall_ns = 0
        self._virtual_us = 0

    def start(self, now_ns: int, now_us: int) -> None:
        """Sets the wall-clock and virtual times from which playback speed is measured."""
        self._wall_ns, self._virtual_us = now_ns, now_us

    def target_us(self, now_ns: int) -> int | None:
        """The virtual time due at wall-clock time ``now_ns``; None at unlimited speed."""
        if self.speed is None:
            return None
        return self._virtual_us + (now_ns - self._wall_ns) * self.speed // 1_000_000

    def reached(self, now_ns: int, now_us: int) -> None:
        """Restarts pacing from ``now_us`` if playback lags by over half a second of wall time."""
        target_us = self.target_us(now_ns)
        if target_us is None or self.speed is None:
            return
        if (target_us - now_us) * 1_000_000 // self.speed > MAX_LAG_NS:
            self.start(now_ns, now_us)

    def step(self, direction: int) -> None:
        """Selects the next higher (1) or lower (-1) preset playback speed."""
        if self.speed is None:
            self.speed = SPEEDS[-1] if direction < 0 else None
        elif direction > 0:
            self.speed = next((speed for speed in SPEEDS if speed > self.speed), None)
        else:
            self.speed = next((s for s in reversed(SPEEDS) if s < self.speed), SPEEDS[0])
