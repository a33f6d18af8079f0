"""``via`` gives one request, or all transactions of one verb, an entry node of its own."""

import pytest

from chainsim.dashboard.actions.command_syntax import read_verb
from chainsim.explore.generate.model import resized
from chainsim.processes.local.feasibility import Impossible, possible
from chainsim.studies.stress.outages.targets import used_entry_nodes
from chainsim.studies.stress.screening.refusals import screening_obstacle
from chainsim.testing import CheckFailed, WrongUse, cluster
from chainsim.trace.records import Final
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from scenarios.places.sites import addressed_steps
from tests.settlement_bot import MARKET

SCRIPT = """
schema = 6
name = "addressed"
duration = "60s"
validators = 5
observers = [{ id = "phone", light = true }]
genesis.include = "none"
genesis.currencies = ["EUR"]
genesis.parties = [
  { id = "cb", role = "central-bank" },
  { id = "a", role = "bank", balance = ["9.00 EUR"] },
  { id = "b", role = "bank", balance = ["9.00 EUR"] },
]
steps = [{ at = "2s", pay = "1.00 EUR", from = "a", to = "b", via = "v4" }]

[[workload]]
kind = "script"
steps = [{ at = "3s", from = "b", tx = "NOOP", via = "v1" }]
"""


def answering_nodes(c):
    return [it.via or None for it in c._stepper.history.records if isinstance(it, Final)]


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_via_applies_to_one_request_and_is_saved(protocol):
    c = cluster(protocol=protocol)
    c.submit("a", via="r1")
    c.settle()
    c.submit("b")
    c.settle()
    assert answering_nodes(c) == ["r1", None]
    c.check()
    again = cluster(scenario=load_text(resolved_toml(c.scenario)))
    again.run()
    assert again.digest == c.digest


@pytest.mark.parametrize(("reference", "is_settled"), [("a", True), ("b", False)])
def test_only_a_repetition_settles_a_request_to_a_dead_entry_node(reference, is_settled):
    c = cluster()
    c.crash("r3")
    payer = c.party("dealer-a", timeout="1s")
    assert payer.pay("1 PKR", to="dealer-b", via="r3", reference="a").code is None
    assert payer.pay("1 PKR", to="dealer-b", via="r2", reference=reference).ok
    if is_settled:
        c.check()
        assert c.now_us < 5_000_000
        payer.send.pay("1 PKR", to="dealer-b", via="r3", reference="c")
    with pytest.raises(CheckFailed, match="a request of dealer-a is still open"):
        c.check()


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_request_waits_for_its_node_without_blaming_the_protocol(protocol):
    c = cluster(protocol=protocol)
    c.run_for("2s")
    node = next(it for it in reversed(c.nodes) if it != c.primary)
    c.crash(node)
    c.submit("a", via=node)
    c.run_for("90s")
    assert answering_nodes(c) == []
    result = c.result()
    assert result.ok
    with pytest.raises(CheckFailed, match="a request of dealer-a is still open"):
        c.check("liveness", "longest outage <= 5s")
    assert any(f"behind the entry node {node}" in check.detail for check in result.checks)
    c.restart(node)
    c.settle()
    assert answering_nodes(c) == [node]
    c.check()


def test_restarted_client_keeps_the_entry_node_of_its_request():
    c = cluster(scenario=MARKET)
    c.crash(c.nodes[3])
    sent = c.party("bob").send.pay("1.00 USD", to="alice", via=c.nodes[3])
    c.run_for("1s")
    c.crash("bob")
    c.restart("bob")
    c.run_for("10s")
    assert not sent.done
    c.restart(c.nodes[3])
    assert c.party("bob").wait(sent)[0].ok


def test_party_changes_its_entry_node_although_an_addressed_request_is_older():
    c = cluster(settings={"clients.via": ["r2", "r1"]})
    c.drop(type="request", from_="dealer-a", to=["r2", "r3"])
    c.submit("a", via="r3")
    c.submit("b")
    c.run_for("10s")
    assert answering_nodes(c) == ["r1"]
    c.heal()
    c.settle()
    assert answering_nodes(c) == ["r1", "r3"]
    c.check()


def test_all_transactions_of_a_verb_or_a_batch_go_through_the_node():
    c = cluster(scenario=MARKET)
    bob, node = c.party("bob"), c.nodes[2]
    assert bob.submit("NOOP", via=node).ok
    assert bob.submit_all([{"type": "NOOP", "reference": it} for it in "ab"], via=node)[1].ok
    assert c.party("cb").onboard("carol", as_="bank", via=node).ok
    assert len(answering_nodes(c)) > 4
    assert set(answering_nodes(c)) == {node}
    assert c.reproduces()


async def test_async_party_takes_via(network):
    async with network(scenario=MARKET) as net:
        bob = net.party("bob")
        assert (await bob.pay("1.00 USD", to="alice", via="v1")).ok
        await bob.submit_all([{"type": "NOOP", "reference": "a"}], via="v2")
        assert answering_nodes(net)[-2:] == [net.nodes[1], net.nodes[2]]


@pytest.mark.parametrize(
    ("via", "message"),
    [("r11", 'did you mean "r1"'), ("", "unknown validator"), (["r1"], "via names one node")],
)
def test_wrong_node_is_refused_before_anything_is_sent(via, message):
    c = cluster()
    with pytest.raises(WrongUse, match=message):
        c.submit("a", via=via)
    assert not c.scenario.workload


def test_repeated_verb_refuses_another_node_because_it_sends_nothing():
    c = cluster(scenario=MARKET)
    assert c.party("cb").freeze("bob", reference="x", via="v1").ok
    with pytest.raises(WrongUse, match="sends nothing through an entry node"):
        c.party("cb").freeze("bob", reference="x", via="v2")


def test_file_reports_each_node_that_cannot_be_an_entry_node():
    with pytest.raises(ScenarioErrors) as raised:
        load_text(SCRIPT.replace('"v4"', '"phone"').replace('"v1"', '"v11"'))
    assert "is a light observer" in str(raised.value)
    assert 'did you mean "v1"' in str(raised.value)


def test_smaller_validator_set_drops_only_the_lost_entry_node():
    assert [node for _, node in addressed_steps(resized(load_text(SCRIPT), 4))] == ["v1"]


def test_real_processes_refuse_via():
    with pytest.raises(Impossible, match=r"steps\[0\]\.via"):
        possible(load_text(SCRIPT), skip_faults=False)


def test_stress_test_takes_the_nodes_down_and_runs_in_full():
    scenario = load_text(SCRIPT)
    assert used_entry_nodes(scenario) == ["v1", "v4"]
    assert "entry node of its own" in screening_obstacle(scenario)


def test_prompt_reads_via():
    assert read_verb("freeze", ["a", "via", "v1"]).via == "v1"


def test_script_reads_via_from_a_data_file(tmp_path):
    (tmp_path / "steps.csv").write_text("at (s),from,tx,via\n3,b,NOOP,v2\n4,b,NOOP,\n")
    path = tmp_path / "addressed.toml"
    path.write_text(SCRIPT.rpartition("steps =")[0] + 'steps = "steps.csv"')
    assert {node for _, node in addressed_steps(load(str(path)))} == {"v2", "v4"}


def test_steps_of_other_parties_go_on_while_one_waits_for_its_node():
    crash = 'faults = [{ kind = "crash", node = "v4", at = "1s" }]\n[[workload]]'
    text = SCRIPT.replace("[[workload]]", crash).replace('tx = "NOOP"', 'tx = "NOOP", wait = true')
    c = cluster(scenario=load_text(text))
    c.run_for("59s")
    assert answering_nodes(c)[-1:] == ["v1"]
