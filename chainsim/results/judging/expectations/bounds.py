"""Judges a scenario's expectations that bound a measured figure, such as ``min_height = 10``.

Each verdict is an ``ExpectationLine``. It states the expected and the measured value twice: plainly
for programs, and as ``Shown`` for people. ``covered`` says what part of the run was measured.

A figure that was not measured fails its bound. But if a run ended early and the rest of it could
still have met the bound, ``Facts.unless_early`` turns the failure into "not judged".
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.highlights.fault_lines import fault_lines
from chainsim.results.judging.expectations.coverage import asset_scope, harm_left_out, of_figure
from chainsim.results.judging.expectations.facts import Facts, line
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.summary import ExpectationLine, FaultLine, Shown
from chainsim.results.values.window import bound_note
from scenarios.market.genesis import decimals_of
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.tables.metric_text import parse_limit_value, show_figure_value
from scenarios.tables.metrics import ESCAPED, METRICS, Unit
from scenarios.values.money import parse_amount
from scenarios.values.units import show_duration

_MISSES: Final[dict[Unit, tuple[str, str]]] = {
    "count": ("few", "many"),
    "duration": ("short", "long"),
    "rate": ("low", "high"),
    "share": ("low", "high"),
    "money": ("little", "much"),
}
"""The words for a value below its bound, and for one above it."""
_OF_OUTAGES: Final = ("longest_recovery", "time_down")
"""The figures that are only a lower bound while an outage goes on."""
_OF_SERVICE: Final = (
    *_OF_OUTAGES,
    *("time_no_quorum", "time_slow", "uptime_ppm", "availability_ppm", "transactions_in_outages"),
)
"""The figures that measure outages and uptime."""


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
        figure, bound = _figure_and_bound(metric, scenario, facts.figures, facts.money)
        if figure and figure.asset:
            covered = asset_scope(figure.asset, facts)
        else:
            covered = of_figure(metric.name, scenario, facts)
        verdict = replace(limit_line(metric, scenario, facts.figures, facts.money), covered=covered)
        if metric.name in _OF_SERVICE and facts.requests is not None:
            verdict = qualified(verdict, metric, fault_lines(scenario, facts.requests))
        # A limit in one currency can be met while there is harm in another, so point that out.
        left_out = (
            harm_left_out(metric.name, figure.asset, facts) if figure and figure.asset else ""
        )
        if verdict.ok and left_out:
            note = f"the limit on {verdict.title} doesn't cover {left_out}"
            verdict = replace(verdict, note=note)
        if verdict.ok and metric.name in _OF_SERVICE and _tests_no_fault(scenario, facts):
            verdict = replace(verdict, untested=True)
        yield verdict if _is_exceeded(figure, metric.op, bound) else facts.unless_early(verdict)


def _tests_no_fault(scenario: Scenario, facts: Facts) -> bool:
    """Whether the run has faults, but none was put to the test: each had no effect, or fell in a
    time without requests. Meeting a limit on outages then proves nothing."""
    if facts.requests is None or facts.interrupted or facts.violated or facts.stalled:
        return False
    faults = fault_lines(scenario, facts.requests)
    return bool(faults) and all(fault.untested or fault.no_effect for fault in faults)


def limit_line(
    metric: ExpectMetric, scenario: Scenario, figures: Mapping[str, Measured], money: Settlements
) -> ExpectationLine:
    """Compare one ``[[expect.metric]]`` with the figures so far, even during a run."""
    figure, bound = _figure_and_bound(metric, scenario, figures, money)
    ok, got, words = _compare_with_bound(figure, metric.op, bound)
    wanted, readable = f"{metric.op} {metric.value}", Shown(metric_wanted(metric), words)
    return line(f"metric {metric.name}", ok, wanted, got, "", readable)


def qualified(
    verdict: ExpectationLine, metric: ExpectMetric, faults: Iterable[FaultLine]
) -> ExpectationLine:
    """Mark the verdict if its figure is only an upper bound. This applies to uptime, when a fault
    may have stopped the service at a time when no request would have revealed that."""
    note = bound_note(metric.name, faults)
    return replace(verdict, is_upper_bound=True) if note else verdict


def _is_exceeded(figure: Measured | None, sign: str, bound: int) -> bool:
    """Whether an upper limit is already broken, whatever the rest of the run brings. That is never
    certain for rates and shares, which can fall again."""
    if figure is None or figure.metric.unit in ("rate", "share") or sign.startswith(">"):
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
    if METRICS[metric.name].unit == "share" and isinstance(metric.value, int):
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
    value = rounded(figure.value)
    if figure.meets(sign, bound):
        return prefix + value if figure.at_most is None else f"{value} to {rounded(figure.at_most)}"
    may_still_meet = excess < 0 or (excess == 0 and sign != "<")
    if figure.at_least and figure.at_most is None and may_still_meet and figure.name != ESCAPED:
        reason = "an outage is still going on, so " if figure.name in _OF_OUTAGES else ""
        return f"{prefix}{value}; {reason}the figure is not yet known"
    # Leave out the size of the miss if it is zero, the whole value, or unknown.
    if not (excess and bound) or (figure.at_least and excess < 0):
        return prefix + value
    return (
        f"{prefix}{value}, which is {prefix}{rounded(abs(excess))} too {_MISSES[unit][excess > 0]}"
    )


def _format_metric_value(figure: Measured, value: int, bound: int) -> str:
    """Format a metric's value, unrounded if rounding would make it look equal to ``bound``."""
    rounded = figure.format
    if figure.metric.unit in ("count", "share"):
        return str(value)
    if value != bound and rounded(value) == rounded(bound):
        return show_figure_value(figure.name, value)
    return rounded(value)
