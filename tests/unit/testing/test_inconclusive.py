"""A test that is unfinished, or whose wait proves nothing, doesn't pass in silence."""

import warnings

import pytest

import chainsim
from chainsim.testing import CheckFailed, Inconclusive, NotReached

PAXOS = "chainsim.examples.paxos:Paxos"
TWO_PHASE = "chainsim.examples.two_phase:TwoPhase"


def after_one_request(cluster, **options):
    c = cluster(**options)
    c.submit("a")
    c.settle()
    return c


# -- check() ------------------------------------------------------------------------------


@pytest.mark.parametrize("names", [(), ("liveness",), ("safety", "view changes <= 5")])
@pytest.mark.filterwarnings("ignore:the check .* has no verdict")
def test_a_claim_of_progress_warns_while_a_request_is_open(cluster, names):
    c = after_one_request(cluster)
    crash = c.crash("r0", "r1")
    c.submit("b", client="dealer-b")
    c.run_for("3s")
    with pytest.warns(Inconclusive, match=r"open at dealer-b\. Call settle"):
        c.check(*names)
    c.check("safety")
    crash.heal()
    c.settle()
    c.check(*names)


@pytest.mark.parametrize("fault", ["crash nodes=r0 at=5s for=1s", "isolate nodes=r3 at=0s for=6s"])
def test_a_claim_of_progress_warns_until_the_last_fault_has_begun_and_ended(cluster, fault):
    c = cluster()
    c.schedule(fault)
    c.submit("a")
    c.run_until("final")
    with pytest.warns(Inconclusive, match="a fault has yet to begin or end"):
        c.check()
    c.settle()
    c.check()


def test_a_limit_fails_if_a_fault_met_no_request(cluster):
    c = after_one_request(cluster)
    c.crash("r3", for_="1s")
    c.settle()
    c.check()
    c.check("longest outage <= 3s")  # The fault is too short to hide a miss.
    with pytest.raises(AssertionError, match="no request met the fault crash"):
        c.check("longest outage <= 500ms")


def test_a_limit_of_the_scenario_fails_if_no_fault_met_a_request(cluster):
    c = after_one_request(cluster, settings={"expect.metric": ["longest outage <= 500ms"]})
    c.crash("r3", for_="1s")
    c.settle()
    with pytest.raises(AssertionError, match="which is untested"):
        c.check()


def test_a_limit_passes_in_silence_once_each_fault_has_met_a_request(cluster):
    c = after_one_request(cluster)
    c.crash("r3", for_="1s")
    c.submit("b")
    c.settle()
    c.check("longest outage <= 3s")


def test_a_request_that_is_open_after_the_end_of_the_run_still_warns(cluster):
    c = after_one_request(cluster, settings={"duration": "2s"})
    c.crash("r1")
    c.submit("b", via="r1")
    c.run()
    with pytest.warns(Inconclusive, match="open at dealer-a"):
        c.check()


def test_the_warning_names_the_line_of_the_test_and_an_error_filter_raises_it(cluster):
    c = after_one_request(cluster)
    c.submit("b")
    with warnings.catch_warnings(record=True, action="always") as caught:
        c.check()
        assert [(each.category, each.filename) for each in caught] == [(Inconclusive, __file__)]
        warnings.simplefilter("error")
        with pytest.raises(Inconclusive):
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
def test_a_wait_for_a_milestone_that_the_protocol_lacks_warns(cluster, protocol, event):
    c = after_one_request(cluster, protocol=protocol)
    with pytest.warns(Inconclusive, match=event), pytest.raises(NotReached):
        c.run_until(event, within="1s")


@pytest.mark.parametrize(
    ("protocol", "event"),
    [("pbft", "view-change-started"), ("raft", "leader-elected"), (PAXOS, "committed")],
)
def test_a_wait_for_a_milestone_of_the_protocol_times_out_in_silence(cluster, protocol, event):
    c = after_one_request(cluster, protocol=protocol)
    c.run_for("1s")
    with pytest.raises(NotReached):
        c.run_until(event, within="1s")


def test_the_pool_of_a_validator_that_is_down_warns_once(cluster):
    c = cluster()
    assert c.waiting("r0") == ()
    c.hold("commit")
    c.submit("a")
    c.run_until(lambda c: "a" in c.waiting("r0"))
    c.crash("r0", at="100ms")
    with pytest.warns(Inconclusive, match="r0 is down") as caught:
        c.run_until(lambda c: not c.waiting("r0"), within="1s")
    assert (c.waiting("r0"), len(caught)) == ((), 1)


def test_a_count_of_all_validators_warns_if_one_is_counted_twice(cluster):
    c = cluster()
    c.crash("r3")
    c.submit(*"abcdefgh")
    with pytest.warns(Inconclusive, match='no "executed" came from r3'):
        c.run_until("executed", count=4)


@pytest.mark.parametrize(
    ("event", "filters"), [("executed", {"height": 1}), ("final", {}), ("signed", {"node": "r0"})]
)
def test_a_count_is_silent_if_it_covers_all_validators_or_is_not_about_them(
    cluster, event, filters
):
    c = cluster()
    c.submit(*"abcdefgh")
    with warnings.catch_warnings(record=True, action="always") as caught:
        c.run_until(event, count=4, **filters)
    assert caught == []


# -- labels, saved runs and stalls --------------------------------------------------------


def test_final_has_the_label_of_a_request_with_a_forged_result(cluster):
    c = cluster()
    c.byzantine("r1", "false-reply")
    c.submit("a", via="r1")
    c.run_until("final")
    assert (c.final, c.history("r0")) == (("a",), ())
    c.settle()
    assert c.final == ("a",)
    c.result()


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
    assert line.wanted.startswith("stays_empty (test_inconclusive.py:")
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
