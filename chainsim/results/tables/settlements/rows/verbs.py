"""Gives a deal that a verb has cleaned up the reason for which that verb failed.

On the ledger, such a deal looks like one that its parties chose to cancel, which is no failure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.ending import Ending, refusal
from nodes.ledger.values.codes import OK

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
        positions = {row.cleans_up for row in requests.rows if row.cleans_up is not None}
        for step in requests.planned if positions else ():
            if step.step not in positions or step.plan is None or step.plan.verb is None:
                continue
            if step.plan.expect_code not in ("", OK):
                ending = Ending("planned-refusal", step.plan.expect_code)
            elif step.step in requests.stops:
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
            if failure and ending and row.kind in _DEALS and ending.kind in _CLEANED:
                yield replace(row, ending=replace(ending, kind=failure.kind, code=failure.code))
            else:
                yield row
