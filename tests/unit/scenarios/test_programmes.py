"""Repeated auctions: their dates, series, errors and stored form."""

from datetime import date

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.plan.timetable import timetable_of
from scenarios.workload.auction import Auction
from tests.unit.scenarios.bill_programme import TEXT

COUPONS = '[[workload]]\nkind = "coupons"\nstart = "0s"\nseries = ["BILL"]\n'


def schedule(*settings, text=TEXT):
    """For each auction: its series, close, settlement, issue date and maturity."""
    scenario = load_text(text, overrides=settings)
    moment, series = timetable_of(scenario).moment_at, {s.id: s for s in scenario.genesis.series}
    return [
        f"{it.series} {moment(it.closes):%m-%d %H:%M} {moment(it.settles):%m-%d %H:%M} "
        f"{series[it.series].issue_date:%m-%d} {series[it.series].maturity_date:%m-%d}"
        for it in scenario.workload
        if isinstance(it, Auction)
    ]


# Old version: schema 2 skips closed days, which must not move an auction.
@pytest.mark.parametrize("setting", ["schema=6", "schema=2", "calendar.day=10s"])
def test_holidays_advance_an_auction_and_postpone_an_issue_with_the_maturing_bill(setting):
    assert schedule(setting, "genesis.calendar=[2027-02-08, 2027-02-23]") == [
        "BILL 02-01 11:00 02-02 13:00 02-02 02-16",
        "BILL-02 02-05 11:00 02-09 13:00 02-09 02-24",
        "BILL-03 02-15 11:00 02-16 13:00 02-16 03-02",
        "BILL-04 02-22 11:00 02-24 13:00 02-24 03-09",
    ]


def test_fortnightly_programme_issues_every_fourteen_days():
    found = schedule("workload[1].repeat={count=3, every_weeks=2}")
    assert found[2:] == ["BILL-03 03-01 11:00 03-02 13:00 03-02 03-16"]


def test_bond_keeps_regular_dates_across_a_holiday_and_a_leap_day():
    text = TEXT.replace('"bill"', '"pib"\ncoupon = 5').replace("2027-02-16", "2028-02-02")
    found = schedule("workload[1].repeat.count=5", "genesis.calendar=[2027-03-02]", text=text)
    assert found[-1] == "BILL-05 03-01 11:00 03-03 13:00 03-02 03-02"


def test_later_series_can_be_changed_named_in_amounts_and_serviced_with_the_first():
    own = '[[genesis.series]]\nid = "BILL-03"\nmaturity_date = 2027-04-01\n'
    expect = 'expect.balance=[{account="east/bonds", amount="10.00 USD BILL-04"}]'
    scenario = load_text(TEXT + COUPONS + own, overrides=[expect])
    third = scenario.genesis.series[1]
    assert (third.issue_date, third.maturity_date) == (date(2027, 2, 16), date(2027, 4, 1))
    assert scenario.expect.balance[0].amount == "1000 BILL-04"
    assert scenario.workload[2].series == ("BILL", "BILL-02", "BILL-03", "BILL-04")
    assert load_text(resolved_toml(scenario)) == scenario


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("count = 4", "count = 9", "raise duration, or lower count to 6"),
        ("count = 4", "count = 0", "from 1 to 520"),
        ('dealer = "east"', 'dealer = "eats"', 'did you mean "east"'),
        ('series = "BILL"', 'series = "BIL"', 'did you mean "BILL"'),
        ('instrument = "bill"', 'instrument = "bil"', 'did you mean "bill"'),
        ('id = "weekly"', f'id = "{"w" * 63}"', "more than 64 characters"),
        ("closes = 2027-02-01T11", "closes = 2027-02-01T08", "later than first_bid"),
    ],
)
def test_mistake_in_a_programme_gives_one_error_on_its_own_line(old, new, message):
    with pytest.raises(ScenarioErrors) as caught:
        load_text(TEXT.replace(old, new))
    (error,) = caught.value.errors
    assert message in error.message
    assert old in TEXT.splitlines()[error.line - 1]


@pytest.mark.parametrize(("time", "count"), [("09:00:00", 1), ("09:01:00", 0)])
def test_settlement_before_the_days_redemption_gets_a_warning(time, count):
    read = []
    settles = f"workload[1].settles=2027-02-02T{time}"
    load_text(TEXT + COUPONS, overrides=[settles], report=read.append)
    assert sum("BILL-03 is paid for before BILL is redeemed" in it for it in read) == count


def test_only_a_bank_that_bids_needs_accounts():
    text = TEXT.replace('role = "bank" },', 'role = "bank" }, { id = "west", role = "bank" },')
    assert len(schedule(text=text)) == 4
    in_turn = '{amount="1000.00 USD", price=99}'
    for setting in ("bids[0].dealer=west", f"bids=[{in_turn}, {in_turn}]"):
        with pytest.raises(ScenarioErrors, match=r'\[1\]\.bids: "west" has no account'):
            schedule(f"workload[1].{setting}", text=text)


def test_a_programme_without_an_exchange_rate_gets_one_warning():
    read, cap = [], "genesis.policies.programme_cap=9000000.00 USD"
    load_text(TEXT.replace("USD", "EUR"), overrides=[cap], report=read.append)
    assert sum("no rate of EUR" in str(it) for it in read) == 1


@pytest.mark.parametrize(
    ("holiday", "settings", "second"),
    [
        ("02-02", ["workload[1].settles=2027-02-03T13:00:00"], "Tuesday 2027-02-09"),
        (
            "02-03",
            ["workload[1].settlement_days=2", "workload[1].settles=2027-02-04T13:00:00"],
            "Tuesday 2027-02-09",
        ),
        ("02-02", ["workload[1].settles=2027-02-03T13:00:00", "workload[1].repeat.count=1"], ""),
        ("02-03", [], ""),
        ("02-09", [], ""),
    ],
)
def test_holiday_that_postpones_the_first_settlement_gets_a_warning(holiday, settings, second):
    read = []
    load_text(TEXT, overrides=[f"genesis.calendar=[2027-{holiday}]", *settings], report=read.append)
    warnings = [it for it in read if str(it).startswith("workload[1].repeat: ")]
    assert [f"weekly-02 opens on {second}" in it for it in warnings] == [True] * bool(second)
