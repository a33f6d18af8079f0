"""Compares the outcome of each verb with what its scenario expects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from chainsim.results.expectations.facts import Facts, line
from chainsim.results.summary import IGNORED, ExpectationLine
from chainsim.text.receipts import Refusals
from chainsim.text.refusals import refusal
from nodes.ledger.codes import OK
from scenarios.schema import Scenario
from scenarios.verbs.outcome import VerbOutcome, judge
from scenarios.verbs.spec import ANY_CODE, PlannedVerb
from scenarios.workload import Submission


def outcomes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """A line for each verb, which is judged by the receipts of the agreed chain."""
    verbs: dict[PlannedVerb, list[tuple[Submission, int]]] = defaultdict(list)
    for step, number in facts.submissions:
        if step.verb:
            verbs[step.verb].append((step, number))
    if not verbs:
        return
    receipts = {(receipt.client, receipt.number): receipt for receipt in facts.results()}
    details = Refusals(scenario, (step for step, _ in facts.submissions if step.verb))
    for verb, steps in verbs.items():
        outcome = judge([receipts.get((step.party, number)) for step, number in steps])
        decisive, _ = steps[outcome.position]
        wanted = verb.spec.expect_code or OK
        if wanted == ANY_CODE:
            wanted = OK if outcome.ok else IGNORED
        name = f"{verb.spec} ({verb.spec.origin or decisive.path})"
        got = OK if outcome.ok else _reason(outcome, decisive, details)
        yield line(name, wanted in (outcome.code, IGNORED), wanted, got, "")


def _reason(outcome: VerbOutcome, step: Submission, details: Refusals) -> str:
    if outcome.receipt is None:
        return f"no result (the {step.type} of {step.party} was not executed)"
    if not outcome.code:
        return "no delivery"
    if outcome.receipt.code == OK:
        return f"{outcome.code} (nothing was delivered, because {refusal(outcome.code)})"
    why = refusal(outcome.code, details.readable(outcome.detail, step))
    return f"{outcome.code} ({why})"
