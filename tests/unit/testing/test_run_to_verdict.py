"""A test that is unfinished is run to its verdict, and a wait that proves nothing is refused."""

from contextlib import nullcontext

import pytest

import chainsim
from chainsim.support.exit_codes import ExitCode
from chainsim.testing import CheckFailed, NotReached, WrongUse
from chainsim.testing.false_passes import unfinished

PAXOS = "chainsim.examples.paxos:Paxos"
TWO_PHASE = "chainsim.examples.two_phase:TwoPhase"


def after_one_request(cluster, **options):
    c = cluster(**options)
    c.submit("a")
    c.settle()
    return c


# -- check() ------------------------------------------------------------------------------


@pytest.mark.parametrize("names", [(), ("liveness",), ("safety", "view changes <= 5")])
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_a_claim_of_progress_fails_if_a_request_has_no_quorum(cluster, protocol, names):
    c = after_one_request(cluster, protocol=protocol)
    crash = c.crash("r0", "r1")
    c.submit("b", client="dealer-b")
    before_us = c.now_us
    c.check("safety")
    assert c.now_us == before_us
    with pytest.raises(CheckFailed, match=r"(?s)liveness: .*dealer-b.*ran on for.*heal it first"):
        c.check(*names)
    crash.heal()
    c.check(*names)
    assert c.final == ("a", "b")


@pytest.mark.parametrize("names", [(), ("liveness",)])
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_an_idle_cluster_without_a_quorum_fails_like_its_saved_run(cluster, protocol, names):
    c = after_one_request(cluster, protocol=protocol)
    crash = c.crash("r0", "r1")
    assert c.check("safety").ok
    with pytest.raises(CheckFailed, match=r"liveness: .*without a quorum"):
        c.check(*names)
    assert cluster(scenario=c.scenario).run().exit_code == ExitCode.LIVENESS
    crash.heal()
    assert c.check(*names).ok


def test_an_idle_cluster_without_a_quorum_meets_the_expectation_of_a_stall(cluster):
    c = after_one_request(cluster, settings={"expect.liveness": "stalls"})
    c.crash("r0", "r1")
    assert [check.name for check in c.check().checks if not check.ok] == ["liveness"]


@pytest.mark.parametrize("is_lasting", [False, True])
def test_an_idle_cluster_is_judged_once_a_repeating_fault_has_paused(cluster, is_lasting):
    c = after_one_request(cluster)
    c.fault("crash nodes=r0,r1 for=20s every=21s")
    c.run_for("22s")
    if is_lasting:
        c.crash("r2", "r3")
    with pytest.raises(CheckFailed, match="without a quorum") if is_lasting else nullcontext():
        c.check()
    assert 41_000_000 < c.now_us < 42_000_000


def test_check_waits_for_a_returning_validator_that_lacks_only_the_view(cluster):
    c = after_one_request(cluster)
    with c.crash("r0"):
        c.change_view("r1", "r2", "r3")
        c.run_for("2s")
    c.check()
    assert c.views == dict.fromkeys(c.nodes, 1)


@pytest.mark.parametrize("fault", ["mangle type=commit hold=true", "crash nodes=r0,r1"])
def test_a_named_check_is_judged_at_once_and_needs_a_verdict(cluster, fault):
    c = cluster()
    with c.fault(fault):
        c.submit("a")
        c.run_for("100ms")
        before_us = c.now_us
        with pytest.raises(NotReached, match='"agreement" has no verdict'):
            c.check("agreement")
        assert c.now_us == before_us
    c.settle()
    assert c.check("agreement").height == 1


@pytest.mark.parametrize("protocol", ["pbft", "raft"])
def test_a_claim_of_progress_fails_while_the_client_of_a_request_is_down(cluster, protocol):
    c = after_one_request(cluster, protocol=protocol)
    crash = c.crash("dealer-b")
    c.submit("b", client="dealer-b")
    with pytest.raises(CheckFailed, match="dealer-b"):
        c.check()
    crash.heal()
    c.check()
    assert c.final == ("a", "b")


@pytest.mark.parametrize("names", [(), ("liveness",), ("longest outage <= 3s",)])
def test_check_runs_on_until_an_open_request_gives_it_a_verdict(cluster, names):
    c = cluster()
    c.submit("a")
    c.check(*names)
    assert c.history("r0") == c.final == ("a",)
    assert c.reproduces()


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_check_after_a_payment_waits_for_the_last_validator(cluster, protocol):
    c = cluster(protocol=protocol)
    assert c.party("dealer-a").pay("1 PKR", to="dealer-b")
    c.check()
    assert len(set(c.heights.values())) == 1


def test_check_leaves_the_clock_of_a_finished_run_alone(cluster):
    c = after_one_request(cluster)
    c.run_for("1s")
    before_us = c.now_us
    c.check()
    assert c.now_us == before_us


def test_an_unknown_name_is_refused_before_time_passes(cluster):
    c = cluster()
    c.submit("a")
    before_us = c.now_us
    with pytest.raises(WrongUse, match="unknown check"):
        c.check("liveness", "agrement")
    assert c.now_us == before_us


@pytest.mark.parametrize("fault", ["crash nodes=r0 at=5s for=1s", "isolate nodes=r3 at=0s for=6s"])
def test_a_claim_of_progress_waits_until_the_last_fault_has_begun_and_ended(cluster, fault):
    c = cluster()
    c.schedule(fault)
    c.submit("a")
    c.check()
    assert c.now_us >= 6_000_000
    assert set(c.heights.values()) == {1}


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
@pytest.mark.parametrize(
    ("fault", "idle"),
    [
        ("crash nodes=r0,r1 for=200s", "1s"),
        ("crash nodes=r0,r1 when=persisted for=20s", "0s"),
        ("crash nodes=r0,r1 for=20s every=60s", "61s"),  # in its second period
    ],
)
def test_check_waits_out_a_timed_loss_of_the_quorum(cluster, protocol, fault, idle):
    c = cluster(protocol=protocol)
    c.fault(fault)
    c.run_for(idle)
    sent = c.submit("a")
    c.check()
    assert sent.result.ok
    assert c.now_us > 20_000_000


def test_a_look_at_a_stalled_network_does_not_fail_the_check_after_its_recovery(cluster):
    c = cluster(settings={"expect.sometimes": ["checkpoint"]})
    with c.crash("r0", "r1"):
        c.submit([str(number) for number in range(20)])
        c.run_for("10s")
        c.check("safety")
        assert not c.result().ok
    assert c.check().ok


def test_check_does_not_judge_what_the_rest_of_a_scenario_is_to_show(cluster):
    c = cluster(scenario="quick")
    c.run_for("1500ms")
    assert c.check().ok
    assert c.run().ok


def test_under_load_check_waits_only_for_what_was_open_at_the_call(cluster):
    c = cluster(settings={"workload": [{"kind": "transfers", "rate": "50/s", "stop": "60s"}]})
    c.run_for("1s")
    c.crash("r0")
    sent = c.submit("a")
    c.check()
    assert sent.done
    assert c.now_us < 10_000_000


def test_a_backlog_that_is_being_served_outlasts_the_patience(cluster, monkeypatch):
    monkeypatch.setattr(unfinished, "_MIN_DOUBLINGS", 0)  # leaves 2^(f+2) time-outs, or 4 s
    c = cluster(settings={"consensus.block_max_txs": 1, "network.latency": "50ms"})
    c.submit([str(number) for number in range(200)])
    c.check()
    assert (len(c.final), c.now_us > 4_000_000) == (200, True)


@pytest.mark.parametrize("is_of_scenario", [False, True])
def test_a_limit_is_judged_by_the_probe_if_a_fault_met_no_request(cluster, is_of_scenario):
    def check_after_crash_of(node):
        limits = ["longest outage <= 500ms"]
        c = after_one_request(cluster, settings={"expect.metric": limits} if is_of_scenario else {})
        c.crash(node, for_="1s")
        c.settle()
        c.check(*(() if is_of_scenario else limits))

    check_after_crash_of("r3")
    with pytest.raises(AssertionError, match="longest outage"):
        check_after_crash_of("r0")


def test_a_limit_passes_in_silence_once_each_fault_has_met_a_request(cluster):
    c = after_one_request(cluster)
    c.crash("r3", for_="1s")
    c.submit("b")
    c.settle()
    c.check("longest outage <= 3s")


def test_a_request_that_is_open_after_the_end_of_the_run_fails(cluster):
    c = after_one_request(cluster, settings={"duration": "2s"})
    c.crash("r1")
    c.submit("b", via="r1")
    c.run()
    with pytest.raises(CheckFailed, match="dealer-a is still open"):
        c.check()


# -- waits --------------------------------------------------------------------------------


@pytest.mark.parametrize("event", ["pre-prepare-accepted", "prepared", "installed"])
def test_a_milestone_from_the_disk_meets_no_wait(cluster, event):
    c = cluster()
    for label in "abcde":
        c.submit(label)
        c.settle()
    c.isolate("r2")
    c.restart("r2")
    c.submit("f")
    with pytest.raises(NotReached):
        c.run_until(event, node="r2", within="2s")


def test_a_restarted_validator_meets_a_wait_with_its_next_block(cluster):
    c = after_one_request(cluster)
    c.restart("r2")
    c.submit("b")
    c.run_until("prepared", node="r2")
    assert c.replica("r2").log[2].phase in ("prepared", "committed")


def test_a_step_that_a_boot_takes_for_the_first_time_meets_a_wait(cluster):
    c = after_one_request(cluster)
    c.fault("crash", nodes=["r2"], mode="amnesia", for_="10ms")
    c.run_until("halted", node="r2", within="1s")
    assert "r2" not in c.heights


@pytest.mark.parametrize(
    ("protocol", "event"),
    [
        ("pbft", "leader-elected"),
        ("qbft", "leader-elected"),
        ("raft", "view-change-started"),
        ("raft", "prepared"),
        (PAXOS, "leader-elected"),
        (TWO_PHASE, "checkpoint-stable"),
    ],
)
def test_a_wait_for_a_milestone_that_the_protocol_lacks_is_refused(cluster, protocol, event):
    c = after_one_request(cluster, protocol=protocol)
    with pytest.raises(WrongUse, match=event):
        c.run_until(event, within="1s")


@pytest.mark.parametrize(
    ("protocol", "event"),
    [("pbft", "view-change-started"), ("raft", "leader-elected"), (PAXOS, "committed")],
)
def test_a_wait_for_a_milestone_of_the_protocol_times_out(cluster, protocol, event):
    c = after_one_request(cluster, protocol=protocol)
    c.run_for("1s")
    with pytest.raises(NotReached):
        c.run_until(event, within="1s")


def test_the_pool_of_a_validator_that_is_down_is_refused(cluster):
    c = cluster()
    assert c.waiting("r0") == ()
    c.hold("commit")
    c.submit("a")
    c.run_until(lambda c: "a" in c.waiting("r0"))
    c.crash("r0", at="100ms")
    with pytest.raises(WrongUse, match="r0 is down"):
        c.run_until(lambda c: not c.waiting("r0"), within="1s")


def test_a_count_of_all_validators_is_refused_if_one_is_counted_twice(cluster):
    c = cluster()
    c.crash("r3")
    c.submit(*"abcdefgh")
    with pytest.raises(WrongUse, match='no "executed" came from r3'):
        c.run_until("executed", count=4)


@pytest.mark.parametrize(
    ("event", "filters"), [("executed", {"height": 1}), ("final", {}), ("signed", {"node": "r0"})]
)
def test_a_count_is_accepted_if_it_covers_all_validators_or_is_not_about_them(
    cluster, event, filters
):
    c = cluster()
    c.submit(*"abcdefgh")
    c.run_until(event, count=4, **filters)
    assert len(c.final) < 8


# -- labels, saved runs and stalls --------------------------------------------------------


def test_final_has_the_label_of_a_request_with_a_forged_result(cluster):
    c = cluster()
    c.byzantine("r1", "false-reply")
    c.submit("a", via="r1")
    c.run_until("final")
    assert (c.final, c.history("r0")) == (("a",), ())
    c.settle()
    assert c.final == ("a",)


def test_a_saved_run_names_the_predicate_of_always_that_failed(cluster, tmp_path):
    def stays_empty(c):
        return not any(c.heights.values())

    c = cluster()
    c.always(stays_empty)
    c.submit("a")
    with pytest.raises(CheckFailed):
        c.settle()
    c.save(tmp_path / "saved.toml")
    run = chainsim.run(tmp_path / "saved.toml")
    [line] = [line for line in run.summary.expectations if line.subject == "failed_invariants"]
    assert line.wanted.startswith("stays_empty (test_run_to_verdict.py:")
    assert not line.applicable
    assert run.summary.outcome.concerns == ("doubt",)
    assert run.digest == c.digest


def test_an_error_in_a_predicate_of_always_is_no_failed_invariant(cluster):
    c = cluster()
    c.always(lambda c: c.views["r1"] < 2)
    with pytest.raises(KeyError):
        c.crash("r1")
    assert (c.failed_invariants, c.scenario.expect.failed_invariants) == ([], None)


@pytest.mark.parametrize(("fault", "state"), [("crash", "down"), ("pause", "paused")])
def test_a_stall_names_an_only_entry_node_that_has_stopped(cluster, fault, state):
    c = after_one_request(cluster)
    c.fault(fault, nodes=["r1"])
    c.submit("b", via="r1")
    with pytest.raises(NotReached, match=f"only entry node, r1, was {state}"):
        c.settle(within="2s")


def test_a_stall_does_not_quote_the_picks_of_a_function_as_empty(cluster):
    c = cluster()
    c.drop(lambda m: m.type == "commit")
    c.submit("a")
    c.run_for("30s")
    with pytest.raises(CheckFailed, match=r"see faults\[0\], which counts as hitting all"):
        c.check("liveness")


def test_a_stall_does_not_blame_an_entry_node_that_runs(cluster):
    c = after_one_request(cluster)
    c.crash("r2", "r3")
    c.submit("b", via="r1")
    with pytest.raises(NotReached) as stall:
        c.settle(within="2s")
    assert "entry node" not in str(stall.value)
