"""The goal of ``explore --worst``, and the effect of one attack on it.

That search looks for the attack by Byzantine validators that makes one figure of a run worst, such
as its latency. A ``Goal`` names the figure, and an ``Effect`` holds its value in one run.

Each run has a *budget* of simulated events. To stay within it, an attack on a long scenario pauses
in the gaps between transactions. A gap is *bridged* if the attack goes on through it.
"""

import msgspec

from chainsim.report.wording.settlements import money as wording
from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.money.figures import money_figure
from scenarios.tables.metrics import METRICS, MONEY_FIGURES


class Effect(msgspec.Struct, frozen=True, kw_only=True):
    """The attacked metric's value in one run, and the signs of attack that an operator sees."""

    value: int | None = None
    """In the metric's unit; None if it is unknown."""
    at_least: bool = False
    """Whether ``value`` is only a lower bound."""
    at_most: int | None = None
    """For a lower bound: an upper one, if it is known."""
    text: str = "unknown"
    """The value as it is printed."""
    view_changes: int = 0
    """The number of view changes in the run."""
    culprits: tuple[str, ...] = ()
    """The validators against which the run has evidence."""
    leader: str = ""
    """The leader halfway through the run."""
    escaped: dict[str, int] = {}
    """For each asset, the value that settled although an authority's order, such as a freeze, would
    have stopped it without the attack. The home currency comes first."""
    escaped_text: str = ""
    """The escaped value as it is printed."""
    over_budget: bool = False
    """Whether a run exceeded its budget of events. A ``value`` is then that of a shorter attack."""
    bridged_us: tuple[int, ...] = ()
    """The starts of the gaps between transactions through which the attack went on, because a
    request waited in them. In a long scenario, an attack pauses in all other gaps."""
    unbridged_us: tuple[int, ...] = ()
    """The starts of the gaps in which a request waited, but the budget didn't allow attacking."""


class Goal(msgspec.Struct, frozen=True):
    """The target of a search for the worst attack: a metric, and limits on the attackers."""

    metric: str
    """A figure's name. A figure of money is in the home currency, unless ``:ASSET`` follows."""
    attackers: int | tuple[str, ...] = 1
    """The number of validators that attack, or their ids."""
    no_evidence: bool = False
    """Whether the attack must leave no evidence against the attackers."""

    @property
    def lowest(self) -> bool:
        """Whether a lower value of the metric is worse, as for throughput."""
        return METRICS[self.metric.partition(":")[0]].lower_is_worse

    @property
    def is_money(self) -> bool:
        """Whether the metric is a figure of money."""
        return self.metric.partition(":")[0] in MONEY_FIGURES

    def badness(self, effect: Effect) -> int | None:
        """Score a run by its metric, so that higher is worse; None if the metric is unknown."""
        if not self.lowest:
            return effect.value
        # If lower is worse, a lower bound would overstate the damage, so use the upper bound.
        highest = effect.at_most if effect.at_least else effect.value
        return None if highest is None else -highest


def effect_of(result: RunResult, metric: str) -> Effect:
    """Read the value of ``metric``, and the visible signs of an attack, from a finished run."""
    measures = result.measures
    signs = Effect(
        view_changes=measures.view_changes,
        culprits=tuple(sorted({culprit for culprit, _ in measures.evidence})),
        leader=measures.history.leader_before(result.virtual_time_us // 2),
    )
    if any(impact.value_escaped for impact in measures.tables.settlements.impacts):
        money = result.money
        escaped = {impact.asset: impact.value_escaped or 0 for impact in money.impacts}
        signs = msgspec.structs.replace(
            signs, escaped=escaped, escaped_text=wording.escaped_phrase(money)
        )
    name, _, asset = metric.partition(":")
    figure = money_figure(name, result.money, asset) if asset else measures.figures.get(name)
    if figure is None:
        return signs
    return msgspec.structs.replace(
        signs,
        value=figure.value,
        at_least=figure.at_least,
        at_most=figure.at_most,
        text=str(figure),
    )
