"""A limit order book for one bond. Prices are per 100 of face value, and include any interest.

Continuously, an order trades at once with the best earlier orders, at their prices. In batches,
orders wait until the operator clears the book, and then all trade at one price.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from decimal import Decimal

from chainsim.contracts import (
    Blocked,
    Contract,
    Hold,
    Money,
    PartyId,
    Table,
    call,
    figure,
    invariant,
)


@dataclass(frozen=True)
class Order:
    """The open part of an order. Its number is that of its hold."""

    hold: Hold  # the buyer's cash, or the seller's bonds
    buys: bool
    face: Money
    price: Decimal

    @property
    def rank(self) -> tuple[Decimal, int]:
        """Sorts the best price first, and equal prices by age."""
        return -self.price if self.buys else self.price, self.hold.number


class OrderBook(Contract):
    """Matches orders by price, and then by time."""

    lot: Money  # Orders are multiples of this face value.
    currency: str = "USD"
    operator: PartyId | None = None  # If there is one, orders trade only when it calls `clear`.

    bids, asks = Table(Order), Table(Order)  # by rank
    orders = Table(Order)  # by number
    totals = Table(Money)

    @call
    def buy(self, face: Money, price: Decimal) -> int:
        """Places a bid, and returns its number."""
        return self.place(face, price, buys=True)

    @call
    def sell(self, face: Money, price: Decimal) -> int:
        """Places an offer, and returns its number."""
        return self.place(face, price, buys=False)

    @call
    def cancel(self, number: int) -> None:
        order = self.orders.get(number)
        self.require(order and order.hold.owner == self.sender, "you have no such order")
        self.remove(self.orders[number])

    @call
    def clear(self) -> None:
        """Trades all that crosses, halfway between the last bid and ask that do."""
        self.require(self.sender == self.operator, "only the operator clears the book")
        bids, asks = self.by_total(self.bids), self.by_total(self.asks)
        bid, ask, price = next(bids, None), next(asks, None), None
        while bid and ask and bid.price >= ask.price:
            price = (bid.price + ask.price) / 2
            demand, supply = bid.face, ask.face
            bid = next(bids, None) if demand <= supply else bid
            ask = next(asks, None) if supply <= demand else ask
        self.match(price)

    def on_hold_ended(self, hold: Hold, amount: Money) -> None:
        self.remove(self.orders[hold.number])

    def place(self, face: Money, price: Decimal, *, buys: bool) -> int:
        is_in_lots = face.asset == self.lot.asset and not face.amount % self.lot.amount
        self.require(is_in_lots, f"an order is a multiple of {self.lot}")
        self.require(1 <= price <= 1000 and price == round(price, 4), "the price is out of range")
        order = Order(self.reserve(self.cost(face, price) if buys else face), buys, face, price)
        self.store(order)
        if self.operator is None:
            self.match()
        return order.hold.number

    def match(self, batch_price: Decimal | None = None) -> None:
        while (bid := self.bids.first()) and (ask := self.asks.first()):
            earlier = min(bid, ask, key=lambda order: order.hold.number)
            price, face = batch_price or earlier.price, min(bid.face, ask.face)
            if not ask.price <= price <= bid.price:
                return
            if bid.hold.owner == ask.hold.owner:  # A trade with oneself would inflate the volume.
                self.remove(earlier)
                continue
            try:
                self.trade(ask.hold, face, bid.hold, self.cost(face, price))
            except Blocked as blocked:
                if not blocked.party:  # A halt refuses the whole call, and the book stays as it is.
                    raise
                self.remove(bid if blocked.party == bid.hold.owner else ask)
                continue
            self.store(replace(bid, face=bid.face - face))
            self.store(replace(ask, face=ask.face - face))
            self.totals["volume"] = self.volume() + face

    def store(self, order: Order) -> None:
        side = self.bids if order.buys else self.asks
        side[order.rank] = self.orders[order.hold.number] = order
        if not order.face:
            self.remove(order)

    def remove(self, order: Order) -> None:
        side = self.bids if order.buys else self.asks
        del side[order.rank], self.orders[order.hold.number]
        self.release(order.hold)

    def cost(self, face: Money, price: Decimal) -> Money:
        return Money(face.amount * price / 100, self.currency)

    def by_total(self, side: Iterable[Order]) -> Iterator[Order]:
        """Yields each order with the face value of all orders up to it."""
        total = self.lot * 0
        for order in side:
            total += order.face
            yield replace(order, face=total)

    @invariant
    def is_uncrossed(self) -> bool:
        bid, ask = self.bids.first(), self.asks.first()
        return bool(self.operator) or bid is None or ask is None or bid.price < ask.price

    @figure
    def volume(self) -> Money:
        return self.totals.get("volume") or self.lot * 0

    @figure
    def depth(self) -> Money:
        return sum((order.face for order in self.orders), self.lot * 0)

    @figure(unit="bp")
    def spread(self) -> Decimal | None:
        bid, ask = self.bids.first(), self.asks.first()
        return (ask.price - bid.price) * 100 if bid and ask else None
