"""The figure ``share abroad``, with values worked out by hand."""

import datetime
import re
from types import SimpleNamespace

import pytest

import chainsim
from chainsim.checks.money.books import Books
from chainsim.results.tables.settlements.share_abroad import AbroadMeter
from chainsim.results.values.peak_abroad import PeakAbroad
from nodes.ledger.succession import opening_balances
from nodes.ledger.values.receipts import Posting
from scenarios.market.genesis import cheap_genesis
from tests.unit.chain.browse.market import day, market, sent

pytestmark = pytest.mark.slow


def pay(amount: str, source: str, target: str) -> dict:
    return {"pay": amount, "from": source, "to": target}


def known_market(*steps: dict, limit: str = "") -> dict:
    """The market with a country for every party. Only elm is abroad, and it holds nothing."""
    scenario = market(*steps, expect={"metric": [f"share abroad {limit}"] if limit else []})
    scenario["genesis"]["country"] = "KZ"
    return scenario


@pytest.mark.parametrize(("limit", "is_met"), [("<= 33.3334%", True), ("<= 33.3333%", False)])
def test_the_figure_is_the_peak_of_any_token_rounded_up(limit, is_met):
    steps = (
        pay("1000 USD NOTE", "ash", "elm"),
        {"issue": "300 USD BILL", "to": "ash", "price": 99},
        pay("100 USD BILL", "ash", "elm") | {"at": "6s"},
        pay("100 USD BILL", "elm", "ash") | {"at": "7s"},
    )
    run = chainsim.run(known_market(*steps, limit=limit))
    assert (run.summary.figures["share_abroad_ppm"], run.ok) == (333_334, is_met)
    place = r"\(BILL at 6\.03 s \(2027-03-01\)\)"
    [line] = [line for line in run.summary.expectations if "abroad" in line.name]
    assert bool(re.search(place, line.shown.got)) != is_met
    with pytest.raises(AssertionError, match=place):
        run.check("share abroad < 1%")


def test_a_holding_that_returns_within_its_block_is_no_peak():
    genesis = cheap_genesis(chainsim.load(known_market()))
    meter = AbroadMeter(Books(genesis, opening_balances(genesis)))
    for height, face in ((1, 200_000), (1, -160_000), (2, -40_000)):
        moved = (
            Posting("ash/cash", "NOTE", "free", -face),
            Posting("elm/cash", "NOTE", "free", face),
        )
        receipt = SimpleNamespace(type="TRANSFER", postings=moved)
        meter.on_receipt(SimpleNamespace(sequence=height, at_us=height), receipt, None)
    assert meter.peak(0) == (100_000, 100_000, PeakAbroad(token="NOTE", at_us=1))
    assert meter.peak(2) is None, "these books have seen neither block"


def test_the_last_holder_to_be_repaid_is_not_the_whole_token():
    repay = sent("cb", "REDEEM", series="BILL", limit=1)
    scenario = known_market(day(1), day(2), repay, repay)
    scenario["genesis"]["series"][0]["maturity_date"] = datetime.date(2027, 3, 2)
    for party in scenario["genesis"]["parties"][3:5]:
        party["balance"].append("100 USD BILL")
    run = chainsim.run(scenario)
    assert run.ok
    assert run.summary.figures["share_abroad_ppm"] == 500_000


@pytest.mark.parametrize(("limit", "is_met"), [("<= 50%", True), ("<= 49%", False)])
def test_a_limit_holds_only_if_it_would_with_holders_of_unknown_country_abroad(limit, is_met):
    steps = pay("1000 USD NOTE", "ash", "elm")  # fir has no country, and holds another quarter
    run = chainsim.run(market(steps, expect={"metric": [f"share abroad {limit}"]}))
    figure = run.summary.measured["share_abroad_ppm"]
    assert (figure.value, figure.at_least, run.ok) == (250_000, True, is_met)
    [line] = [line for line in run.summary.expectations if "abroad" in line.name]
    assert ("state the country" in line.shown.got) != is_met


def test_the_figure_is_unknown_if_the_issuer_has_no_country():
    scenario = market()
    del scenario["genesis"]["parties"][0]["country"]
    assert "share_abroad_ppm" not in chainsim.run(scenario).summary.figures
