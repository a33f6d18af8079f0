"""A limit order book for one bond. Prices are per 100 of face value, and include any interest.

Continuously, an order trades at once with the best earlier orders, at their prices. In batches,
orders wait until the operator clears the book, and then all trade at one price.
"""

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


def earlier(one: Order, other: Order) -> Order:
    """The order that was placed first."""
    return one if one.hold.number < other.hold.number else other


class OrderBook(Contract):
    """Matches orders by price, and then by time."""

    lot: Money  # Orders are multiples of this face value.
    currency: str = "USD"
    operator: PartyId | None = None  # If there is one, orders trade only when it calls `clear`.

    bids, asks = Table(Order), Table(Order)  # by rank
    orders = Table(Order)  # by number
    latest = Table(int)  # the number of each party's latest order
    batch = Table(bool)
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
    def cancel(self, number: int | None = None) -> None:
        """Cancels the order with this number, or else the sender's latest."""
        number = self.latest.get(self.sender, 0) if number is None else number
        order = self.orders.get(number)
        self.require(order and order.hold.owner == self.sender, "you have no such order")
        self.remove(self.orders[number])

    @call
    def clear(self) -> None:
        """Trades all that crosses, halfway between the last bid and ask that can trade."""
        self.require(self.sender == self.operator, "only the operator clears the book")
        self.match(self.batch_price())
        self.batch["is_open"] = False

    def on_hold_ended(self, hold: Hold, amount: Money) -> None:
        self.remove(self.orders[hold.number])

    def place(self, face: Money, price: Decimal, *, buys: bool) -> int:
        lots = face.amount / self.lot.amount
        is_in_lots = face.asset == self.lot.asset and lots >= 1 and lots == int(lots)
        self.require(is_in_lots, f"an order is a multiple of {self.lot}")
        self.require(1 <= price <= 1000 and price == round(price, 4), "the price is out of range")
        self.require(self.can_move(face, price), "the ledger can't move that, or a lot's price")
        order = Order(self.reserve(self.cost(face, price) if buys else face), buys, face, price)
        self.store(order)
        self.latest[self.sender] = order.hold.number
        if self.operator is None:
            self.match()
        else:
            self.batch["is_open"] = True
        return order.hold.number

    def can_move(self, face: Money, price: Decimal) -> bool:
        """Whether the ledger would move the amounts of any fill of an order. If it would not, the
        order could stay first in the book, and every order that met it would be refused."""
        return self.rounded(face) == face and bool(self.rounded(self.cost(self.lot, price)))

    def match(self, batch_price: Decimal | None = None) -> None:
        while (bid := self.bids.first()) and (ask := self.asks.first()) and bid.price >= ask.price:
            # An order that reaches a limit on holders during a batch can leave others behind that
            # don't allow the batch's price. They trade at the nearest price that they do allow.
            price = min(max(batch_price or earlier(bid, ask).price, ask.price), bid.price)
            face = min(bid.face, ask.face)
            if blocked := self.try_trade(bid, ask, face, self.cost(face, price)):
                self.remove(blocked)
                continue
            self.store(replace(bid, face=bid.face - face))
            self.store(replace(ask, face=ask.face - face))
            self.totals["volume"] = self.volume() + face

    def batch_price(self) -> Decimal | None:
        """Pairs the orders as ``match`` will, but moves nothing. None if no orders can trade."""
        bids, asks = iter(self.bids), iter(self.asks)
        bid, ask, price = next(bids, None), next(asks, None), None
        while bid and ask and bid.price >= ask.price:
            face = min(bid.face, ask.face)
            # This trade asks for more cash than the bid has, so it moves nothing. But the ledger
            # names any other obstacle first.
            blocked = self.try_trade(bid, ask, face, self.left(bid.hold) * 2)
            if not blocked:
                price = (bid.price + ask.price) / 2
                bid, ask = replace(bid, face=bid.face - face), replace(ask, face=ask.face - face)
            bid = next(bids, None) if bid is blocked or not bid.face else bid
            ask = next(asks, None) if ask is blocked or not ask.face else ask
        return price

    def try_trade(self, bid: Order, ask: Order, face: Money, cost: Money) -> Order | None:
        """Trades between two orders, or returns the one that is in the way."""
        if bid.hold.owner == ask.hold.owner:  # A trade with oneself would inflate the volume.
            return earlier(bid, ask)
        try:
            self.trade(ask.hold, face, bid.hold, cost)
        except Blocked as blocked:
            if not blocked.party:  # A halt refuses the whole call, and the book stays as it is.
                raise
            if blocked.code != "E_FUNDS":  # Only the trades of ``batch_price`` lack funds.
                return bid if blocked.party == bid.hold.owner else ask
        return None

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

    @invariant
    def is_uncrossed(self) -> bool:
        """No bid reaches an ask, unless orders are waiting for their batch."""
        bid, ask = self.bids.first(), self.asks.first()
        return (
            bid is None or ask is None or bid.price < ask.price or self.batch.get("is_open", False)
        )

    @invariant
    def can_fill_best_orders(self) -> bool:
        """Only the first order of a side can jam it, so the invariant need not read the others."""
        for order in filter(None, (self.bids.first(), self.asks.first())):
            needed = self.rounded(self.cost(order.face, order.price) if order.buys else order.face)
            if self.left(order.hold) < needed or not self.can_move(order.face, order.price):
                return False
        return True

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
