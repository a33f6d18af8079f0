"""A script's price, rate or claim must name something that the scenario has."""

from datetime import date

import pytest

import chainsim
from chainsim.testing import WrongUse, cluster
from nodes.ledger.versions import LATEST_RULES
from tests.simulation.steps.vault_market import with_vault

DAY = date(2027, 3, 3)
PRICE = {"date": DAY, "price": 250}
APPROVAL = {"subject": "north", "topic": "approval", "amount": "1.00 USD"}


def market(version: int, type_name: str, body: dict, *others: dict, **fields) -> dict:
    step = {"at": "3s", "from": "cb", "tx": type_name, "body": body} | fields
    document = with_vault(steps=[step, *others])
    document["genesis"]["rules_version"] = version
    document["genesis"]["series"].append({"id": "GOLD", "instrument": "commodity", "metal": "gold"})
    return document


@pytest.mark.parametrize("version", [9, LATEST_RULES])
@pytest.mark.parametrize(
    ("type_name", "body", "error"),
    [
        ("PRICE_FIX", PRICE | {"metal": "GOLD"}, 'write the name of its metal, "gold"'),
        ("PRICE_FIX", PRICE | {"metal": "silver"}, 'body.metal: unknown metal "silver"'),
        ("FX_FIX", {"date": DAY, "currency": "EUR", "rate": 1}, 'unknown currency "EUR"'),
        ("CLAIM_ADD", APPROVAL | {"scope": "BONDS"}, 'body.scope: unknown series "BONDS"'),
        ("CLAIM_ADD", APPROVAL, "name that series in scope"),
        ("CLAIM_ADD", APPROVAL | {"topic": "identity", "scope": "BOND"}, "only an approval has"),
    ],
)
def test_step_that_names_nothing_is_refused_unless_it_expects_that(version, type_name, body, error):
    with pytest.raises(chainsim.Refused, match=error):
        chainsim.load(market(version, type_name, body))
    chainsim.load(market(version, type_name, body, expect_code="E_TERMS"))


def test_operators_price_under_the_id_of_its_series_is_refused_before_it_is_sent():
    bank = cluster(scenario=market(11, "PRICE_FIX", PRICE | {"metal": "gold"})).party("cb")
    with pytest.raises(WrongUse, match='would price nothing; write "gold"'):
        bank.submit("PRICE_FIX", PRICE | {"metal": "GOLD"})


def test_price_may_precede_its_series_only_under_rules_that_accept_it():
    body = {"id": "SILVER", "instrument": "commodity", "metal": "silver", "denomination": 1}
    body |= {"issue_date": DAY, "issuer_account": "ministry/cash", "currency": "USD"}
    define = {"from": "ministry", "cosigners": ["cb"], "tx": "SERIES_DEFINE", "body": body}
    price = PRICE | {"metal": "silver"}
    chainsim.load(market(12, "PRICE_FIX", price, define | {"at": "2s"}))
    chainsim.load(market(11, "PRICE_FIX", price, define | {"at": "4s"}))
    with pytest.raises(chainsim.Refused, match="move this step after that"):
        chainsim.load(market(12, "PRICE_FIX", price, define | {"at": "4s"}))
