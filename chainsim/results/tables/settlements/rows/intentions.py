"""Distinguishes real failures from planned transactions (*steps*) that were never meant to settle.

Examples are a step that expects a refusal (``expect_code``), a deliberate repeat of an earlier
step, and a step that was due only after the end of the run. The row of such a step in the table of
settlements is *void*, and doesn't count as a failure.

Only the steps themselves decide this; the scenario's ``[expect]`` table doesn't. An ``expect_code``
can't hide the harm of a fault: a step that settles only in the run without faults has failed.
"""

from functools import cached_property
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.money.ending import Ending, refusal
from nodes.ledger.request_checks.references import REPEAT, content_hash
from nodes.ledger.transactions import decode
from nodes.ledger.values.codes import E_DEADLINE, E_FROZEN, E_UNVERIFIED, OK
from scenarios.plan.refusal_causes import TOO_LATE
from scenarios.schema import Scenario
from scenarios.workload.market import Market

Reference = tuple[str, str, bytes]
"""The identity of a step's transaction: its sender, reference and content."""


def refusal_of(step: RequestRow) -> Ending | None:
    """Return the ``Ending`` of a step that the ledger or its own client refused; else None."""
    if step.succeeded or step.code == OK or not (code := step.code or step.reason):
        return None
    if step.reason == E_DEADLINE:  # Its scenario action timed out, so the ledger never saw it.
        return Ending("expired", at_us=step.refused_us)
    # The step was never sent, because an account that it needs could not be opened.
    if step.reason in (E_UNVERIFIED, E_FROZEN) and step.offered_us is None:
        return Ending("not-sent", at_us=step.refused_us)
    return refusal(code, step.executed_us or step.refused_us)


def _reference(step: RequestRow) -> Reference | None:
    if step.plan and (transaction := decode(step.plan.operation)) and transaction.reference:
        return step.plan.party, transaction.reference, content_hash(transaction)
    return None


class Intentions:
    """Recognises the steps that are planned to be refused, and those that were never due."""

    def __init__(self, requests: Requests, scenario: Scenario) -> None:
        self._requests: Final = requests
        self._markets: Final = {
            n for n, workload in enumerate(scenario.workload) if isinstance(workload, Market)
        }
        """The indexes of the ``market`` workloads, which send invalid transactions on purpose."""

    def expected_refusal(self, step: RequestRow) -> str:
        """Return the code with which an unsuccessful step was meant to be refused, or "" if it was
        meant to succeed."""
        plan, code = step.plan, refused.code if (refused := refusal_of(step)) else ""
        if plan is None or step.succeeded:
            return ""
        if plan.expect_code not in ("", OK):
            return plan.expect_code
        # A step without a result that repeats an earlier step's reference would have been refused.
        if not step.code and (key := _reference(step)) and self._first_uses[key] is not step:
            return REPEAT
        # The ledger's refusal of a ``market`` step counts as intended, unless it came too late.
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
