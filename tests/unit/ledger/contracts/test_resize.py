"""A contract changes the size of a hold."""

import pytest
from msgspec.structs import replace

from chainsim.contracts import Money
from tests.unit.ledger.contracts.market import (
    BOND,
    TRAVEL_RULE,
    Market,
    bonds,
    cash,
    market_genesis,
)

OWNER = "dealer-1"


def resize(market, hold, amount, sender=OWNER, contract="keeper", **more) -> str:
    return market.call(sender, f"{contract}.adjust", hold=hold, amount=amount, **more).code


def test_a_hold_grows_shrinks_empties_and_fills_again():
    market = Market()
    hold = market.keep(OWNER, bonds(10))
    for millions in (30, 30, 5, 0, 100):
        assert resize(market, hold, bonds(millions)) == "OK"
        assert market.parts(OWNER) == (100 - millions, millions, 0)
    assert market.pay(hold, bonds(100), "ann") == ("OK", "")
    assert market.alarms() == {}


def test_a_frozen_hold_shrinks_at_any_call_but_does_not_grow():
    market = Market()
    hold = market.keep(OWNER, bonds(10))
    market.freeze(OWNER)
    assert resize(market, hold, bonds(11)) == "E_FROZEN"
    assert resize(market, hold, bonds(4), sender="ann") == "OK"
    assert market.parts(OWNER) == (96, 4, 0)
    assert market.alarms() == {}


@pytest.mark.parametrize(
    ("amount", "contract", "number", "code"),
    [
        (bonds(101), "keeper", 1, "E_FREE_BAL"),
        (bonds(-1), "keeper", 1, "E_AMOUNT"),
        (Money(1, BOND), "keeper", 1, "E_DENOM"),
        (bonds(10) + Money(1, BOND), "keeper", 1, "E_DENOM"),
        (bonds(20), "other", 1, "E_STATE"),
        (bonds(20), "keeper", 2, "E_STATE"),
    ],
)
def test_a_wrong_size_or_hold_is_refused(amount, contract, number, code):
    market = Market()
    hold = replace(market.keep(OWNER, bonds(10)), number=number)
    assert resize(market, hold, amount, contract=contract) == code
    assert market.parts(OWNER) == (90, 10, 0)


@pytest.mark.parametrize(("cosigners", "code"), [(["sbp"], "OK"), ([], "E_ROLE")])
def test_an_earlier_cosignature_does_not_cover_an_increase(cosigners, code):
    market = Market()
    hold = market.keep("mof", cash(1), cosigners=["sbp"])
    assert resize(market, hold, cash(9), sender="mof", cosigners=cosigners) == "OK"
    assert market.pay(hold, cash(9), "ann")[0] == code
    assert market.alarms() == {}


@pytest.mark.parametrize(("travel_hash", "code"), [(bytes(32), "OK"), (None, "E_TRAVEL")])
def test_earlier_travel_data_does_not_cover_an_increase(travel_hash, code):
    market = Market(genesis=market_genesis(TRAVEL_RULE))
    hold = market.keep("ali", cash(1), travel_hash=bytes(32))
    assert resize(market, hold, cash(9), sender="ali", travel_hash=travel_hash) == "OK"
    assert market.pay(hold, cash(9), "ann")[0] == code
    assert market.alarms() == {}
