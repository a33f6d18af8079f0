"""Completes the settlements of verbs with their planned times and the reasons for their failures.

A *verb* is a scenario's action of several transactions, such as ``issue``. If it fails half-way, it
*cleans up* by cancelling its deal. On the ledger, that looks like a deal that its parties chose to
cancel, which is no failure. This module gives such a row the verb's failure as its ending.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.tables.requests.root_causes import Roots
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.ending import Ending, refusal
from chainsim.results.values.money.obligations import FAILURES
from nodes.ledger.values.codes import OK
from scenarios.verbs.outcome import refuses_sale

_DEALS: Final = ("trade", "auction", "allotment")
_CLEANED: Final = ("cancelled", "no-bid-accepted")


class CleanedDeals:
    """The endings of the trades, auctions and offers of failed verbs."""

    def __init__(self, requests: Requests) -> None:
        self._endings: Final[dict[str, Ending]] = {}
        self._offers: Final = {
            step.plan.verb.id
            for step in requests.planned
            if step.type == "OFFER_OPEN" and step.succeeded and step.plan and step.plan.verb
        }
        """The offers of verbs. Each has one order, so it refunds only if that fails."""
        self._expected: Final = {
            step.plan.verb.id: Ending("planned-refusal", step.plan.expect_code)
            for step in requests.planned
            if step.plan and step.plan.verb and step.plan.expect_code not in ("", OK)
        }
        """The verbs that are meant to fail. An allotment that lapses leaves nothing to clean up."""
        positions = {row.cleans_up for row in requests.rows if row.cleans_up is not None}
        for step in requests.planned if positions else ():
            if step.step not in positions or step.plan is None or step.plan.verb is None:
                continue
            if step.step in requests.stops and not refuses_sale(step.type, step.code):
                ending = Ending("expired")
            else:
                ending = refusal(step.code or step.reason)
            self._endings[step.plan.verb.id] = ending

    def explained(self, rows: Iterable[Movement]) -> Iterator[Movement]:
        """Yield the rows, each cleaned-up deal with its verb's failure as its ending."""
        for row in rows:
            failure, ending = self._endings.get(row.reference), row.ending
            if row.kind == "refund" and row.reference in self._offers:
                continue  # It only releases a failed order's cash, and is no business of its own.
            if ending is None or row.kind not in _DEALS:
                yield row
            elif failure and ending.kind in _CLEANED:
                failure = self._expected.get(row.reference, failure)
                yield replace(row, ending=replace(ending, kind=failure.kind, code=failure.code))
            else:
                yield row.excused(self._expected.get(row.reference))


def completed(
    rows: Iterable[Movement], requests: Requests, *, is_compared: bool
) -> Iterator[Movement]:
    """Yield the judged rows with what only their verbs know: a planned time, and a cause."""
    roots, steps = Roots(requests), requests.planned
    last_steps = {step.plan.verb.id: step.plan for step in steps if step.plan and step.plan.verb}
    orders = {
        step.plan.verb.id: step
        for step in steps
        if step.type == "SUBSCRIBE" and step.plan and step.plan.verb
    }
    for row in rows:
        plan, cause = row.plan, None
        # The ledger may have refused an issue before any step was to pay for it.
        if row.kind in ("auction", "allotment") and (last := last_steps.get(row.reference)):
            at_us = last.at_us if plan.at_us is None else plan.at_us
            order = orders.get(row.reference)
            plan = replace(plan, at_us=at_us, source=last.path.rstrip("."), order=order)
        if plan.step is not None and not row.is_void:
            # Whether an absence mattered is better known from the run without faults.
            has_failed = row.outcome in FAILURES and not is_compared
            cause = roots.cause_of(steps[plan.step], with_absence=has_failed)
        yield replace(row, plan=plan, cause=cause) if cause or plan is not row.plan else row
