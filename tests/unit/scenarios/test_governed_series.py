"""Series and parties that name a contract in a scenario's genesis."""

import pytest

from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.market.genesis import cheap_genesis

MARKET = """
schema = 6
name = "governed"
validators = 4
duration = "10s"
contracts.escrow.code = "chainsim.examples.contracts.repo:Repo"

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central", role = "central-bank" },
  { id = "pool", role = "bank", contract = "escrow" },
]
series = [{ id = "NOTE", instrument = "bond", maturity_date = 2030-01-07, contract = "escrow" }]
"""


def problems(text: str) -> dict[str, str]:
    with pytest.raises(ScenarioErrors) as raised:
        load_text(text, "governed")
    return {error.path: error.message for error in raised.value.errors}


def test_series_and_party_carry_their_contract_into_the_ledger() -> None:
    genesis = cheap_genesis(load_text(MARKET, "governed"))
    assert genesis.series[0].contract == "escrow"
    assert {party.id for party in genesis.parties if party.contract} == {"pool"}


def test_unknown_contract_is_an_error_with_a_hint() -> None:
    text = MARKET.replace('"bank", contract = "escrow"', '"bank", contract = "escrwo"')
    found = problems(text.replace('07, contract = "escrow"', '07, contract = "fund"'))
    assert found == {
        "genesis.parties[2].contract": 'unknown contract "escrwo"; did you mean "escrow"?',
        "genesis.series[0].contract": 'unknown contract "fund"; add [contracts.fund] with its code',
    }


def test_older_rules_refuse_a_named_contract() -> None:
    # Old version: rules 13 are the last without governed series.
    found = problems(MARKET.replace("[genesis]", "[genesis]\nrules_version = 13"))
    assert found["genesis.series[0].contract"] == "this needs rules version 14"
