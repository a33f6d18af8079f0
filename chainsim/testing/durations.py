"""Reads the durations that tests pass to the kit."""

from __future__ import annotations

from chainsim.testing.errors import WrongUse
from scenarios.units import UnitError, parse_duration, show_duration

Duration = str | int
"""``"5s"``, ``"20ms"``, or whole microseconds."""


def duration_us(duration: Duration) -> int:
    """Convert a duration to microseconds. Raises ``WrongUse``."""
    if isinstance(duration, int):
        return duration
    try:
        return parse_duration(str(duration))
    except UnitError as error:
        raise WrongUse(f"{error}, got {duration!r}") from None


def duration_text(duration: Duration) -> str:
    return show_duration(duration_us(duration))
