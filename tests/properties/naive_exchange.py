"""A naive matching engine, which shares no code with the example order book or the ledger.

It keeps all orders in one list, and searches that list at each step. Quantities are lots of
100,000 rupees of face value, prices are in 10^-4 per 100, and cash is in paisa.
"""

from collections import Counter
from copy import deepcopy
from dataclasses import dataclass

PAISA_PER_TICK = 10
"""What one lot costs more if its price rises by 10^-4."""


@dataclass
class Ticket:
    number: int
    owner: str
    buys: bool
    lots: int
    price: int
    deposit: int
    """A bid's cash that is neither spent nor refunded."""


class NaiveExchange:
    """``cash`` and ``lots`` have what each party has free."""

    def __init__(self, cash: dict[str, int], lots: dict[str, int], *, in_batches: bool) -> None:
        self.cash, self.lots, self.in_batches = Counter(cash), Counter(lots), in_batches
        self.tickets: list[Ticket] = []
        self.frozen: set[str] = set()
        self.accepted = 0
        self.volume = 0

    def place(self, owner: str, lots: int, price: int, *, buys: bool) -> bool:
        """Whether the order is accepted."""
        deposit = lots * price * PAISA_PER_TICK if buys else 0
        delivered = 0 if buys else lots
        if owner in self.frozen or deposit > self.cash[owner] or delivered > self.lots[owner]:
            return False
        self.cash[owner] -= deposit
        self.lots[owner] -= delivered
        self.accepted += 1
        new = Ticket(self.accepted, owner, buys, lots, price, deposit)
        self.tickets.append(new)
        if not self.in_batches:
            for old in self._queue(buys=not buys):
                bid, ask = (new, old) if buys else (old, new)
                while bid.price >= ask.price and bid in self.tickets and ask in self.tickets:
                    self._meet(bid, ask, 2 * old.price)
        return True

    def cancel(self, owner: str, number: int) -> bool:
        """Whether the party had such an order."""
        for ticket in self.tickets:
            if (ticket.owner, ticket.number) == (owner, number):
                self._refund(ticket)
                return True
        return False

    def clear(self) -> None:
        """Clears a copy of the exchange first, and takes the price from its last trade."""
        self._meet_all(deepcopy(self)._meet_all(0))

    def _meet_all(self, twice_the_price: int) -> int:
        """Meets all orders that cross. Returns the sum of the limits of the last two that trade."""
        limits = 0
        for bid in self._queue(buys=True):
            for ask in self._queue(buys=False):
                if bid in self.tickets and ask.price <= bid.price:
                    volume = self.volume
                    self._meet(bid, ask, twice_the_price)
                    if self.volume > volume:
                        limits = bid.price + ask.price
        return limits

    def _queue(self, *, buys: bool) -> list[Ticket]:
        side = [ticket for ticket in self.tickets if ticket.buys == buys]
        return sorted(side, key=lambda ticket: ticket.price, reverse=buys)  # The sort is stable.

    def _meet(self, bid: Ticket, ask: Ticket, twice_the_price: int) -> None:
        """Trades two orders if they may trade. At least one of them leaves the book."""
        if bid.owner == ask.owner:
            self._refund(bid if bid.number < ask.number else ask)
        elif ask.owner in self.frozen:
            self._refund(ask)
        elif bid.owner in self.frozen:
            self._refund(bid)
        else:
            lots = min(bid.lots, ask.lots)
            cost = lots * twice_the_price * PAISA_PER_TICK // 2
            bid.deposit -= cost
            self.cash[ask.owner] += cost
            self.lots[bid.owner] += lots
            self.volume += lots
            for ticket in (bid, ask):
                ticket.lots -= lots
                if not ticket.lots:
                    self._refund(ticket)

    def _refund(self, ticket: Ticket) -> None:
        self.tickets.remove(ticket)
        self.cash[ticket.owner] += ticket.deposit
        if not ticket.buys:
            self.lots[ticket.owner] += ticket.lots
