"""Draws the value settled during a day as inline SVG, which needs no script or style sheet.

The chart has two rising lines: the run, and its *baseline* (the same run without faults). The gap
between them is the value that the faults *held up*. Amounts are in minor units, such as cents.

Horizontal positions are percentages, so the chart fits any width while its text keeps its size.
The legend is HTML, so a label of any length wraps instead of covering the lines.
"""

from decimal import Decimal
from typing import Final

from markupsafe import Markup

from chainsim.report.drawing.templates import environment
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.money.totals import Curve, Settlements
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.moments import Clock
from scenarios.values.units import MINUTE_US, SECOND_US

_TOP_PX: Final = 16
_BOTTOM_PX: Final = 130
_STEPS_US: Final = (
    *(seconds * SECOND_US for seconds in (1, 2, 5, 10, 15, 30)),
    *(minutes * MINUTE_US for minutes in (1, 2, 5, 15, 30, 60, 120, 180, 240, 360)),
)
_MAX_TICKS: Final = 5
"""The number of labels on an axis; more clock times would touch on a phone."""


def curve_figure(
    money: Settlements, asset: str, clock: Clock, label: str, *, cause: str = "the outage"
) -> Markup:
    """Returns a heading and the chart for ``asset``; empty if the run recorded no curve for it.
    ``label`` is plain text that names the run, and ``cause`` names its faults in the legend."""
    curve = money.curve(asset)
    if curve is None:
        return Markup()
    first, last = curve.points[0], curve.points[-1]
    highest = max(last.settled, last.baseline, 1)
    scale = wording.amount_scale(money, [highest], curve.asset)

    def x(at_us: int) -> float:
        return round(100 * (at_us - first.at_us) / (last.at_us - first.at_us), 2)

    def y(minor: int) -> float:
        return round(_BOTTOM_PX - (_BOTTOM_PX - _TOP_PX) * minor / highest, 1)

    # Mark the market's close. A close at midnight lies a microsecond after the day's last point.
    close = None
    if curve.close_us is not None and curve.close_us <= last.at_us + 1:
        close = x(curve.close_us)
    page = (
        environment()
        .get_template("curve.html")
        .render(
            scale=scale,
            date=clock.date(first.at_us),
            label=sanitise_text(label),
            cause=cause,
            held_up=_hold_up_label(money, curve),
            last=last,
            settled=[f"{x(point.at_us)},{y(point.settled)}" for point in curve.points],
            baseline=[f"{x(point.at_us)},{y(point.baseline)}" for point in curve.points],
            lower=[f"{x(at_us)},{y(min(values))}" for at_us, *values in curve.points],
            levels={f"{Decimal(minor) / scale.minor:,f}": y(minor) for minor in _levels(highest)},
            times={clock.time(at_us): x(at_us) for at_us in _time_ticks(first.at_us, last.at_us)},
            close=close,
            bottom=_BOTTOM_PX,
        )
    )
    return Markup(page)


def _hold_up_label(money: Settlements, curve: Curve) -> str:
    """Returns the label for the largest value that the faults kept waiting at one time."""
    hold_up = money.hold_up(curve.asset)
    if hold_up is None or not hold_up.value_held_up:
        return "nothing held up"
    words = (
        f"{format_rounded_amount(money, hold_up.value_held_up, curve.asset)} held up at the peak"
    )
    # Both lines start the day at zero, so their gap doesn't show what was already waiting.
    return f"{words}, counting earlier days" if curve.has_backlog else words


def _levels(highest: int) -> range:
    """Returns the ticks of the amount axis: round amounts from zero up to ``highest``."""
    power = 10 ** max(0, len(str(highest)) - 2)
    steps = (factor * power for factor in (1, 2, 5, 10, 20))
    return range(0, highest + 1, next(step for step in steps if highest // step < _MAX_TICKS))


def _time_ticks(from_us: int, to_us: int) -> range:
    """Returns the ticks of the time axis, at a round interval from the start of the curve."""
    fitting_us = (step_us for step_us in _STEPS_US if (to_us - from_us) // step_us < _MAX_TICKS)
    return range(from_us, to_us + 1, next(fitting_us, _STEPS_US[-1]))
