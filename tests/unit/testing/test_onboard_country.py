"""The test kit reads a country as a scenario file does."""

import pytest

from chainsim.testing import cluster
from nodes.ledger.transactions import decode
from scenarios.plan.submissions import plan_of
from tests.settlement_bot import MARKET

KEY = "174254f7fd26df1dbba15f145a458ad44afd90a842a4aa3067ac1489a6e2fa7a"


def test_party_that_is_onboarded_in_uk_is_in_gb():
    c = cluster(scenario=MARKET)
    assert c.party("cb").onboard("carol", as_="bank", country="UK").ok
    (step,) = (step for step in plan_of(c.scenario) if step.type == "PARTY_REGISTER")
    assert decode(step.operation).body.country == "GB"


@pytest.mark.parametrize(("stated", "country"), [({}, "DE"), ({"country": "PK"}, "PK")])
def test_party_that_is_registered_without_a_country_has_that_of_the_market(stated, country):
    c = cluster(scenario=MARKET, settings={"genesis.country": "DE"})
    body = {"id": "carol", "role": "dealer", "public_key": KEY} | stated
    assert c.party("cb").submit("PARTY_REGISTER", body).ok
    (step,) = (step for step in plan_of(c.scenario) if step.type == "PARTY_REGISTER")
    assert decode(step.operation).body.country == country
