"""Reads the durations that tests pass to a simulated cluster, as in ``c.run_for("5s")``."""

from typing import Final

from chainsim.testing.errors import WrongUse
from scenarios.values.units import UnitError, parse_duration, show_duration

Duration = str | int
"""``"5s"``, ``"20ms"``, or whole microseconds."""


_SHORTEST_LIKELY_US: Final = 1000
"""A smaller integer was probably meant as seconds, and is refused. The values 0 and 1 are accepted,
because they are the usual ways to advance by the smallest possible step."""


def duration_us(duration: Duration) -> int:
    """Convert a duration to microseconds. Raises ``WrongUse``."""
    if isinstance(duration, int):
        if duration < 0:
            raise WrongUse(f"the duration {duration} is negative: time only moves forward")
        if 1 < duration < _SHORTEST_LIKELY_US:
            raise WrongUse(f'{duration} means microseconds: write "{duration}s" or "{duration}us"')
        return duration
    try:
        return parse_duration(str(duration))
    except UnitError as error:
        raise WrongUse(f"{error}, got {duration!r}") from None


def duration_text(duration: Duration) -> str:
    """Return a duration in the notation of scenario files, such as ``"20ms"``."""
    return show_duration(duration_us(duration))
