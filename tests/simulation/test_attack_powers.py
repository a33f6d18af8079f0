"""``chainsim attack`` combines a group's seats, keys and entry nodes, however it is named."""

import pytest

import chainsim
from chainsim.attack_testing.market import AttackedMarket
from chainsim.attack_testing.plans import Planner
from chainsim.attack_testing.values import Aim
from tests.properties.random_powers import short_queue


@pytest.fixture(autouse=True)
def _short_queue():
    with short_queue():
        yield


def market(version=8, **settings):
    institutions = [
        {"id": "treasury", "role": "ministry"},
        {"id": "reserve", "role": "central-bank"},
        {"id": "bourse", "role": "exchange"},
        {"id": "north", "role": "bank"},
    ]
    parties = [
        *(it | {"licence": "LICENSED"} if it["id"] == "bourse" else it for it in institutions),
        {"id": "watchdog", "role": "licensor", "via": ["gate"]},
        {"id": "saver", "role": "investor", "custodian": "bourse", "name": "Pension <Fund>"},
    ]
    accounts = [
        {"id": f"{id_}/cash", "owner": id_, "balance": ["5000.00 EUR"]}
        for id_ in ("bourse", "north", "saver")
    ]
    accounts[-1]["custodian"] = "bourse"
    genesis = {"include": "none", "currencies": ["EUR"], "rules_version": version}
    scenario = {
        "schema": 4,
        "name": "powers",
        "duration": "60s",
        "consensus": {"signatures": "fast"},
        "validators": institutions,
        "observers": [{"id": "gate", "owner": "bourse"}],
        "genesis": genesis | {"parties": parties, "accounts": accounts},
    }
    return chainsim.load(scenario | settings)


def test_two_authorities_keep_the_answer_of_their_seats_and_can_rob_an_investor(tmp_path):
    test = chainsim.attack(market(), ["treasury", "reserve"], out=tmp_path)
    assert (test.answers["halt"], test.answers["forge"]) == ("yes", "not excluded")
    assert "An investor such as Pension &lt;Fund&gt; must trust them" in test.page.read_text()


def test_a_firm_named_by_its_validator_can_switch_off_its_observer(tmp_path):
    test = chainsim.attack(market(), "bourse", out=tmp_path)
    assert test.answers["veto-freeze"] == "yes"
    assert "Take gate out of the entry nodes (via) of watchdog." in test.verdict
    assert test.findings.powers == ("block-customers", "invent-customers")


def test_the_central_bank_gets_no_assurance_against_a_halt():
    row = Planner(AttackedMarket(market(), ["owner:reserve"])).plan(Aim.HALT)
    assert (row.needs, row.answer) == (0, "not excluded")


def test_the_evidence_has_only_the_registration_that_it_needs():
    steps = AttackedMarket(market(7), ["reserve"]).powers.shown["force-transfer"].steps
    assert [step.type for step in steps] == ["PARTY_REGISTER", "ACCOUNT_OPEN", "FORCED_TRANSFER"]


def test_a_right_that_a_script_grants_is_a_power():
    body = {"party": "north", "limit": "20000.00 EUR"}
    step = {"at": "9s", "from": "reserve", "tx": "MINTER_AUTHORISE", "body": body}
    granted = market(workload=[{"kind": "script", "steps": [step]}])
    assert "mint" in AttackedMarket(granted, ["north"]).powers.shown
    assert "mint" not in AttackedMarket(market(), ["north"]).powers.shown


@pytest.mark.parametrize(
    "fault", [{"kind": "byzantine", "behaviour": "silent"}, {"kind": "diverge"}]
)
def test_a_fault_that_needs_a_ledger_spares_an_owners_client(fault):
    script = {"kind": "script", "steps": [{"at": "9s", "from": "north", "tx": "NOOP"}]}
    scenario = market(workload=[script], faults=[fault | {"node": "owner:north", "at": "2s"}])
    assert scenario.faults[0].nodes == ("north",)
