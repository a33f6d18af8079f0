"""A lost quorum is told with its true start, validators and phases, and only if it was lost."""

import pytest

from chainsim.report.replay.observed import observe
from chainsim.report.wording.network.fork import describe_fork
from chainsim.report.wording.outcome.alarms import alarms
from chainsim.results.judging.outcome import outcome_of
from scenarios.loader import load_text
from tests.properties.voter_relations import PBFT, QBFT, RAFT, text_of
from tests.unit.report.conftest import recorded

pytestmark = pytest.mark.slow

COLLUDE = (
    'kind = "byzantine", behaviour = "collude", nodes = ["v0", "v1"], groups = [["v2"], ["v3"]]'
)
FORK = """
schema = 6
name = "fork"
duration = 2027-03-01T12:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
validators = 4
network.latency = { kind = "constant", value = "10ms" }
expect.safety = "violated"
[[faults]]
kind = "byzantine"
behaviour = "collude"
nodes = ["v0", "v1"]
groups = [["v2"], ["v3"]]
at = 2027-03-01T09:55:00
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "min", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "ann", role = "bank" }, { id = "bob", role = "bank" },
]
accounts = [
  { id = "ann/cash", owner = "ann", balance = ["1000.00 EUR"] },
  { id = "bob/cash", owner = "bob", balance = ["1000.00 EUR"] },
]
[[workload]]
kind = "days"
[[workload]]
kind = "log"
rows = [
  { date = 2027-03-01, time = "09:30", from = "ann", to = "bob", amount = "1.00 EUR" },
  { date = 2027-03-01, time = "10:00", from = "ann", to = "bob", amount = "2.00 EUR" },
  { date = 2027-03-01, time = "10:10", from = "bob", to = "ann", amount = "3.00 EUR" },
  { date = 2027-03-01, time = "10:25", from = "ann", to = "bob", amount = "4.00 EUR" },
  { date = 2027-03-01, time = "11:00", from = "bob", to = "ann", amount = "5.00 EUR" },
]
"""


def summary_of(folder, text):
    scenario = load_text(text)
    return observe(scenario, recorded(folder, scenario)).summary


def crash(node, at):
    return f'kind = "crash", node = "{node}", at = "{at}"'


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize(
    ("protocol", "node"), [(PBFT, "v3"), (QBFT, "v0"), (RAFT, "v3")], ids=["pbft", "qbft", "raft"]
)
def test_stall_names_the_isolated_validator_and_the_first_loss(tmp_path, protocol, node):
    isolate = f'kind = "isolate", node = "{node}", at = "2s"'
    text = text_of(protocol, 4, crash("v1", "0s"), isolate, crash("v2", "3s"))
    summary = summary_of(tmp_path, text)
    finding = next(it for it in summary.checks if it.name == "liveness").findings[0]
    assert 2_000_000 <= finding.at_us < 2_050_000
    assert f"{node} was cut off" in finding.text
    assert finding.stall.short_explanation.endswith("see faults[0], faults[1], faults[2].")
    assert summary.service.periods[-1].cause == f"v1, v2 are down; {node} is cut off"


@pytest.mark.usefixtures("without_summary_runs")
def test_outage_lists_its_phases_in_order(tmp_path):
    crashes = crash("v1", "1s") + ', for = "2s"', crash("v2", "2s")
    text = text_of(PBFT, 4, 'kind = "isolate", node = "v3", at = "1s"', *crashes)
    assert summary_of(tmp_path, text).service.longest_outage().explanation == (
        "no quorum: v1 is down and v3 is cut off, then v1, v2 are down and v3 is cut off, "
        "then v2 is down and v3 is cut off"
    )


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize(("member", "has_quorum"), [("v1", True), ("v0", False)])
def test_key_of_a_crashed_member_counts_only_while_its_accomplice_leads(
    tmp_path, member, has_quorum
):
    text = text_of(PBFT, 4, COLLUDE, crash("v3", "0s"), crash(member, "1ms"))
    summary = summary_of(tmp_path, text)
    assert (summary.height > 0) == has_quorum
    assert (summary.service.voters.spare_at(100_000) >= 0) == has_quorum


@pytest.fixture(scope="module")
def forked(tmp_path_factory):
    return summary_of(tmp_path_factory.mktemp("fork"), FORK)


@pytest.mark.usefixtures("without_summary_runs")
def test_key_of_a_halted_member_completes_the_quorum(forked):
    assert [node.id for node in forked.nodes if "halted" in node.waits_for] == ["v0", "v3"]
    assert forked.service.time_us("no-quorum") == 0


def test_halted_validator_is_not_said_to_fall_behind(forked):
    told = alarms(forked, outcome_of(forked))
    assert "a contradiction between the branches made v3 halt for good" in told


def test_fork_with_equal_transactions_says_what_differs(forked):
    account = describe_fork(forked.fork, forked.clock, (), has_assets=True)
    assert "The versions of block 3 differ in their timestamp." in account.remarks
