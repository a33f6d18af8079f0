"""A party with ``via`` depends on its entry nodes, and their failures are not the protocol's."""

import pytest

from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MessageMoved, Routed
from tests.simulation.faults.two_sites import SECOND, failed_checks, fault, run, scenario
from tests.unit.cli.printed import brief_words, told

pytestmark = pytest.mark.slow

PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])


def via(*nodes):
    return f"genesis.parties[0].via={list(nodes)}"


def cheats(behaviour, more=""):
    return fault("byzantine", "v3", 5, None, f', behaviour = "{behaviour}"{more}')


def longest_wait_s(summary, client):
    return next(it.longest_us for it in summary.clients if it.id == client) / SECOND


def test_a_client_exchanges_messages_only_with_its_entry_node():
    recorder, peers = Recorder(), set()
    recorder.subscribe(MessageMoved, lambda it: it.node == "a" and peers.add(it.peer))
    summary = run(via("v3", "v1"), "workload[0].stop=6s", recorder=recorder)
    assert peers == {"v3"}
    assert summary.transactions.final == summary.transactions.submitted > 0


def test_the_short_summary_blames_an_entry_node_only_for_its_share():
    summary = run(via("v3"), faults=[fault("crash", "a", 1, 3), fault("crash", "v3")])
    assert "no service a: 22 s; entry node (v3) was down for 20 s" in brief_words(summary)
    assert "a client down, 1 s to 3 s |" in told(summary)


def test_a_fault_that_touched_no_message_costs_no_time_in_the_short_summary():
    drop = '{ kind = "mangle", from = "v3", type = "request", drop = true, at = "1s", for = "9s" }'
    summary = run(via("v3"), "workload[0].start=20s", faults=[drop])
    assert summary.service.clients[0].entry_us == 9 * SECOND
    assert "did nothing" in brief_words(summary)
    assert "no service" not in brief_words(summary)


@PROTOCOLS
def test_a_party_with_one_entry_node_is_out_while_that_node_is(protocol):
    summary = run(via("v3"), f"consensus.protocol={protocol}", faults=[fault("crash", "v3")])
    (client,) = summary.service.clients
    assert (client.id, client.cut_off_us, client.entry_nodes) == ("a", 20 * SECOND, {"v3": "down"})
    assert longest_wait_s(summary, "a") > 17
    # Under QBFT, the turns of the missing validator stop the service too, for 6 s of that time.
    length = "14 s while others had service" if protocol == "qbft" else "20 s"
    assert f"no service a: {length}; entry node (v3) was down |" in told(summary)
    assert not summary.service.time_us("stalled", "no-quorum")
    assert not failed_checks(summary)


@PROTOCOLS
def test_a_party_with_two_entry_nodes_loses_one_time_out(protocol):
    summary = run(via("v3", "v1"), f"consensus.protocol={protocol}", faults=[fault("crash", "v3")])
    assert 1 < longest_wait_s(summary, "a") < 3
    assert not summary.service.time_us("stalled", "no-quorum")
    assert not failed_checks(summary)


def test_a_request_that_two_entry_nodes_have_forwarded_executes_once():
    deaf = '{ kind = "mangle", from = "v3", type = "reply", drop = true, at = "0s" }'
    result = build(scenario(via("v3", "v1"), "workload[0].stop=6s", faults=[deaf])).run()
    receipts = [it for block in result.chain for it in block.receipts if it.client == "a"]
    assert [it.number for it in receipts] == list(range(1, len(receipts) + 1))
    assert receipts
    assert result.exit_code == 0


def test_a_full_observer_serves_as_an_entry_node():
    observer = 'observers=[{ id = "gate", city = "frankfurt" }]'
    summary = run(observer, via("gate"), faults=[fault("isolate", "gate", until=15)])
    assert summary.service.clients[0].entry_nodes == {"gate": "cut off"}
    assert summary.transactions.final == summary.transactions.submitted
    assert not failed_checks(summary)


def test_under_nearest_a_client_starts_in_its_own_city_and_goes_on_by_latency():
    recorder, routes = Recorder(), []
    recorder.subscribe(Routed, lambda it: it.node == "b" and routes.append(it.via))
    run("clients.via=nearest", faults=[fault("crash", "v1")], recorder=recorder)
    assert routes == ["v1", "v0"]


def test_the_service_is_down_while_the_entry_node_of_all_parties_is():
    summary = run('clients.via=["v3"]', faults=[fault("crash", "v3")])
    origin = summary.service.longest_outage().origin
    assert (origin.length_us, origin.reason.nodes) == (20 * SECOND, ("v3",))


def test_a_client_that_a_byzantine_entry_node_deceives_is_a_warning_and_no_violation():
    summary = run(via("v3"), faults=[cheats("false-reply")])
    assert not failed_checks(summary)
    assert "The Byzantine entry node v3 deceived a with" in told(summary)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_client_that_its_only_entry_node_censors_is_no_violation_of_liveness(protocol):
    censor = cheats("censor", ', clients = ["a"]')
    summary = run(via("v3"), f"consensus.protocol={protocol}", faults=[censor])
    assert not failed_checks(summary)
    assert summary.faults[0].censored[0].count == summary.transactions.open > 0
    text = told(summary)
    assert "waited a: 35 s; entry node (v3) was censoring |" in text
    assert "censored by the end, the ledger had accepted none of the transfers |" in text
    assert text.count("stayed unpaid") == 1  # The opening has it, with the payer.
    assert summary.effective_faults
    assert not summary.service.time_us("stalled")


def test_steps_that_a_censored_client_never_gets_to_send_are_blamed_on_the_censor():
    censor = cheats("censor", ', clients = ["a"]')
    settings = ["workload[0].ordered=true", "workload[0].stop=30s", "expect.beside=undisturbed"]
    summary = run(via("v3"), *settings, faults=[censor])
    assert {cause.censor for cause in summary.money.causes} == {"v3"}


def test_liveness_fails_if_an_honest_entry_node_forwards_nothing(monkeypatch):
    monkeypatch.setattr("nodes.entry.Customers.admit", lambda *_, **__: False)
    summary = run(via("v3"), "workload[0].stop=4s")
    assert [check.name for check in summary.checks if not check.ok] == ["liveness"]
