"""The test kit reads a country as a scenario file does."""

from chainsim.testing import cluster
from nodes.ledger.transactions import decode
from scenarios.plan.submissions import plan_of
from tests.settlement_bot import MARKET


def test_party_that_is_onboarded_in_uk_is_in_gb():
    c = cluster(scenario=MARKET)
    assert c.party("cb").onboard("carol", as_="bank", country="UK").ok
    (step,) = (step for step in plan_of(c.scenario) if step.type == "PARTY_REGISTER")
    assert decode(step.operation).body.country == "GB"
