"""The vault of the workload ``commodity`` attests what really is left, whatever was planned."""

import pytest

import chainsim
from chainsim.testing import cluster
from nodes.ledger.versions import LATEST_RULES
from tests.simulation.steps.vault_market import receipts

OUNCE = 1000
"""In the ledger's units."""


def gold_market(version: int, redeem: str = "100 oz", **fields) -> dict:
    """A vault has 500 oz. In each of four days of 20 s, North gets 100 oz after 5 s, and redeems
    after 10 s. The vault counts after 1 s."""
    daily = {"kind": "commodity", "series": "GOLD", "price": 2100, "bars": 2, "bar": "250 oz"}
    roles = {"mof": "ministry", "cb": "central-bank", "vault": "vault", "north": "bank"}
    return {
        "schema": 6,
        "name": "gold",
        "duration": "79s",
        "validators": 4,
        "calendar": {"start": "2027-03-01", "day": "20s"},
        "consensus": {"signatures": "fast"},
        "workload": [daily | {"account": "north/cash", "mint": "100 oz", "redeem": redeem}],
        "genesis": {
            "include": "none",
            "rules_version": version,
            "currencies": ["EUR"],
            "parties": [{"id": id_, "role": role} for id_, role in roles.items()],
            "series": [{"id": "GOLD", "instrument": "commodity", "metal": "gold"}],
        },
    } | fields


def crash(*nodes: str, lasting: str) -> list[dict]:
    return [{"kind": "crash", "node": node, "at": "9s", "for": lasting} for node in nodes]


def attested_ounces(document: dict) -> list[float | str]:
    """The stock that the ledger records for each attestation, or the code of its refusal."""
    net = cluster(scenario=chainsim.load(document))
    net.run_for("79s")
    return [
        int(dict(receipt.data)["fine_units"]) / OUNCE if receipt.code == "OK" else receipt.code
        for receipt in receipts(net, "VAULT_ATTEST")
    ]


@pytest.mark.diagonal
@pytest.mark.parametrize("version", [9, LATEST_RULES])
@pytest.mark.parametrize(
    ("fields", "ounces"),
    [
        ({}, [500, 400, 300, 200]),
        ({"faults": crash("north", lasting="35s")}, [500, 500, 500, 200]),
        ({"steps": [{"at": "7s", "freeze": "north"}]}, [500, 500, 500, 500]),
        ({"faults": crash("v1", "v2", lasting="15s")}, [500, 400, 300, 200]),
    ],
    ids=["no-fault", "holder-down", "holder-frozen", "quorum-down"],
)
def test_vault_deducts_only_the_redemptions_that_happened(version, fields, ounces):
    assert attested_ounces(gold_market(version, **fields)) == ounces


def test_delayed_attestations_deduct_each_redemption_once():
    document = gold_market(12, faults=crash("vault", lasting="35s"))
    assert attested_ounces(document) == [500, 300, 300, 200]


def test_vault_deducts_the_redemption_of_a_verb():
    steps = [{"at": "7s", "redeem": "30 oz GOLD", "from": "north"}]
    assert attested_ounces(gold_market(12, "0 oz", steps=steps)) == [500, 470, 470, 470]
