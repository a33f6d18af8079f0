"""The example order book agrees with a naive matching engine after every call."""

from collections import Counter
from decimal import Decimal

import pytest

from chainsim.contracts import Money
from chainsim.examples.contracts.order_book import OrderBook
from nodes.ledger.contracts.program import ContractProgram
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.naive_exchange import NaiveExchange
from tests.unit.ledger.contracts.market import BOND, Market
from tests.unit.ledger.support import PIB

pytestmark = pytest.mark.slow

TRADERS = ("exchange-a", "dealer-1", "ali", "ann")
"""The last two begin without bonds."""
LOT = Money(100_000, BOND)
PRICES = (990_000, 999_999, 1_000_000, 1_000_000, 1_000_001, 1_002_500, 1_010_000)
"""Few prices, so that orders often tie, and some only one tick apart."""
SIZES = (1, 1, 2, 3, 5, 8, 13, 600)


def balances(market: Market, asset: str, partition: str) -> Counter:
    """Each trader's paisa, or its lots of the bond."""
    unit = PIB.denomination if asset == BOND else 1
    return Counter(
        {id_: market.ledger.balance(f"{id_}/main", asset, partition) // unit for id_ in TRADERS}
    )


def play_one_step(draw: Stream, market: Market, naive: NaiveExchange) -> None:
    trader, action = draw.pick(TRADERS), draw.below(40)
    if action == 0 and not naive.frozen:
        naive.frozen.add(trader)
        market.freeze(trader)
    elif action < 4 and naive.frozen:
        market.ok("pvara", "UNFREEZE", account=f"{naive.frozen.pop()}/main", order="writ")
    elif action < 10:
        number = naive.accepted - draw.below(4)
        receipt = market.call(trader, "book.cancel", number=number)
        assert (receipt.code == "OK") == naive.cancel(trader, number)
    elif action < 15 and naive.in_batches:
        market.result("sbp", "book.clear")
        naive.clear()
    else:
        lots, price, side = draw.pick(SIZES), draw.pick(PRICES), draw.pick(("buy", "sell"))
        receipt = market.call(
            trader, f"book.{side}", face=LOT * lots, price=Decimal(price) / 10_000
        )
        assert (receipt.code == "OK") == naive.place(trader, lots, price, buys=side == "buy")


def assert_alike(market: Market, naive: NaiveExchange) -> None:
    book = market.contract("book")
    assert [
        (order.hold.number, order.hold.owner, order.buys, order.face, order.price * 10_000)
        for order in book.orders
    ] == [(it.number, it.owner, it.buys, LOT * it.lots, it.price) for it in naive.tickets]
    assert book.volume() == LOT * naive.volume
    deposits, offered = Counter(), Counter()
    for ticket in naive.tickets:
        deposits[ticket.owner] += ticket.deposit
        offered[ticket.owner] += 0 if ticket.buys else ticket.lots
    assert balances(market, "PKR", "free") == naive.cash
    assert balances(market, "PKR", "reserved") == deposits
    assert balances(market, BOND, "free") == naive.lots
    assert balances(market, BOND, "reserved") == offered


@pytest.mark.parametrize("operator", [None, "sbp"], ids=["continuous", "batches"])
@pytest.mark.parametrize("seed", sized(range(3), range(100)))
def test_the_book_has_the_orders_and_balances_of_a_naive_exchange(seed, operator):
    settings = {"lot": LOT, "currency": "PKR", "operator": operator}
    market, draw = Market(ContractProgram(OrderBook, "book", settings)), Stream(seed, "orders")
    opening = balances(market, "PKR", "free"), balances(market, BOND, "free")
    naive = NaiveExchange(*opening, in_batches=bool(operator))
    for _ in range(100):
        play_one_step(draw, market, naive)
        assert_alike(market, naive)
    assert naive.volume
    assert market.alarms() == {}
