"""Finds out what became of the payments and trades that verbs have put into the ledger's queue.

A *verb* is a scenario's action, such as ``pay``. One with ``queue = true`` has sent all its
transactions once its deal is queued. The ledger settles or expires that deal later, by itself.
"""

from collections.abc import Iterable
from typing import Final

from nodes.ledger.outcomes.deals import ENDINGS, deal_of, step_of
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from scenarios.verbs.outcome import QueueFate, VerbOutcome, with_fate
from scenarios.verbs.spec import PlannedVerb

_Deal = tuple[str, str]
"""The kind of a deal, such as "payment", and its id."""


class QueuedVerbs:
    """The endings of the deals on a chain, for judging the verbs that have queued them."""

    def __init__(self, receipts: Iterable[Receipt]) -> None:
        self._fates: Final[dict[_Deal, QueueFate]] = {}
        self._referenced: Final[dict[tuple[str, str], _Deal]] = {}
        """(owner, reference) -> the deal that was queued under that idempotency key."""
        for receipt in receipts:
            if receipt.code == OK and (fate := ENDINGS.get(step_of(receipt.type).effect)):
                self._fates[_deal(receipt)] = fate

    def completed(self, verb: PlannedVerb, outcome: VerbOutcome) -> VerbOutcome:
        """A verb's outcome, which is a success only if the deal that it queued has settled. Call
        this for the verbs in their order."""
        if not (verb.spec.queue and outcome.ok and outcome.receipt):
            return outcome
        deal = _deal(outcome.receipt)
        if verb.spec.reference:  # The receipt of a repeated payment doesn't name the deal.
            deal = self._referenced.setdefault((verb.owner, verb.spec.reference), deal)
        return with_fate(outcome, self._fates.get(deal, "waiting"))


def _deal(receipt: Receipt) -> _Deal:
    return deal_of(receipt.type, dict(receipt.data), None)
