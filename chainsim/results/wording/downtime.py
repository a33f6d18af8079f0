"""Formats the expected downtime of a validator set, and its causes.

The command ``chainsim seats``, which assesses a validator set, and the expectation
``max_downtime_per_year`` use this.
"""

from typing import Final

from chainsim.results.figures.downtime.yearly import Contributor
from chainsim.support.text.quantities import plural

NO_LEADER: Final = "all validators that may lead"
"""The cause of the downtime in which a quorum is up."""


def cause(contributor: Contributor) -> str:
    """Describe one cause of downtime: ``city dubai + any 1 other validator``."""
    parts = [f"city {city}" for city in contributor.cities]
    parts += [f"owner {owner}" for owner in contributor.owners]
    if contributor.validators:
        count = plural(contributor.validators, "other validator" if parts else "validator")
        likeliest = ", ".join(contributor.least_reliable)
        parts.append(f"any {count}" + (f" (most often {likeliest})" if likeliest else ""))
    return " + ".join(parts)


def number(value: float) -> str:
    """Format a number with three significant digits, or with all digits before the point."""
    # From 999.5 on, three significant digits would be printed as 1e+03.
    return f"{value:,.0f}" if value >= 999.5 else f"{value:.3g}"


def length(hours: float) -> str:
    """A time to three significant digits, in days, hours, minutes or seconds."""
    if hours >= 240:
        return f"{number(hours / 24)} d"
    if hours >= 1:
        return f"{number(hours)} h"
    return f"{number(hours * 60)} min" if hours >= 1 / 60 else f"{number(hours * 3600)} s"
