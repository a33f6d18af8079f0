"""A country code that ISO 3166 lacks gets a warning, wherever it stands, but UK is GB."""

import pytest

from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import cheap_genesis

SERIES = """
name = "codes"
duration = "1s"
validators = 4
[genesis]
include = "none"
parties = [{ id = "mof", role = "ministry" }]
accounts = [{ id = "mof/own", owner = "mof" }]
[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2026-01-05
maturity_date = 2028-01-05
coupon = 10
denomination = "100.00 PKR"
issuer_account = "mof/own"
"""


def warnings_of(text):
    found = []
    load_text(text, "codes.toml", report=found.append)
    return [it for it in found if "ISO 3166" in str(it)]


@pytest.mark.parametrize("countries", ["{ UK = 5 }", '[{ country = "UK", rate = 5 }]'])
def test_treaty_rate_for_uk_is_that_of_gb_and_other_unassigned_codes_are_refused(countries):
    text = f'{SERIES}terms.tax = {{ account = "mof/own", countries = {countries} }}'
    assert load_text(text) == load_text(text.replace("UK", "GB"))
    assert not warnings_of(text)
    with pytest.raises(ScenarioErrors, match="country EL"):
        load_text(text.replace("UK", "EL"))
    assert not warnings_of(text.replace("UK", "XA"))


def test_party_in_uk_is_in_gb_except_in_a_stored_run():
    text = SERIES.replace('"ministry"', '"ministry", country = "UK"')
    text += 'rules.countries = ["UK", "DE", "GB"]'
    new, stored = (cheap_genesis(load_text(text, stored=stored)) for stored in (False, True))
    assert (new.parties[0].country, stored.parties[0].country) == ("GB", "UK")
    assert sorted(new.series[0].rules.countries) == ["DE", "GB"]


def test_assigned_codes_get_no_warning():
    assert not warnings_of(SERIES + 'terms.tax = { account = "mof/own", countries = { GB = 5 } }')
