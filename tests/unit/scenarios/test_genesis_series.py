"""The currency, terms and withholding tax of a series, as scenarios write them."""

import re
from pathlib import Path

import pytest

from nodes.ledger.conventions.terms import CountryRate, Tax
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.transactions import Money, decode
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.workload.base import Context
from scenarios.workload.bodies import read_body, write_body
from tests.simulation.stories.money_stories import BOND, step, story
from tests.unit.scenarios.bill_programme import TEXT

KEYS = Keys(1, "fast")
YEN = """
schema = 6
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
schema = 6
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


TAX_KEYS = Keys(0, "fast")
BILL = "issue_date = 2026-01-05, maturity_date = 2026-07-06"
TREATY = '[{ country = "AE", rate = 10.5 }]'
TAX = Tax(account="sbp/tax", rate_e4=150_000, countries=(CountryRate("AE", 105_000),))


def body(tx: str, fields: str):
    """The body of a step, which must survive a resolved file and the shrinker's notation."""
    scenario = story(step(2, "mof", tx, fields))
    assert load_text(resolved_toml(scenario)) == scenario
    found = read_body(tx, scenario.workload[-1].steps[0].body, TAX_KEYS, pytest.fail)
    assert read_body(tx, write_body(found), TAX_KEYS, pytest.fail) == found
    return found


@pytest.mark.parametrize("countries", [TREATY, "{ AE = 10.5 }"])
def test_genesis_gives_tax_in_percent(countries: str) -> None:
    tax = f'{{ account = "sbp/tax", rate = 15, countries = {countries} }}'
    scenario = story(series=f"{BOND}, terms.tax = {tax}")
    assert make_genesis(scenario, TAX_KEYS).series[0].tax == TAX
    assert load_text(resolved_toml(scenario)) == scenario


def test_issue_price_of_a_bill_for_tax_is_given_per_100_of_face_value() -> None:
    scenario = story(
        series=f'{BILL}, terms.tax = {{ account = "sbp/tax", issue_price = 95.5 }}',
        settings=('genesis.series[0].instrument="bill"',),
    )
    tax = make_genesis(scenario, TAX_KEYS).series[0].tax
    assert tax == Tax(account="sbp/tax", issue_price_e4=955_000)


@pytest.mark.parametrize(
    ("setting", "error"),
    [
        ("rate=101", "rate: expected a percentage from 0 to 100, got 101"),
        ("rate=-1", "rate: expected a percentage from 0 to 100"),
        ("rate=1.00001", "rate: expected at most four decimals"),
        ("issue_price=0", "issue_price: expected a price per 100 from 0.0001"),
        ('account="sbp/none"', 'account: unknown account "sbp/none"'),
        ("countries={ uae = 1 }", "countries.uae: expected a country code of two capital letters"),
        ("countries={ AE = 200 }", "countries.AE: expected a percentage"),
        ('countries=[{ country = "AE" }]', "countries[0].rate: missing"),
        ('countries=[{ country = "AE", rate = 200 }]', "countries[0].rate: expected a percentage"),
        ('countries="AE"', "countries: expected"),
    ],
)
def test_a_wrong_tax_is_refused_at_its_field(setting: str, error: str) -> None:
    with pytest.raises(ScenarioErrors) as refused:
        story(
            series=f'{BOND}, terms.tax = {{ account = "sbp/tax" }}',
            settings=(f"genesis.series[0].terms.tax.{setting}",),
        )
    (found,) = refused.value.errors
    assert f"{found.path}: {found.message}".startswith(f"genesis.series[0].terms.tax.{error}")


@pytest.mark.slow
def test_steps_take_the_fields_of_rules_version_3() -> None:
    series = 'id = "C", instrument = "bond", denomination = "1 USD", issuer_account = "mof/cash"'
    tax = f'terms.tax = {{ account = "sbp/tax", rate = 15, countries = {TREATY} }}'
    assert body("SERIES_DEFINE", f"{series}, {BOND}, {tax}").terms.tax == TAX
    offer = body(
        "OFFER_OPEN",
        'id = "o", amount = "9000 USD B", price = "1250000.25%", '
        'settlement_date = 2026-03-03, minimum = "500 USD B", increment = "200.00 USD"',
    )
    assert offer.price_e4 == 12_500_002_500
    assert (offer.minimum, offer.increment) == (Money("B", 50_000), Money("USD", 20_000))
    auction = 'id = "a", series = "B", target = "900 USD", settlement_days = 2'
    assert body("AUCTION_OPEN", auction).settlement_days == 2


def with_terms(*fields):
    land = 'genesis.assets=[{ id = "land", title = "deed", value = "9000000.00 USD" }]'
    settings = [land, *(f"genesis.series[0].{field}" for field in fields)]
    return load_text(TEXT.partition("[[workload]]")[0], overrides=settings)


@pytest.mark.parametrize(
    "fields",
    [
        "instrument=sukuk underlying=land maturity_date=2027-08-02",
        "instrument=pib coupon=5 maturity_date=2087-02-02",
        "instrument=pib maturity_date=2028-02-02",
        "instrument=mtb maturity_date=2027-02-17",
        "coupon=5",
        "terms.day_count=ACT/ACT-ICMA",
        "instrument=bond coupon=5 terms.coupon_type=zero",
        "instrument=bond coupon=5 terms.yield_basis=simple terms.day_count=ACT/360",
    ],
)
def test_series_loads_with_the_values_that_its_error_names(fields):
    with pytest.raises(ScenarioErrors) as raised:
        with_terms(*fields.split())
    advised = re.findall(r'([\w.]+) = (".*?")', str(raised.value))
    with_terms(*fields.split(), *map("=".join, advised))
