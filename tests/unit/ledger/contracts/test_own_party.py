"""A party that belongs to a contract: only that contract moves its assets."""

import pytest
from msgspec.structs import replace

from nodes.ledger.compliance import conditions
from nodes.ledger.contracts import holds
from nodes.ledger.request_checks import access
from tests.mutants.edits import dropped_guard, table
from tests.unit.ledger import samples
from tests.unit.ledger.contracts.market import BOND, Market, bonds, cash, market_genesis
from tests.unit.ledger.support import COUPON_DAY, MILLION, RECORD_DAY, SETTLEMENT_DAY, money

POOL = "sara"
"""An investor whose custodian is dealer-1."""
ACCOUNTS = {"cash_account": "sara/main", "securities_account": "sara/main"}


def pooled(**changes) -> Market:
    """A market in which the pool belongs to the contract ``keeper``, and has bonds."""
    genesis = market_genesis()
    parties = (replace(it, contract="keeper") if it.id == POOL else it for it in genesis.parties)
    market = Market(genesis=replace(genesis, parties=tuple(parties), **changes))
    amount = money(10 * MILLION, BOND)
    market.ok("dealer-1", "TRANSFER", source="dealer-1/main", target="sara/main", amount=amount)
    return market


def signs(market):
    return market.do(POOL, "TRANSFER", source="sara/main", target="ali/main", amount=money(1))


def cosigns(market):
    return market.do("sbp", "CASH_BURN", POOL, account="sara/main", amount=money(1))


def custodian_orders(market, type_name, *, buyback):
    terms = {"amount": money(MILLION, BOND), "settlement_date": SETTLEMENT_DAY}
    market.ok("mof", "OFFER_OPEN", "sbp", id="o", price_e4=990_000, buyback=buyback, **terms)
    return market.do("dealer-1", type_name, offer="o", amount=terms["amount"], **ACCOUNTS)


def custodian_subscribes(market):
    return custodian_orders(market, "SUBSCRIBE", buyback=False)


def custodian_tenders(market):
    return custodian_orders(market, "TENDER", buyback=True)


def custodian_bids(market):
    market.ok("sbp", "AUCTION_OPEN", id="a", series=BOND, target=1_000 * MILLION)
    return market.send("dealer-1", samples.bid_body("dealer-1", 1, MILLION, None, **ACCOUNTS))


def other_contract_takes(market):
    return market.call("ali", "other.keep", amount=cash(1), of=POOL)


def takes_from_a_bystander(market):
    return market.call("ali", "keeper.keep", amount=cash(1), of="ann")


def enlarges_a_bystanders_hold(market):
    hold = replace(market.keep("ann", cash(1)), owner="ali")
    return market.call("ali", "keeper.adjust", hold=hold, amount=cash(2))


ANY_SIGNER = dropped_guard(access, "check", "E_ROLE")
ANY_CUSTODIAN = dropped_guard(conditions, "check_has_no_contract", "E_ROLE")
ANY_OWNER = dropped_guard(holds, "_check_may_give", 'E_ROLE, f"{contract}')


@pytest.mark.parametrize(
    ("story", "edit", "check"),
    [
        (signs, ANY_SIGNER, "authority"),
        (cosigns, ANY_SIGNER, "authority"),
        (custodian_subscribes, ANY_CUSTODIAN, "consent"),
        (custodian_tenders, ANY_CUSTODIAN, "consent"),
        (custodian_bids, ANY_CUSTODIAN, "consent"),
        (other_contract_takes, ANY_OWNER, "consent"),
        (takes_from_a_bystander, ANY_OWNER, "consent"),
        (enlarges_a_bystanders_hold, ANY_OWNER, "consent"),
    ],
)
def test_the_ledger_refuses_and_the_audit_catches_one_that_does_not(story, edit, check):
    market = pooled()
    assert story(market).code == "E_ROLE"
    assert market.alarms() == {}
    with table(1, [("bug", check, (edit,))])[1].apply():
        market = pooled()
        assert story(market).code == "OK"
    assert check in market.alarms()


def test_its_contract_pays_and_trades_for_it_whoever_calls():
    market = pooled()
    hold = market.keep("pvara", bonds(10), of=POOL)
    assert hold.owner == POOL
    assert market.pay(hold, bonds(4), "ann") == ("OK", "")
    assert market.trade(hold, bonds(5), market.keep("ali", cash(5)), cash(5)) == ("OK", "")
    assert (market.parts(POOL), market.parts(POOL, "PKR")) == ((0, 1, 0), (1_005, 0, 0))
    assert market.alarms() == {}


def test_it_is_frozen_and_seized_like_any_party():
    market = pooled()
    market.freeze(POOL, 6)
    assert market.call("ali", "keeper.keep", amount=bonds(5), of=POOL).code == "E_FROZEN"
    hold = market.keep("ali", bonds(4), of=POOL)
    assert market.seize(POOL, 10).code == "OK"
    assert market.parts(POOL) == (0, 0, 0)
    assert market.contract("keeper").ended[hold.number] == bonds(4)
    assert market.alarms() == {}


def test_it_gets_coupons_like_any_party():
    market = pooled(first_business_day=RECORD_DAY)
    market.open_day(COUPON_DAY)
    market.pay_coupon(2)
    assert market.parts(POOL, "PKR") == (1_000.35, 0, 0)
    assert market.alarms() == {}
