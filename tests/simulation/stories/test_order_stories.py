"""When an outage begins, and how blocked, escaped and censored business is told."""

import pytest

import chainsim as api
from chainsim.report.comparison.compared_money import effect_of
from chainsim.report.wording.outcome.verdict import verdict
from tests.unit.cli.printed import brief_words

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

MARKET = """
schema = 6
name = "orders"
duration = "60s"
network.latency = { kind = "constant", value = "20ms" }
consensus.signatures = "fast"
validators = 4
expect = { beside = "undisturbed", safety = "ignore", liveness = "ignore", refusals = "report" }

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "cb", role = "central-bank" }, { id = "court", role = "licensor" },
  { id = "alder", role = "bank" }, { id = "birch", role = "bank" },
]
accounts = [
  { id = "alder/a", owner = "alder" },
  { id = "birch/a", owner = "birch", balance = ["100.00 USD"] },
  { id = "alder/b", owner = "alder" },
]

[[workload]]
kind = "script"
"""


def step(at, sender, tx, body):
    return f'{{at="{at}", from="{sender}", tx="{tx}", body={{{body}}}, wait=false}}'


FREEZE = step("5s", "court", "FREEZE", 'party="birch", order="o1"')
PAY = step("6s", "birch", "TRANSFER", 'source="birch/a", target="alder/a", amount="40.00 USD"')
VETO = 'faults=[{kind="byzantine", nodes=["v0", "v1"], behaviour="veto", clients=["court"]}]'

SECOND_US = 1_000_000
CRASH = '{kind="crash", node="v3", at="20s", until="400s"}'
LATE_FREEZE = FREEZE.replace('"5s"', '"200s"')
EARLY_PAY = PAY.replace('"6s"', '"2s"')


class Mute(api.Attack):
    def on_send(self, to, message):
        pass


@pytest.fixture
def run(tmp_path):
    def summary(steps, *settings):
        path = tmp_path / "orders.toml"
        path.write_text(f"{MARKET}steps = [{', '.join(steps)}]\n")
        return api.run(path, list(settings)).summary

    return summary


def with_crash(run, fault):
    faults = f'faults=[{CRASH}, {{{fault}, at="10s", until="380s"}}]'
    return run([EARLY_PAY, LATE_FREEZE], "duration=600s", faults)


def test_a_veto_causes_no_outage_before_its_target_sends(run):
    summary = with_crash(run, 'kind="byzantine", behaviour="veto", node="v0", clients=["court"]')
    assert summary.service.outages()[0].from_us >= 200 * SECOND_US


def test_a_validator_whose_messages_are_all_dropped_is_no_voter(run):
    summary = with_crash(run, 'kind="mangle", from=["v2"], drop=true')
    assert summary.service.time_us("no-quorum") == 360 * SECOND_US


def test_a_stall_begins_no_earlier_than_the_fault_that_completes_it(run):
    summary = with_crash(run, 'kind="mangle", from=["v2"], type="prepare", drop=true')
    assert summary.service.outages()[0].from_us >= 20 * SECOND_US


def test_a_leader_change_that_returning_validators_force_begins_at_the_repair(run):
    groups = '[["v0", "v1", "v2", "v3", "court"], ["v4", "v5", "birch"]]'
    cut = f'faults=[{{kind="partition", groups={groups}, at="5500ms", until="40s"}}]'
    summary = run([FREEZE, PAY], "validators=6", cut)
    assert summary.view_changes
    assert all(outage.from_us >= 40 * SECOND_US for outage in summary.service.outages())


def test_downtime_under_a_users_attack_is_measured(run):
    summary = with_crash(run, f'kind="byzantine", behaviour="{__name__}:Mute", node="v2"')
    assert not summary.measured["time_down"].at_least
    assert summary.measured["time_down"].value >= summary.service.down_us > 0


def test_the_closing_lines_name_a_request_that_a_users_attack_kept_out(run):
    attack = f'faults=[{{kind="byzantine", behaviour="{__name__}:Mute", nodes=["v0", "v1"]}}]'
    summary = run([FREEZE], attack)
    for line in verdict(summary), brief_words(summary):
        assert "FREEZE of court still waited after 55 s" in line


def test_the_closing_lines_name_a_censored_request_beside_the_money(run):
    summary = run([FREEZE, PAY], VETO)
    for line in verdict(summary), brief_words(summary):
        assert "censored FREEZE of court, which waited 55 s" in line


def test_stopping_an_escape_helps(run):
    escaped, blocked = run([FREEZE, PAY], VETO), run([FREEZE, PAY])
    assert "escaped" in escaped.outcome.concerns
    assert effect_of(escaped, blocked).judgement.verdict == "helps"
    assert effect_of(blocked, escaped).judgement.verdict == "worse"


def test_a_real_failure_is_told_without_the_blocked_money(run):
    body = 'source="alder/b", target="alder/a", amount="7.00 USD"'
    summary = run([FREEZE, PAY, step("7s", "alder", "TRANSFER", body)])
    assert verdict(summary).startswith("7.00 USD failed to settle")
    assert summary.figures["value_unsettled"] == 47_00


def test_a_payment_that_a_fault_delays_into_a_freeze_is_harmed(run):
    crash = 'faults=[{kind="crash", node="birch", at="1s", until="50s"}]'
    summary = run([EARLY_PAY, FREEZE], crash)
    assert "failed" in summary.outcome.concerns
    assert summary.money.harm().unblocked.value_unsettled == 40_00
