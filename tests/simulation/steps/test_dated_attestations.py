"""From rules version 12, the simulator says in each attestation when the vault counted."""

import pytest

from nodes.ledger.versions import LATEST_RULES
from tests.simulation.steps.vault_market import after, codes, receipts, stock, with_vault

pytestmark = pytest.mark.slow

VAULT_DOWN = {"kind": "crash", "node": "vault", "at": "4s", "for": "20s"}
REDEMPTION = {"at": "6s", "redeem": "600 tonnes WHEAT", "from": "north", "wait": False}


def attestation(at: str, tonnes: int, **fields) -> dict:
    body = {"series": "WHEAT", "bars": [{"serial": "lot", "fine_units": f"{tonnes} tonnes"}]}
    return {"at": at, "from": "vault", "tx": "VAULT_ATTEST", "body": body} | fields


def under(version: int, *steps: dict, **fields) -> dict:
    document = with_vault(attestation("1s", 1000), *steps, **fields)
    document["genesis"]["rules_version"] = version
    return document


@pytest.mark.diagonal
@pytest.mark.parametrize("fields", [{}, {"wait": False}, {"reference": "count-1"}])
@pytest.mark.parametrize(("version", "left"), [(11, 1000), (12, 400), (LATEST_RULES, 400)])
def test_late_attestation_brings_back_no_stock_from_rules_12_on(version, left, fields):
    document = under(version, attestation("5s", 1000, **fields), REDEMPTION, faults=[VAULT_DOWN])
    assert stock(after("50s", document)) == left


def test_attestation_includes_what_was_redeemed_before_it():
    assert stock(after("20s", under(LATEST_RULES, REDEMPTION, attestation("8s", 500)))) == 500


def test_attestation_is_dated_once_the_rules_are_upgraded():
    upgrade = {"at": "3s", "from": "v0", "tx": "RULES_UPGRADE", "body": {"version": 12}}
    upgrade["cosigners"] = ["v1", "v2"]
    document = under(11, upgrade, attestation("5s", 1000), REDEMPTION, faults=[VAULT_DOWN])
    net = after("50s", document)
    assert (codes(net, "RULES_UPGRADE"), stock(net)) == (["OK"], 400)


def test_delayed_report_does_not_shut_out_the_attestation_that_follows_it():
    report = {"at": "5s", "attest": "400 tonnes WHEAT"}
    net = after("50s", under(LATEST_RULES, report, attestation("6s", 1200), faults=[VAULT_DOWN]))
    assert (codes(net, "VAULT_ATTEST", "VAULT_REPORT"), stock(net)) == (["OK"] * 3, 1200)


def test_attestation_that_is_repeated_under_its_reference_is_no_other_transaction():
    steps = [attestation(at, 1200, reference="count-1") for at in ("5s", "8s")]
    net = after("20s", under(LATEST_RULES, *steps))
    assert receipts(net, "VAULT_ATTEST")[-1].detail.startswith("repeats request")
