"""A summary accounts for the time that ``--fault`` adds to a run."""

import pytest

import chainsim
from tests.options import load_text
from tests.unit.cli.printed import brief

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = 2027-09-30T20:00:00
calendar = { start = 2027-09-28, hours = "09:00-16:00" }
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "coupons" }]
[genesis]
include = "none"
currencies = ["LKR"]
parties = [
  { id = "treasury", role = "ministry", balance = ["1bn LKR"] },
  { id = "cbsl", role = "central-bank" },
  { id = "north", role = "bank", balance = ["8m LKR BOND", "5m LKR EARLY", "5m LKR LATE"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "10%", issue_date = 2027-04-01, \
maturity_date = 2032-04-01 },
  { id = "EARLY", instrument = "bill", maturity_date = 2027-09-29 },
  { id = "LATE", instrument = "bill", maturity_date = 2027-10-04 },
  { id = "UNSOLD", instrument = "bill", maturity_date = 2027-10-01 },
]
"""
COUPON = "the coupon of BOND on 2027-10-01"


def told(fault):
    summary = chainsim.run(load_text(MARKET, overrides=[f"--fault=crash v3 {fault}"])).summary
    return " ".join(brief(summary).split())


@pytest.mark.parametrize(
    ("length", "payments"),
    [("12h", COUPON), ("48h", f"{COUPON} and the redemption of LATE on 2027-10-04")],
)
def test_payments_in_the_added_time_are_named_as_not_planned(length, payments):
    text = told(f"at=2027-09-30T12:00:00 for={length}")
    assert f"not planned {payments} fell due in the added time" in text
    assert "All planned settlements were on time." in text
    assert "uptime 100.00 % of 21 h open" in text


def test_payment_is_not_due_before_the_market_opens():
    text = told("at=2027-09-30T12:00:00 for=8h")
    assert "(lengthened from 2 d 20 h)" in text
    assert "planned" not in text


def test_heading_gives_the_added_time_if_rounding_would_hide_it():
    assert "2 d 20 h (lengthened by 60 s)" in told("at=2027-09-30T19:00:00 for=30m")
