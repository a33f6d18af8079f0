"""The verbs ``halt`` and ``resume``: their signers, their order, and the refusals they cause."""

import pytest
import trio

import chainsim
from chainsim.testing import WrongUse
from nodes.ledger.versions import LATEST_RULES
from tests.simulation.steps.limited_market import market, outcomes, ran, sale, sell, started
from tests.simulation.steps.vault_market import after, codes, with_vault
from tests.unit.cli.printed import told
from tests.unit.testing.markets import saved_digest

pytestmark = pytest.mark.slow

HALT = {"at": "3s", "halt": "BOND"}
RESUME = {"at": "6s", "resume": "BOND", "by": "regulator"}
REGULATOR_AWAY = {"kind": "pause", "node": "regulator", "at": "2500ms", "for": "30s"}


def test_an_unknown_series_is_an_error_of_the_file():
    with pytest.raises(chainsim.Refused, match=r'unknown series "BOMD".*BOND'):
        chainsim.load(market(steps=[HALT | {"halt": "BOMD"}]))


@pytest.mark.parametrize(
    ("sender", "code"), [("cb", "OK"), ("regulator", "OK"), ("ministry", "OK"), ("north", "E_ROLE")]
)
def test_each_authority_finds_a_second_one_to_sign(sender, code):
    assert outcomes(ran(market(steps=[HALT | {"by": sender, "expect_code": "any"}]))) == [code]


def test_the_kit_upgrades_once_and_its_saved_run_repeats():
    document = market()
    # Old version: the kit must upgrade rules that lack halts.
    document["genesis"]["rules_version"] = 9
    net = started(document)
    with pytest.raises(WrongUse, match="unknown series"):
        net.party("cb").halt("USD")
    assert net.party("cb").halt("BOND").ok
    assert sell(net, "north", "ann", 1) == "E_HALTED"
    assert net.party("ministry").resume("BOND").ok
    assert sell(net, "north", "ann", 1) == "OK"
    assert codes(net, "RULES_UPGRADE") == ["OK"]
    assert saved_digest(net) == net.digest


@pytest.mark.parametrize(
    ("subject", "value", "version", "message"),
    [
        ("BOND", "stop", LATEST_RULES, "BOND is debt"),
        ("ledger", "allow", LATEST_RULES, "always stops redemptions"),
        ("WHEAT", "no", LATEST_RULES, "stop"),
        ("WHEAT", "stop", 11, "halt WHEAT redemptions stop needs rules version 12"),
    ],
)
def test_redemptions_that_no_halt_can_stop_are_an_error(subject, value, version, message):
    document = with_vault(HALT | {"halt": subject, "redemptions": value})
    document["genesis"]["rules_version"] = version
    with pytest.raises(chainsim.Refused, match=message):
        chainsim.load(document)


def test_the_kit_tightens_loosens_and_lifts_a_halt_after_upgrading_the_rules():
    document = with_vault()
    document["genesis"]["rules_version"] = 11
    net = after("4s", document)
    central_bank, north = net.party("cb"), net.party("north")
    redemptions = []
    for value in (None, "stop", "allow", "stop"):
        assert central_bank.halt("WHEAT", redemptions=value).ok
        redemptions.append(north.redeem("1 tonne WHEAT").code)
    assert redemptions == ["OK", "E_HALTED", "OK", "E_HALTED"]
    assert central_bank.resume("WHEAT").ok
    assert north.redeem("1 tonne WHEAT").ok
    assert saved_digest(net) == net.digest


def test_a_redemption_can_overtake_the_halt_that_stops_it():
    halt = {"at": "3s", "halt": "WHEAT", "redemptions": "stop", "by": "regulator"}
    redemption = {"at": "5s", "redeem": "1 tonne WHEAT", "from": "north"}
    summary = ran(with_vault(halt, redemption, faults=[REGULATOR_AWAY])).summary
    assert "untested-order" in summary.outcome.concerns


def test_a_redemption_waits_for_a_delayed_end_of_the_stop_if_asked_to():
    stop = {"at": "3s", "halt": "WHEAT", "redemptions": "stop"}
    allow = {"at": "7s", "halt": "WHEAT", "redemptions": "allow", "by": "regulator"}
    redemption = {"at": "9s", "redeem": "1 tonne WHEAT", "from": "north", "wait": True}
    document = with_vault(stop, allow, redemption, faults=[REGULATOR_AWAY | {"at": "6s"}])
    assert codes(after("55s", document), "COMMODITY_REDEEM") == ["OK"]


@pytest.mark.diagonal
@pytest.mark.parametrize("reference", [{}, {"reference": "r"}])
@pytest.mark.parametrize("absence", ["4s", "30s"])
def test_a_sale_after_a_delayed_resume_succeeds(absence, reference):
    steps = [HALT, RESUME, sale("6100ms", "north", "ann", 1) | reference]
    faults = [REGULATOR_AWAY | {"for": absence}]
    assert outcomes(ran(market(steps=steps, faults=faults))) == ["OK"] * 3


def test_a_trade_that_was_proposed_before_the_halt_is_accepted_after_a_delayed_resume():
    delivery = {"source": "north/cash", "target": "ann/cash", "amount": "1m USD BOND"}
    payment = {"source": "ann/cash", "target": "north/cash", "amount": "1m USD"}
    trade = {"id": "t", "counterparty": "ann", "delivery": delivery, "payment": payment}
    script = [
        {"at": "2s", "from": "north", "tx": "DVP_PROPOSE", "body": trade | {"deadline": "1h"}},
        {"at": "7s", "from": "ann", "tx": "DVP_ACCEPT", "body": {"id": "t"}},
    ]
    net = after("50s", market(steps=[HALT, RESUME, *script], faults=[REGULATOR_AWAY]))
    assert codes(net, "DVP_ACCEPT") == ["E_HALTED", "OK"]


def test_a_resume_of_another_authority_waits_for_a_delayed_halt():
    steps = [HALT | {"by": "regulator"}, RESUME | {"by": "cb"}, sale("50s", "north", "ann", 1)]
    assert outcomes(ran(market(steps=steps, faults=[REGULATOR_AWAY]))) == ["OK"] * 3


def test_a_halt_does_not_wait_for_the_report_of_an_absent_vault():
    steps = [{"at": "4s", "attest": "1 tonne WHEAT"}, {"at": "5s", "halt": "WHEAT"}]
    net = after("25s", with_vault(*steps, faults=[REGULATOR_AWAY | {"node": "vault"}]))
    assert (codes(net, "SERIES_HALT"), codes(net, "VAULT_REPORT")) == (["OK"], [])


@pytest.mark.parametrize(
    ("business", "is_stopped"),
    [
        ({"issue": "1 tonne WHEAT", "to": "south"}, True),
        ({"sell": "1 tonne WHEAT", "from": "north", "to": "south"}, True),
        ({"redeem": "1 tonne WHEAT", "from": "north"}, False),
        ({"sell": "1m USD BOND", "from": "north", "to": "south"}, False),
    ],
)
def test_only_business_that_the_halt_stops_can_overtake_it(business, is_stopped):
    steps = [{"at": "3s", "halt": "WHEAT", "by": "regulator"}, business | {"at": "5s"}]
    summary = ran(with_vault(*steps, faults=[REGULATOR_AWAY])).summary
    assert ("untested-order" in summary.outcome.concerns) == is_stopped


@pytest.mark.parametrize("halt_ms", [4000, 5150])
@pytest.mark.parametrize(
    "deal",
    [
        {"sell": "1m USD BOND", "from": "north", "to": "ann"},
        {"issue": "1m USD BOND", "to": "north"},
    ],
)
def test_a_deal_that_the_halt_stops_at_its_first_or_last_step_is_blocked_by_it(deal, halt_ms):
    halt = HALT | {"at": f"{halt_ms}ms", "wait": False}
    run = ran(market(steps=[halt, deal | {"at": "5s"}], duration="9s"))
    assert "E_HALTED" in outcomes(run)
    assert "blocked by a halt" in told(run.summary)


def test_an_issue_of_debt_that_overtakes_a_halt_has_escaped_it():
    steps = [HALT | {"by": "regulator"}, {"at": "5s", "issue": "1m USD BOND", "to": "north"}]
    steps[1]["expect_code"] = "any"
    run = ran(market(steps=steps, faults=[REGULATOR_AWAY], expect={"beside": "undisturbed"}))
    assert [escape.order.type for escape in run.summary.money.escapes] == ["SERIES_HALT"]


@pytest.mark.trio
async def test_an_async_test_reports_a_shortfall_and_halts_the_token(network):
    async with network(scenario=chainsim.load(with_vault())) as net:
        await trio.sleep(3)
        central_bank, north = net.party("cb"), net.party("north")
        assert (await net.party("vault").attest("400 tonnes WHEAT")).ok
        assert (await central_bank.halt("WHEAT")).ok
        assert (await north.pay("1 tonne WHEAT", to="south")).code == "E_HALTED"
        assert (await north.redeem("401 tonnes WHEAT")).code == "E_BACKING"
        assert (await central_bank.resume("WHEAT")).ok
        assert (await north.pay("1 tonne WHEAT", to="south")).ok


def test_the_random_trades_that_overtake_a_halt_have_its_delay_as_their_cause():
    workloads = [{"kind": "days"}, {"kind": "trades", "rate": "1/s", "stop": "15s"}]
    fields = {"faults": [REGULATOR_AWAY | {"at": "9s"}], "expect": {"beside": "undisturbed"}}
    # One trade settles at this very time, and that step names only its deal.
    steps = [HALT | {"at": "10s", "by": "regulator"}]
    summary = ran(market(steps=steps, workload=workloads, **fields)).summary
    assert [escape.order.type for escape in summary.money.escapes] == ["SERIES_HALT"]
    assert set(summary.changes.by_cause) == {"absent"}
