"""Tells a failure from a planned transaction (a *step*) that was never meant to settle.

The row of such a step in the table of settlements is *void*, and counts as no failure. Examples are
a step with an ``expect_code``, a deliberate repeat, and a step that the run never reached.

Only the plan says which rows are void; nothing in the scenario's ``[expect]`` table does. An
``expect_code`` hides no harm: a row that settles only without the faults has failed.
"""

from __future__ import annotations

from functools import cached_property
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.money.ending import Ending, refusal
from nodes.ledger.request_checks.references import REPEAT, content_of
from nodes.ledger.transactions import decode
from nodes.ledger.values.codes import E_DEADLINE, E_FROZEN, E_UNVERIFIED, OK
from scenarios.plan.refusal_causes import TOO_LATE
from scenarios.schema import Scenario
from scenarios.workload.market import Market

Reference = tuple[str, str, bytes]
"""The identity of a step's transaction: its sender, reference and content."""


def refusal_of(step: RequestRow) -> Ending | None:
    """The refusal of a step that will never take effect, by the ledger or by its own client."""
    if step.succeeded or step.code == OK or not (code := step.code or step.reason):
        return None
    if step.reason == E_DEADLINE:  # Its verb was given up, so the ledger never saw it.
        return Ending("expired", at_us=step.refused_us)
    if step.reason in (E_UNVERIFIED, E_FROZEN) and step.offered_us is None:  # It has no account.
        return Ending("not-sent", at_us=step.refused_us)
    return refusal(code, step.executed_us or step.refused_us)


def _reference(step: RequestRow) -> Reference | None:
    if step.plan and (transaction := decode(step.plan.operation)) and transaction.reference:
        return step.plan.party, transaction.reference, content_of(transaction)
    return None


class Intentions:
    """Recognises the steps that are planned to be refused, and those that were never due."""

    def __init__(self, requests: Requests, scenario: Scenario) -> None:
        self._requests: Final = requests
        self._markets: Final = {
            n for n, workload in enumerate(scenario.workload) if isinstance(workload, Market)
        }
        """The positions of the workloads that send slightly invalid transactions on purpose."""

    def expected_refusal(self, step: RequestRow) -> str:
        """The code with which a step that has not succeeded is meant to be refused; else empty."""
        plan, code = step.plan, refused.code if (refused := refusal_of(step)) else ""
        if plan is None or step.succeeded:
            return ""
        if plan.expect_code not in ("", OK):
            return plan.expect_code
        if not step.code and (key := _reference(step)) and self._first_uses[key] is not step:
            return REPEAT
        if plan.workload in self._markets and code not in TOO_LATE:
            return step.code and code
        return code if code == REPEAT else ""

    @cached_property
    def _first_uses(self) -> dict[Reference | None, RequestRow]:
        return {_reference(step): step for step in reversed(self._requests.planned)}

    def excuse(self, step: RequestRow) -> Ending | None:
        """The ending that makes an unsuccessful step void; None if the step is a real failure."""
        if code := self.expected_refusal(step):
            is_repeat = REPEAT in (code, step.code)
            return refusal(REPEAT) if is_repeat else Ending("planned-refusal", code)
        return Ending("not-due") if self._requests.outcome(step) == "not-due" else None
