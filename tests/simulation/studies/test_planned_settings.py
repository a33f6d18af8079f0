"""Studies that don't run a scenario's plan still follow its changes of settings."""

import pytest

import chainsim
from chainsim.studies.attack.findings import attack_findings
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.stress.screening.refusals import screening_obstacle

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*may lead")]


def planning(*changes, **fields):
    steps = [{"at": f"{10 * n}s", "configure": change} for n, change in enumerate(changes, 1)]
    payment = [{"issue": "100 USD", "to": "ann"}]
    return chainsim.load({"parties": ["ann", "bob"], "steps": [*payment, *steps], **fields})


def test_seats_adds_a_set_for_each_new_list_of_leaders():
    scenario = planning({"leaders": ["v1"]}, {"block_max_txs": 5}, {"leaders": ["v2", "v3"]})
    report = chainsim.seats(scenario).report
    assert list(report) == ["current", "changed", "configured", "configured-2"]
    assert report["current"]["halt"]["validators"] == 2
    assert report["configured"]["halt"]["validators"] == 1
    assert report["configured"]["ordered_us"] == 10_000_000
    assert list(report["configured-2"]["leaders"]) == ["v2", "v3"]


def test_seats_follows_a_lifted_list_and_ignores_a_change_that_is_to_be_refused():
    refused = {"at": "20s", "configure": {"leaders": ["v1"]}, "expect_code": "E_STATE"}
    steps = [{"at": "10s", "configure": {"leaders": "all"}}, refused]
    report = chainsim.seats(planning(steps=steps, consensus={"leaders": ["v0", "v1"]})).report
    assert list(report) == ["current", "changed", "configured"]
    assert list(report["configured"]["leaders"]) == ["v0", "v1", "v2", "v3"]


def test_attacks_meet_the_last_list_of_leaders_and_replay_no_earlier_change():
    market = AttackedMarket(planning({"leaders": ["v0", "v2"]}, {"leaders": ["v1"]}), ["v1"])
    findings = attack_findings(market, [])
    assert findings.holds_all_leaders
    assert findings.assumes_last_settings
    assert market.base.consensus.leaders == ("v1",)
    assert not any(verb.configure for verb in market.opening.verbs)


def test_the_costs_of_trades_follow_the_last_block_interval():
    market = {"duration": "20s", "workload": [{"kind": "transfers", "rate": "1/s", "stop": "2s"}]}
    plain = chainsim.costs(market, trades="20000/hour")
    steps = [{"at": "5s", "configure": {"block_interval": "900ms"}}]
    slower = chainsim.costs(market | {"steps": steps}, trades="20000/hour")
    assert 2 * slower.report.blocks < plain.report.blocks
    assert "settings" in dict(slower.assumptions)


def test_screening_leaves_a_change_of_settings_to_full_runs():
    assert "changes the consensus settings" in screening_obstacle(planning({"block_max_txs": 5}))


def test_attacks_on_the_first_validators_meet_the_first_settings():
    change = {"configure": {"leaders": ["v1", "east"]}, "via": "east"}
    market = AttackedMarket(planning(steps=[{"admit": "east"}, change]), ["v1"])
    findings = attack_findings(market, [])
    assert findings.changes_validators
    assert not findings.assumes_last_settings
    assert market.base.consensus.leaders is None
    assert not any(step.via for step in market.plan)
