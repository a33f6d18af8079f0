"""Corrects the rows in a run's table of settlements that stem from a scenario's verbs.

A *verb* is an action, such as ``issue``, that takes several transactions (*steps*). If it fails
half-way, it *cleans up* by cancelling its trade, auction or offer (its *deal*). On the ledger, that
looks as if the parties had chosen to cancel, which is no failure. ``CleanedDeals`` replaces such a
row's *ending*, the reason why it never settled, with the verb's failure. ``completed`` adds planned
times and causes. A row's ``reference`` is the id of its deal, which is also the id of the verb.
"""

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
"""The endings that a clean-up leaves on the ledger."""


class CleanedDeals:
    """The endings of the trades, auctions and offers of failed verbs."""

    def __init__(self, requests: Requests) -> None:
        self._endings: Final[dict[str, Ending]] = {}
        self._offers: Final = {
            step.plan.verb.id
            for step in requests.planned
            if step.type == "OFFER_OPEN" and step.succeeded and step.plan and step.plan.verb
        }
        """The ids of the offers that verbs opened. Such an offer has a single order, so it has a
        refund only if that order failed."""
        self._expected: Final = {
            step.plan.verb.id: Ending("planned-refusal", step.plan.expect_code)
            for step in requests.planned
            if step.plan and step.plan.verb and step.plan.expect_code not in ("", OK)
        }
        """The ending of each verb that the scenario expects to fail. It is also needed without a
        clean-up, for example if an allotment lapsed."""
        # A clean-up transaction names the position of the step whose failure it follows.
        positions = {row.cleans_up for row in requests.rows if row.cleans_up is not None}
        if not positions:
            return
        for step in requests.planned:
            if step.step not in positions or step.plan is None or step.plan.verb is None:
                continue
            if step.step in requests.stops and not refuses_sale(step.type, step.code):
                ending = Ending("expired")
            else:
                ending = refusal(step.code or step.reason)
            self._endings[step.plan.verb.id] = ending

    def explained(self, rows: Iterable[Movement]) -> Iterator[Movement]:
        """Yield the rows, with the true ending for each deal that a failed verb cancelled."""
        for row in rows:
            failure, ending = self._endings.get(row.reference), row.ending
            if row.kind == "refund" and row.reference in self._offers:
                continue  # It only returns the cash of a failed order, which has its own row.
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
    """Yield the rows with the planned time and the cause of failure that their verbs supply.
    ``is_compared`` says whether the run is also compared with the same run without faults."""
    roots, steps = Roots(requests), requests.planned
    last_steps = {step.plan.verb.id: step.plan for step in steps if step.plan and step.plan.verb}
    orders = {
        step.plan.verb.id: step
        for step in steps
        if step.type == "SUBSCRIBE" and step.plan and step.plan.verb
    }
    for row in rows:
        plan, cause = row.plan, None
        # An issue that the ledger refused early has no paying step, so use the verb's last step.
        if row.kind in ("auction", "allotment") and (last := last_steps.get(row.reference)):
            at_us = last.at_us if plan.at_us is None else plan.at_us
            order = orders.get(row.reference)
            plan = replace(plan, at_us=at_us, source=last.path.rstrip("."), order=order)
        if plan.step is not None and not row.is_void:
            # Blame a party that couldn't send only if there is no run without faults, since that
            # run shows more reliably whether its absence mattered.
            has_failed = row.outcome in FAILURES and not is_compared
            cause = roots.cause_of(steps[plan.step], with_absence=has_failed)
        yield replace(row, plan=plan, cause=cause) if cause or plan is not row.plan else row
