"""``Cluster``: predicates, replicas, balances, histories, stalls and missing verdicts."""

from pathlib import Path

import pytest

from chainsim import Node
from chainsim.examples.one_leader import OneLeader
from chainsim.testing import (
    CheckFailed,
    Cluster,
    NotReached,
    WrongUse,
    cluster,
)

WORDS = tuple("abcdefghijklmn")
CASH = "dealer-a/cash"
OPENING = 10**10


class Sequencer(Node):
    """r0 numbers the tokens, and all nodes decide each of them twice."""

    fault_model = "crash"

    def on_boot(self, records) -> None:
        self.count = 0
        self.set_leader(1, "r0")

    def on_submit(self, token) -> None:
        self.count += 1
        self.send(self.peers, [self.count, token])

    def on_message(self, sender, message) -> None:
        count, token = message
        self.decide(2 * count - 1, token)
        self.decide(2 * count, token)


def submit_words(c: Cluster) -> None:
    for word in WORDS:
        c.submit(word)
        c.run_until("final")


def asserts_no_block(c: Cluster) -> None:
    assert c.heights["r1"] < 1


def fails_at_a_block(c: Cluster) -> None:
    if c.heights["r1"]:
        pytest.fail("Timeout certificate missing")


@pytest.mark.slow
@pytest.mark.parametrize("predicate", [asserts_no_block, lambda c: c.heights["r1"] < 1])
def test_broken_invariant_stops_a_run_that_replays_and_continues(predicate) -> None:
    c = cluster()
    c.always(predicate)
    c.submit("a")
    with pytest.raises(CheckFailed, match=r"test_inspection.py:\d+\) failed at 0\.0"):
        c.run_for("5s")
    assert c.now_us < 100_000
    assert c.reproduces()
    c.settle()
    with pytest.raises(CheckFailed):
        c.always(predicate)


def test_invariant_sees_a_passing_state_without_a_milestone_even_after_heal() -> None:
    c = cluster(protocol=OneLeader)
    c.always(lambda c: len(c.replica("r0").assents) != 2)
    c.crash("r3").heal()
    c.submit("a")
    with pytest.raises(CheckFailed):
        c.settle()


@pytest.mark.slow
def test_invariant_and_history_cover_the_settling_after_the_end_of_the_scenario() -> None:
    watched, plain = (cluster(settings={"duration": "5ms"}) for _ in range(2))
    watched.always(asserts_no_block)
    watched.submit("a")
    with pytest.raises(CheckFailed):
        watched.run()
    plain.submit("a")
    plain.run()
    assert plain.history("r1") == ("a",)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_history_is_complete_after_an_outage_and_invariants_change_no_digest(protocol) -> None:
    watched, plain = (cluster(protocol=protocol) for _ in range(2))
    watched.always(lambda c: c.balance(CASH) + c.balance("dealer-b/cash") == 2 * OPENING)
    for c in watched, plain:
        c.crash("r3")
        submit_words(c)
        c.restart("r3")
        c.crash("r2", for_="100ms")
        c.settle()
        assert {c.history(node) for node in c.nodes} == {WORDS}
    assert watched.digest == plain.digest


@pytest.mark.slow
@pytest.mark.parametrize("predicate", [asserts_no_block, fails_at_a_block])
def test_exception_in_a_condition_leaves_a_run_that_replays(predicate) -> None:
    c = cluster()
    c.submit("a")
    with pytest.raises((AssertionError, pytest.fail.Exception)):
        c.run_until(predicate)
    assert c.reproduces()
    assert not c.cut_short
    c.settle()


def test_balance_is_that_of_the_longest_chain_even_if_its_validators_are_down() -> None:
    c = cluster()
    assert c.balance(CASH) == OPENING
    c.isolate("r3")
    c.submit("a", "b")
    c.run_for("300ms")
    assert (c.balance(CASH), c.balance(CASH, "PKR", node="r3")) == (OPENING - 3, OPENING)
    c.crash("r0", "r1", "r2")
    assert c.balance(CASH) == OPENING - 3


def test_run_until_waits_for_a_declared_milestone() -> None:
    c = cluster(protocol=OneLeader)
    assert isinstance(c.replica("r2"), OneLeader)
    c.submit("a")
    c.run_until("assented", node="r2")
    assert c.replica("r2").agreed == 1


@pytest.mark.slow
def test_replica_of_a_node_class_is_the_authors_object() -> None:
    c = cluster(protocol=Sequencer)
    assert isinstance(c.replica("r0"), Sequencer)
    c.always(lambda c: c.replica("r0").count < 2)
    c.submit("a")
    c.settle()
    c.crash("r1").heal()
    assert c.heights["r1"] == 2
    assert (c.history("r1"), c.balance(CASH, node="r1")) == (("a",), OPENING - 1)
    c.submit("b")
    with pytest.raises(CheckFailed):
        c.settle()
    assert c.reproduces()


@pytest.mark.slow
def test_run_until_waits_for_a_state_transfer() -> None:
    c = cluster()
    c.crash("r3")
    submit_words(c)
    submit_words(c)
    c.restart("r3")
    c.run_until("state-transferred", node="r3")
    c.settle()
    assert c.history("r3") == 2 * WORDS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "lost", "fact"),
    [("pbft", "commit", "waiting for"), ("raft", "append-entries", "Messages still sent")],
)
@pytest.mark.filterwarnings("ignore:`drop` can't lose single messages")
def test_failing_settle_gives_the_facts_before_any_deadline(protocol, lost, fact) -> None:
    c = cluster(protocol=protocol)
    # The checks can't look into a function, so for all they know a block is still possible.
    c.drop(lambda message: message.type == lost)
    c.submit("a")
    with pytest.raises(NotReached, match=f"(?s)the result of request 1.*{fact}"):
        c.settle("3s")
    c.heal()
    c.settle()
    c.check()


@pytest.mark.slow
def test_failing_settle_does_not_blame_the_protocol_for_an_isolated_validator() -> None:
    c = cluster()
    c.restart("r2")
    c.isolate("r3")
    c.submit("a", via="r3")
    with pytest.raises(NotReached, match="isolate fault at r3 is still active") as caught:
        c.settle("5s")
    assert "protocol" not in str(caught.value)
    assert "restart" not in str(caught.value)


@pytest.mark.parametrize("name", ["liveness", "agreement", "claims"])
def test_named_check_without_a_verdict_fails(name: str) -> None:
    c = cluster()
    with pytest.raises(NotReached, match=f'"{name}" has no verdict'):
        c.check(name)
    c.check("safety")
    c.submit("a")
    c.settle()
    c.check("liveness", "agreement")


@pytest.mark.parametrize("settings", [{"consensus.window": 12}, "consensus.window=12"])
def test_settings_and_paths_take_the_forms_of_the_python_api(settings, tmp_path: Path) -> None:
    cluster(settings=settings).save(str(tmp_path / "x.toml"))
    assert cluster(scenario=tmp_path / "x.toml").scenario.consensus.window == 12


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (lambda c: c.replica("r3"), "r3 is down"),
        (lambda c: c.replica("dealer-a"), "unknown validator"),
        (lambda c: c.balance("dealer-a/csh"), 'did you mean "dealer-a/cash"'),
        (lambda c: c.balance(CASH, "PKK"), "unknown asset"),
        (lambda c: c.always(c.final == ()), "expected a function"),
        (lambda c: c.always(lambda c: c.submit("a")), "may only read"),
        (lambda c: c.run_for(1.5), "got 1.5"),
        (lambda _: cluster(settings={"network.loss": object()}), "network.loss"),
    ],
)
def test_invalid_inspection_raises_wrong_use(wrong, words: str) -> None:
    c = cluster()
    c.crash("r3")
    with pytest.raises(WrongUse, match=words):
        wrong(c)
