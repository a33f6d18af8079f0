"""The ledger's own audit, on which the other ledger tests rely, reports each kind of corruption."""

import pytest
from msgspec.structs import replace

from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds
from nodes.ledger.values.market_records import Coupon, IncomeNote, MarketClaims
from nodes.ledger.values.records import Balance, Flag, Freeze, Order, Programme
from tests.unit.ledger.coupon_steps import on_record_day, propose
from tests.unit.ledger.support import COUPON_DAY, GENESIS, PIB, RECORD_DAY

CASH = (kinds.BALANCE, "ali/main", "PKR")
COUPON = (kinds.COUPON, PIB.id, "2")
UNPAID = Coupon(
    series=PIB.id, number=2, payment_date=COUPON_DAY, record_date=RECORD_DAY, total=500, holders=1
)
CORRUPTIONS = {
    "PKR: balances don't sum to issued less redeemed": {CASH: Balance(1)},
    "1.00 USD held, but none was issued": {(kinds.BALANCE, "ali/main", "USD"): Balance(100)},
    "a partition is below zero: -0.01 PKR": {CASH: Balance(-1)},
    "1.00 PKR reserved, instructions hold 0.00 PKR": {CASH: Balance(reserved=100)},
    "1.00 PKR frozen, orders freeze 0.00 PKR": {CASH: Balance(frozen=100)},
    "orders freeze 1.00 PKR, nothing is frozen": {
        (kinds.FREEZE, "mof/proceeds", "PKR"): Freeze((Order("sbp", "o", 100),))
    },
    "not a multiple of 100,000.00 PKR": {(kinds.BALANCE, "ali/main", PIB.id): Balance(1)},
    "holdings take 1,250,000.00 USD, 0.01 USD are counted": {kinds.PROGRAMME: Programme(1)},
    "above the cap": {kinds.PROGRAMME: Programme(GENESIS.policies.programme_cap_cents + 1)},
    "5.01 PKR paid of 5.00 PKR": {COUPON: replace(UNPAID, paid=501)},
    "over, with 4.99 PKR paid": {COUPON: replace(UNPAID, paid=499, paid_on=COUPON_DAY)},
    "no holding was noted": {(kinds.INCOME, PIB.id, "2", "ali/main"): IncomeNote(claims=1)},
    "redeemed, but 200,000,000.00 PKR": {(kinds.REDEEMED, PIB.id): Flag(("sbp",))},
    "outstanding, backed by 0": {
        (kinds.SERIES, PIB.id): replace(PIB, instrument="commodity", metal="gold")
    },
}


@pytest.mark.parametrize("finding", CORRUPTIONS)
def test_corrupt_entry_is_reported(finding: str) -> None:
    ledger = Ledger(GENESIS)
    assert ledger.audit() == []
    ledger._state.apply(CORRUPTIONS[finding])
    assert finding in "\n".join(ledger.audit())


def test_market_claim_of_a_trade_that_was_never_accepted_is_reported() -> None:
    desk = on_record_day()
    propose(desk, "dealer-1", "dealer-2")
    desk.ledger._state.apply({(kinds.MARKET_CLAIMS, "dealer-1"): MarketClaims(())})
    assert desk.ledger.audit() == ["dealer-1: a trade that isn't pending has claims to coupons"]


def test_trade_that_is_missing_from_the_index_of_deadlines_is_reported() -> None:
    desk = on_record_day()
    propose(desk, "dealer-1", "dealer-2")
    desk.ledger._state._deadlines.clear()
    assert desk.ledger.audit() == ["the index of deadlines differs from what the entries give"]
