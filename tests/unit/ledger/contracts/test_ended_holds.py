"""Orders of authorities, coupons and redemptions treat reserved assets as their owner's."""

import pytest

from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.outcomes.settled_deals import settled_deals
from nodes.ledger.values.contract_records import data_by_name
from tests.unit.ledger.contracts.market import (
    BOND,
    REDEMPTION_DAY,
    Market,
    before_maturity,
    bonds,
    cash,
)
from tests.unit.ledger.samples import draw_credit, dvp_body
from tests.unit.ledger.support import MILLION, PIB, money

OWNER = "exchange-a"
TAXED = Terms(tax=Tax(account="vault/main", rate_e4=250_000))


def ended(market: Market, contract: str = "keeper") -> dict:
    """What a contract was told: the rest of each ended hold, by its number."""
    return dict(market.contract(contract).ended.items())


def three_holds(market: Market) -> list:
    """Reserves 60 of the owner's 100 million."""
    return [market.keep(OWNER, bonds(millions)) for millions in (10, 20, 30)]


@pytest.mark.parametrize(
    ("taken", "numbers", "free", "reserved"),
    [
        (40, [], 0, 60),
        (41, [3], 29, 30),
        (70, [3], 0, 30),
        (71, [2, 3], 19, 10),
        (100, [1, 2, 3], 0, 0),
    ],
)
@pytest.mark.parametrize("order", [Market.seize, Market.freeze])
def test_an_order_ends_as_few_holds_as_it_needs_newest_first(order, taken, numbers, free, reserved):
    market = Market()
    three_holds(market)
    order(market, OWNER, taken)
    assert ended(market) == {number: bonds(10 * number) for number in numbers}
    assert market.parts(OWNER) == (free, reserved, taken if order is Market.freeze else 0)
    assert market.alarms() == {}


def test_a_refused_seizure_ends_no_hold():
    market = Market()
    three_holds(market)
    assert market.seize(OWNER, 101).code == "E_AMOUNT"
    assert (ended(market), market.parts(OWNER), market.alarms()) == ({}, (40, 60, 0), {})


def test_a_seizure_takes_frozen_amounts_and_trades_before_holds():
    market = Market()
    market.send(OWNER, dvp_body())
    market.ok("exchange-b", "DVP_ACCEPT", id="d")
    three_holds(market)
    market.freeze(OWNER, 20)
    assert market.seize(OWNER, 40).code == "OK"
    assert (ended(market), market.parts(OWNER), market.alarms()) == ({}, (0, 60, 0), {})


def test_each_contract_hears_what_was_left_of_its_own_holds():
    market = Market()
    market.pay(market.keep(OWNER, bonds(30)), bonds(5), "ann")
    market.result(OWNER, "other.keep", amount=bonds(7))
    market.seize(OWNER, 95)
    assert (ended(market), ended(market, "other")) == ({1: bonds(25)}, {2: bonds(7)})
    assert market.alarms() == {}


def test_a_contract_may_release_other_holds_when_one_ends():
    market = Market()
    holds = three_holds(market)
    market.result(OWNER, "keeper.link", first=holds[2], second=holds[0])
    market.seize(OWNER, 50)
    assert (list(ended(market)), market.parts(OWNER), market.alarms()) == ([3], (30, 20, 0), {})


def test_a_hold_stays_behind_when_its_owner_changes_its_custodian():
    market = Market()
    hold = market.keep("ali", cash(400))
    market.ok("dealer-1", "ACCOUNT_OPEN", "ali", id="ali/new", owner="ali")
    move = {"source": "ali/main", "target": "ali/new"}
    assert market.do("ali", "TRANSFER", **move, amount=money(601 * MILLION)).code == "E_FREE_BAL"
    market.ok("ali", "TRANSFER", **move, amount=money(600 * MILLION))
    assert market.keep("ali", cash(500)).account == "ali/new"
    assert market.pay(hold, cash(400), "sara") == ("OK", "")
    assert (market.parts("ali", "PKR"), market.alarms()) == ((0, 0, 0), {})


def test_reserved_bonds_earn_their_owner_a_free_and_taxed_coupon():
    market = before_maturity(terms=TAXED)
    three_holds(market)
    market.skip_to(REDEMPTION_DAY)
    market.pay_coupon(6)
    assert market.parts(OWNER, "PKR") == market.parts("dealer-1", "PKR") == (20_002.625, 0, 0)
    assert market.parts("vault", "PKR") == (20_001.75, 0, 0)
    assert (market.parts(OWNER), market.alarms()) == ((40, 60, 0), {})


def matured(market: Market) -> Market:
    market.skip_to(REDEMPTION_DAY)
    market.pay_coupon(6)
    return market


def test_a_redemption_ends_the_holds_of_bonds_and_pays_their_owner():
    market = before_maturity()
    holds, funds = three_holds(market), market.keep("ann", cash(9))
    market.keep(OWNER, cash(5))
    market.result(OWNER, "keeper.link", first=holds[0], second=funds)
    matured(market).ok("sbp", "REDEEM", series=BOND)
    assert ended(market) == {1: bonds(10), 2: bonds(20), 3: bonds(30)}
    assert (market.parts(OWNER), market.parts(OWNER, "PKR")) == ((0, 0, 0), (20_098.5, 5, 0))
    assert market.parts("ann", "PKR") == (1_000, 0, 0)
    assert market.pay(holds[0], bonds(1), "ann") == ("E_FUNDS", OWNER)
    assert market.alarms() == {}


def test_a_redemption_tells_holds_from_trades_and_frozen_amounts():
    market = before_maturity()
    market.send(OWNER, dvp_body())
    market.ok("exchange-b", "DVP_ACCEPT", id="d")
    market.keep(OWNER, bonds(5))
    market.freeze(OWNER, 20)
    matured(market)
    free, reserved, frozen = market.parts(OWNER, "PKR")
    market.ok("sbp", "REDEEM", series=BOND)
    assert market.parts(OWNER, "PKR") == pytest.approx((free + 70, reserved + 10, frozen + 20))
    assert (ended(market), market.alarms()) == ({1: bonds(5)}, {})


def test_a_page_of_a_redemption_ends_only_the_holds_of_its_accounts():
    market = before_maturity()
    market.keep(OWNER, bonds(5))
    market.keep("dealer-1", bonds(6))
    matured(market).ok("sbp", "REDEEM", series=BOND, limit=1)
    assert ended(market) == {2: bonds(6)}
    market.ok("sbp", "REDEEM", series=BOND, limit=1)
    assert (ended(market), market.alarms()) == ({1: bonds(5), 2: bonds(6)}, {})


def test_an_ordered_move_takes_holds_and_leaves_frozen_amounts():
    market = Market()
    market.ok("dealer-1", "ACCOUNT_OPEN", "ali", id="ali/new", owner="ali")
    market.freeze("ali", 100, "PKR")
    hold = market.keep("ali", cash(200))
    leg = {"source": "ali/main", "target": "ali/new", "amount": money(900 * MILLION)}
    market.ok("pvara", "FORCED_TRANSFER", "sbp", **leg, order="move")
    assert (ended(market), market.parts("ali", "PKR")) == ({hold.number: cash(200)}, (0, 0, 100))
    assert market.alarms() == {}


def test_the_issuers_holds_give_way_to_a_coupon_and_a_redemption():
    market = before_maturity()
    large, small = market.keep("mof", cash(990)), market.keep("mof", cash(10))
    for day in (17, 18, 21):
        market.open_day(REDEMPTION_DAY.replace(day=day))
    market.pay_coupon(6)
    assert ended(market) == {small.number: cash(10)}
    receipt = market.ok("sbp", "REDEEM", series=BOND)
    assert ended(market) == {small.number: cash(10), large.number: cash(990)}
    deals = settled_deals(receipt.type, data_by_name(receipt.data), receipt.postings, PIB)
    assert [(deal.kind, deal.cash) for deal in deals] == [("redemption", 100 * MILLION)] * 2
    assert market.alarms() == {}


def test_the_audit_accepts_the_refusal_of_a_move_that_holds_do_not_cover():
    market = Market()
    market.ok("dealer-1", "ACCOUNT_OPEN", id="dealer-1/new", owner="dealer-1")
    market.keep("dealer-1", bonds(60))
    leg = {"source": "dealer-1/main", "target": "dealer-1/new"}
    amount = money(110 * MILLION, BOND)
    receipt = market.do("pvara", "FORCED_TRANSFER", "sbp", **leg, amount=amount, order="move")
    assert (receipt.code, market.violations()) == ("E_AMOUNT", {})


def test_the_audit_takes_intraday_credit_for_no_debt_of_a_contract():
    market = Market()
    assert market.send(*draw_credit(market)[:2]).code == "OK"
    assert market.violations() == {}
