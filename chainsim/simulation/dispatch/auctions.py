"""Decides what the close and the allotment of an auction contain, from the bids on the ledger.

A fault can keep planned bids out of the *book*, the bids that the ledger has. So the dispatcher
fits each close to the book before sending it. The scenario's ``accept`` (an amount) and ``cut_off``
(a price or yield) are limits, and the close sells as much as both allow. A scripted close with
``wait = false``, or one that expects a refusal, is sent as written.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.values.codes import OK
from scenarios.workload.auction_book import Book, Books, Decision, is_same

BIDS: Final = types_of("bid")
_DECISIONS: Final = ("AUCTION_CLOSE", "AUCTION_ALLOT")


class Auctions:
    """Compares the planned bids of each auction with its book on the ledger."""

    def __init__(self, genesis: Genesis, answer_us: int) -> None:
        self.books: Final = Books(genesis)
        self._answer_us: Final = answer_us
        self._steps: Final[dict[str, list[tuple[DispatchStep, tx.Body]]]] = defaultdict(list)
        """By auction: the bids and closes that are due, unless they expect a refusal."""

    def on_due(self, step: DispatchStep) -> None:
        if step.plan.type in BIDS or step.plan.type == "AUCTION_CLOSE":
            body = step.intended_body()
            if isinstance(body, tx.AuctionBid | tx.AuctionClose):
                self._steps[body.auction].append((step, body))

    def operation(self, step: DispatchStep) -> bytes:
        """A step's encoded transaction: as planned, or fitted to the book if it closes or
        allots."""
        plan = step.plan
        stated = step.intended_body() if plan.type in _DECISIONS else None
        if not isinstance(stated, Decision) or (book := self.books.get(stated.auction)) is None:
            return plan.operation
        decided = plan.revised(book) if plan.revised else self._adapted(stated, book)
        if is_same(decided, stated) or (transaction := tx.decode(plan.operation)) is None:
            return plan.operation
        return replace(transaction, body=decided).encode()

    def _adapted(self, stated: Decision, book: Book) -> Decision:
        """Fit a decision that the scenario spells out to a book that lacks delayed bids. One that
        would be wrong even with those bids stays as it is, since its author may mean that."""
        planned, delayed = replace(book, bids=dict(book.bids)), set()
        for step, body in self._steps[stated.auction]:
            if isinstance(body, tx.AuctionClose) and step.code == OK:
                planned.close = body
            elif isinstance(body, tx.AuctionBid):
                name, wait_us = (step.plan.party, body.reference), step.ended_us - step.plan.at_us
                # The client has a result, although no block has shown the bid.
                is_swallowed = bool(step.code) and not step.executed_us
                if step.state != "done" or is_swallowed or wait_us > self._answer_us:
                    delayed.add(name)
                if name in delayed and name not in book.bids and not isinstance(body, tx.BidCommit):
                    planned.bids[name] = body
        return book.fitted(stated) if is_same(planned.fitted(stated), stated) else stated
