"""Plain-language phrases for faults and figures, for non-technical readers."""

from typing import Final

from chainsim.results.values.summary import RunSummary
from chainsim.results.values.window import describe_window
from scenarios.tables.metrics import METRICS

ASSUMED: Final = {
    "simulated": "The speeds of machines and connections are assumptions, and other random delays "
    "may give another result.",
    "processes": "The times are those of the machines and connections that were used, and another "
    "run may come out differently.",
}
"""The caveat on a report's timings, for a simulation and for a run of real processes."""

IN_HOURS: Final = {
    "uptime_ppm": "of the opening hours, the network was in service",
    "time_down": "of the opening hours were without service",
    "time_slow": "of the opening hours had slow service",
}
"""Descriptions that replace a figure's usual one if it counts only a market's opening hours."""


def plain(summary: RunSummary, name: str) -> str:
    """Returns the plain description of the figure ``name``, to be shown after its value."""
    note = summary.service_note(name)
    # A run that was made longer than its scenario says must name the period of its uptime.
    if name == "uptime_ppm" and summary.service.lengthened_from_us:
        return f"was the uptime in {describe_window(summary.service)}{note}"
    in_hours = IN_HOURS.get(name) if summary.service.hours else None
    return (in_hours or METRICS[name].plain) + note


def longest_wait(summary: RunSummary) -> str:
    """Describes the longest wait of a user, or for older summaries the slowest answer."""
    figures = summary.measured
    if "longest_wait" in figures:
        return f"the longest that a user waited was {figures['longest_wait']}"
    if "finality_max" in figures:
        return f"the longest time to a final answer was {figures['finality_max']}"
    return "no waiting time was recorded"
