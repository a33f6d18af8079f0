"""HOLIDAYS_ADD: the calendar of a running chain, and what was scheduled under the old one."""

from datetime import date

import pytest
from msgspec.structs import replace

from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.coupon_steps import COUPON, LOT, income, pay_coupon, propose
from tests.unit.ledger.samples import bid_body
from tests.unit.ledger.support import COUPON_DAY, GENESIS, PIB, RECORD_DAY, money

WEDNESDAY, MONDAY = date(2021, 8, 18), date(2021, 8, 23)


def opened(day: date, *holidays: date) -> TracedDesk:
    desk = TracedDesk(replace(GENESIS, first_business_day=day, holidays=holidays))
    desk.open_day(day)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(LOT))
    return desk


def test_expired_calendar_can_be_extended_with_the_holidays_of_the_next_year():
    desk = opened(date(2020, 12, 31), date(2020, 12, 25))
    assert desk.do("sbp", "DAY_OPEN", date=date(2021, 1, 1)).code == "E_CALENDAR"
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[date(2021, 2, 5), date(2021, 1, 1), date(2020, 12, 25)])
    assert desk.do("sbp", "DAY_OPEN", date=date(2021, 1, 1)).code == "E_DATE"
    desk.open_day(date(2021, 1, 4))
    assert desk.violations() == {}


def test_empty_calendar_still_covers_every_year_after_a_holiday_is_added():
    desk = opened(date(2020, 12, 31))
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[date(2022, 3, 23)])
    desk.open_day(date(2021, 1, 1))
    assert desk.violations() == {}


@pytest.mark.parametrize(
    ("day", "code"),
    [(WEDNESDAY, "E_LATE"), (date.min, "E_LATE"), (MONDAY, "E_DUP"), (date.max, "E_DATE")],
)
def test_holiday_that_is_past_listed_or_out_of_range_is_refused(day: date, code: str):
    desk = opened(WEDNESDAY, MONDAY)
    assert desk.do("sbp", "HOLIDAYS_ADD", dates=[day]).code == code
    assert desk.violations() == {}


def test_record_date_moves_back_when_it_becomes_a_holiday():
    desk = opened(WEDNESDAY)
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[RECORD_DAY])
    assert desk.ledger.get("upcoming", PIB.id).record_date == WEDNESDAY
    desk.open_day(COUPON_DAY)
    moved = {"source": "dealer-1/main", "target": "dealer-2/main", "amount": money(LOT, PIB.id)}
    desk.ok("dealer-1", "TRANSFER", **moved)
    pay_coupon(desk)
    assert income(desk) == {"dealer-1": COUPON, "exchange-a": COUPON}
    assert desk.violations() == {}


@pytest.mark.parametrize(
    ("due", "reopens", "earner"),
    [(RECORD_DAY, COUPON_DAY, "dealer-2"), (COUPON_DAY, MONDAY, "dealer-1")],
)
def test_trade_due_on_a_new_holiday_settles_next_day_and_the_coupon_goes_as_agreed(
    due: date, reopens: date, earner: str
):
    desk = opened(WEDNESDAY)
    propose(desk, "dealer-1", "dealer-2", due=due)
    desk.ok("dealer-2", "DVP_ACCEPT", id="dealer-1")
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[due])
    desk.skip_to(reopens)
    desk.ok("dealer-2", "DVP_SETTLE", id="dealer-1")
    pay_coupon(desk)
    assert income(desk) == {earner: COUPON, "exchange-a": COUPON}
    assert desk.violations() == {}


def test_auction_buyer_who_paid_accrued_interest_keeps_the_coupon_over_a_new_holiday():
    desk = opened(WEDNESDAY)
    desk.ok("sbp", "AUCTION_OPEN", id="a", series=PIB.id, target=LOT)
    desk.send("dealer-2", bid_body("dealer-2", 1, LOT, 1_000_000))
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", amount=LOT, cutoff_e4=1_000_000)
    allotments = [{"dealer": "dealer-2", "reference": 1, "amount": LOT}]
    desk.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=allotments)
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[RECORD_DAY])
    desk.open_day(COUPON_DAY)
    desk.ok("sbp", "FX_FIX", date=COUPON_DAY, rate_e4=1_570_000)
    paid = int(dict(desk.ok("sbp", "AUCTION_SETTLE", auction="a").data)["paid"])
    assert paid > LOT + COUPON * 99 // 100
    pay_coupon(desk)
    assert income(desk)["dealer-2"] == COUPON - paid
    assert desk.violations() == {}


# Old version: stored chains of rules 1 and 2 must keep this behaviour.
def test_trade_due_on_a_record_date_that_becomes_a_holiday_keeps_the_coupon_under_rules_2():
    desk = TracedDesk(replace(GENESIS, rules_version=2, first_business_day=WEDNESDAY))
    desk.open_day(WEDNESDAY)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(LOT))
    propose(desk, "dealer-1", "dealer-2", due=RECORD_DAY)
    desk.ok("dealer-2", "DVP_ACCEPT", id="dealer-1")
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[RECORD_DAY])
    desk.open_day(COUPON_DAY)
    desk.ok("dealer-2", "DVP_SETTLE", id="dealer-1")
    pay_coupon(desk)
    assert income(desk) == {"dealer-2": COUPON, "exchange-a": COUPON}
    assert desk.violations() == {}


def test_expired_calendar_under_rules_1_does_not_suggest_adding_holidays_by_transaction():
    last, christmas = date(2020, 12, 31), date(2020, 12, 25)
    desk = TracedDesk(
        replace(GENESIS, rules_version=1, first_business_day=last, holidays=(christmas,))
    )
    desk.open_day(last)
    assert desk.do("sbp", "DAY_OPEN", date=date(2021, 1, 1)).detail.endswith("to genesis.calendar")
