"""Judges a scenario's expectations that bound a measured figure, such as ``min_height = 10``.

Each verdict is an ``ExpectationLine``. It states the expected and the measured value twice: plainly
for programs, and as ``Shown`` for people. ``covered`` says what part of the run was measured.

A figure that was not measured fails its bound. But if a run ended early and the rest of it could
still have met the bound, ``Facts.unless_early`` turns the failure into "not judged".

A *limit* is a bound that the user puts on a named figure. Two kinds of limit can fail although the
measured value keeps them:

- An outage shows only while a request waits, and real nodes get no probe that keeps one waiting. So
  there, a limit on uptime or outages fails as *untested* if a fault met no request.
- If the network can't keep up with a load at a constant rate, the waits grow for as long as the run
  lasts. So a limit on that load's latency fails.
"""

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.judging.expectations.coverage import asset_scope, harm_left_out, of_figure
from chainsim.results.judging.expectations.facts import Facts, line
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.peak_abroad import PeakAbroad
from chainsim.results.values.steady_load import ServedLoad
from chainsim.results.values.summary import ExpectationLine, FaultLine, Shown
from chainsim.support.text.moments import clock_of
from chainsim.support.text.prose import first_few, join_with_and
from scenarios.market.genesis import decimals_of
from scenarios.schema import Scenario
from scenarios.support.rng import PPM
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.tables.metric_text import parse_limit_value, show_figure_value
from scenarios.tables.metrics import (
    ESCAPED,
    LOAD_PERCENTILES,
    MARKET_VALUE,
    METRICS,
    OF_SERVICE,
    PROGRAMME_PEAKS,
    SHARE_ABROAD,
    Unit,
)
from scenarios.values.money import parse_amount
from scenarios.values.units import show_duration
from scenarios.verbs.names import Names

_MISSES: Final[dict[Unit, tuple[str, str]]] = {
    "count": ("few", "many"),
    "duration": ("short", "long"),
    "rate": ("low", "high"),
    "share": ("low", "high"),
    "money": ("little", "much"),
    "dollars": ("little", "much"),
}
"""The words for a value below its bound, and for one above it."""
_OF_OUTAGES: Final = ("longest_recovery", "time_down")
"""The figures that are only a lower bound while an outage goes on."""
_LACKS: Final = {
    SHARE_ABROAD: "state the country of every holder and issuer",
    MARKET_VALUE: "state a price for every commodity, and `per_usd` for every currency",
}
"""The figures that are only a lower bound if the scenario lacks a fact, each with the remedy."""


def min_height(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Bounds the height of the agreed chain from below."""
    if (bound := scenario.expect.min_height) is not None:
        height, covered = facts.count("height"), of_figure("height", scenario, facts)
        readable = Shown(f"at least {bound:,}", _readable(facts.figures["height"], ">=", bound))
        verdict = line(
            "min_height", height >= bound, f"at least {bound}", height, covered, readable
        )
        yield facts.unless_early(verdict)


def max_view_changes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Bounds the number of views that were entered after the first."""
    if (bound := scenario.expect.max_view_changes) is not None:
        changes, covered = facts.count("view_changes"), of_figure("view_changes", scenario, facts)
        readable = Shown(f"at most {bound}", _readable(facts.figures["view_changes"], "<=", bound))
        yield line(
            "max_view_changes", changes <= bound, readable.wanted, changes, covered, readable
        )


def finality_p99(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Bounds the 99th percentile of the time to finality, counting requests that still wait."""
    if (bound := scenario.expect.finality_p99) is not None:
        ok, got, words = _compare_with_bound(
            facts.figures.get("finality_p99"), "<=", bound, missing="nothing became final"
        )
        covered = of_figure("finality_p99", scenario, facts)
        wanted = f"at most {show_duration(bound)}"
        verdict = line("finality_p99", ok, wanted, got, covered, Shown(wanted, words))
        is_exceeded = _is_exceeded(facts.figures.get("finality_p99"), "<=", bound)
        yield verdict if is_exceeded else facts.unless_early(verdict)


def metrics(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a verdict for each ``[[expect.metric]]`` table of the scenario."""
    for metric in scenario.expect.metric:
        if metric.is_of_contract:
            assert facts.names is not None, "a run with contracts has a ledger"
            verdict = contract_limit_line(metric, facts.contract_figures, facts.names())
            yield facts.unless_early(replace(verdict, covered="the state after the last block"))
            continue
        figure, bound = _figure_and_bound(metric, scenario, facts.figures, facts.money)
        if figure and figure.asset:
            covered = asset_scope(figure.asset, facts)
        else:
            covered = of_figure(metric.name, scenario, facts)
        verdict = limit_line(
            metric, scenario, facts.figures, facts.money, facts.loads, facts.peak_abroad
        )
        verdict = unless_untested(replace(verdict, covered=covered), metric, facts.faults)
        # A limit in one currency can hold while payments in another fail or are late, so say so.
        left_out = (
            harm_left_out(metric.name, figure.asset, facts) if figure and figure.asset else ""
        )
        if verdict.ok and left_out:
            note = f"the limit on {verdict.title} doesn't cover {left_out}"
            verdict = replace(verdict, note=note)
        yield verdict if _is_exceeded(figure, metric.op, bound) else facts.unless_early(verdict)


def limit_line(
    metric: ExpectMetric,
    scenario: Scenario,
    figures: Mapping[str, Measured],
    money: Settlements,
    loads: Sequence[ServedLoad],
    peak_abroad: PeakAbroad | None,
) -> ExpectationLine:
    """Compare one ``[[expect.metric]]`` with the figures so far, even during a run."""
    figure, bound = _figure_and_bound(metric, scenario, figures, money)
    ok, got, words = _compare_with_bound(figure, metric.op, bound)
    behind = [f"workload[{load.workload}]" for load in loads if load.keeps_up is False]
    if ok and behind and metric.name in LOAD_PERCENTILES.values() and "<" in metric.op:
        reason = f", but the network falls behind {join_with_and(first_few(behind))}"
        ok, got, words = False, got + reason, words + reason
    elif not ok and figure and (stage := _stage_with(figure, loads)):
        words += f" (worst in stage {stage})"
    elif not ok and peak_abroad and metric.name == SHARE_ABROAD:
        words += f" ({peak_abroad.token} at {clock_of(scenario).at(peak_abroad.at_us)})"
    return _metric_line(metric, ok, got, words)


def contract_limit_line(
    metric: ExpectMetric, figures: Mapping[str, ContractFigure], names: Names
) -> ExpectationLine:
    """Like ``limit_line``, for a limit on a contract's figure."""
    from scenarios.plan.contract_limits import read_bound

    figure = figures.get(metric.name, ContractFigure())
    ok, got = figure.compare(metric.op, read_bound(metric.value, names))
    return _metric_line(metric, ok, got, got)


def _metric_line(metric: ExpectMetric, ok: bool, got: str, got_in_words: str) -> ExpectationLine:
    wanted, readable = f"{metric.op} {metric.value}", Shown(metric_wanted(metric), got_in_words)
    verdict = line(f"metric {metric.name}", ok, wanted, got, "", readable)
    return replace(verdict, figure=metric.name)


def _stage_with(figure: Measured, loads: Sequence[ServedLoad]) -> int | None:
    """The number of the stage from which a percentile of the loads comes, if it comes from one."""
    for load in loads:
        for number, stage in enumerate(load.stages, 1):
            values = (stage.p50_us, stage.p95_us, stage.p99_us)
            if (figure.name, figure.value) in zip(LOAD_PERCENTILES.values(), values, strict=True):
                return number
    return None


def unless_untested(
    verdict: ExpectationLine, metric: ExpectMetric, faults: Sequence[FaultLine]
) -> ExpectationLine:
    """Fails a limit on the service if one of the ``faults`` may have stopped it unnoticed."""
    unmet = dict.fromkeys(fault.kind for fault in faults if fault.began and fault.untested)
    if not (verdict.ok and unmet and metric.name in OF_SERVICE):
        return verdict
    kinds = join_with_and(first_few(unmet))
    remedy = f"no request met the fault {kinds}, so send requests while it lasts"
    readable = Shown(verdict.shown.wanted, f"{verdict.shown.got}, which is untested: {remedy}")
    return replace(verdict, ok=False, untested=True, readable=readable)


def _is_exceeded(figure: Measured | None, sign: str, bound: int) -> bool:
    """Whether an upper limit is already broken, whatever the rest of the run brings. That is never
    certain for rates and shares, which can fall again, unless they are a peak."""
    if figure is None or sign.startswith(">"):
        return False
    if figure.metric.unit in ("rate", "share") and figure.name not in PROGRAMME_PEAKS:
        return False
    return figure.value >= bound if sign == "<" else figure.value > bound


def _figure_and_bound(
    metric: ExpectMetric, scenario: Scenario, figures: Mapping[str, Measured], money: Settlements
) -> tuple[Measured | None, int]:
    if METRICS[metric.name].unit == "money":
        amount = parse_amount(metric.value, decimals_of(scenario))
        return money_figure(metric.name, money, amount.asset), amount.minor
    bound = parse_limit_value(metric.name, metric.value)
    assert bound is not None, "the loader has validated the bound"
    return figures.get(metric.name), bound


def metric_wanted(metric: ExpectMetric) -> str:
    """The bound on a metric, for people: ``>= 10,000`` or ``< 2s``."""
    is_share = not metric.is_of_contract and METRICS[metric.name].unit == "share"
    if is_share and isinstance(metric.value, int):
        return f"{metric.op} {_exact_percent(metric.value)}"
    return f"{metric.op} {metric.value:{',' if isinstance(metric.value, int) else ''}}"


def _exact_percent(ppm: int) -> str:
    """A share without rounding, because limits such as 99.999 % depend on the last digit."""
    return f"{Decimal(ppm) / 10_000} %"


def _compare_with_bound(
    figure: Measured | None, sign: str, bound: int, missing: str = "nothing measured"
) -> tuple[bool, str, str]:
    """Return (whether the bound is certainly met, the value for programs, the value for people).

    A figure may be inexact. Then ``figure.at_least`` says that its value is only a lower bound, and
    ``figure.at_most`` may give an upper one.
    """
    if figure is None:
        return False, missing, missing
    got = _format_metric_value(figure, figure.value, bound)
    if figure.at_most is not None and figure.meets(sign, bound):
        got += f" to {_format_metric_value(figure, figure.at_most, bound)}"
    elif figure.at_least:
        got = f"at least {got}"
    return figure.meets(sign, bound), got, _readable(figure, sign, bound)


def _readable(figure: Measured, sign: str, bound: int) -> str:
    """Format a figure for people, with the size of a miss: "12 s, which is 2 s too long"."""
    unit, excess = figure.metric.unit, figure.value - bound
    rounded = _exact_percent if unit == "share" else figure.format
    prefix = "at least " if figure.at_least else ""
    value = rounded(figure.value) + figure.basis
    if figure.meets(sign, bound):
        return prefix + value if figure.at_most is None else f"{value} to {rounded(figure.at_most)}"
    may_still_meet = excess < 0 or (excess == 0 and sign != "<")
    if figure.at_least and may_still_meet and figure.name in _LACKS:
        return f"{prefix}{value}; to know the figure, {_LACKS[figure.name]}"
    if figure.at_least and figure.at_most is None and may_still_meet and figure.name != ESCAPED:
        reason = "an outage is still going on, so " if figure.name in _OF_OUTAGES else ""
        return f"{prefix}{value}; {reason}the figure is not yet known"
    # Leave out the size of the miss if it is zero, the whole value, or unknown.
    if not (excess and bound) or (figure.at_least and excess < 0):
        return prefix + value
    miss = rounded(abs(excess))
    if unit == "share":
        points = "percentage point" if abs(excess) == PPM // 100 else "percentage points"
        miss = miss.replace("%", points)
    return f"{prefix}{value}, which is {prefix}{miss} too {_MISSES[unit][excess > 0]}"


def _format_metric_value(figure: Measured, value: int, bound: int) -> str:
    """Format a metric's value, unrounded if rounding would make it look equal to ``bound``."""
    rounded = figure.format
    if figure.metric.unit in ("count", "share"):
        return str(value)
    if value != bound and rounded(value) == rounded(bound):
        return show_figure_value(figure.name, value)
    return rounded(value)
