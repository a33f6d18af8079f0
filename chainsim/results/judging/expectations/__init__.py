"""Compares a run with the ``[expect]`` table of its scenario, and derives the exit code.

Each expectation gives one ``ExpectationLine``: what was expected, what the run got, and how much
was examined, so that a reader notices if a run passed only because nothing happened. ``_RULES`` has
the function for each key of the table.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.results.judging.expectations import (
    balances,
    bounds,
    ledger,
    placement,
    properties,
    verbs,
)
from chainsim.results.judging.expectations.bounds import metric_wanted
from chainsim.results.judging.expectations.facts import Facts, unjudged
from chainsim.results.judging.expectations.ledger import expected_receipts_text
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.results.values.summary import CheckLine, ExpectationLine, Subject
from chainsim.support.exit_codes import ExitCode, decisive_exit_code
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect

__all__ = ["Facts", "evaluate", "exit_code", "expected_receipts_text", "metric_wanted", "tolerated"]


def evaluate(scenario: Scenario, facts: Facts) -> tuple[ExpectationLine, ...]:
    """Compares a run with its scenario's expectations: one line per assertion or ``expect_code``.

    In an interrupted run, only a violation has a verdict, since more time could change the others.
    """
    is_broken = {"safety": facts.violated, "liveness": facts.stalled}
    rows = []
    for subject, rule in _RULES.items():
        is_undecided = facts.interrupted and not is_broken.get(subject)
        for row in rule(scenario, facts):
            judged = unjudged(row, "the run was interrupted") if is_undecided and row.asked else row
            rows.append(replace(judged, subject=subject))
    return tuple(rows)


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
    "checks": properties.users_checks,
    "failed_invariants": properties.failed_invariants,
    "verb": verbs.outcomes,
    "step": ledger.steps,
    "refusals": ledger.refusals,
}
