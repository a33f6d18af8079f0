"""The value of one figure of a run: its text, and its comparison with a bound.

A *figure* is a named measurement, such as ``finality_p99``, and its *metric* declares its label and
unit. While requests are still open, a figure may be only a lower bound ("at least 3 s").
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from chainsim.support.text.quantities import format_ppm_percent, format_rate, seconds
from nodes.ledger.conventions.currencies import USD, Units, amount
from scenarios.tables.metrics import CAP_USED, ESCAPED, METRICS, OPERATORS, Metric, Unit

FORMATS: Final[dict[Unit, Callable[[int], str]]] = {
    "count": "{:,}".format,
    "duration": seconds,
    "rate": format_rate,
    "share": format_ppm_percent,
    "dollars": lambda cents: amount(cents, USD),
}
"""The format of each unit but money, which needs its asset."""


class Measured(NamedTuple):
    """A figure's value in its metric's unit: microseconds, per hour, millionths or minor units."""

    name: str
    value: int
    at_least: bool = False
    """Whether the value is only a lower bound, because a wait was not over at the end."""
    at_most: int | None = None
    """An upper bound on such a value. It is known if the simulation went on after the measured
    time, and all open waits ended then."""
    asset: str = ""
    """For a figure of money: the asset that it covers."""
    units: Units = Units()

    @property
    def metric(self) -> Metric:
        return METRICS[self.name]

    def __str__(self) -> str:
        return self.shown("at least ")

    def shown(self, bound_prefix: str) -> str:
        """The value with its unit, after ``bound_prefix`` if it is only a lower bound."""
        return (bound_prefix if self.at_least else "") + self.format(self.value) + self.basis

    @property
    def basis(self) -> str:
        """The words that must follow the value, so that it isn't taken for a market value."""
        return " at issue prices" if self.name == CAP_USED else ""

    def format(self, value: int) -> str:
        """Format any value in this figure's unit."""
        if self.metric.unit == "money":
            return self.units.text(value, self.asset)
        return FORMATS[self.metric.unit](self._before_rounding(value))

    @property
    def shown_hundredths(self) -> int:
        """A share as its text has it, in hundredths of a percent."""
        return self._before_rounding(self.value) // 100

    def _before_rounding(self, value: int) -> int:
        # Shares are rounded down to a hundredth of a percent, but pages round those of the cap up.
        return value + 99 if self.name == CAP_USED else value

    def meets(self, sign: str, bound: int) -> bool:
        """Whether "figure ``sign`` ``bound``", such as "<= 3 s", is certainly true. If the value is
        only a lower bound, it must be true of every value that the figure may really have."""
        compare = OPERATORS[sign]
        # The value that escaped an authority's order doesn't grow with open requests, so it is
        # compared as it stands.
        if not self.at_least or self.name == ESCAPED:
            return compare(self.value, bound)
        # A wait that is still open will last at least 1 us longer. A count or share may not grow.
        lowest = self.value + (self.metric.unit == "duration")
        if lowest >= bound and sign in (">", ">=", "!=") and compare(lowest, bound):
            return True
        # A lower bound alone can't prove that the figure is small enough; that needs ``at_most``.
        high = self.at_most
        return (
            high is not None
            and sign in ("<", "<=", "!=")
            and compare(high, bound)
            and high <= bound
        )


def worth_showing(figures: Mapping[str, Measured]) -> list[Measured]:
    """Drops the figures that are unremarkable zeros, or that only repeat another figure. Money is
    left to the sections on settlements, which cover every asset."""
    shown = []
    for figure in figures.values():
        metric = figure.metric
        is_repeat = metric.repeats in figures and str(figure) == str(figures[metric.repeats])
        # A wait that has only just begun gives "at least 0 s", which says nothing.
        shows_zero = metric.shows_zero and not (figure.at_least and metric.unit == "duration")
        if (figure.value or shows_zero) and not is_repeat and not metric.per_asset:
            shown.append(figure)
    return shown
