"""The limit that guides a search for capacity, such as ``finality_p99 <= 1s``."""

import msgspec

from chainsim.studies.planning.variation import RunRow
from scenarios.loading.stage2_convert.limits import read_limit
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.tables.metric_text import parse_limit_value, show_figure_value
from scenarios.tables.metrics import METRICS


class Limit(msgspec.Struct, frozen=True):
    """A bound on a metric, which guides a search."""

    metric: str
    sign: str
    bound: int
    others: tuple[Limit, ...] = ()
    """Further limits that a run must meet too."""

    def __str__(self) -> str:
        own = f"{self.metric} {self.sign} {show_figure_value(self.metric, self.bound)}"
        return " and ".join((*map(str, self.others), own))

    @property
    def figures(self) -> tuple[str, ...]:
        """The names of the figures that this limit and the ``others`` bound."""
        return tuple(limit.metric for limit in (*self.others, self))

    @property
    def is_cumulative(self) -> bool:
        """Whether the limit bounds a running total, which any run exceeds if it is long enough."""
        is_count = METRICS[self.metric].unit == "count"
        return self.bound > 0 and (is_count or self.metric == "virtual_time")

    def first_missed(self, row: RunRow, *, is_lengthened: bool = False) -> Limit | None:
        """The limit that a run misses, or whose metric it lacks; None if there is none. Limits on
        running totals don't apply to a load that a search has lengthened."""
        for limit in (self, *self.others):
            figure = row.figure(limit.metric)
            is_met = figure is not None and figure.meets(limit.sign, limit.bound)
            if not (is_met or (is_lengthened and limit.is_cumulative)):
                return limit
        return None

    def holds(self, row: RunRow, *, is_lengthened: bool = False) -> bool:
        """Whether a run has no violation, fails no step or expectation, and misses no limit."""
        return (
            row.verdict == "holds" and self.first_missed(row, is_lengthened=is_lengthened) is None
        )


def parse_limit(text: str, *others: str) -> Limit:
    """Parses a limit such as ``finality_p99 <= 1s``, and any ``others`` that must hold with it.
    Raises ``ValueError``."""
    limit = ExpectMetric(**read_limit(text))
    metric, name = METRICS[limit.name], limit.name
    if metric.unit == "money":
        raise ValueError(f"{name} is an amount, which grows with the load; try mean_delay")
    bound = parse_limit_value(name, limit.value)
    if bound is None:
        raise ValueError(f'{name}: expected {metric.value}, got "{limit.value}"')
    return Limit(name, limit.op, bound, tuple(map(parse_limit, others)))
