"""Gives a deal that a verb has cleaned up the reason for which that verb failed.

On the ledger, such a deal looks like one that its parties chose to cancel, which is no failure.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.results.money.ending import Ending, refusal
from chainsim.results.money.movement import Movement
from chainsim.results.transactions.requests import Requests
from nodes.ledger.codes import OK

_DEALS: Final = ("trade", "auction", "allotment")
_CLEANED: Final = ("cancelled", "no-bid-accepted")


class CleanedDeals:
    """The endings of the trades, auctions and offers of failed verbs."""

    def __init__(self, requests: Requests) -> None:
        self._endings: Final[dict[str, Ending]] = {}
        positions = {row.cleans_up for row in requests.rows if row.cleans_up is not None}
        for step in requests.planned if positions else ():
            if step.step not in positions or step.plan is None or step.plan.verb is None:
                continue
            if step.plan.expect_code in ("", OK):
                ending = refusal(requests.stops.get(step.step) or step.code or step.reason)
            else:
                ending = Ending("planned-refusal", step.plan.expect_code)
            self._endings[step.plan.verb.id] = ending

    def explained(self, row: Movement) -> Movement:
        """A cleaned-up deal with its verb's failure as its ending; any other row unchanged."""
        failure = self._endings.get(row.reference)
        if failure and row.kind in _DEALS and row.ending and row.ending.kind in _CLEANED:
            return replace(row, ending=replace(row.ending, kind=failure.kind, code=failure.code))
        return row
