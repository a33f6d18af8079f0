"""Validators stop, and come back with what their disks have kept."""

import pytest

from tests.situations.steps import agree, decide, others

pytestmark = [pytest.mark.slow, pytest.mark.seeds(1)]


def test_a_validator_resumes_its_view_change_after_a_restart(cluster):
    """SmartBFT: TestRestoringViewChange."""
    c = cluster(7)
    c.isolate("r0", "r1")  # the leader and its successor
    c.change_view()
    c.run_until("view-change-started", node="r6")
    c.restart("r6")
    c.run_until("up", node="r6")
    assert c.views["r6"] == 1  # from its disk, because no message has arrived yet
    decide(c, "a")
    agree(c, "a", others(c, "r0", "r1"))


def test_a_leader_that_restarts_while_prepared_finishes_its_block(cluster):
    """SmartBFT: TestLeaderCatchUpWithoutSync."""
    c = cluster()
    with c.drop("commit", to="r0"):
        c.submit("a")
        c.run_until("prepared", node="r0")
        c.restart("r0")
        c.run_until("up", node="r0")
        assert c.heights["r0"] == 0
    agree(c, "a")
    decide(c, "b")
    agree(c, "ab")


def test_each_backup_in_turn_misses_a_block(cluster):
    """indy-plenum: test_node_catchup_when_3_not_primary_node_restarted."""
    c = cluster()
    for node, label in zip(["r1", "r2", "r3"], "abc", strict=True):
        with c.crash(node):
            decide(c, label)
        c.settle()
        assert c.history(node) == c.final


def test_four_of_seven_restart_together(cluster):
    """indy-plenum: test_restart_node_4_all."""
    restart_together(cluster(7), 4)


def test_all_but_the_leader_restart_together(cluster):
    """indy-plenum: test_restart_nodes_6_all_np."""
    restart_together(cluster(7), 6)


def test_all_seven_restart_together(cluster):
    """indy-plenum: test_restart_nodes_7_all."""
    restart_together(cluster(7), 7)


def restart_together(c, count):
    decide(c, "abcde")  # a checkpoint, and one block beyond it
    leader_last = [*others(c, c.leader), c.leader]
    c.restart(*leader_last[:count])
    c.run_until("up", count=count)
    decide(c, "f")
    agree(c, "abcdef")


def test_a_block_that_one_decided_survives_the_restart_of_all_others(cluster):
    """indy-plenum:
    test_view_change_with_delayed_commits_on_all_but_one_node_and_restart_of_those_nodes."""
    c = cluster()
    slow = others(c, "r0")
    c.drop("commit", to=slow, view=0, sequence=1)
    c.submit("a")
    c.run_until("executed", node="r0")
    with c.isolate("r0"):  # the others must find the block on their own disks
        c.restart(*slow)
        c.run_until("up", count=3)
        c.change_view(*slow)
        agree(c, "a")
    assert c.chain("r1")[0].hash == c.chain("r0")[0].hash


def test_a_block_that_one_missed_survives_the_restart_of_all_others(cluster):
    """indy-plenum: test_view_change_with_delayed_commits_on_one_node_and_restart_of_other_nodes."""
    c = cluster()
    fast = others(c, "r3")
    with c.hold(("commit", "certified-batch"), to="r3"):
        c.submit("a")
        agree(c, "a", fast)
        c.restart(*fast)
        c.run_until("up", count=3)
        assert c.heights["r3"] == 0
        c.change_view()
    decide(c, "b")
    agree(c, "ab")


def test_a_request_waits_while_all_validators_are_down(cluster):
    """go-ibft: TestDropAllAndRecover."""
    c = cluster(6)
    decide(c, "a")
    with c.crash(*c.nodes):
        c.submit("b")
        c.run_for("3s")
        assert c.final == ("a",)
    agree(c, "ab")


def test_validators_that_start_one_by_one_decide_once_they_are_a_quorum(cluster):
    """go-ibft: TestAllFailAndGraduallyRecover."""
    c = cluster(6)
    crashes = [c.crash(node) for node in c.nodes]
    c.submit("a")
    for crash in crashes[:3]:
        crash.heal()
        c.run_for("1s")
    assert c.final == ()  # 2f + 1 are only half of six
    crashes[3].heal()
    c.run_until("final")
    c.heal()
    agree(c, "a")


def test_five_validators_go_on_without_one(cluster):
    """go-ibft: TestDropMaxFaulty."""
    c = cluster(5)
    decide(c, "abcde")
    c.crash("r0")
    decide(c, "fghij")
    agree(c, "abcdefghij", others(c, "r0"))


def test_checkpoints_that_were_signed_before_a_restart_become_stable_after_it(cluster):
    """PBFT's rules 9 and 23. The window is full, so no later checkpoint can stand in."""
    c = cluster()
    with c.drop("checkpoint"):
        decide(c, "abcdefgh")
        agree(c, "abcdefgh")
        c.run_for("100ms")  # the CHECKPOINTs reach the disks
        c.restart(*c.nodes)
        c.run_until("up", count=4)
        assert {c.replica(node).stable for node in c.nodes} == {0}
    c.run_until(lambda c: all(c.replica(node).stable == 8 for node in c.nodes))
    decide(c, "i")
    agree(c, "abcdefghi")
