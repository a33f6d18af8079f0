"""Quotes with more than four decimals: prices are rounded, and exchange rates keep nine digits."""

from datetime import date
from decimal import Decimal
from fractions import Fraction

import msgspec
import pytest

import chainsim
from chainsim.api.loading import load
from chainsim.support.exit_codes import Refused
from chainsim.support.text.amounts import Units
from chainsim.support.text.deals import deal_line, price_of
from chainsim.support.text.exchange_rates import rate_text
from chainsim.support.text.subjects import Subjects
from consensus.encoding import encode
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.settled_deals import SettledDeal
from nodes.ledger.values.codes import E_SCHEMA, OK
from scenarios.market.genesis import cheap_genesis
from scenarios.values.quotes import rounded_rate
from tests.simulation.steps.quoted_market import fix, market, planned
from tests.simulation.steps.vault_market import after, receipts

DAY = date(2027, 3, 1)
RATE = Decimal("0.888731")
CENTS = 129_397_984_317
"""1.15 billion EUR at ``RATE``. At 0.8887, it would be 45,137 USD more."""


def euro_market(*steps: dict, held: bool = False, rate: Decimal = RATE, **genesis) -> dict:
    """A market with a bond of 1.15 billion EUR, which is ``held`` from the start or not issued."""
    days = {"kind": "days", "per_usd": {"EUR": rate}}
    document = market(*steps, workload=(days,), policies={"programme_cap": "2bn USD"}, **genesis)
    bond = document["genesis"]["series"][2] | {"currency": "EUR"}
    document["genesis"]["series"] = [bond]
    document["genesis"]["parties"][3]["balance"] = ["1150m EUR BOND" if held else "1150m EUR"]
    return document | {"duration": "20s"}


def script(type_: str, at: str = "2s", expect: str = OK, **body) -> dict:
    step = {"at": at, "from": "cb", "tx": type_, "body": {"date": DAY} | body}
    return {"kind": "script", "steps": [step | {"expect_code": expect}]}


@pytest.mark.parametrize("held", [True, False])
def test_the_cap_and_the_market_value_count_at_the_whole_rate(held):
    steps = [] if held else [{"at": "2s", "issue": "1150m EUR BOND", "to": "north"}]
    run = chainsim.run(euro_market(*steps, held=held))
    figures = dict(zip(run.figures["name"], run.figures["value"], strict=True))
    assert run.ok
    assert figures["market_value"] == CENTS
    assert figures["cap_used_ppm"] == round(CENTS / 200_000)  # The cap is 2bn USD.


@pytest.mark.parametrize(
    ("stated", "rate_e4", "exact_rate"),
    [
        ("0.888731", 8887, "0.888731"),
        (1 / Decimal("1.1252"), 8887, "0.888730892"),
        ("16250.123456", 162_501_235, msgspec.UNSET),
        ("0.0000366300366300", 1, "0.0000366300366"),
        ("0.99999999996", 10_000, msgspec.UNSET),
    ],
)
def test_a_verb_and_a_script_keep_nine_digits_of_a_rate(stated, rate_e4, exact_rate):
    rate = Decimal(stated)
    document = market(fix("3s", "EUR", per_usd=rate), workload=(script("FX_FIX", rate=rate),))
    document["workload"].append({"kind": "days", "count": 1})
    fixings = {(body.rate_e4, body.exact_rate) for body in planned(document, tx.FxFixing)}
    assert fixings == {(rate_e4, exact_rate)}


def test_a_rate_with_four_decimals_is_encoded_as_under_earlier_rules():
    fields = msgspec.msgpack.decode(encode(tx.FxFixing.of(DAY, Fraction("157.1"))))
    assert fields == {"type": "FX_FIX", "date": "2027-03-01", "rate_e4": 1_571_000}


@pytest.mark.parametrize("text", ["0.8887", "0.8887310", "0.8887310001", "0.98873", "NaN", ""])
def test_a_rate_has_only_one_stored_form(text):
    with pytest.raises(ValueError, match="exact_rate"):
        tx.FxFixing(date=DAY, rate_e4=8887, exact_rate=text)


# Old version: rules 13 are the last that keep only four decimals of a rate.
def test_a_chain_takes_a_fine_rate_only_after_its_upgrade_to_rules_14():
    document = euro_market(fix("8s", "EUR", per_usd=RATE), rate=Decimal("0.9"), rules_version=13)
    upgrade = {"at": "4s", "from": "v0", "tx": "RULES_UPGRADE", "body": {"version": 14}}
    early = script("FX_FIX", expect=E_SCHEMA, rate=RATE)
    early["steps"].append(upgrade | {"cosigners": ["v1", "v2"]})
    document["workload"].append(early)
    net = after("12s", document)
    assert [receipt.code for receipt in receipts(net, "FX_FIX")] == [OK, OK]
    net.check()


@pytest.mark.parametrize(
    "document",
    [
        euro_market(rules_version=13),
        euro_market(fix("8s", "EUR", per_usd=RATE), rate=Decimal(1), rules_version=13),
        market(fx=[{"date": DAY, "per_usd": {"EUR": RATE}}], rules_version=13),
    ],
)
def test_rules_13_refuse_a_fine_rate_and_name_the_version_that_takes_it(document):
    with pytest.raises(Refused, match=r"rules.version (= )?14"):
        load(document)


def priced_everywhere(price: Decimal) -> dict:
    """A market that states ``price`` in a series, in verbs, in a workload and in a script."""
    steps = (
        fix("2s", "BOND", price=price),
        fix("2s", "BILL", **{"yield": price / 20}),
        fix("25s", "GOLD", price=f"{price} USD"),
        {"at": "3s", "issue": "1m USD BOND", "to": "north", "price": price},
        {"at": "6s", "sell": "1m USD BOND", "from": "north", "to": "south", "price": price},
    )
    workloads = (
        {"kind": "days", "per_usd": {"EUR": 1}},
        {"kind": "commodity", "series": "GOLD", "price": price},
        script("PRICE_FIX", series="BILL", price=price),
    )
    document = market(*steps, workload=workloads)
    document["genesis"]["series"][2]["price"] = price
    return document


def test_a_price_is_rounded_half_up_wherever_it_is_stated():
    real, rounded = priced_everywhere(Decimal("99.51595")), priced_everywhere(Decimal("99.516"))
    assert planned(real, tx.Body) == planned(rounded, tx.Body)
    assert cheap_genesis(load(real)) == cheap_genesis(load(rounded))


def test_a_price_that_would_round_to_zero_is_refused_with_a_remedy():
    with pytest.raises(Refused, match=r"would be 0; give at least 0\.0001"):
        load(market(fix("2s", "GOLD", price=Decimal("0.00004"))))


@pytest.mark.parametrize(
    ("rate", "text"),
    [
        (Fraction(27_300), "27,300 EUR per USD"),
        (Fraction(1), "1 EUR per USD"),
        (Fraction(1, 27_300), "27,300 USD per EUR"),
        (rounded_rate(1 / Decimal("3.2573")), "3.2573 USD per EUR"),
    ],
)
def test_a_rate_is_shown_the_way_round_in_which_it_is_at_least_1(rate, text):
    assert rate_text(rate, "EUR", "USD") == text


def test_an_exchange_of_currencies_shows_its_rate_and_not_a_tiny_price():
    deal = SettledDeal("trade", "a", "b", "VND", 27_300_000, {}, "USD", 100_000)
    line = deal_line(deal, price_of(deal, Units()), "a", Subjects(Units()))
    assert line.endswith(" at 27,300 VND per USD")
