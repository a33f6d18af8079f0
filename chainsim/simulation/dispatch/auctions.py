"""Decides what the close and the allotment of an auction contain, from the bids on the ledger.

The *dispatcher* sends a scenario's planned transactions (*steps*) during a run. A fault can keep
planned bids out of the *book*, the bids that the ledger has, so that the planned close would sell
more than was bid. The dispatcher therefore fits each close to the book before sending it.

The scenario's ``accept`` (an amount) and ``cut_off`` (a price or yield) are limits, and the close
sells as much as both allow. A scripted close with ``wait = false``, or one that expects a refusal,
is sent as written.
"""

from collections import defaultdict
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.values.codes import OK
from scenarios.workload.auction_book import Book, Books, Decision, is_same_decision

BIDS: Final = types_of("bid")
_DECISIONS: Final = ("AUCTION_CLOSE", "AUCTION_ALLOT")


class Auctions:
    """Compares the planned bids of each auction with its book on the ledger."""

    def __init__(self, genesis: Genesis, times: ResponseTimes) -> None:
        self.books: Final = Books(genesis)
        self._times: Final = times
        """A bid that is slower than ``answer_us`` counts as delayed."""
        self._steps: Final[dict[str, list[tuple[DispatchStep, tx.Body]]]] = defaultdict(list)
        """Auction id -> its bids and closes so far, except those that are meant to be refused."""

    def on_due(self, step: DispatchStep) -> None:
        """Remember a bid or a close whose planned time has come."""
        if step.plan.type in BIDS or step.plan.type == "AUCTION_CLOSE":
            body = step.intended_body()
            if isinstance(body, tx.AuctionBid | tx.AuctionClose):
                self._steps[body.auction].append((step, body))

    def operation(self, step: DispatchStep) -> bytes:
        """Return the encoded transaction to send for a step. A close or an allotment is fitted to
        the book; any other transaction is sent as planned."""
        plan = step.plan
        stated = step.intended_body() if plan.type in _DECISIONS else None
        if not isinstance(stated, Decision) or (book := self.books.get(stated.auction)) is None:
            return plan.operation
        # Generated steps have a function, ``revised``, that decides again from the actual bids.
        decided = plan.revised(book) if plan.revised else self._fit_to_book(stated, book)
        if is_same_decision(decided, stated) or (transaction := tx.decode(plan.operation)) is None:
            return plan.operation
        return replace(transaction, body=decided).encode()

    def _fit_to_book(self, stated: Decision, book: Book) -> Decision:
        """Fit a hand-written close or allotment to the book, if only delays have made it wrong.

        A decision that would be wrong even with the delayed bids is returned unchanged, because
        the scenario's author may want to see it refused.
        """
        # Reconstruct the book as it would be without delays.
        planned, delayed = replace(book, bids=dict(book.bids)), set()
        for step, body in self._steps[stated.auction]:
            if isinstance(body, tx.AuctionClose) and step.code == OK:
                planned.close = body
            elif isinstance(body, tx.AuctionBid):
                bid_key, wait_us = (
                    (step.plan.party, body.reference),
                    step.ended_us - step.plan.at_us,
                )
                # The client has a result, although no block has shown the bid.
                is_swallowed = bool(step.code) and not step.executed_us
                if step.state != "done" or is_swallowed or wait_us > self._times.answer_us:
                    delayed.add(bid_key)
                if (
                    bid_key in delayed
                    and bid_key not in book.bids
                    and not isinstance(body, tx.BidCommit)
                ):
                    planned.bids[bid_key] = body
        return book.fitted(stated) if is_same_decision(planned.fitted(stated), stated) else stated
