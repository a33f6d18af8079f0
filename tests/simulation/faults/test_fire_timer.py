"""``timers`` and ``fire`` of the test kit, and the fault ``fire-timer`` behind them."""

import shlex
import sys

import pytest

import chainsim
from chainsim.examples import tendermint
from chainsim.examples.paxos import Paxos
from chainsim.explore.shrink.shrinker import shrink
from chainsim.runs.build import build
from chainsim.testing import CheckFailed, WrongUse, cluster
from consensus.effects import SetTimer
from consensus.events import Boot, LeaveView, TimerFired
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft

pytestmark = pytest.mark.slow

VIEW_TIMERS = {"pbft": "request", "qbft": "round"}
both_protocols = pytest.mark.parametrize(("protocol", "timer"), VIEW_TIMERS.items())


def await_timer(c, timer, *nodes):
    c.run_until(lambda c: all(timer in c.timers(node) for node in nodes))


def settled(*arguments, **options):
    c = cluster(*arguments, **options)
    c.submit("a")
    c.settle()
    return c


def run(*faults, validators=4, plain=False):
    scenario = {
        "schema": 6,
        "name": "fire-timer",
        "duration": "1500ms",
        "validators": validators,
        "consensus": {"signatures": "fast"},
        "workload": [{"kind": "requests", "rate": "5/s", "stop": "1200ms"}],
        "faults": faults,
    }
    return build(chainsim.load(scenario), plain=plain).run()


@pytest.mark.parametrize("chosen", ["r1", "r4"])
def test_raft_elects_the_follower_whose_timer_fires(chosen, tmp_path):
    c = settled(5, protocol="raft")
    c.crash("r0")
    c.run_for("50ms")  # for its last heartbeats
    c.fire([node for node in c.heights if node != chosen], "lease")
    c.fire(chosen, "election")
    c.run_until("leader-elected", within="100ms")
    c.submit("b")
    c.check()
    assert (c.leader, c.final) == (chosen, ("a", "b"))
    c.save(tmp_path / "saved.toml")
    again = cluster(scenario=tmp_path / "saved.toml")
    again.run_for(c.now_us)
    assert again.digest == c.digest


def test_an_early_election_does_not_depose_a_raft_leader_with_a_lease():
    c = settled(3, protocol="raft")
    assert {"heartbeat", "check-quorum"} <= c.timers("r0").keys()
    assert 0 < c.timers("r1")["lease"] < c.timers("r1")["election"]
    asked = c.sent["request-vote"]
    c.fire("r1", "election")
    c.run_for("1s")
    assert c.sent["request-vote"] == asked + 2
    assert (c.leader, set(c.views.values())) == ("r0", {1})
    c.check()


@both_protocols
@pytest.mark.parametrize("nodes", [["r1"], ["r0"], ["r1", "r2"]])
def test_the_others_follow_only_more_than_f_that_time_out(protocol, timer, nodes):
    c = cluster(protocol=protocol)
    with c.hold("commit"):
        # A PBFT backup times only the requests that clients send to it.
        for node, letter in zip(nodes, "ab", strict=False):
            c.submit(node, via=node, client=f"dealer-{letter}")
        await_timer(c, timer, *nodes)
        c.fire(nodes, timer)
        c.run_for("100ms")
        left = {node for node, view in c.views.items() if view == 1}
        assert left == set(nodes if len(nodes) == 1 else c.nodes)
    c.submit("b")
    c.check()
    assert set(c.final) == {*nodes, "b"}
    assert c.reproduces()


def test_an_early_new_view_timer_skips_a_view():
    c = cluster()
    with c.drop("new-view"):
        c.submit("a")
        c.change_view()
        await_timer(c, "new-view", "r2", "r3")
        c.fire(["r2", "r3"], "new-view")
    c.check()
    assert set(c.views.values()) == {2}


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_an_early_batch_timer_ends_the_block_interval(protocol):
    c = settled(protocol=protocol, settings={"consensus.block_interval": "250ms"})
    c.submit("b")
    c.run_for("30ms")
    (leader,) = (node for node in c.nodes if "batch" in c.timers(node))
    c.fire(leader, "batch")
    c.run_until("final", within="100ms")
    c.check()


def test_a_users_node_has_its_own_timers_and_none_of_the_host():
    c = cluster(3, protocol=Paxos)
    c.submit("a")
    await_timer(c, "retry", "r1")
    assert c.timers("r1").keys() == {"poll", "retry"}
    c.fire("r1", "poll")
    c.fire("r1", "retry")
    c.check()
    assert c.reproduces()


def test_a_protocol_in_another_process_gets_its_early_timer():
    c = cluster(protocol="exec:" + shlex.join([sys.executable, "-S", tendermint.__file__]))
    c.submit("a")
    c.run_until(lambda c: bool(c.timers("r1")))
    c.fire("r1", next(iter(c.timers("r1"))))
    assert c.check().faults[0].touched == {"timers fired early": 1}
    assert c.reproduces()


def test_time_left_falls_with_the_clock_and_survives_skipped_idle_time():
    c = cluster()
    before_us = c.timers("r1")["status"]
    c.run_for("7us")
    assert c.timers("r1") == {"status": before_us - 7}
    c.run_for("1h")
    assert c.timers("r1")["status"] > 0
    c.fire("r1", "status")
    c.submit("a")
    c.check()
    assert c.reproduces()


@pytest.mark.parametrize("timer", ["request", "election"], ids=["unset", "unknown"])
def test_a_timer_that_is_not_running_is_refused_with_those_that_are(timer):
    c = cluster()
    with pytest.raises(WrongUse, match=f'r1 has no running timer "{timer}"; running: status\\.'):
        c.fire("r1", timer)
    assert c.scenario.faults == ()


def test_a_node_without_timers_is_refused():
    c = cluster()
    c.crash("r1")
    assert c.timers("r1") == {}
    with pytest.raises(WrongUse, match="r1 is down"):
        c.fire("r1", "status")
    with pytest.raises(WrongUse, match="unknown validator"):
        c.fire("r9", "status")


def test_an_attackers_timers_are_not_the_replicas():
    c = cluster()
    c.byzantine("r1", "twins")
    c.run_for("1s")
    assert list(c.timers("r1")) == ["status"]


def test_a_paused_validator_times_out_when_it_continues():
    c = cluster()
    c.submit("a", via="r1")
    await_timer(c, "request", "r1")
    c.fault("pause", node="r1", for_="100ms")
    c.fire("r1", "request")
    assert c.views["r1"] == 0
    c.run_for("101ms")
    assert c.views["r1"] == 1
    c.check()


def test_a_fault_that_finds_no_such_timer_names_the_running_ones():
    (fault,) = run("fire-timer v1 timer=election at=10ms").faults
    assert fault.nothing == "the timer election was not running; running: status"


def test_looking_ahead_gives_the_same_run():
    fault = "fire-timer node=all timer=status when=prepared"
    fast, plain = (run(fault, validators=16, plain=it) for it in (False, True))
    assert fast.faults[0].touched == {"timers fired early": 16}
    assert fast.digest == plain.digest


@pytest.mark.parametrize(("base", "protocol"), [(Pbft, "pbft"), (Qbft, "qbft")])
@pytest.mark.parametrize(
    ("timer", "offsets"),
    [("status", [1]), ("", [2]), ("", [1, 2])],
    ids=["on another timer", "skips a view", "leaves twice"],
)
def test_the_checks_excuse_only_the_timing(base, protocol, timer, offsets, monkeypatch):
    def expire_early(replica, _key):
        for view in [replica.view + offset for offset in offsets]:
            replica.leave_view(view)

    monkeypatch.setattr(base, "_expire_early", expire_early)
    c = cluster(protocol=protocol)
    c.submit("a", via="r1")
    await_timer(c, VIEW_TIMERS[protocol], "r1")
    c.fire("r1", timer or VIEW_TIMERS[protocol])
    c.run_for("50ms")
    failed = {check.name for check in c.result().checks if not check.ok}
    assert "no-needless-view-change" in failed
    assert ("specification" in failed) == (protocol == "pbft")


class Impatient(Pbft):
    """Keeps a request timer running without a request, and leaves its view when that expires."""

    DECLARATION = Pbft.DECLARATION

    def handle(self, event):
        if isinstance(event, TimerFired) and event.key == ("request",):
            return super().handle(LeaveView(event.now_us, self.view + 1))
        effects = super().handle(event)
        if isinstance(event, Boot):
            return [*effects, SetTimer(("request",), 60_000_000)]
        return effects


def test_a_time_out_without_work_is_caught_and_shrinks_to_its_timer():
    c = cluster(protocol=Impatient)
    c.fire("r2", "status")
    c.crash("r3", for_="10ms")
    c.fire(["r1", "r2"], "request")
    c.run_for("50ms")
    with pytest.raises(CheckFailed, match="no executable request was waiting"):
        c.check("no-needless-view-change")
    (fault,) = shrink(c.scenario, "no-needless-view-change").scenario.faults
    assert (fault.kind, fault.timer, len(fault.selectors())) == ("fire-timer", "request", 1)


@both_protocols
def test_a_named_twin_has_timers_of_its_own(protocol, timer):
    c = cluster(protocol=protocol)
    twin = c.twin("r1")
    with c.hold("commit"):
        c.submit("a", via=twin)
        await_timer(c, timer, twin)
        c.fire(twin, timer)
        c.run_for("50ms")
        assert (c.replica(twin).view, c.replica("r1").view) == (1, 0)
    c.check()
    assert c.reproduces()


@pytest.mark.parametrize(
    ("protocol", "node", "timer", "message"),
    [
        ("pbft", "r1", "requst", 'did you mean "request"'),
        ("qbft", "r1", "request", 'qbft has no timer "request"'),
        ("raft", "r1", "electoin", 'did you mean "election"'),
        ("pbft", "dealer-a", "status", "only on validators"),
    ],
)
@pytest.mark.parametrize("fields", [{"optional": True}, {"at": "1s"}], ids=["optional", "later"])
def test_a_timer_that_can_never_run_is_refused(protocol, node, timer, message, fields):
    c = cluster(protocol=protocol)
    with pytest.raises(WrongUse, match=message):
        c.fire(node, timer, **fields)
    assert c.scenario.faults == ()


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_replica_lists_exactly_the_timers_that_it_handles(protocol):
    replica = cluster(protocol=protocol).replica("r1")
    handled = {
        "round" if (protocol, key) == ("qbft", "request") else key for key in replica._timers
    }
    assert set(replica.TIMER_NAMES) == handled


def test_a_variant_may_have_other_timers_but_none_that_it_misspells():
    c = cluster(protocol=Impatient)
    c.fire("r1", "watchdog", optional=True)
    with pytest.raises(WrongUse, match='did you mean "new-view"'):
        c.fire("r1", "new-veiw", optional=True)


def test_a_misspelt_kind_of_a_nodes_message_is_refused_even_if_optional():
    c = cluster(protocol=Paxos)
    c.drop("packet:Promise", optional=True)
    with pytest.raises(WrongUse, match='did you mean "Promise"'):
        c.drop("packet:Promize", optional=True)
