"""The fault ``change-view``: whom it reaches, what the checks excuse, and where it is refused."""

import pytest
import trio

import chainsim
from chainsim.examples.paxos import Paxos
from chainsim.runs.build import build
from chainsim.testing import WrongUse, cluster
from consensus.pbft.replica import Replica

pytestmark = pytest.mark.slow

both_protocols = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


def run(*faults, protocol="pbft", plain=False, validators=4):
    scenario = {
        "schema": 6,
        "name": "change-view",
        "duration": "3s",
        "validators": validators,
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "workload": [{"kind": "requests", "rate": "5/s", "stop": "2s"}],
        "faults": faults,
    }
    further = ["specification"] if protocol == "pbft" else []
    return build(chainsim.load(scenario), further=further, plain=plain).run()


def failed(result):
    return {check.name for check in result.checks if not check.ok}


@pytest.mark.diagonal
@both_protocols
@pytest.mark.parametrize(
    ("timing", "changes"),
    [("at=0s", 1), ("at=1s", 1), ("when=prepared", 1), ("at=0s every=1s until=2s", 2)],
)
def test_each_request_changes_the_view_once_and_passes_the_checks(protocol, timing, changes):
    result = run(f"change-view {timing}", protocol=protocol)
    assert not failed(result)
    assert result.metrics["view_changes"] == changes
    assert [line.touched for line in result.faults] == [{"validators asked": 4}] * changes


@both_protocols
def test_the_others_follow_only_more_than_f_callers(protocol):
    c = cluster(protocol=protocol)
    c.change_view("r3")
    c.run_for("50ms")
    assert c.views == {"r0": 0, "r1": 0, "r2": 0, "r3": 1}
    c.change_view("r2")
    c.run_for("50ms")
    assert set(c.views.values()) == {1}
    c.submit("a")
    c.settle()
    c.check()
    assert {c.chain(node)[-1].hash for node in c.nodes} == {c.chain("r0")[-1].header.hash}
    assert c.reproduces()


@both_protocols
def test_a_change_in_an_idle_network_is_over_before_the_next_request(protocol):
    result = run("change-view at=100ms", protocol=protocol)  # the first request comes at 1 s
    assert (result.metrics["view_changes"], result.metrics["time_down"]) == (1, 0)


def test_a_trigger_that_a_test_adds_later_ignores_the_past_in_its_saved_file(tmp_path):
    c = cluster()
    c.submit("a")
    c.settle()
    c.change_view(when={"event": "prepared"})
    c.submit("b")
    c.settle()
    assert set(c.views.values()) == {1}
    c.save(tmp_path / "saved.toml")
    again = cluster(scenario=tmp_path / "saved.toml")
    again.run_for(f"{c.now_us}us")
    assert again.digest == c.digest


@pytest.mark.trio
async def test_an_async_test_changes_the_leader(network):
    async with network() as net:
        before = net.leader
        net.change_view()
        await trio.sleep(1)
        assert net.leader != before


def test_a_paused_validator_calls_when_it_continues():
    c = cluster()
    c.run_for("1ms")
    c.fault("pause", node="r3", for_="1s")
    c.change_view("r3")
    c.run_for("900ms")
    assert c.views["r3"] == 0
    c.run_for("200ms")
    assert c.views["r3"] == 1
    c.check("no-needless-view-change")


def test_a_request_to_a_crashed_validator_has_no_effect():
    result = run("crash v3 at=500ms for=1s", "change-view v3 at=1s")
    assert result.faults[1].nothing == "it hit no validator that could vote"
    assert result.metrics["view_changes"] == 0


def test_looking_ahead_gives_the_same_run():
    fast, plain = (run("change-view at=1s", validators=16, plain=it) for it in (False, True))
    assert fast.digest == plain.digest


@pytest.mark.parametrize("offsets", [(1,), (0, 1)], ids=["skips a view", "leaves twice"])
def test_the_checks_excuse_only_the_requested_change(offsets, monkeypatch):
    leave = Replica.leave_view

    def overshoot(replica, view):
        for offset in offsets:
            leave(replica, view + offset)

    monkeypatch.setattr(Replica, "leave_view", overshoot)
    assert failed(run("change-view v3 at=1s")) >= {"no-needless-view-change", "specification"}


@pytest.mark.parametrize("protocol", ["raft", Paxos])
def test_a_protocol_that_takes_no_request_refuses_it(protocol):
    with pytest.raises(WrongUse, match="crash or isolate the leader instead"):
        cluster(protocol=protocol).change_view()


def test_the_kit_refuses_to_tell_a_node_outside_the_validator_set():
    c = cluster(5)
    c.fault("remove-validator", node="r1")
    c.run_until(lambda c: "r1" not in c.members)
    with pytest.raises(WrongUse, match="r1 is not in the validator set"):
        c.change_view("r0", "r1")
