"""When the central bank closes an auction, and what its close and its allotment contain.

The central bank reads the bids from the ledger, so it can't tell a bid that is censored from one
that was never sent. It can only test the network. If bids are outstanding at the close, it sends a
*probe*, a NOOP. If that is served in the usual time, the auction closes with the bids that have
arrived. If not, the auction is extended, so that dealers can send their bids again.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final, Literal

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import Step
from nodes.ledger import transactions as tx
from nodes.ledger.codes import OK
from nodes.ledger.genesis import Genesis
from scenarios.plan.order import body_of
from scenarios.workload.auction_book import Book, Books, Decision, is_same

_BIDS: Final = ("BID", "BID_COMMIT", "BID_REVEAL")
_DECISIONS: Final = ("AUCTION_CLOSE", "AUCTION_ALLOT")


class Closing:
    """A close that is due, and the probes that decide when it is sent."""

    def __init__(self, bids: list[Step]) -> None:
        self._bids = bids
        self.probe: Step | None = None
        """The probe that awaits its result."""
        self.extended_until_us = 0
        self.is_probed = False
        """Whether a probe has its result at this moment, so that the book is up to date."""

    def outstanding(self) -> list[Step]:
        """The bids that were planned before the close, and have no final result."""
        self._bids = [bid for bid in self._bids if bid.state != "done"]
        return self._bids

    def next_move(
        self, now_us: int, *, is_free: bool, is_in_doubt: bool
    ) -> Literal["close", "probe", "wait"]:
        """``is_free`` says that no earlier step holds up the close, and ``is_in_doubt`` that a
        dealer does whose request may be lost."""
        is_probed, self.is_probed = self.is_probed, False
        if is_free and (is_probed or not self.outstanding()):
            return "close"
        if self.probe is not None or now_us < self.extended_until_us:
            return "wait"
        return "probe" if is_free or is_in_doubt else "wait"


class Auctions:
    """The planned bids of each auction, beside its book on the ledger."""

    def __init__(self, genesis: Genesis, answer_us: int) -> None:
        self.books: Final = Books(genesis)
        self._answer_us: Final = answer_us
        self._steps: Final[dict[str, list[tuple[Step, tx.Body]]]] = defaultdict(list)
        """By auction: the bids and closes that are due, unless they expect a refusal."""

    def on_due(self, step: Step) -> None:
        if step.plan.type in _BIDS or step.plan.type == "AUCTION_CLOSE":
            body = _body(step)
            if isinstance(body, tx.Bid | tx.BidCommit | tx.BidReveal | tx.AuctionClose):
                self._steps[body.auction].append((step, body))

    def closing(self, close: Step) -> Closing:
        """Begin the wait of an AUCTION_CLOSE for the bids that are planned before it."""
        body = _body(close)
        steps = self._steps[body.auction] if isinstance(body, tx.AuctionClose) else ()
        earlier = (step for step, _ in steps if step.plan.at_us < close.plan.at_us)
        return Closing([step for step in earlier if step.plan.type in _BIDS])

    def operation(self, step: Step) -> bytes:
        """A step's transaction. That of a close or an allotment follows from the ledger."""
        plan = step.plan
        stated = _body(step) if plan.type in _DECISIONS else None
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
            elif isinstance(body, tx.Bid | tx.BidCommit | tx.BidReveal):
                name, wait_us = (step.plan.party, body.reference), step.ended_us - step.plan.at_us
                if step.state != "done" or wait_us > self._answer_us:
                    delayed.add(name)
                if name in delayed and name not in book.bids and not isinstance(body, tx.BidCommit):
                    planned.bids[name] = body
        return book.fitted(stated) if is_same(planned.fitted(stated), stated) else stated


def _body(step: Step) -> tx.Body | None:
    """The body of a step that has an order and is meant to succeed."""
    is_meant = step.place is not None and step.plan.expect_code in ("", OK)
    return body_of(step.plan) if is_meant else None
