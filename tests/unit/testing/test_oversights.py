"""A test fails at its end for a violation that it has not seen, and for a fault without effect."""

from typing import Any

import pytest
import trio
from msgspec.structs import asdict, replace

from chainsim.processes.deployed.intents import Result
from chainsim.testing import CheckFailed, Cluster, WrongUse, cluster
from chainsim.testing.false_passes import used_clusters
from consensus.pbft.replica import Replica
from tests.sources import ROOT

pytestmark = pytest.mark.slow

ENDINGS = """
import pytest
import trio
from hypothesis import HealthCheck, Phase, assume, given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
from chainsim import testing
from chainsim.testing.strategies import schedules

untimed = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])
few = settings(untimed, max_examples=4, database=None, phases=[Phase.generate])

def split(c):
    c.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    c.submit("x", client="dealer-a")
    c.submit("y", client="dealer-b")
    c.run_for("5s")
    return c

def test_passes_with_a_seen_fork(cluster):
    c = split(cluster(quorum=2))
    with pytest.raises(testing.CheckFailed):
        c.check("agreement")
    c.run_for("1ms")

def test_fails_with_an_unseen_fork(cluster):
    split(cluster(quorum=2))

def test_fails_with_a_fork_after_it_saw_none(cluster):
    c = cluster(quorum=2)
    c.submit("w")
    c.settle()
    assert c.result().fork is None
    split(c)

def test_fails_after_another_check(cluster):
    split(cluster(quorum=2)).check("validity")

def test_fails_with_a_late_drop_and_no_fixture():
    c = testing.cluster()
    c.submit("a")
    c.run_until("prepared", count=4)
    with c.drop("commit"):
        c.settle()
    c.check()
    assert c.reproduces()

def test_fails_if_always_never_runs(cluster):
    cluster().always(lambda c: False)

@pytest.mark.trio
async def test_fails_with_an_idle_fault_in_an_async_test(network):
    async with network() as net:
        net.drop("new-view")

@pytest.mark.trio
async def test_fails_with_an_open_request_in_an_async_test(network):
    async with network(protocol="raft") as net:
        net.crash("r0", "r1")
        net.party("dealer-a").send.pay("1 PKR", to="dealer-b")

@few
@given(st.sampled_from([2, 3]))
def test_fails_with_a_fork_in_one_example(quorum):
    split(testing.cluster(quorum=quorum))

@few
@given(st.sampled_from([2, 3]))
def test_passes_with_a_fork_in_a_rejected_example(quorum):
    split(testing.cluster(quorum=quorum))
    assume(quorum == 3)

class Forking(RuleBasedStateMachine):
    @rule()
    def fork(self):
        split(testing.cluster(quorum=2))

def test_fails_with_a_fork_in_a_state_machine():
    from hypothesis.stateful import run_state_machine_as_test
    run_state_machine_as_test(Forking, settings=settings(few, stateful_step_count=1))

def pay_despite(type_):
    c = testing.cluster()
    c.drop(type_, to="r3")
    c.submit("a")
    c.check()

@few
@given(st.sampled_from(["view-change", "new-view"]))
def test_fails_with_a_fault_that_is_idle_in_every_example(type_):
    pay_despite(type_)

@few
@given(st.sampled_from(["prepare", "new-view"]))
def test_passes_with_a_fault_that_acts_in_some_examples(type_):
    pay_despite(type_)

@few
@given(schedules(kinds=("isolate",), hostile=False).filter(bool))
def test_passes_with_drawn_faults_that_never_begin(schedule):
    testing.cluster().schedule(*schedule)
"""


def test_the_plugin_fails_a_test_for_its_oversights(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makepyfile(ENDINGS)
    plugins = "-p", "chainsim.pytest_plugin", "-p", "pytest_trio.plugin"
    result = pytester.runpytest_subprocess(*plugins, "--tb=line", "-v")
    result.assert_outcomes(passed=ENDINGS.count("test_passes"), failed=ENDINGS.count("test_fails"))
    result.stdout.no_fnmatch_line("*test_passes* FAILED*")
    texts = (
        "safety (agreement",
        "drop did nothing",
        "never evaluated",
        "still open",
        "AssertionError*safety (agreement",
        "in every example, the fault drop",
    )
    result.stdout.fnmatch_lines([f"*{text}*" for text in texts])


def overlooked(c: Cluster) -> list[str]:
    """The reasons for which the end of the test would fail it; it then doesn't."""
    used_clusters.forget(c)
    review = c._review()
    return [text for _, text in (*review.flaws, *review.idle)]


def forked() -> Cluster:
    c = cluster(quorum=2)
    c.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    c.submit("x", client="dealer-a")
    c.submit("y", client="dealer-b")
    c.run_for("5s")
    return c


@pytest.mark.parametrize("call", ["result", "run"])
@pytest.mark.parametrize(
    ("read", "is_seen"), [("ok", True), ("fork", True), ("checks", True), ("metrics", False)]
)
def test_a_violation_is_seen_only_by_reading_a_verdict(call: str, read: str, is_seen: bool) -> None:
    c = forked()
    getattr(getattr(c, call)(), read)
    assert len(overlooked(c)) == (0 if is_seen else 1)


@pytest.mark.parametrize("by_result", [False, True])
def test_a_seen_violation_does_not_excuse_a_check_that_fails_later(by_result: bool) -> None:
    c = cluster(protocol=Forgetful)
    c.drop("commit", view=0, to=["r1", "r2", "r3"])
    c.submit("a")
    c.run_until("executed", node="r0")
    c.isolate("r0")
    c.change_view("r1")
    c.run_for("5ms")
    early = c.result()
    if not by_result:
        with pytest.raises(CheckFailed):
            c.check("specification")
        assert overlooked(c) == []
    c.change_view("r2", "r3")
    c.run_until("final")
    assert not (by_result and early.ok)
    assert ["agreement" in text for text in overlooked(c)] == [True]
    assert (c.result().ok, overlooked(c)) == (False, [])


class Forgetful(Replica):
    DECLARATION = Replica.DECLARATION

    def before_signing(self, message: Any) -> Any:
        return replace(message, prepared=()) if message.type == "view-change" else message


TOO_MUCH = "900000000000000 PKR"


@pytest.mark.parametrize(
    ("read", "is_seen"),
    [
        (lambda party, sent: None, False),
        (lambda party, sent: (sent.done, sent.latency_us, sent.result.height), False),
        (lambda party, sent: party.pay("1 PKR", to="dealer-b").ok, False),
        (lambda party, sent: party.receipt("another"), False),
        (lambda party, sent: bool(sent), True),
        (lambda party, sent: sent.result.code, True),
        (lambda party, sent: party.wait(sent).ok, True),
        (lambda party, sent: sent.result == Result(), True),
        (lambda party, sent: party.receipt("x"), True),
        (lambda party, sent: party.receipt(sent.result.number), True),
        (lambda party, sent: party.pay(TOO_MUCH, to="dealer-b", reference="x").code, True),
    ],
)
def test_a_refused_verb_is_an_oversight_unless_its_result_is_read(read: Any, is_seen: bool) -> None:
    c = cluster()
    party = c.party("dealer-a")
    sent = party.send.pay(TOO_MUCH, to="dealer-b", reference="x")
    party.wait(sent)
    read(party, sent)
    assert ["E_FREE_BAL" in text for text in overlooked(c)] == ([] if is_seen else [True])


def test_a_watched_refusal_equals_a_plain_result() -> None:
    result = cluster().party("dealer-a").pay(TOO_MUCH, to="dealer-b")
    plain = Result(**asdict(result))
    assert (result, plain, result, repr(result)) == (plain, result, replace(result), repr(plain))


def test_in_a_script_check_raises_for_a_refusal_that_was_returned_and_not_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(used_clusters, "_test", None)
        c = cluster()
        c.party("dealer-a").send.pay(TOO_MUCH, to="dealer-b")
        c.check()  # the script can read the handle only now
        c.party("dealer-b").pay(TOO_MUCH, to="dealer-a")
        with pytest.raises(WrongUse, match="has not read its result"):
            c.check()


@pytest.mark.parametrize(
    ("inject", "is_idle"),
    [
        (lambda c: c.drop("new-view"), True),
        (lambda c: c.drop("new-view", optional=True), False),
        (lambda c: c.drop("new-view", probability=0.5), False),
        (lambda c: c.fault("link", to="r3", loss=0.000001), False),
        (lambda c: (c.isolate("r3"), c.isolate("r3")), False),  # one covers the other
        (lambda c: c.byzantine("r3", "censor"), True),
        (lambda c: c.schedule("mangle type=new-view drop=true", "crash node=r3"), True),
        (lambda c: c.schedule("mangle type=new-view drop=true", optional=True), False),
        (lambda c: c.fault("remove-validator", node="r3"), True),  # four is the minimum
        (lambda c: c.fault("remove-validator", node="r3", optional=True), False),
    ],
)
def test_a_fault_must_act_unless_it_has_an_excuse(inject: Any, is_idle: bool) -> None:
    c = cluster()
    inject(c)
    c.submit("a")
    c.run_for("1s")
    assert len(overlooked(c)) == (1 if is_idle else 0)


@pytest.mark.parametrize(
    "faults",
    [
        ["crash node=r3 mode=amnesia", "restart node=r3"],
        ["crash node=r3", "crash node=r3 mode=amnesia"],
        ["crash node=r3", "crash node=r3 mode=amnesia rejoins=true"],
    ],
)
def test_the_loss_of_a_disk_and_the_boot_that_fails_have_both_acted(faults: list[str]) -> None:
    c = cluster()
    c.submit("a")
    c.settle()
    for fault in faults:
        c.fault(fault)
    c.run_for("100ms")
    assert (overlooked(c), "r3" in c.heights) == ([], False)


@pytest.mark.parametrize("fault", ["partition r0,r1 r2,r3", "isolate node=r3"])
@pytest.mark.parametrize("is_read", [False, True])
def test_a_cut_that_meets_no_message_acts_only_if_a_party_reads(fault: str, is_read: bool) -> None:
    c = cluster()
    c.run_for("100ms")
    with c.fault(fault):
        c.party("dealer-a").balance() if is_read else c.run_for("10ms")
    c.party("dealer-a").balance()
    assert (sum(c.dropped.values()), len(overlooked(c))) == (0, 0 if is_read else 1)


def test_twins_act_once_both_copies_run_even_if_the_seed_gives_one_no_peer() -> None:
    c = cluster(seed=1)
    c.run_for("100ms")
    c.byzantine("r0", "twins")
    c.submit("a")
    assert (c.check().faults[0].touched, overlooked(c)) == ({}, [])


@pytest.mark.parametrize(("nodes", "spared"), [(["r1"], []), (["r1", "r2"], ["r2"])])
def test_a_later_timer_must_fire_at_each_named_validator(
    nodes: list[str], spared: list[str]
) -> None:
    c = cluster()
    c.isolate("r0", "r2")
    c.submit("a", via="r1")
    c.fire(nodes, "request", at="100ms")
    c.run_for("200ms")
    text = "".join(overlooked(c))
    assert [node for node in nodes if f"never fired at {node}" in text] == spared


def test_a_change_of_validators_is_idle_until_check_has_awaited_it() -> None:
    c = cluster(5)
    c.fault("remove-validator", node="r4")
    assert "has not come into force" in overlooked(c)[0]
    c.check()
    assert (len(c.members), overlooked(c)) == (4, [])


def test_in_a_script_a_claim_of_progress_raises_for_an_idle_fault(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(used_clusters, "_test", None)
        c = cluster()
        c.drop("new-view")
        c.submit("a")
        c.check("safety")
        with pytest.raises(WrongUse, match="drop did nothing"):
            c.check()


def test_check_waits_for_the_first_delayed_message() -> None:
    c = cluster()
    c.delay("commit", from_="r3", by="2s")
    c.submit("a")
    c.check()
    assert (c.now_us > 2_000_000, overlooked(c)) == (True, [])


@pytest.mark.parametrize("transport", ["datagram", "tcp"])
@pytest.mark.parametrize(
    "fault",
    ["mangle type=commit from=r3 delay=2s", "link from=r3 latency=2s", "mangle replay=2s"],
)
def test_a_delay_acts_at_once_and_a_replay_when_a_copy_arrives(fault: str, transport: str) -> None:
    c = cluster(settings={"network.transport": transport})
    c.run_for("100ms")
    c.fault(fault)
    c.submit("a")
    c.run_until("final")
    if "replay" in fault and transport == "tcp":  # a connection discards copies
        assert "did nothing" in overlooked(c)[0]
        return
    # A delayed message is missed at once, whereas a copy does nothing before it arrives.
    assert ["has arrived" in text for text in overlooked(c)] == [True] * ("replay" in fault)
    c.run_for("3s")
    assert overlooked(c) == []


@pytest.mark.parametrize("is_healed", [False, True])
async def test_a_fault_that_a_cancellation_leaves_is_an_oversight(
    network: Any, is_healed: bool
) -> None:
    async with network() as net:
        with trio.move_on_after(0.1), net.crash("r3"):
            await trio.sleep_forever()
        if is_healed:
            net.heal()
    assert ["a cancellation" in text for text in overlooked(net)] == ([] if is_healed else [True])


@pytest.mark.parametrize("later_clusters", [1, 3])
@pytest.mark.parametrize("runs_later", [False, True])
def test_an_earlier_cluster_is_judged_as_it_was_last_used(
    monkeypatch: pytest.MonkeyPatch, later_clusters: int, runs_later: bool
) -> None:
    monkeypatch.setattr(used_clusters, "MAX_KEPT", 2)
    first = cluster()
    first.drop("commit")
    for _ in range(later_clusters):
        cluster()
    if runs_later:
        first.submit("a")
        first.run_for("100ms")
    assert len(used_clusters.review().idle) == (0 if runs_later else 1)
    used_clusters.forget(first)
