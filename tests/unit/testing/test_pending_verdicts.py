"""``check()`` names each kind of pending event, and a call that brings the verdict."""

import pytest

from chainsim.testing import CheckFailed, Inconclusive
from tests.properties.pending import CATCHING_UP, Program, follow, played, verdict

# Following advice calls heal(), whether or not a fault can be healed.
pytestmark = pytest.mark.filterwarnings("ignore::chainsim.testing.Untested")


def after_one_request(flaw="", types=(), protocol="pbft"):
    calls = (("submit", ("a",)), ("settle", ()))
    return played(Program(1, protocol, {}, flaw, types, calls))[0]


def advice(c, match):
    with pytest.warns(Inconclusive, match=match) as caught:
        c.check()
    [warning] = [each for each in caught if each.category is Inconclusive]
    return str(warning.message)


def test_a_missing_quorum_is_pending_without_a_request():
    c = after_one_request()
    c.crash("r1", "r2")
    c.run_for("100s")
    follow(c, advice(c, "lack a quorum"))
    assert verdict(c) == ("silent", "")


def test_a_laggard_is_pending_only_once_it_can_catch_up():
    c = after_one_request("ignores", CATCHING_UP)
    with c.isolate("r3"):
        c.submit("b")
        c.run_for("1s")
        assert verdict(c) == ("silent", "")
    advice(c, "r3 must still catch up")


def test_a_laggard_is_pending_while_a_repeating_fault_keeps_it_down():
    c = after_one_request("ignores", CATCHING_UP)
    c.fault("crash node=r3 for=2s every=20s")
    for label in "bcd":  # a single block would be repaired by resent votes
        c.submit(label)
        c.run_for("300ms")
    follow(c, advice(c, "a fault has yet to begin or end"), heals=False)
    assert c.heights["r3"] < c.heights["r0"]
    with pytest.raises(CheckFailed, match="r3"):
        c.check()


@pytest.mark.parametrize(
    ("flaw", "types", "pending"),
    [
        ("withholds", ("commit",), "r3 has yet to pass on"),
        ("ignores", ("view-change", "new-view"), "r3 must still enter"),
    ],
)
def test_a_flaw_that_settle_does_not_await_fails_after_the_advised_wait(flaw, types, pending):
    c = after_one_request(flaw, types)
    c.change_view()
    c.submit("b")
    c.settle()
    follow(c, advice(c, pending))
    with pytest.raises(CheckFailed, match="r3"):
        c.check()


@pytest.mark.parametrize(
    "fault",
    [
        "isolate nodes=r2,r3 for=600ms every=1s",
        "crash node=r3 at=200s for=1s",
        "crash node=dealer-b",
    ],
)
def test_the_advice_works_where_a_plain_settle_would_time_out(cluster, fault):
    c = cluster(settings={"duration": "300s"})
    c.fault(fault)
    c.submit("a", client="dealer-b")
    c.submit("b", client="dealer-a")
    words = advice(c, "a request is open at dealer-a")
    follow(c, words, heals=False)
    assert verdict(c) == ("silent", "")


@pytest.mark.parametrize("fault", ["drop", "hold"])
def test_view_changes_are_pending_while_a_fault_impairs_every_quorum(fault):
    c = after_one_request()
    getattr(c, fault)("new-view")
    c.change_view()
    c.run_for("2s")
    follow(c, advice(c, "must still enter the newest view"))
    assert verdict(c) == ("silent", "")


@pytest.mark.parametrize("is_healed", [False, True])
def test_a_raft_laggard_is_pending_although_it_has_no_deadline(cluster, is_healed):
    c = cluster(protocol="raft")
    c.submit("a")
    c.settle()
    fault = c.isolate("r3") if is_healed else c.hold(to="r3")
    c.submit("b")
    c.run_for("3s")
    if is_healed:
        assert verdict(c) == ("silent", "")
        fault.heal()
    follow(c, advice(c, "r3 must still catch up"))
    assert verdict(c) == ("silent", "")


def test_a_failing_check_gives_no_advice_to_ignore_a_discarded_message(recwarn):
    c = after_one_request("discards", ("checkpoint",))
    for label in "bcd":
        c.submit(label)
        c.settle()
    c.run_for("3s")
    advice(c, "ignore this warning")
    with pytest.raises(CheckFailed):
        c.check("liveness", "longest outage < 0s")
    assert [each for each in recwarn if each.category is Inconclusive] == []


def test_the_advice_names_heal_only_if_it_can_end_a_fault():
    c = after_one_request()
    c.fault("partition r0,r1 r2,r3 for=2s every=3s")
    c.run_for("500ms")
    words = advice(c, "lack a quorum")
    assert "heal" not in words
    follow(c, words, heals=False)
    assert verdict(c) == ("silent", "")
    c.crash("r1", "r2")
    advice(c, r"call heal\(\)")


def test_the_first_period_of_a_repeating_fault_is_pending_until_it_ends():
    c = after_one_request()
    c.fault("crash node=r3 for=20s every=60s")
    c.run_for("5s")
    follow(c, advice(c, 'give that fault an "until"'), heals=False)
    assert verdict(c) == ("silent", "")


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    "faults",
    [
        ["mangle from=r1,r2 drop=true"],
        ["mangle from=r1,r2 hold=true"],
        ["mangle type=commit drop=true"],
        ["byzantine node=r1 behaviour=silent", "crash node=r2"],
    ],
)
def test_a_quorum_whose_votes_cannot_arrive_is_missing(protocol, faults):
    c = after_one_request(protocol=protocol)
    for fault in faults:
        assert verdict(c) == ("silent", "")
        c.fault(fault)
    advice(c, "lack a quorum")
    c.run_for("30s")
    follow(c, advice(c, "lack a quorum"))
    assert verdict(c) == ("silent", "")


@pytest.mark.parametrize("fault", ["drop", "hold"])
def test_a_round_change_is_pending_while_a_fault_stops_it(fault):
    c = after_one_request(protocol="qbft")
    getattr(c, fault)("round-change")
    c.change_view()
    c.run_for("30s")
    follow(c, advice(c, "must still enter the newest view"))
    assert verdict(c) == ("silent", "")


def test_an_idle_round_that_has_begun_is_not_pending_although_every_link_is_impaired():
    c = after_one_request(protocol="qbft")
    c.drop("status")
    c.change_view()
    c.run_for("5s")
    assert verdict(c) == ("silent", "")


def test_an_election_is_pending_while_a_fault_stops_it():
    c = after_one_request(protocol="raft")
    c.hold("vote-reply")
    c.crash(c.leader)
    c.run_for("30s")
    follow(c, advice(c, "lack a quorum or a leader"))
    assert verdict(c) == ("silent", "")


@pytest.mark.parametrize(
    ("protocol", "transport", "rule"),
    [
        ("pbft", "datagram", "drop=true"),
        ("qbft", "datagram", "hold=true"),
        ("pbft", "datagram", "type=commit,certified-batch,state drop=true"),
        ("pbft", "tcp", "type=commit hold=true"),
    ],
)
def test_a_laggard_that_a_rule_cuts_off_is_pending_and_not_to_blame(
    cluster, protocol, transport, rule
):
    c = cluster(protocol=protocol, settings={"network.transport": transport})
    c.fault(f"mangle to=r3 {rule}")
    c.submit("a")
    c.run_for("60s")
    follow(c, advice(c, "r3 must still catch up"))
    assert verdict(c) == ("silent", "")


def test_a_flawed_laggard_is_to_blame_if_a_rule_drops_only_its_votes():
    c = after_one_request("ignores", CATCHING_UP)
    c.drop("commit", to="r3")
    c.submit("b")
    c.run_for("60s")
    [liveness] = [check for check in c.result().checks if check.name == "liveness"]
    assert any("r3 waited until the end" in finding.what for finding in liveness.findings)


def test_a_result_that_its_client_is_processing_after_settle_is_pending_only_for_a_limit(cluster):
    c = cluster()
    c.fault("slow node=dealer-a factor=1000")  # so that settle() looks while the client is busy
    c.submit("a", client="dealer-a")
    c.settle()
    assert c.final == ()
    assert verdict(c) == ("silent", "")
    with pytest.warns(Inconclusive, match=r'open at dealer-a. Call run_for\("1s"\)'):
        c.check("longest outage <= 60s")
    c.run_for("1s")
    assert c.final == ("a",)


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("crash node=r2 mode=amnesia", "r2 has lost its vote log"),
        ("byzantine node=r2 behaviour=silent", "r2 is silent"),
    ],
)
def test_the_advice_names_no_call_if_the_quorum_is_lost_for_good(fault, reason):
    c = after_one_request()
    c.crash("r1", mode="amnesia")
    c.fault(fault)
    words = advice(c, f"because r1 has lost its vote log and {reason}")
    assert "Call" not in words
    c.heal()
    c.restart("r1", "r2")
    c.run_for("5s")
    assert advice(c, "lack a quorum") == words


@pytest.mark.parametrize("fields", [{}, {"mode": "amnesia", "rejoins": True}])
def test_the_advice_names_heal_if_enough_validators_can_return(fields):
    c = after_one_request()
    c.crash("r1", mode="amnesia")
    c.crash("r2", **fields)
    follow(c, advice(c, r"call heal\(\)"))
    assert verdict(c) == ("silent", "")
