"""``chainsim attack`` combines a group's seats, keys and entry nodes, however it is named."""

from datetime import date

import pytest

import chainsim
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import Planner
from chainsim.studies.attack.values import Aim
from nodes.ledger.versions import LATEST_RULES
from tests.properties.random_powers import short_queue

pytestmark = pytest.mark.slow

BOND = {"id": "BOND", "instrument": "bond", "coupon": "4%", "maturity_date": date(2030, 3, 1)}


@pytest.fixture(autouse=True)
def _short_queue():
    with short_queue():
        yield


def market(version=LATEST_RULES, **settings):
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
        "schema": 6,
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


def powers_with(series, group, **genesis):
    parties = [
        {"id": "treasury", "role": "ministry", "balance": ["1000.00 EUR"]},
        {"id": "reserve", "role": "central-bank"},
        {"id": "watchdog", "role": "licensor"},
        {"id": "north", "role": "bank", "balance": ["5.00 EUR"]},
        {"id": "depot", "role": "vault"},
        {"id": "saver", "role": "investor", "custodian": "north", "balance": ["5.00 EUR"]},
    ]
    stated = {"include": "none", "currencies": ["EUR"], "parties": parties, "series": [series]}
    scenario = market(
        validators=[{"id": party["id"], "role": party["role"]} for party in parties[:4]],
        observers=[],
        calendar={"start": date(2027, 3, 1)},
        genesis=stated | genesis,
    )
    return AttackedMarket(scenario, group).powers.shown


@pytest.mark.parametrize("fixings", [[], [{"number": 1, "rate": 4}]], ids=["open", "fixed"])
def test_the_central_bank_can_inflate_the_next_open_floating_coupon(fixings):
    note = BOND | {"terms": {"coupon_type": "floating", "fixings": fixings}}
    assert powers_with(note, ["reserve"])["drain-treasury"].steps[-1].type == "RATE_FIX"


def test_the_central_bank_can_only_hasten_a_bond_with_a_fixed_coupon():
    shown = powers_with(BOND, ["reserve"])
    assert ("redeem-early" in shown, "drain-treasury" in shown) == (True, False)


def test_the_ministry_needs_a_firm_and_goods_to_trade_the_treasury_away():
    pair, gold = ["treasury", "north"], {"id": "GOLD", "instrument": "commodity", "metal": "gold"}
    for shown in (powers_with(gold, pair), powers_with(BOND, pair, currencies=["EUR", "USD"])):
        assert shown["drain-treasury"].subject.amount == 1000_00
    assert "drain-treasury" not in powers_with(BOND, pair)
    assert "drain-treasury" not in powers_with(gold, ["treasury"])


def test_a_custodian_can_tender_what_its_customer_buys_later():
    last = powers_with(BOND, ["north"])["sell-for-customers"].steps[-1]
    assert (last.type, last.signers) == ("TENDER", ("north",))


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
