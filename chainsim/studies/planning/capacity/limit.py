"""The limit that guides a search for capacity, such as ``finality_p99 <= 1s``."""

import msgspec

from chainsim.checks.contract_figure import ContractFigure
from chainsim.studies.planning.variation import RunRow
from scenarios.loading.converting.limits import read_limit
from scenarios.loading.cross_field_rules.expect import limit_problems
from scenarios.market.genesis import cheap_genesis
from scenarios.plan.context import planned_names
from scenarios.schema import Scenario
from scenarios.tables.contract_bound import ContractBound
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
        own = f"{self.metric} {self.sign} {self.bound_text}"
        return " and ".join((*map(str, self.others), own))

    @property
    def bound_text(self) -> str:
        return show_figure_value(self.metric, self.bound)

    def is_met(self, row: RunRow) -> bool:
        """Whether a run meets this limit, whatever the ``others`` say."""
        figure = row.figure(self.metric)
        return figure is not None and figure.meets(self.sign, self.bound)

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
            if not (limit.is_met(row) or (is_lengthened and limit.is_cumulative)):
                return limit
        return None

    def holds(self, row: RunRow, *, is_lengthened: bool = False) -> bool:
        """Whether a run has no violation, fails no step or expectation, and misses no limit."""
        return row.passes and self.first_missed(row, is_lengthened=is_lengthened) is None


class ContractLimit(Limit, frozen=True, kw_only=True):
    """A limit on a contract's figure. It has ``readings`` in place of the integer ``bound``."""

    written: str
    readings: ContractBound

    @property
    def bound_text(self) -> str:
        return self.written

    @property
    def is_cumulative(self) -> bool:
        """Any figure of a contract may be a running total."""
        return any(self.readings.amounts)

    def is_met(self, row: RunRow) -> bool:
        return self.compare(row)[0]

    def compare(self, row: RunRow) -> tuple[bool, str]:
        """Whether a run meets this limit, and what was measured, in words."""
        figure = row.contract_figures.get(self.metric, ContractFigure())
        return figure.compare(self.sign, self.readings)


def parse_limit(text: str, *others: str, scenario: Scenario | None = None) -> Limit:
    """Parses a limit such as ``finality_p99 <= 1s``, and any ``others`` that must hold with it. One
    on a contract's figure needs the ``scenario``. Raises ``ValueError``."""
    limit = ExpectMetric(**read_limit(text))
    further = tuple(parse_limit(other, scenario=scenario) for other in others)
    if limit.is_of_contract:
        assert scenario is not None
        return _contract_limit(limit, further, scenario)
    metric, name = METRICS[limit.name], limit.name
    if metric.unit == "money":
        raise ValueError(f"{name} is an amount, which grows with the load; try mean_delay")
    bound = parse_limit_value(name, limit.value)
    if bound is None:
        raise ValueError(f'{name}: expected {metric.value}, got "{limit.value}"')
    return Limit(name, limit.op, bound, further)


def _contract_limit(limit: ExpectMetric, others: tuple[Limit, ...], scenario: Scenario) -> Limit:
    from scenarios.plan.contract_limits import read_bound

    genesis = cheap_genesis(scenario)
    if problem := next(limit_problems("", limit, scenario, genesis), None):
        raise ValueError(problem.message)
    readings = read_bound(limit.value, planned_names(scenario, genesis))
    return ContractLimit(
        limit.name, limit.op, 0, others, written=str(limit.value), readings=readings
    )
