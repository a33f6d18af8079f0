"""Judges a stress test by the scenario's *limits*: its upper bounds on held-up, late or failed
value.

Such a limit is about outages in general. Other expectations, such as a balance at the end, describe
the scenario with its own faults, which the test replaces. So only ``--strict`` judges those.

Each run (*row*) has one outage. A *screened* row is an estimate, which a full run may *confirm*.
The row that decides a limit is always confirmed. If its full run shows less harm than the estimate,
another row may take its place, and is confirmed in turn.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from chainsim.results.judging.expectations.bounds import limit_line
from chainsim.results.values.summary import ExpectationLine
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.ranking import Ranking
from scenarios.loading.reading.shipped_expectations import DROPPED_KEYS
from scenarios.market.genesis import decimals_of
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect, ExpectMetric
from scenarios.values.money import parse_amount

LIMITED_FIGURES: Final = (
    *("value_held_up", "value_late", "value_failed", "value_failed_or_late", "value_on_others"),
    *("value_unsettled", "urgent_unsettled"),
)
"""The figures of held-up, late or failed value."""


class WorstCase(NamedTuple):
    """The run that decides one limit under one choice of the varied ``settings``."""

    settings: Point
    figure: str
    asset: str
    """The asset in which the limit is stated."""
    row: RunRow
    verdict: ExpectationLine


def is_limit(metric: ExpectMetric, scenario: Scenario) -> bool:
    """Whether an expectation is an upper bound on held-up, late or failed value. No such value is
    negative, so ``== 0`` is one too."""
    if metric.name not in LIMITED_FIGURES:
        return False
    if metric.op == "==":
        return parse_amount(metric.value, decimals_of(scenario)).minor == 0
    return metric.op in ("<", "<=")


def worst_cases(scenarios: Mapping[Point, Scenario], ranking: Ranking) -> Iterator[WorstCase]:
    """Yield the worst run for each limit and each choice of settings, over all seeds."""
    groups: dict[tuple[Point, ExpectMetric], list[RunRow]] = {}
    for row in ranking.rows:
        for metric in scenarios[row.settings].expect.metric:
            groups.setdefault((ranking.outage(row).settings, metric), []).append(row)
    for (settings, metric), rows in groups.items():
        scenario = scenarios[rows[0].settings]
        if is_limit(metric, scenario):
            asset = parse_amount(metric.value, decimals_of(scenario)).asset
            # Estimates are judged by the code that judges a run, and from the same totals.
            cases = (
                WorstCase(
                    settings,
                    metric.name,
                    asset,
                    row,
                    limit_line(metric, scenario, {}, row.money.settlements, (), None),
                )
                for row in rows
            )
            yield max(cases, key=lambda case: _severity(case, ranking))


def _severity(case: WorstCase, ranking: Ranking) -> tuple[int, ...]:
    """A key that is higher for a worse case. A breach comes first even if its value is lower,
    because a figure that is only a lower bound keeps no limit. Of equal cases, a confirmed one
    saves a full run; the other ties are broken as in the findings."""
    row = case.row
    return (
        not case.verdict.ok,
        row.value(case.figure, case.asset) or 0,
        not row.is_screened,
        *ranking.badness(row, case.asset),
        ranking.outage(row).is_institution,
    )


def deciding_rows(scenarios: Mapping[Point, Scenario], ranking: Ranking) -> Iterator[RunRow]:
    """Yield the runs that decide the limits, and so must run in full."""
    return (case.row for case in worst_cases(scenarios, ranking))


def other_expectations(scenarios: Iterable[Scenario]) -> tuple[str, ...]:
    """The expectations that the scenarios state besides their limits: keys of ``[expect]``, and
    bounds such as ``time_down <= 1h``. Safety and ``expect.checks`` are not among them, because
    every full run must keep those."""
    names: list[str] = []
    for expect, scenario in {scenario.expect: scenario for scenario in scenarios}.items():
        names += (f"expect.{key}" for key in _demanding_keys(expect))
        others = (metric for metric in expect.metric if not is_limit(metric, scenario))
        names += (f"{metric.name} {metric.op} {metric.value}" for metric in others)
    return tuple(dict.fromkeys(names))


def _demanding_keys(expect: Expect) -> Iterator[str]:
    """Yield the keys, except ``metric``, with which ``[expect]`` asks for more than by default."""
    if expect.safety == "violated":
        yield "safety"
    if expect.liveness == "stalls" or expect.states_recovery:
        yield "liveness"
    if expect.refusals == "named":
        yield "refusals"
    for key in DROPPED_KEYS:
        if key not in ("metric", "refusals") and getattr(expect, key) != getattr(Expect(), key):
            yield key
