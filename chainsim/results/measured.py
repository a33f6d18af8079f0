"""The value of one figure of a run: its text, and its comparison with a bound."""

from __future__ import annotations

import operator
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from chainsim.text.quantities import per_second, ppm_percent, seconds
from scenarios.metrics import METRICS, Metric, Unit

OPERATORS: Final[dict[str, Callable[[int, int], bool]]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
FORMATS: Final[dict[Unit, Callable[[int], str]]] = {
    "count": "{:,}".format,
    "duration": seconds,
    "rate": per_second,
    "share": ppm_percent,
}
MORE_IS_BETTER: Final = (
    *("transactions_offered", "transactions_submitted", "transactions_final", "dvp_settled"),
    *("height", "receipts_proven", "balances_proven", "proven_height"),
)
"""The counts of work done. Rates and shares are better when higher too, except those of waits."""


def lower_is_worse(name: str) -> bool:
    """Whether a lower value of a figure is worse, as for throughput."""
    is_ratio = name in METRICS and METRICS[name].unit in ("rate", "share")
    return (is_ratio and "finality" not in name) or name in MORE_IS_BETTER


class Measured(NamedTuple):
    """A figure's value in its metric's unit: microseconds, per hour, or millionths."""

    name: str
    value: int
    at_least: bool = False
    """Whether the value is only a lower bound, because a wait was not over at the end."""
    at_most: int | None = None
    """An upper bound, if the value is a lower bound and the waits ended while the run settled."""

    @property
    def metric(self) -> Metric:
        return METRICS[self.name]

    def __str__(self) -> str:
        return self.shown("at least ")

    def shown(self, bound_prefix: str) -> str:
        """The value with its unit, after ``bound_prefix`` if it is only a lower bound."""
        return (bound_prefix if self.at_least else "") + FORMATS[self.metric.unit](self.value)

    def meets(self, sign: str, bound: int) -> bool:
        """Whether the figure certainly meets a bound, however long open requests still wait."""
        compare = OPERATORS[sign]
        if not self.at_least:
            return compare(self.value, bound)
        # An open wait is longer than it has been so far; a count or share may stay as it is.
        lowest = self.value + (self.metric.unit == "duration")
        if lowest >= bound and sign in (">", ">=", "!=") and compare(lowest, bound):
            return True
        high = self.at_most
        return (
            high is not None
            and sign in ("<", "<=", "!=")
            and compare(high, bound)
            and high <= bound
        )


def worth_showing(figures: Mapping[str, Measured]) -> list[Measured]:
    """Drops the figures that are unremarkable zeros, or that only repeat another figure."""
    return [
        it
        for it in figures.values()
        if (it.value or it.metric.shows_zero)
        and not (it.metric.repeats in figures and str(it) == str(figures[it.metric.repeats]))
    ]
