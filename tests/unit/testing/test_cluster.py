"""``Cluster``: its operations, usage errors, and saved scenarios."""

import doctest
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

import chainsim.testing
from chainsim.examples.two_phase import TwoPhase
from chainsim.runs.build import build
from chainsim.testing import (
    CheckFailed,
    Cluster,
    NotReached,
    Order,
    WrongUse,
    cluster,
)
from chainsim.trace.records import FaultChanged
from nodes.ledger.transactions import CashMint, Money, Transaction
from scenarios.errors import ScenarioErrors
from scenarios.faults.membership import RemoveValidator
from scenarios.loader import load


@pytest.mark.slow
def test_doctests_of_the_test_kit_pass() -> None:
    assert doctest.testmod(chainsim.testing).failed == 0


def test_submitted_labels_execute_in_the_same_order_on_all_validators() -> None:
    c = cluster(n=4)
    c.submit("a", "b", "c")
    c.submit("d", client="dealer-b")
    c.settle()
    assert sorted(c.history("r0")) == ["a", "b", "c", "d"] == sorted(c.final)
    assert {c.history(node) for node in c.nodes} == {c.history("r0")}
    assert c.code("d") == "OK"
    assert c.sent["request"] == 4
    c.submit("e")
    assert c.code("e") == ""
    c.settle()
    assert c.sent["new-view"] == 0
    c.check()


def test_run_until_stops_at_the_microsecond_of_the_event() -> None:
    c = cluster(n=4)
    c.submit("a")
    c.run_until("prepared", node="r2")
    assert c.records[-1].node == "r2"
    assert c.records[-1].at_us == c.now_us
    assert c.heights["r2"] == 0
    c.run_until("executed", node="r2", sequence=1)
    assert c.heights["r2"] == 1
    c.run_until(lambda each: "a" in each.final)
    assert c.final == ("a",)


def test_run_until_counts_only_events_after_the_call() -> None:
    c = cluster(n=4)
    c.submit("a")
    c.settle()
    first = c.now_us
    c.submit("b")
    c.run_until("executed", count=4)
    assert c.now_us > first
    assert c.heights == dict.fromkeys(c.nodes, 2)


def test_wait_that_times_out_reports_the_state_of_each_validator() -> None:
    c = cluster(n=4)
    c.crash("r2", "r3")
    c.submit("a")
    with pytest.raises(NotReached, match=r'"executed" wasn.t reached within 2s: r0 at height 0'):
        c.run_until("executed", within="2s")
    with pytest.raises(NotReached, match="r3 is down"):
        c.settle(within="1s")


def test_healing_one_fault_leaves_the_others_active() -> None:
    c = cluster(n=4)
    first = c.isolate("r3")
    c.partition(["r0", "r1"])
    c.submit("a")
    c.run_for("3s")
    assert c.final == ()
    first.heal()
    c.run_for("3s")
    assert c.final == ()
    c.heal()
    c.settle()
    assert c.final == ("a",)


def test_a_crash_ends_with_a_restart_or_a_heal() -> None:
    c = cluster(n=4)
    c.crash("r1")
    c.crash("r2")
    assert set(c.views) == {"r0", "r3"}
    c.restart("r1")
    assert set(c.views) == {"r0", "r1", "r3"}
    c.heal()
    assert set(c.views) == set(c.nodes)


def test_validator_rejoins_with_an_empty_chain_after_amnesia() -> None:
    c = cluster(n=4)
    c.submit("a")
    c.settle()
    assert c.history("r3") == ("a",)
    c.crash("r3", mode="amnesia", rejoins=True)
    assert c.history("r3") == ("a",), "what it had executed when it died"
    c.heal()
    assert c.history("r3") == ()


@pytest.mark.slow
def test_messages_are_dropped_and_delayed_by_type() -> None:
    c = cluster(n=4)
    c.drop("commit", to="r3")
    c.submit("a")
    c.run_for("100ms")
    assert (c.heights["r2"], c.heights["r3"]) == (1, 0)
    assert c.dropped["mangle"] == 3

    slow = cluster(n=4)
    slow.delay("200ms", "prepare")
    slow.submit("a")
    slow.run_until("executed")
    assert slow.now_us > 200_000
    assert slow.views["r0"] == 0


@pytest.mark.slow
def test_delay_takes_the_types_first_like_drop() -> None:
    first, second, named = cluster(n=4), cluster(n=4), cluster(n=4)
    first.delay("pre-prepare", by="200ms", from_="r0")
    second.delay("200ms", "pre-prepare", from_="r0")
    named.delay(types="pre-prepare", by="200ms", from_="r0")
    for c in (first, second, named):
        c.submit("a")
        c.run_until("executed")
    assert first.now_us == second.now_us == named.now_us > 200_000


@pytest.mark.slow
def test_byzantine_validator_is_excluded_from_checks_and_not_healed() -> None:
    c = cluster(n=4)
    c.byzantine("r0", "equivocate")
    c.submit("a", "b", "c")
    c.settle()
    c.check()
    assert set(c.final) == {"a", "b", "c"}
    late = cluster(n=4)
    late.submit("a")
    late.settle()
    late.byzantine("r1", "silent")
    late.crash("r0")
    late.submit("b")
    late.run_for("3s")
    assert late.final == ("a",)
    late.heal()
    late.settle()
    late.check()
    assert late.final == ("a", "b")
    ended = [r.kind for r in late.records if isinstance(r, FaultChanged) and not r.active]
    assert ended == ["crash"], "heal leaves Byzantine faults active"


@pytest.mark.slow
def test_attacking_client_is_excluded_from_checks_and_cannot_submit() -> None:
    c = cluster(n=4)
    c.submit("a", client="dealer-a")
    c.fault("double-spend", node="dealer-d", rate="20/s", for_="1s")
    c.submit("b", client="dealer-b")
    c.run_for("2s")
    c.settle()
    c.check()
    paid = [r for b in c.result().chain for r in b.receipts if r.client == "dealer-d"]
    assert [receipt.code for receipt in paid].count("OK") == 1
    with pytest.raises(WrongUse, match='"dealer-d" attacks'):
        c.submit("c", client="dealer-d")
    with pytest.raises(WrongUse, match='"dealer-a" attacks'):
        c.fault("flood", node="dealer-a", rate="10/s")
    c.submit("d", client="dealer-a")
    c.settle()
    c.check()


@pytest.mark.slow
def test_lost_quorum_fails_the_liveness_check_with_the_reason() -> None:
    c = cluster(n=4)
    c.crash("r2", "r3")
    c.submit("a")
    c.run_for("60s")
    with pytest.raises(CheckFailed, match=r"(?s)liveness: .*that a quorum needs.*request 1"):
        c.check()
    before_us = c.now_us
    c.check("agreement", "durability")  # the validators were asked, and rightly decided nothing
    assert c.now_us == before_us


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "status_ms", "timeout_ms"),
    [
        ({"network.latency": "50ms"}, 250, 500),
        ({"network.latency": "400ms"}, 2200, 4400),
        ({"network.latency": "100ms", "consensus.request_timeout": "3s"}, 550, 3000),
        ({"network.latency": "80ms", "consensus.status_interval": "400ms"}, 400, 500),
    ],
)
def test_default_timers_grow_with_a_long_latency(
    settings: dict[str, str], status_ms: int, timeout_ms: int
) -> None:
    c = cluster(settings=settings)
    timers = c.scenario.consensus
    assert (timers.status_interval, timers.request_timeout) == (status_ms * 1000, timeout_ms * 1000)
    c.submit("a")
    c.check()
    assert (c.final, set(c.views.values())) == (("a",), {0})


@pytest.mark.slow
def test_cluster_keeps_running_after_check() -> None:
    c = cluster(n=4)
    for word in "abc":
        c.submit(word)
        c.settle()
        assert c.check().height == len(c.history("r0"))


@pytest.mark.slow
def test_forking_protocol_fails_the_agreement_check() -> None:
    c = forked(cluster(protocol=TwoPhase))
    with pytest.raises(CheckFailed, match=r"node r2, height 1: .* a fork") as caught:
        c.check("agreement")
    assert caught.value.cluster is c
    assert c.history("r0") != c.history("r2")
    with pytest.raises(CheckFailed, match="agreement"):
        c.check()


@pytest.mark.slow
@pytest.mark.parametrize("has_market", [False, True])
def test_a_fork_reports_balances_only_in_a_market(has_market: bool) -> None:
    parties = [{"id": "ann", "role": "bank", "balance": ["5 PKR"]}]
    c = cluster(quorum=2, settings={"genesis.parties": parties} if has_market else {})
    c.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    c.submit("a", client="dealer-a")
    c.submit("b", client="dealer-b")
    c.run_for("2s")
    with pytest.raises(CheckFailed, match="a fork of the ledger") as caught:
        c.check("agreement")
    assert ("PKR" in str(caught.value)) == ("balance" in str(caught.value)) == has_market


def forked(c: Cluster) -> Cluster:
    lost = c.drop("commit", to=("r1", "r2", "r3"))
    c.submit("a")
    c.run_until("committed", node="r0")
    c.isolate("r0")
    lost.heal()
    c.submit("b")
    c.run_until("executed", node="r2")
    return c


@pytest.mark.slow
def test_cluster_digest_is_equal_for_equal_seeds_and_differs_otherwise() -> None:
    def digest(seed: int) -> str:
        c = cluster(n=4, seed=seed)
        c.submit("a")
        c.isolate("r1")
        c.run_for("2s")
        return c.digest

    assert digest(5) == digest(5) != digest(6)


def busy(c: Cluster) -> None:
    """Apply every kind of cluster operation, including a heal and a late Byzantine fault."""
    c.submit("a", "b")
    c.run_until("prepared", node="r1")
    c.drop("prepare", from_="r2", nth=3)
    c.isolate("r3", for_="700ms")
    c.run_for("1s")
    c.crash("r1")
    c.submit("c", client="dealer-c")
    c.run_for("2s")
    c.heal()
    c.byzantine("r3", "stale-replay")
    c.fault("link", from_="r0", to="r2", latency="50ms", at="9s")
    c.fault("isolate", node="r2", at="30s", until="40s", optional=True)
    c.submit(Order("sbp", Transaction(CashMint(account="dealer-a/cash", amount=Money("PKR", 5)))))
    c.run_for("6s")
    c.submit("d")
    c.run_for("1s")


@pytest.mark.slow
def test_saved_scenario_reproduces_the_digest_of_the_cluster(tmp_path: Path) -> None:
    c = cluster(n=4, seed=3)
    busy(c)
    c.save(tmp_path / "kept.toml")
    again = cluster(scenario=load(str(tmp_path / "kept.toml")))
    again.run_for(c.now_us)
    assert again.digest == c.digest
    assert again.heights == c.heights
    assert c.reproduces()
    assert build(load(str(tmp_path / "kept.toml"))).run().exit_code == 0


@pytest.mark.slow
def test_partly_run_workload_is_saved_whole_and_reproduces_the_run() -> None:
    c = cluster(scenario="quick", settings=["consensus.signatures=fast"], seed=4)
    c.run_for("2500ms")
    c.crash("mof")
    c.submit("a")
    c.run_for("1s")
    assert "#1" in c.final[0]
    assert c.scenario.workload[:-1] == cluster(scenario="quick").scenario.workload
    assert c.reproduces()


@pytest.mark.slow
def test_messages_are_in_the_transcript_when_asked_for() -> None:
    def text(*, messages: bool) -> tuple[str, str]:
        c = cluster(n=4, messages=messages)
        c.submit("a")
        c.settle()
        return c.digest, c.transcript()

    (digest, long), (same, short) = text(messages=True), text(messages=False)
    assert digest == same
    assert "delivered pre-prepare(0,1) from r0" in long
    assert "delivered" not in short
    assert "request 1 is final: OK" in short


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (lambda c: c.isolate("r9"), 'unknown validator "r9"'),
        (lambda c: c.fault("isolat", node="r1"), 'did you mean "isolate"'),
        (lambda c: c.isolate("r1", foor="3s"), "unknown field"),
        (lambda c: c.crash("r1", mode="gone"), "mode"),
        (lambda c: c.drop("prepares"), 'no message has the type "prepares"'),
        (lambda c: c.byzantine("r1", "equivocates"), 'unknown behaviour "equivocates"'),
        (lambda c: c.isolate("r1", at="1us"), "it is 1.000001 s already"),
        (lambda c: c.run_until("preparedd"), 'did you mean "prepared"'),
        (lambda c: c.run_until("prepared", node="r9"), 'unknown node "r9"'),
        (lambda c: c.run_for("5 parsecs"), "5 parsecs"),
        (lambda c: c.submit("a", client="dealer-x"), 'unknown client "dealer-x"'),
        (lambda c: c.submit("a", client="sbp"), "has no cash"),
        (lambda c: c.submit(b"a"), "give a word, or Order"),
        (lambda c: c.check("agrement"), 'did you mean "agreement"'),
        (lambda c: c.chain("r9"), 'unknown node "r9"'),
        (lambda _: cluster(0), "n goes from 1"),
        (lambda _: cluster(settings=["consensus.windo=3"]), 'did you mean "window"'),
        (lambda _: cluster(protocol="paxos"), 'unknown protocol "paxos"'),
        (lambda _: cluster(protocol="chainsim.examples.two_phase:Three"), "Three"),
        (lambda _: cluster(protocol=partial(TwoPhase)), "by name"),
    ],
)
def test_invalid_argument_raises_wrong_use_with_an_explanation(
    wrong: Callable[[Cluster], object], words: str
) -> None:
    c = cluster()
    c.run_for("1s")
    with pytest.raises(WrongUse, match=words):
        wrong(c)


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("no_such_module:Replica", "No module named"),
        ("consensus.types:DIGEST_SIZE", "it is not callable"),
        ("tests.unit.testing.raises:Replica", "it raises"),
        (":", "Empty module name"),
    ],
)
def test_unloadable_protocol_raises_a_scenario_error(name: str, words: str) -> None:
    with pytest.raises(ScenarioErrors, match=f"consensus.protocol: .*{words}"):
        load("quick", [f'consensus.protocol="{name}"'])


def test_scheduling_a_membership_fault_raises_wrong_use() -> None:
    with pytest.raises(WrongUse, match="planned before the run"):
        cluster(5).schedule(RemoveValidator(node="r1", at=1))
