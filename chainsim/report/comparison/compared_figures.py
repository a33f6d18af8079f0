"""Words the change of a number from the first of two compared runs to the second."""

from collections.abc import Callable, Sequence
from typing import Final

from chainsim.results.values.measured import FORMATS, Measured

MAX_FACTOR: Final = 1000
"""Beyond this factor, one number is nearly nothing beside the other, so their ratio is left out."""


def figure_change(figures: Sequence[Measured | None]) -> str:
    """The change of a figure; empty unless there are two runs, and both know it exactly."""
    if len(figures) != 2:
        return ""
    first, second = figures
    if first is None or second is None or first.at_least or second.at_least:
        return ""
    if first.metric.unit != "share":
        return number_change((first.value, second.value), FORMATS[first.metric.unit])
    # A percentage of a percentage would confuse. The step is that between the shown values, so
    # that a reader who subtracts them gets the same.
    step = second.shown_hundredths - first.shown_hundredths
    return f"{step / 100:+.2f} points" if step else ""


def number_change(values: Sequence[int | None], show: Callable[[int], str]) -> str:
    """The step between two numbers, such as "+5 (+2.5 %)"; empty for any other ``values``."""
    if len(values) != 2:
        return ""
    first, second = values
    if first is None or second is None or first == second:
        return ""
    step = ("+" if second > first else "-") + show(abs(second - first))
    ratio = _ratio(first, second)
    return f"{step} ({ratio})" if ratio else step


def _ratio(first: int, second: int) -> str:
    """The relative change, as a percentage or a factor; empty if it would tell nothing."""
    if max(first, second) > MAX_FACTOR * min(first, second):
        return ""
    if second >= 2 * first:
        return f"{second / first:.1f} times"
    percent = round(100 * (second - first) / first, 1)
    return f"{percent:+.1f} %" if percent else ""
