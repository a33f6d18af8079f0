"""The example contracts keep their promises amid random calls and orders of authorities."""

from collections import Counter
from datetime import timedelta
from decimal import Decimal

import pytest
from msgspec.structs import replace

from chainsim.contracts import Money
from chainsim.examples.contracts.order_book import OrderBook
from chainsim.examples.contracts.repo import Repo
from chainsim.examples.contracts.transfer_fee import TransferFee
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.values.contract_records import trades_in
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.contracts.market import (
    BOND,
    LAST_WEEK,
    REDEMPTION_DAY,
    TRAVEL_RULE,
    Market,
    bonds,
    cash,
    market_genesis,
)
from tests.unit.ledger.support import GENESIS, MILLION, money

pytestmark = pytest.mark.slow

SEEDS = sized(range(4), range(80))
STEPS = 120
HOLDERS = ("dealer-1", "exchange-a")
"""The traders that begin with bonds."""
TRADERS = (*HOLDERS, "dealer-2", "ali", "ann")
RULES = ({}, {}, {"countries": ("PK",)}, {"max_balance": 110 * MILLION}, {"hold_days": 1})


class Authorities:
    """Gives random orders, and knows who is blocked by them."""

    def __init__(self, draw: Stream, *programs: ContractProgram) -> None:
        self.draw, self.rules = draw, draw.pick(RULES)
        genesis = market_genesis(draw.pick((GENESIS.policies, TRAVEL_RULE)), **self.rules)
        genesis = replace(genesis, first_business_day=LAST_WEEK, fx_fixes=())
        self.market = Market(*programs, genesis=genesis)
        self.frozen: set[str] = set()
        self.is_halted = self.is_suspended = False

    def blocks(self, *parties: str) -> bool:
        at_exchange = self.is_suspended and {"exchange-a", "ali"} & {*parties}
        return bool(self.is_halted or at_exchange or self.frozen & {*parties})

    def order(self) -> None:
        draw, market = self.draw, self.market
        party, asset = draw.pick(TRADERS), draw.pick((BOND, BOND, "PKR"))
        account, free = f"{party}/main", market.parts(party, asset)[0]
        millions = int(free) + 1  # This ends a hold, if there is one.
        match draw.below(7):
            case 0 if not self.is_halted:
                self.is_halted = market.do("sbp", "SERIES_HALT", "mof", series=BOND).code == "OK"
            case 1 if not self.is_suspended:
                self.is_suspended = True
                market.suspend("exchange-a")
            case 2 if party not in self.frozen:
                self.frozen.add(party)
                market.freeze(party)
            case 3:
                amount = money(millions * MILLION, asset)
                market.do("pvara", "FREEZE", account=account, order="small", amount=amount)
                market.do("pvara", "UNFREEZE", account=account, order="small")
            case 4 if asset == BOND:
                market.seize(party, millions)
            case _:
                self.lift_all()

    def lift_all(self) -> None:
        if self.is_halted:
            self.market.ok("sbp", "SERIES_RESUME", "mof", series=BOND)
        if self.is_suspended:
            self.market.ok("pvara", "LICENCE_SET", party="exchange-a", state="LICENSED")
        for party in sorted(self.frozen):
            self.market.ok("pvara", "UNFREEZE", account=f"{party}/main", order="writ")
        self.frozen, self.is_halted, self.is_suspended = set(), False, False

    def play(self, call, holds_in_rows) -> None:
        """Mixes orders with ``call()``, and redeems the bond near the end. After each step, the
        invariants must hold, and all that is reserved must be in ``holds_in_rows(contract)``."""
        market = self.market
        [(id_, program)] = market.programs.items()
        for step in range(STEPS):
            if step == STEPS - 20:
                market.skip_to(REDEMPTION_DAY)
                market.pay_coupon(6)
                market.ok("sbp", "REDEEM", series=BOND)
            elif self.draw.below(5):
                call()
            else:
                self.order()
            contract = market.contract(id_)
            for name in marked_methods(program.kind, "invariant"):
                assert getattr(contract, name)(), (step, name)
            kept = sum(contract.left(hold).amount for hold in holds_in_rows(contract))
            assert 100 * kept == sum(held.reserved for *_, held in market.ledger.holdings())
        assert market.alarms() == {}


def repos_of(seed: int) -> Counter:
    """Plays random repos, and counts the accepted calls by method."""
    draw, accepted = Stream(seed, "repos"), Counter()
    authorities = Authorities(draw, ContractProgram(Repo, "repo", {}))
    market, loans = authorities.market, set()

    def offer() -> None:
        size = draw.pick((bonds(5), bonds(20), bonds(1) / 3, bonds(0)))
        terms = {"bonds": size, "loan": cash(4), "repay": cash(draw.pick((4, 6)))}
        terms |= {"to": draw.pick(TRADERS), "term": timedelta(milliseconds=draw.pick((1, 20)))}
        market.call(draw.pick(HOLDERS), "repo.offer", name=str(draw.below(40)), **terms)

    def call() -> None:
        deals = list(market.contract("repo").deals.items())
        assert loans <= {name for name, _ in deals}, "a loan has ended without a call"
        if len(deals) < 3 or not draw.below(8):
            return offer()
        name, deal = draw.pick(deals)
        methods = ("repay", "close_out", "withdraw", "ask_proceeds", "pay_proceeds")
        method = draw.pick(methods if deal.debt else ("lend", "lend", "lend", "withdraw"))
        sender = deal.lender if method in ("lend", "close_out", "pay_proceeds") else deal.borrower
        more = {"proceeds": cash(draw.pick((5, 5, 7)))} if "proceeds" in method else {}
        has_paid = market.contract("repo").left(deal.cash)
        bonds_before = sum(market.parts(deal.borrower))
        if market.call(sender, f"repo.{method}", name=name, **more).code != "OK":
            return None
        accepted[method] += 1
        repo = market.contract("repo")
        if name in repo.defaulted:
            accepted["default"] += 1
            assert not authorities.blocks(deal.borrower, deal.lender)
            assert not has_paid
        elif deal.debt and name in repo.ended and method != "pay_proceeds":
            assert sum(market.parts(deal.borrower)) - bonds_before == deal.bonds.amount / 10**6
        if method == "lend":
            loans.add(name)
        elif name in repo.ended:
            loans.discard(name)
        return None

    authorities.play(call, lambda repo: [h for d in repo.deals for h in (d.collateral, d.cash)])
    return accepted


def test_a_borrower_loses_its_bonds_only_by_its_own_default():
    accepted = sum(map(repos_of, SEEDS), Counter())
    assert accepted.keys() >= {"lend", "repay", "withdraw", "default", *sized((), ["pay_proceeds"])}


def volume_of_book(seed: int, operator: str | None) -> Money:
    """Plays random orders. The lot is below the bond's denomination, so many can't be delivered."""
    draw, lot = Stream(seed, "orders"), Money(10_000, BOND)
    settings = {"lot": lot, "currency": "PKR", "operator": operator}
    authorities = Authorities(draw, ContractProgram(OrderBook, "book", settings))
    market = authorities.market

    def call() -> None:
        sender, side = draw.pick((*TRADERS, "mof")), draw.pick(("buy", "sell"))
        if operator and not draw.below(6):
            receipt = market.call(operator, "book.clear")
            assert receipt.code == "OK" or (receipt.code == "E_HALTED" and authorities.is_halted)
            legs = [trade.legs for trade in trades_in(receipt.data)]
            prices = {Decimal(paid.amount) / goods.amount for goods, paid in legs}
            # The book can't foresee a limit that a buyer reaches through the batch itself.
            if "max_balance" not in authorities.rules:
                assert len(prices) <= 1
        elif draw.below(10):
            face = lot * draw.pick((1, 10, 15, 100, 300, 700))
            price = draw.pick((1, 99, 100, 101, Decimal("100.3334"), 1000))
            receipt = market.call(sender, f"book.{side}", face=face, price=price)
            is_valid = not face.amount % 100_000 and side == "buy" and sender != "mof"
            if is_valid and not authorities.blocks(sender) and market.parts(sender, "PKR")[0] > 70:
                assert receipt.code == "OK", receipt
        else:
            market.call(sender, "book.cancel")

    authorities.play(call, lambda book: [order.hold for order in book.orders])
    return market.contract("book").volume()


@pytest.mark.parametrize("operator", [None, "sbp"], ids=["continuous", "batches"])
def test_no_order_jams_the_book(operator):
    assert sum(volume_of_book(seed, operator) for seed in SEEDS)


@pytest.mark.parametrize("seed", SEEDS[:2])
def test_a_fee_is_charged_and_counted_only_with_its_transfer(seed):
    draw, minimum = Stream(seed, "fees"), Money(("0", "0.015")[seed % 2], "PKR")
    settings = {"collector": "exchange-a", "minimum": minimum}
    authorities = Authorities(draw, ContractProgram(TransferFee, "fee", settings))
    market = authorities.market

    def call() -> None:
        sender, amount = draw.pick(TRADERS), draw.pick(("-1", "0.001", "0.5", "77.777", "6e6"))
        income = market.contract("fee").income()
        receipt = market.call(sender, "fee.send", amount=Money(amount, "PKR"), to="sara")
        changes = Counter()
        for posting in receipt.postings:
            changes[posting.account] += posting.delta
        fee = int(100 * (market.contract("fee").income() - income).amount)
        sent = int(100 * Decimal(amount)) if receipt.code == "OK" else 0
        assert (changes["sara/main"], changes[f"{sender}/main"]) == (sent, -sent - fee)

    authorities.play(call, lambda _: [])
