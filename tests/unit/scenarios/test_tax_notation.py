"""Withholding tax and the other fields of rules version 3, as scenarios write them."""

from __future__ import annotations

import pytest

from nodes.ledger.terms import CountryRate, Tax
from nodes.ledger.transactions import Money
from scenarios.genesis import make_genesis
from scenarios.keys import Keys
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.workload.bodies import read_body, write_body
from tests.simulation.money_stories import BOND, step, story

KEYS = Keys(0, "fast")
BILL = "issue_date = 2026-01-05, maturity_date = 2026-07-06"
TREATY = '[{ country = "AE", rate = 10.5 }]'
TAX = Tax(account="sbp/tax", rate_e4=150_000, countries=(CountryRate("AE", 105_000),))


def body(tx: str, fields: str):
    """The body of a step, which must survive a resolved file and the shrinker's notation."""
    scenario = story(step(2, "mof", tx, fields))
    assert load_text(resolved_toml(scenario)) == scenario
    found = read_body(tx, scenario.workload[-1].steps[0].body, KEYS, pytest.fail)
    assert read_body(tx, write_body(found), KEYS, pytest.fail) == found
    return found


@pytest.mark.parametrize("countries", [TREATY, "{ AE = 10.5 }"])
def test_genesis_gives_tax_in_percent(countries: str) -> None:
    tax = f'{{ account = "sbp/tax", rate = 15, countries = {countries} }}'
    scenario = story(series=f"{BOND}, terms.tax = {tax}")
    assert make_genesis(scenario, KEYS).series[0].tax == TAX
    assert load_text(resolved_toml(scenario)) == scenario


def test_issue_price_of_a_bill_for_tax_is_given_per_100_of_face_value() -> None:
    scenario = story(
        series=f'{BILL}, terms.tax = {{ account = "sbp/tax", issue_price = 95.5 }}',
        settings=('genesis.series[0].instrument="bill"',),
    )
    tax = make_genesis(scenario, KEYS).series[0].tax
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


def test_steps_take_the_fields_of_rules_version_3() -> None:
    series = 'id = "C", instrument = "bond", denomination = "1 USD", issuer_account = "mof/cash"'
    tax = f'terms.tax = {{ account = "sbp/tax", rate = 15, countries = {TREATY} }}'
    assert body("SERIES_DEFINE", f"{series}, {BOND}, {tax}").terms.tax == TAX
    offer = body(
        "OFFER_OPEN",
        'id = "o", amount = "9000 USD B", price = 1250000.25, settlement_date = 2026-03-03, '
        'minimum = "500 USD B", increment = "200.00 USD"',
    )
    assert offer.price_e4 == 12_500_002_500
    assert (offer.minimum, offer.increment) == (Money("B", 50_000), Money("USD", 20_000))
    auction = 'id = "a", series = "B", target = "900 USD", settlement_days = 2'
    assert body("AUCTION_OPEN", auction).settlement_days == 2
