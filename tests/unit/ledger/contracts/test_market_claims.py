"""A contract's trade that settles a debt late passes the coupon on, as a late sale does."""

from datetime import date, timedelta

import pytest
from msgspec.structs import replace

from chainsim.contracts import Blocked, Contract, Debt, Hold, Money, PartyId, Table, call
from nodes.ledger.contracts import spending
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.outcomes.settled_deals import settled_deals
from nodes.ledger.values.contract_records import data_by_name
from tests.unit.ledger.contracts.market import BOND, Market, bonds, cash, market_genesis
from tests.unit.ledger.support import COUPON_DAY, MILLION, RECORD_DAY, money

SELLER, BUYER = "exchange-a", "ann"
FIRST_DAY, MONDAY = date(2021, 8, 18), date(2021, 8, 23)
COUPON = 0.35
"""The coupon on the 10 million that are sold, in millions."""
TAXED = Terms(tax=Tax(account="vault/main", rate_e4=250_000))


class Forward(Contract):
    """A sale of bonds, in which the buyer owes the price or the seller the bonds."""

    holds = Table(Hold)
    debts = Table(Debt)

    @call
    def fund(self, amount: Money) -> None:
        self.holds[amount.asset] = self.reserve(amount)

    @call
    def agree(self, debtor: PartyId, to: PartyId, amount: Money, due: date | None = None) -> None:
        self.debts[0] = self.owe(debtor, to, amount, due=due or self.now + timedelta(seconds=1))

    @call
    def settle(self, *, is_cash_first: bool = False) -> str:
        debt = self.debts.get(0)
        first, last = self.holds[BOND], self.holds["PKR"]
        if is_cash_first:
            first, last = last, first
        try:
            self.trade(first, self.left(first), last, self.left(last), settles=debt)
        except Blocked as blocked:
            return f"{blocked.code} {blocked.party}"
        return "OK"


def funded(price: Money = cash(9), **terms) -> Market:  # noqa: B008
    genesis = replace(market_genesis(**terms), first_business_day=FIRST_DAY, fx_fixes=())
    market = Market(ContractProgram(Forward, "forward", {}), genesis=genesis)
    market.result(SELLER, "forward.fund", amount=bonds(10))
    market.result(BUYER, "forward.fund", amount=price)
    return market


def agree(market: Market, due: date | None = None, price: Money = cash(9)) -> None:  # noqa: B008
    market.result(BUYER, "forward.agree", debtor=BUYER, to=SELLER, amount=price, due=due)


def buyers_income(market: Market) -> float:
    """What the buyer has got beside the bonds, in millions."""
    assert market.alarms() == {}
    return round(market.parts(BUYER, "PKR")[0] - 991, 6)


def pass_the_record_date(market: Market) -> None:
    market.open_day(RECORD_DAY)
    market.open_day(COUPON_DAY)


@pytest.mark.parametrize("terms", [{}, {"terms": TAXED}], ids=["untaxed", "taxed"])
@pytest.mark.parametrize("is_paid_first", [False, True])
def test_the_balances_are_those_of_a_late_sale(is_paid_first, terms):
    contract, direct = funded(**terms), funded(**terms)
    agree(contract, RECORD_DAY)
    legs = {
        "delivery": {"source": "exchange-a/main", "target": "ann/main"},
        "payment": {"source": "ann/main", "target": "exchange-a/main"},
    }
    legs["delivery"]["amount"] = money(10 * MILLION, BOND)
    legs["payment"]["amount"] = money(9 * MILLION)
    sale = {"counterparty": BUYER, "deadline_us": 10**9, "settlement_date": RECORD_DAY, **legs}
    direct.ok(SELLER, "DVP_PROPOSE", id="sale", **sale)
    direct.ok(BUYER, "DVP_ACCEPT", id="sale")

    deals = []
    for market, settle in (
        (contract, lambda: contract.call(BUYER, "forward.settle")),
        (direct, lambda: direct.ok(SELLER, "DVP_SETTLE", id="sale")),
    ):
        pass_the_record_date(market)
        if is_paid_first:
            market.pay_coupon(2)
        receipt = settle()
        if not is_paid_first:
            market.pay_coupon(2)
        found = settled_deals(receipt.type, data_by_name(receipt.data), receipt.postings)
        deals.append([replace(deal, contract="") for deal in found])
    for party in (SELLER, BUYER, "vault"):
        assert sum(contract.parts(party, "PKR")) == sum(direct.parts(party, "PKR"))
    assert buyers_income(contract) == pytest.approx(0.75 * COUPON if terms else COUPON)
    assert deals[0] == deals[1]


def settled_after_the_coupon(market: Market, **options) -> float:
    market.pay_coupon(2)
    assert market.result(BUYER, "forward.settle", **options) == "OK"
    return buyers_income(market)


@pytest.mark.parametrize(
    ("due", "income"), [(FIRST_DAY, COUPON), (RECORD_DAY, COUPON), (COUPON_DAY, 0), (MONDAY, 0)]
)
def test_the_buyer_gets_the_coupon_if_the_debt_was_due_by_the_record_date(due, income):
    market = funded()
    agree(market, due)
    pass_the_record_date(market)
    assert settled_after_the_coupon(market) == income


@pytest.mark.parametrize(("wait_us", "income"), [(2_000_000, COUPON), (0, 0)])
def test_a_debt_with_a_time_is_due_on_the_business_day_of_that_time(wait_us, income):
    market = funded()
    agree(market)
    market.open_day(RECORD_DAY)
    market.time_us += wait_us
    market.open_day(COUPON_DAY)
    market.time_us += 2_000_000
    market.open_day(MONDAY)
    assert settled_after_the_coupon(market) == income


def test_a_backdated_debt_gives_no_claim():
    market = funded()
    pass_the_record_date(market)
    agree(market, RECORD_DAY)
    market.open_day(MONDAY)
    assert settled_after_the_coupon(market) == 0


def test_a_trade_that_settles_no_debt_has_no_claim():
    market = funded()
    pass_the_record_date(market)
    assert settled_after_the_coupon(market) == 0


@pytest.mark.parametrize("is_cash_first", [False, True])
def test_a_debt_of_delivery_gives_the_claim_too(is_cash_first):
    market = funded()
    market.result(BUYER, "forward.agree", debtor=SELLER, to=BUYER, amount=bonds(10), due=RECORD_DAY)
    pass_the_record_date(market)
    assert settled_after_the_coupon(market, is_cash_first=is_cash_first) == COUPON


def test_a_seller_that_cannot_pay_the_claim_blocks_the_whole_trade():
    price = Money(1, "PKR")
    market = funded(price)
    agree(market, RECORD_DAY, price)
    pass_the_record_date(market)
    market.pay_coupon(2)
    all_cash = money(market.ledger.balance("exchange-a/main", "PKR", "free"))
    market.ok(SELLER, "TRANSFER", source="exchange-a/main", target="sbp/main", amount=all_cash)
    before = market.ledger.entries()
    assert market.result(BUYER, "forward.settle") == f"E_FUNDS {SELLER}"
    assert (market.ledger.entries(), market.receipts[-1].postings) == (before, ())
    assert market.alarms() == {}


def test_the_audit_objects_to_a_ledger_that_forgets_the_claim(monkeypatch):
    monkeypatch.setattr(spending, "pass_late_claims", lambda *_: None)
    market = funded()
    agree(market, RECORD_DAY)
    pass_the_record_date(market)
    market.pay_coupon(2)
    market.result(BUYER, "forward.settle")
    assert "consent" in market.alarms()
