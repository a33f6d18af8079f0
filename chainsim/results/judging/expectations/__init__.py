"""Compares a run with the ``[expect]`` table of its scenario, and derives the exit code.

Each expectation gives one ``ExpectationLine``: what was expected, what the run got, and how much
was examined, so that a reader notices if a run passed only because nothing happened. ``_RULES`` has
the function for each key of the table.

If a user changes a scenario by hand, for example with ``--fault``, its expectations may no longer
fit. They move to ``expect.advisory``, where a miss only warns, and ``expect.set_aside`` lists them.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.results.judging.expectations import (
    advisory,
    balances,
    bounds,
    ledger,
    placement,
    properties,
    verbs,
)
from chainsim.results.judging.expectations.bounds import metric_wanted
from chainsim.results.judging.expectations.facts import Facts, as_warning, unjudged
from chainsim.results.judging.expectations.ledger import expected_receipts_text
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.results.values.checks import OF_WORKLOAD
from chainsim.results.values.summary import CheckLine, ExpectationLine, Subject
from chainsim.support.exit_codes import ExitCode, decisive_exit_code
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect, stated_expectations

__all__ = ["Facts", "evaluate", "exit_code", "expected_receipts_text", "metric_wanted", "tolerated"]


def evaluate(scenario: Scenario, facts: Facts) -> tuple[ExpectationLine, ...]:
    """Compares a run with its scenario's expectations: one line per assertion or ``expect_code``.

    In an interrupted run, only a violation has a verdict, since more time could change the others.
    """
    expect = scenario.expect
    rows = _judged(scenario, facts, _RULES.keys() - OF_WORKLOAD)
    # The workload's steps are judged against ``expect`` and ``expect.advisory`` together, so that
    # a refused transaction is expected if either table names it.
    steps = _judged(replace(scenario, expect=expect.with_advisory()), facts, OF_WORKLOAD)
    if expect.set_aside is not None:  # After a change by hand, a failed step only warns.
        steps = [as_warning(row) for row in steps]
    return (*rows, *steps, *_advisory_lines(scenario, facts))


def _advisory_lines(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields the lines for the advisory expectations, none of which can fail the run."""
    expect = scenario.expect
    if expect.advisory is None:
        if expect.set_aside:  # Up to release 0.14.0, a saved scenario kept only the keys' names.
            yield advisory.set_aside_line(expect.set_aside, "not judged after a change by hand")
        return
    values = stated_expectations(expect.advisory)
    as_if_binding = replace(scenario, expect=Expect(beside=expect.beside, **values))
    as_if_binding, rows = advisory.without_invalid(as_if_binding, facts)
    # ``evaluate`` judges "refusals" with the workload, and a separate check judges "sometimes".
    rows += _judged(as_if_binding, facts, values.keys() - {"refusals", "sometimes"})
    # Expectations about business, such as balances, keep their lines; one line sums up the rest.
    yield from map(as_warning, filter(advisory.is_business_expectation, rows))
    yield from advisory.network_advisory_lines(list(values), rows, facts)


def _judged(scenario: Scenario, facts: Facts, subjects: Container[str]) -> list[ExpectationLine]:
    """Applies the ``_RULES`` of the given keys, and returns their lines."""
    is_broken = {"safety": facts.violated, "liveness": facts.stalled}
    rows = []
    for subject, rule in _RULES.items():
        if subject not in subjects:
            continue
        is_undecided = facts.interrupted and not is_broken.get(subject)
        for row in rule(scenario, facts):
            judged = unjudged(row, "the run was interrupted") if is_undecided and row.asked else row
            rows.append(replace(judged, subject=subject))
    return rows


def tolerated(check: CheckResult | CheckLine, expect: Expect) -> bool:
    """Whether the scenario expects or ignores that this property is broken."""
    if check.kind in SAFETY_KINDS:
        return expect.safety != "holds"
    return check.kind == "liveness" and expect.liveness != "recovers"


def exit_code(scenario: Scenario, facts: Facts, rows: Sequence[ExpectationLine]) -> ExitCode:
    """The exit code of a run (docs/reference/commands.md)."""
    expect = scenario.expect
    codes = []
    if facts.interrupted:
        codes.append(ExitCode.INTERRUPTED)
    if facts.violated and expect.safety == "holds":
        codes.append(ExitCode.SAFETY)
    if facts.stalled and expect.liveness == "recovers":
        codes.append(ExitCode.LIVENESS)
    if not all(row.ok for row in rows):
        codes.append(ExitCode.EXPECTATION)
    return decisive_exit_code(codes)


def _judge_halt_alone(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    for group in scenario.expect.halt_alone_never:
        yield placement.alone(scenario, "halt", group, facts.committees)


def _judge_fork_alone(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    for group in scenario.expect.fork_alone_never or ():
        yield placement.alone(scenario, "fork", group, facts.committees)


def _judge_yearly_downtime(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if facts.downtime is not None and (bound := scenario.expect.max_downtime_per_year) is not None:
        yield placement.judge_downtime_bound(facts.downtime, bound)


_RULES: Final[dict[Subject, Callable[[Scenario, Facts], Iterator[ExpectationLine]]]] = {
    "safety": properties.safety,
    "liveness": properties.liveness,
    "min_height": bounds.min_height,
    "max_view_changes": bounds.max_view_changes,
    "finality_p99": bounds.finality_p99,
    "obligations": ledger.obligations,
    "culprits": properties.culprits,
    "sometimes": properties.sometimes,
    "halt_alone_never": _judge_halt_alone,
    "fork_alone_never": _judge_fork_alone,
    "max_downtime_per_year": _judge_yearly_downtime,
    "receipts": ledger.receipts,
    "balance": balances.balances,
    "metric": bounds.metrics,
    "verb": verbs.outcomes,
    "step": ledger.steps,
    "refusals": ledger.refusals,
    "failed_invariants": properties.failed_invariants,
}
