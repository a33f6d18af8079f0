"""``check()`` waits for each kind of outstanding event, and blames only a flawed protocol."""

import pytest

from chainsim.testing import CheckFailed
from tests.properties.pending import CATCHING_UP, Program, failure, played

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:`drop` can't lose")]


def after_one_request(flaw="", types=(), protocol="pbft"):
    calls = (("submit", ("a",)), ("settle", ()))
    return played(Program(1, protocol, {}, flaw, types, calls))[0]


def test_a_missing_quorum_fails_whether_or_not_a_request_is_open():
    c = after_one_request()
    c.crash("r1", "r2")
    assert failure(c).startswith("liveness")
    c.submit("b")
    assert failure(c).startswith("liveness")


def test_a_flawed_laggard_fails_only_once_it_can_catch_up():
    c = after_one_request("ignores", CATCHING_UP)
    with c.isolate("r3"):
        for label in "bcd":  # a single block would be repaired by resent votes
            c.submit(label)
            assert failure(c) == ""
    assert "node r3" in failure(c)


def test_a_laggard_is_awaited_while_a_repeating_fault_keeps_it_down():
    c = after_one_request("ignores", CATCHING_UP)
    c.fault("crash node=r3 for=2s every=20s")
    for label in "bcd":  # a single block would be repaired by resent votes
        c.submit(label)
        c.run_for("300ms")
    assert "node r3" in failure(c)


@pytest.mark.parametrize(
    ("flaw", "types"), [("withholds", ("commit",)), ("ignores", ("view-change", "new-view"))]
)
def test_a_flaw_that_settle_does_not_await_fails(flaw, types):
    c = after_one_request(flaw, types)
    c.change_view()
    c.submit("b")
    c.settle()
    assert "node r3" in failure(c)


@pytest.mark.parametrize(
    "fault",
    [
        "isolate nodes=r2,r3 for=600ms every=1s",
        "partition r0,r1 r2,r3 for=2s every=3s",
        "crash node=r3 for=20s every=60s",
        "crash node=r3 at=200s for=1s",
        "crash node=dealer-b for=100s",
    ],
)
def test_check_passes_where_a_plain_settle_would_time_out(cluster, fault):
    c = cluster(settings={"duration": "300s"})
    c.fault(fault)
    c.submit("a", client="dealer-b")
    c.submit("b", client="dealer-a")
    c.check()
    assert "b" in c.final


@pytest.mark.parametrize("fault", ["drop", "hold"])
@pytest.mark.parametrize(
    ("protocol", "type_"), [("pbft", "new-view"), ("qbft", "round-change"), ("raft", "vote-reply")]
)
def test_a_request_fails_while_a_rule_stops_the_change_of_leader(fault, protocol, type_):
    c = after_one_request(protocol=protocol)
    getattr(c, fault)(type_)
    c.crash(c.leader)
    c.submit("b")
    assert failure(c).startswith("liveness")


def test_a_raft_laggard_is_awaited_although_it_has_no_deadline(cluster):
    c = after_one_request(protocol="raft")
    with c.isolate(next(node for node in c.nodes if node != c.leader)):
        c.submit("b")
        c.run_for("3s")
    c.check()
    assert {c.history(node) for node in c.nodes} == {("a", "b")}


def test_a_failing_check_gives_no_advice_to_ignore_a_discarded_message():
    c = after_one_request("discards", ("checkpoint",))
    for label in "bcd":
        c.submit(label)
        c.settle()
    with pytest.warns(UserWarning, match="ignore this warning"):
        c.check()
    with pytest.raises(CheckFailed):  # this suite makes a warning an error
        c.check("liveness", "longest outage < 0s")


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    "faults",
    [
        ["mangle from=r1,r2 drop=true"],
        ["mangle from=r1,r2 hold=true"],
        ["mangle type=commit drop=true"],
        ["byzantine node=r1 behaviour=silent", "crash node=r2"],
        ["crash node=r1 mode=amnesia for=1s", "crash node=r2"],
    ],
)
def test_a_request_fails_if_the_votes_of_a_quorum_cannot_arrive(protocol, faults):
    c = after_one_request(protocol=protocol)
    c.schedule(*faults)
    c.submit("b")
    assert failure(c).startswith("liveness")


def test_an_idle_round_passes_although_every_link_is_impaired():
    c = after_one_request(protocol="qbft")
    c.drop("status")
    c.change_view()
    c.run_for("5s")
    assert failure(c) == ""


@pytest.mark.parametrize(
    ("protocol", "transport", "rule"),
    [
        ("pbft", "datagram", "drop=true"),
        ("qbft", "datagram", "hold=true"),
        ("pbft", "datagram", "type=commit,certified-batch,state drop=true"),
        ("pbft", "datagram", "sequence=1 drop=true"),
        ("pbft", "tcp", "type=commit hold=true"),
    ],
)
def test_a_laggard_that_a_rule_cuts_off_is_not_to_blame(cluster, protocol, transport, rule):
    c = cluster(protocol=protocol, settings={"network.transport": transport})
    c.fault(f"mangle to=r3 {rule}")
    c.submit("a")
    c.check()
    assert (c.final, c.heights["r3"]) == (("a",), 0)


@pytest.mark.parametrize("rule", ["type=commit to=r3", "sequence=99 to=r1"])
def test_a_flawed_laggard_is_to_blame_if_no_rule_stops_its_catching_up(rule):
    c = after_one_request("ignores", CATCHING_UP)
    c.fault(f"mangle {rule} drop=true", optional=True)
    with c.isolate("r3"):
        for label in "bcd":
            c.submit(label)
            c.run_for("2s")
    assert "node r3" in failure(c)


def test_a_result_that_its_client_is_processing_after_settle_is_awaited(cluster):
    c = cluster()
    c.fault("slow node=dealer-a factor=1000")  # so that settle() looks while the client is busy
    c.submit("a", client="dealer-a")
    c.settle()
    assert c.final == ()
    c.check()
    assert c.final == ("a",)
