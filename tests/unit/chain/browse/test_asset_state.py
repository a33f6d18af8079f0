"""The screen of an asset shows a commodity's reserves, and whether matured debt is redeemed."""

import datetime

import pytest

import chainsim
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "default"
extends = "programme"
replace = ["workload", "expect"]
duration = "4d"
consensus.signatures = "fast"
workload = [{ kind = "coupons" }]
steps = [{ issue = "100 oz GOLD", to = "bank-a" }, { redeem = "30 oz GOLD", from = "bank-a" }]
genesis.parties = [
  { id = "ministry", balance = ["1m USD"] },
  { id = "mallory", balance = ["1 USD PAID"] },
]
genesis.series = [
  { id = "BILL", maturity_date = 2027-03-03 },
  { id = "PAID", instrument = "bill", maturity_date = 2027-03-02 },
]
"""


@pytest.fixture(scope="module")
def chain(tmp_path_factory):
    return chainsim.run(load_text(MARKET), out=tmp_path_factory.mktemp("assets")).chain


def test_commodity_shows_its_attested_reserves_less_redemptions(chain):
    gold = chain.holders("GOLD")
    assert (gold.reserves.major, gold.attested) == (70, datetime.date(2027, 3, 1))
    assert "recorded on 2027-03-01" in " ".join(repr(gold).split())
    assert "reserves" not in repr(chain.holders("WHEAT"))


def test_matured_debt_shows_whether_it_is_redeemed(chain):
    assert "2027-03-03; still outstanding on 2027-03-04" in repr(chain.holders("BILL"))
    assert "2027-03-02; redeemed" in repr(chain.holders("PAID"))
    assert "2030-03-01\n" in repr(chain.holders("BOND"))
