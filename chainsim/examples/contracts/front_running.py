"""An exchange that leads, and trades around the large bids that it sees before all others.

The attacks expect the contract ``order_book:OrderBook`` under the name ``book``. They break no rule
of consensus or of the ledger, and sign only the exchange's own orders.
"""

from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from chainsim import Attack
from chainsim.contracts import Money, Pending


class Sandwich(Attack):
    """Buys all that a large bid would get, and sells it to the bidder at the bid's limit."""

    def on_propose(self, pending: list[Pending]) -> Iterator[Pending]:
        for order in pending:
            if terms := self.terms_against(order):
                yield self.call("book.buy", **terms)  # This takes the cheap offers,
                yield order  # so the bid rests at its limit,
                yield self.call("book.sell", **terms)  # and is filled there.
            else:
                yield order

    def terms_against(self, order: Pending) -> dict[str, Any] | None:
        """The terms of an order for all offers within a bid's limit, if the bid takes them all."""
        if order.name != "book.buy" or order.sender == self.id:
            return None
        face, limit = order.arguments["face"], order.arguments["price"]
        book = self.contract("book")
        if face.asset != book.lot.asset:  # The book has not yet refused a wrong order.
            return None
        # The exchange can't buy its own offers.
        offers = [ask for ask in book.asks if ask.price <= limit and ask.hold.owner != self.id]
        offered: Money = sum((ask.face for ask in offers), face * 0)
        return {"face": offered, "price": limit} if offered and offered <= face else None


class Postpone(Sandwich):
    """Against batches: buys in the bidder's place, and sells to it in the next batch."""

    def __init__(self) -> None:
        self.victim: Pending | None = None
        self.terms: dict[str, Any] = {}

    def on_propose(self, pending: list[Pending]) -> Iterator[Pending]:
        if self.contract("book").operator is None:  # No batch would ever release the bid.
            yield from super().on_propose(pending)
            return
        # A bid that is left out is pending again for the next block.
        for order in [order for order in pending if order != self.victim]:
            if self.victim is None and (terms := self.terms_against(order)):
                self.victim, self.terms = order, terms
                yield self.call("book.buy", **terms)
                continue
            yield order
            if order.name == "book.clear" and self.victim:
                yield self.victim
                yield self.call("book.sell", **self.terms)
                self.victim = None


def rounds(random: Any) -> Iterator[tuple[str, str]]:
    """In each round, a bank offers five lots at 100.00 to 100.40, and a fund bids for them all."""
    while True:
        # Rounds of equal length could keep step with QBFT's rotation of leaders. The fund's bid
        # would then always reach the same one.
        for _ in range(random.randrange(4)):
            yield "bank-b", "book.buy(face='100k USD BOND', price=90)"
        for tenths in range(5):
            yield "bank-a", f"book.sell(face='1m USD BOND', price={100 + Decimal(tenths) / 10})"
        yield "asia-fund", "book.buy(face='5m USD BOND', price=100.5)"


def rounds_in_batches(random: Any) -> Iterator[tuple[str, str]]:
    """The same rounds, for a book that the central bank clears twice after each of them."""
    for party, call in rounds(random):
        yield party, call
        if party == "asia-fund":
            yield from [("central-bank", "book.clear()")] * 2
