"""The verb ``attest``: nothing covers up its shortfall, and no delivered stock comes back."""

import pytest

import chainsim
from scenarios.market.genesis import rules_version
from tests.simulation.steps.limited_market import outcomes, ran
from tests.simulation.steps.vault_market import (
    FIRST_ISSUE,
    after,
    codes,
    receipts,
    stock,
    with_vault,
)
from tests.unit.testing.markets import saved_digest

pytestmark = pytest.mark.slow

VAULT_DOWN = {"kind": "crash", "node": "vault", "at": "4s", "for": "20s"}
DAILY = {"kind": "commodity", "series": "WHEAT", "price": 250, "bars": 1, "bar": "2000 tonnes"}


def attest(at: str, tonnes: int, **fields) -> dict:
    return {"at": at, "attest": f"{tonnes} tonnes WHEAT"} | fields


def issue(at: str, tonnes: int) -> dict:
    return {"at": at, "issue": f"{tonnes} tonnes WHEAT", "to": "north", "expect_code": "any"}


def redeem(at: str, tonnes: int, **fields) -> dict:
    return {"at": at, "redeem": f"{tonnes} tonnes WHEAT", "from": "north"} | fields


def raw_report(at: str, tonnes: int) -> dict:
    body = {"series": "WHEAT", "amount": f"{tonnes} tonnes", "redeemed": 0}
    return {"at": at, "from": "vault", "tx": "VAULT_REPORT", "body": body}


def reported(report, tonnes: int, *steps: dict, **fields) -> dict:
    """A market under rules 11, whose vault reports at 5 s."""
    document = with_vault(report("5s", tonnes), *steps, **fields)
    # Old version: these tests are about the reports of rules version 11, and the upgrade to it.
    document["genesis"]["rules_version"] = 11
    return document


@pytest.mark.parametrize(
    ("amount", "error"),
    [
        ("5 USD", "USD is no commodity"),
        ("5 USD BOND", "BOND is no commodity"),
    ],
)
def test_a_report_of_anything_but_a_commodity_is_an_error_of_the_file(amount, error):
    with pytest.raises(chainsim.Refused, match=error):
        chainsim.load(with_vault({"attest": amount}))


def test_a_file_of_schema_5_gets_rules_11_only_with_the_verb():
    assert rules_version(chainsim.load(with_vault(schema=5))) == 9
    assert rules_version(chainsim.load(with_vault(attest("5s", 0), schema=5))) == 11


def test_a_file_whose_only_step_is_a_report_gets_a_business_day():
    document = with_vault(steps=[{"attest": "5 tonnes WHEAT"}], workload=[])
    assert outcomes(ran(document)) == ["OK"]


@pytest.mark.parametrize("report", [attest, raw_report])
def test_an_issue_covers_up_no_shortfall_on_that_day_or_later(report):
    net = after("50s", reported(report, 400, issue("6s", 1), issue("45s", 1)))
    assert codes(net, "COMMODITY_MINT") == ["OK", "E_BACKING", "E_BACKING"]
    assert stock(net) == 400


@pytest.mark.parametrize("report", [attest, raw_report])
def test_an_issue_on_a_later_day_mints_up_to_the_reported_stock(report):
    net = after("50s", reported(report, 1200, issue("35s", 200), issue("45s", 1)))
    assert codes(net, "COMMODITY_MINT") == ["OK", "OK", "E_BACKING"]


@pytest.mark.parametrize("report", [attest, raw_report])
def test_the_daily_statement_of_a_workload_confirms_a_shortfall(report):
    net = after("45s", reported(report, 400, workload=[{"kind": "days"}, DAILY]))
    assert codes(net, "VAULT_ATTEST", "VAULT_REPORT") == ["OK"] * 6
    assert stock(net) == 400


def test_an_issue_knows_of_a_report_in_a_later_list_of_verbs():
    lists = [[FIRST_ISSUE, issue("8s", 1)], [redeem("4s", 1), {"attest": "400 tonnes WHEAT"}]]
    workloads = [{"kind": "days"}, *({"kind": "verbs", "steps": steps} for steps in lists)]
    document = with_vault(workload=workloads)
    del document["steps"]
    assert stock(after("10s", document)) == 400


def test_a_report_of_another_party_than_the_vault_changes_no_issue():
    net = after("3s", with_vault())
    assert net.party("north").attest("400 tonnes WHEAT").code == "E_ROLE"
    assert net.party("ministry").issue("1 tonne WHEAT", to="north").ok


REDEMPTION = {"series": "WHEAT", "account": "north/cash", "amount": "100 tonnes"}
RAW_REDEMPTION = {"from": "north", "tx": "COMMODITY_REDEEM", "body": REDEMPTION}


@pytest.mark.diagonal
@pytest.mark.parametrize("wait", [{}, {"wait": False}])
@pytest.mark.parametrize(
    "redemption",
    [
        redeem("6s", 100),
        redeem("6s", 100, wait=False),
        RAW_REDEMPTION | {"at": "6s", "cosigners": ["vault"]},
    ],
)
def test_a_late_report_brings_back_nothing_that_was_redeemed_after_its_count(redemption, wait):
    steps = [redeem("3s", 50), attest("5s", 400, **wait), redemption]
    assert stock(after("50s", with_vault(*steps, faults=[VAULT_DOWN]))) == 300


def test_a_late_report_brings_back_nothing_that_a_workload_has_redeemed():
    daily = DAILY | {"account": "north/cash", "mint": "1 tonne", "redeem": "100 tonnes"}
    workloads = [{"kind": "days"}, daily | {"count": 2}]
    document = with_vault(attest("7s", 400), workload=workloads, faults=[VAULT_DOWN])
    net = after("50s", document)
    assert codes(net, "COMMODITY_REDEEM") == ["OK", "OK"]
    assert stock(net) == 300, "only the second redemption came after the count"


@pytest.mark.parametrize(
    ("faults", "report", "left"),
    [
        pytest.param([], attest("5s", 400), 400, id="under way"),
        pytest.param(
            [VAULT_DOWN | {"node": "north"}], {"attest": "400 tonnes WHEAT"}, 400, id="strict"
        ),
        pytest.param([VAULT_DOWN | {"node": "north"}], attest("5s", 400), 300, id="absent"),
        pytest.param(
            [VAULT_DOWN | {"node": "north"}, VAULT_DOWN | {"for": "30s"}],
            attest("5s", 400),
            300,
            id="both absent",
        ),
    ],
)
def test_the_count_follows_an_earlier_redemption_only_if_the_report_awaits_it(faults, report, left):
    assert stock(after("55s", with_vault(redeem("4999ms", 100), report, faults=faults))) == left


def test_a_redemption_waits_for_the_report_of_an_absent_vault():
    steps = [attest("5s", 400), redeem("6s", 500, expect_code="any")]
    assert outcomes(ran(with_vault(*steps, faults=[VAULT_DOWN])))[-1] == "E_BACKING"


@pytest.mark.parametrize("workloads", [[], [DAILY]])
def test_a_report_in_the_kit_upgrades_the_rules_and_binds_the_later_steps_of_the_file(workloads):
    document = with_vault(issue("35s", 1), workload=[{"kind": "days"}, *workloads])
    document["genesis"]["rules_version"] = 9
    net = after("3s", document)
    assert net.party("north").redeem("100 tonnes WHEAT").ok
    assert net.party("vault").attest("400 tonnes WHEAT").ok
    assert net.party("north").redeem("100 tonnes WHEAT").ok
    net.run_for("40s")
    assert (codes(net, "COMMODITY_MINT"), stock(net)) == (["OK", "E_BACKING"], 300)
    assert net.party("vault").attest("900 tonnes WHEAT").ok
    assert net.party("ministry").issue("100 tonnes WHEAT", to="north").ok
    assert codes(net, "RULES_UPGRADE") == ["OK"]
    assert saved_digest(net) == net.digest


def test_the_last_of_several_reports_prevails_although_none_is_awaited():
    net = after("6s", reported(attest, 1000))
    vault = net.party("vault")
    sent = [vault.send.attest(f"{tonnes} tonnes WHEAT") for tonnes in (900, 800, 0)]
    first, second, third = (result.height for result in vault.wait(*sent))
    assert first < second < third, "a leader could reorder the reports of one block"
    assert stock(net) == 0


def test_a_report_without_an_order_follows_the_delayed_attestation_of_a_script():
    body = {"series": "WHEAT", "bars": [{"serial": "LOT", "fine_units": "2000 tonnes"}]}
    raw = {"at": "5s", "from": "vault", "tx": "VAULT_ATTEST", "body": body}
    steps = [raw, attest("6s", 400, wait=False)]
    net = after("40s", with_vault(steps=steps, faults=[VAULT_DOWN]))
    attestation, report = receipts(net, "VAULT_ATTEST", "VAULT_REPORT")[-2:]
    assert (report.type, report.height) > ("VAULT_REPORT", attestation.height)


def test_a_delayed_issue_does_not_replace_a_scripted_report_that_overtook_it():
    payment = {"at": "3s", "pay": "1 USD", "from": "north", "to": "south"}
    delayed = {"issue": "1 tonne WHEAT", "to": "north", "expect_code": "any"}
    faults = [VAULT_DOWN | {"node": "north", "at": "2900ms"}]
    net = after("40s", reported(raw_report, 400, payment, delayed, faults=faults))
    assert stock(net) == 400
    assert codes(net, "COMMODITY_MINT")[-1] != "OK"
