"""A second model of intraday credit and the payment queue. It imports nothing of chainsim.

It predicts a market's end from its plan and its outage alone, by the rules in the manual. Times
are minutes from the first midnight, and amounts are minor units. Consensus takes no time.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final

DAY: Final = 24 * 60
OPENS: Final = 9 * 60
CLOSES: Final = 17 * 60
DENOMINATION: Final = 10_000_000
CASH: Final = "PKR"
CENTRAL_BANK: Final = "sbp"
NETWORK: Final = "network"


@dataclass(frozen=True)
class Order:
    """A queued payment of cash, or a delivery of securities, which must be free."""

    minute: int
    payer: str
    payee: str
    asset: str
    amount: int
    is_urgent: bool = False


@dataclass(frozen=True)
class Outage:
    """A period in which one party's client is down, or the whole ``NETWORK``."""

    target: str
    start: int
    end: int

    def delays(self, party: str, minute: int) -> int:
        """The first minute from ``minute`` on at which the ledger hears from ``party``."""
        if self.target in (party, NETWORK) and self.start <= minute < self.end:
            return self.end
        return minute


@dataclass(frozen=True)
class Market:
    """The opening holdings by bank and asset, the terms of credit, and the plan."""

    holdings: dict[tuple[str, str], int]
    borrowers: list[str]
    prices: dict[str, int]
    haircut: int
    orders: list[Order]
    outage: Outage
    days: int
    end: int


class Model:
    """The balances, settled orders and overnight debts at the end of a market's run."""

    def __init__(self, market: Market) -> None:
        self._market: Final = market
        self._debts: Final = Counter[str]()
        self._queue: list[Order] = []
        self.free: Final = Counter(market.holdings)
        self.pledged: Final = Counter[tuple[str, str]]()
        self.settled: Final[set[Order]] = set()
        self.overnight: Final = Counter[tuple[int, str]]()
        # The sort is stable, so a backlog keeps its planned order.
        for minute, action in sorted(self._steps(), key=lambda step: step[0]):
            if minute <= market.end:
                action()
                self._settle()

    def _steps(self) -> Iterator[tuple[int, Callable[[], None]]]:
        market = self._market
        delays = market.outage.delays
        for day in range(market.days):
            opened = delays(CENTRAL_BANK, day * DAY)
            steps: list[tuple[int, Callable[[], None]]] = [
                (delays(bank, opened), partial(self._draw, bank, day)) for bank in market.borrowers
            ]
            for order in self._orders(day):
                sent = delays(order.payer, max(opened, order.minute))
                steps.append((sent, partial(self._send, order)))
            yield from steps
            night = min((day + 1) * DAY, market.end)
            ended = max(day * DAY + CLOSES, *(minute for minute, _ in steps))
            for bank in market.borrowers:
                yield delays(bank, min(ended, night - 1)), partial(self._repay, bank, day)
            yield night, partial(self._note_debts, day)

    def _orders(self, day: int) -> list[Order]:
        return [order for order in self._market.orders if order.minute // DAY == day]

    def _to_deliver(self, bank: str, series: str, day: int) -> int:
        orders = self._orders(day)
        return sum(order.amount for order in orders if (order.payer, order.asset) == (bank, series))

    def _lends(self, series: str, face: int) -> int:
        return face * self._market.prices[series] * (100 - self._market.haircut) // 10_000

    def _pledge(self, bank: str, series: str, face: int) -> None:
        self.free[bank, series] -= face
        self.pledged[bank, series] += face

    def _draw(self, bank: str, day: int) -> None:
        for series in self._market.prices:
            face = max(0, self.free[bank, series] - self._to_deliver(bank, series, day))
            if loan := self._lends(series, face):
                self._pledge(bank, series, face)
                self.free[bank, CASH] += loan
                self._debts[bank] += loan

    def _repay(self, bank: str, day: int) -> None:
        repaid = min(self._debts[bank], self.free[bank, CASH])
        self._debts[bank] -= repaid
        self.free[bank, CASH] -= repaid
        for series in sorted(self._market.prices):
            self._release(bank, series, self._to_deliver(bank, series, day + 1))
        for series in sorted(self._market.prices):
            self._release(bank, series, self.pledged[bank, series])

    def _release(self, bank: str, series: str, face: int) -> None:
        """Free one denomination after another, while the other pledges secure the debt."""
        for _ in range(min(face, self.pledged[bank, series]) // DENOMINATION):
            cover = sum(self._lends(name, self.pledged[bank, name]) for name in self._market.prices)
            if cover - self._lends(series, DENOMINATION) >= self._debts[bank]:
                self._pledge(bank, series, -DENOMINATION)

    def _note_debts(self, day: int) -> None:
        for bank, debt in self._debts.items():
            self.overnight[day, bank] = debt

    def _send(self, order: Order) -> None:
        if order.asset == CASH:
            self._queue.append(order)
        elif self.free[order.payer, order.asset] >= order.amount:
            self._book(order)

    def _book(self, order: Order) -> None:
        self.free[order.payer, order.asset] -= order.amount
        self.free[order.payee, order.asset] += order.amount
        self.settled.add(order)

    def _settle(self) -> None:
        """Drop the last payment of an overdrawn bank until the rest can settle together."""
        chosen = sorted(self._queue, key=lambda order: not order.is_urgent)
        while unfunded := [order for order in chosen if self._cash_after(order.payer, chosen) < 0]:
            chosen.remove(unfunded[-1])
        for order in chosen:
            self._queue.remove(order)
            self._book(order)

    def _cash_after(self, bank: str, payments: list[Order]) -> int:
        paid = sum(order.amount for order in payments if order.payer == bank)
        received = sum(order.amount for order in payments if order.payee == bank)
        return self.free[bank, CASH] - paid + received
