"""Tells a failure from a step that the scenario never meant to settle."""

from __future__ import annotations

from functools import cached_property
from typing import Final

from chainsim.results.money.movement import Movement
from chainsim.results.request_log import RequestRow
from chainsim.results.requests import Requests
from nodes.ledger.codes import OK
from nodes.ledger.references import REPEAT, content_of
from nodes.ledger.transactions import decode
from scenarios.plan.remedies import TOO_LATE
from scenarios.schema import Scenario
from scenarios.workload.market import Market

NOT_DUE: Final = "not due before the run ended"

Reference = tuple[str, str, bytes]
"""The identity of a step's transaction: its sender, reference and content."""


def refusal_of(step: RequestRow) -> str:
    """Why a step will never take effect: its code, or why its client gave it up; else empty."""
    if step.succeeded or step.code == OK:
        return ""
    return step.code or step.reason


def void(batch: Movement, reason: str) -> None:
    """Mark a row as not meant to settle, unless it has settled or is void already."""
    if batch.settled_us is None and not batch.is_void:
        batch.is_void, batch.reason = True, reason


def _reference(step: RequestRow) -> Reference | None:
    if step.plan and (transaction := decode(step.plan.operation)) and transaction.reference:
        return step.plan.party, transaction.reference, content_of(transaction)
    return None


class Intentions:
    """The refusals that a scenario expects, and the steps that were never due."""

    def __init__(self, requests: Requests, scenario: Scenario) -> None:
        self._requests: Final = requests
        self._markets: Final = {
            n for n, it in enumerate(scenario.workload) if isinstance(it, Market)
        }
        """The workloads that send near misses in order to have them refused."""
        self._expected: Final = {
            (it.tx, it.code, it.sender)
            for it in scenario.expect.receipts
            # A scenario that counts missed deadlines measures harm, and doesn't intend it.
            if (it.count or it.min) and it.code not in TOO_LATE
        }

    def expected_refusal(self, step: RequestRow) -> str:
        """The code with which a step that has not succeeded is meant to be refused; else empty."""
        plan, code = step.plan, refusal_of(step)
        if plan is None or step.succeeded:
            return ""
        if plan.expect_code not in ("", OK):
            return plan.expect_code
        if not step.code and (key := _reference(step)) and self._first_uses[key] is not step:
            return REPEAT
        if plan.workload in self._markets and code not in TOO_LATE:
            return step.code and code
        names = (plan.type, code, None), (plan.type, code, plan.party)
        return code if code == REPEAT or self._expected.intersection(names) else ""

    @cached_property
    def _first_uses(self) -> dict[Reference | None, RequestRow]:
        return {_reference(step): step for step in reversed(self._requests.planned)}

    def excuse(self, step: RequestRow) -> str:
        """Why it is no failure that a step has not succeeded; empty if it is one."""
        if code := self.expected_refusal(step):
            return REPEAT if REPEAT in (code, step.code) else f"meant to be refused: {code}"
        return NOT_DUE if self._requests.outcome(step) == "not-due" else ""
