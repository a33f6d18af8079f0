"""Scenarios in other currencies than PKR, and the terms of their series."""

from __future__ import annotations

from pathlib import Path

import pytest

from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.transactions import decode
from scenarios.errors import ScenarioErrors
from scenarios.genesis import make_genesis
from scenarios.keys import Keys
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.workload.base import Context
from scenarios.workload.bodies import read_body

KEYS = Keys(1, "fast")
YEN = """
schema = 1
name = "yen"
duration = "10s"
validators = 4
[genesis]
include = "none"
currencies = ["JPY", "KWD"]
parties = [
  { id = "mof", role = "mof" },
  { id = "a", role = "dealer" }, { id = "b", role = "dealer" },
]
accounts = [
  { id = "mof/cash", owner = "mof" },
  { id = "a/cash", owner = "a", balance = ["5000 JPY", "1.234 KWD"] },
  { id = "b/cash", owner = "b", balance = ["5000 JPY"] },
]
[[genesis.series]]
id = "JGB"
instrument = "bond"
issue_date = 2025-03-20
maturity_date = 2035-03-20
denomination = "50000 JPY"
issuer_account = "mof/cash"
coupon = 1.4
"""
SUKUK = """
schema = 1
name = "sukuk"
duration = "10s"
validators = 4
[genesis]
include = "market"
assets = [{ id = "road", value = "9000000.00 PKR" }]
[[genesis.series]]
id = "Z"
instrument = "sukuk"
issue_date = 2021-03-04
maturity_date = 2031-03-04
denomination = "5000.00 PKR"
issuer_account = "mof/cash"
underlying = "road"
"""
RATE_BID = """
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "sbp"
tx = "AUCTION_OPEN"
body = { id = "a", series = "Z", target = "5000.00 PKR" }
[[workload.steps]]
at = "2s"
from = "bank-a"
tx = "BID"
[workload.steps.body]
auction = "a"
reference = 1
amount = "5000.00 PKR"
cash_account = "bank-a/cash"
securities_account = "bank-a/bonds"
rate = 9
"""


def genesis_of(scenario: Scenario) -> Genesis:
    return make_genesis(scenario, KEYS)


def test_amounts_have_the_decimals_of_their_currency() -> None:
    genesis = genesis_of(load_text(YEN))
    assert [it.amount for it in genesis.balances] == [5_000, 1_234, 5_000]
    assert (genesis.currency, genesis.series[0].currency) == ("JPY", "JPY")


def test_default_transfers_are_in_the_home_currency() -> None:
    scenario = load_text(YEN + '[[workload]]\nkind = "transfers"\nrate = "1/s"\nstop = "3s"')
    context = Context(genesis_of(scenario), KEYS, 1, scenario.duration, scenario.calendar.day)
    sent = [decode(it.operation) for it in scenario.workload[0].submissions(context)]
    assert [getattr(it and it.body, "amount").asset for it in sent] == ["JPY", "JPY"]  # noqa: B009


def test_file_amounts_take_the_currency_of_the_scenario_or_series(tmp_path: Path) -> None:
    (tmp_path / "held.csv").write_text("account,amount,asset\na/cash,700,\na/bonds,100000,JGB\n")
    text = YEN.replace('include = "none"', 'include = "none"\nbalances = "held.csv"')
    (tmp_path / "yen.toml").write_text(text)
    scenario = load(str(tmp_path / "yen.toml"))
    assert [row.amount for row in scenario.genesis.balances] == ["700 JPY", "100000 JGB"]


def test_defined_series_is_in_the_currency_of_its_denomination() -> None:
    series = load_text(YEN).genesis.series[0]
    names = ("id", "instrument", "issue_date", "maturity_date", "denomination", "issuer_account")
    fields = {name: getattr(series, name) for name in names}
    body = read_body("SERIES_DEFINE", fields, KEYS, lambda path, message: pytest.fail(message))
    assert getattr(body, "currency", None) == "JPY"


def test_series_terms_round_trip_through_resolved_toml() -> None:
    terms = '{ coupon_type = "floating", spread = -0.25, fixings = [{ number = 2, rate = 0.5 }] }'
    scenario = load_text(f"{YEN}terms = {terms}")
    own = genesis_of(load_text(resolved_toml(scenario))).series[0].terms
    assert own
    assert own.fixings
    assert (own.spread_e4, own.fixings[0].rate_e4) == (-2_500, 5_000)


@pytest.mark.parametrize(
    ("more", "message"),
    [
        ("pkr_per_usd = 150", "the series is in JPY: use the field `per_usd` instead"),
        ("terms.spread = 0.00001", "at most four decimals"),
        ("terms.spread = 1", 'need "floating"'),
        ('terms.day_count = "ACT/364"', "ACT/365"),
        ("terms.frequency = 5", "frequency"),
        ('[genesis.policies]\nncb_floor = "1.00 PKR"', "expected an amount in JPY"),
    ],
)
def test_wrong_terms_are_reported(more: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        load_text(YEN + more)


@pytest.mark.parametrize(
    ("more", "by_rate"), [("", True), ("coupon = 0", False), ("coupon = 0" + RATE_BID, True)]
)
def test_sukuk_without_a_set_rental_is_auctioned_by_price_unless_a_script_bids_rates(
    more: str, by_rate: bool
) -> None:
    series = genesis_of(load_text(SUKUK + more)).series[-1]
    assert auction_rules(series).sets_coupon == by_rate
