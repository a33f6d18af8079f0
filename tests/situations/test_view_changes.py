"""A leader is replaced while validators differ in what they have seen."""

import pytest

from tests.situations.steps import AGREEMENT, agree, decide, enter_view, others

pytestmark = [pytest.mark.slow, pytest.mark.seeds(1)]


def test_a_stuck_view_change_ends_when_a_laggard_returns(cluster):
    """SmartBFT: TestNodeViewChangeWhileInPartition."""
    c = cluster()
    with c.isolate("r3"):
        decide(c, "a")
        agree(c, "a", others(c, "r3"))
        leader = c.leader
        c.isolate(leader)
        c.change_view()
        c.submit("b")
        c.run_for("2s")
        assert c.final == ("a",)
    agree(c, "ab", others(c, leader))


def test_a_replaced_leader_learns_what_it_missed(cluster):
    """SmartBFT: TestLeaderInPartitionWithHealing."""
    c = cluster()
    decide(c, "ab")
    agree(c, "ab")
    leader = c.leader
    with c.isolate(leader):
        decide(c, "c")
        assert c.heights[leader] == 2
    agree(c, "abc")


def test_a_laggard_is_needed_as_soon_as_it_returns(cluster):
    """SmartBFT: TestCatchingUpWithViewChange."""
    c = cluster()
    with c.isolate("r3"):
        decide(c, "a")
    leader = c.leader
    c.isolate(leader)
    assert c.heights["r3"] == 0
    decide(c, "b")
    agree(c, "ab", others(c, leader))


def test_the_last_leader_in_the_order_hands_over_to_the_first(cluster):
    """SmartBFT: TestRotateAndViewChange. Adapted: PBFT rotates by view changes."""
    c = cluster()
    for label, successor in zip("abc", ["r1", "r2", "r3"], strict=True):
        decide(c, label)
        hand_over(c, successor)
    with c.isolate("r3"):
        c.submit("d")
        c.run_until("prepared", sequence=4)
        assert c.leader == "r0"
    agree(c, "abcd")


def test_a_replaced_leader_leads_again_at_its_next_turn(cluster):
    """SmartBFT: TestBlacklistAndRedemption. Adapted: there is no list of barred leaders."""
    c = cluster()
    with c.isolate("r0"):
        decide(c, "a")
    hand_over(c, "r2")
    decide(c, "b")
    hand_over(c, "r3")
    decide(c, "c")
    hand_over(c, "r0")
    view = c.views["r0"]
    decide(c, "d")
    agree(c, "abcd")
    assert c.chain("r0")[-1].certificate.view == view


def hand_over(c, successor):
    """QBFT changes its leader after each block, but PBFT must be asked to."""
    c.settle()
    if c.leader != successor:
        c.change_view()
        enter_view(c, c.views[successor])
    assert c.leader == successor


def test_a_block_that_only_the_old_leader_prepared_stays_discarded(cluster):
    """SmartBFT: TestNodePreparesTheRestInPartitionThenPartitionHeals."""
    c = cluster(messages=True)
    with c.drop("prepare", to=others(c, "r0")):
        c.submit("a")
        c.run_until("prepared", node="r0")
        cut = c.isolate("r0")
        c.change_view("r1", "r2", "r3")
    agree(c, "a", others(c, "r0"))
    discarded = next(m.message.digest for m in c.messages if m.type == "prepare")
    assert c.chain("r1")[0].batch.digest != discarded
    cut.heal()
    agree(c, "a")
    # The next view change needs r0, whose old certificate must not win.
    leader = c.leader
    c.isolate(leader)
    decide(c, "b")
    agree(c, "ab", others(c, leader))


def test_a_block_in_flight_is_executed_once_after_a_lost_quorum(cluster):
    """SmartBFT: TestTryCommittedSequenceTwice. Adapted: messages race, in place of threads."""
    c = cluster(7)
    with c.hold("commit"):
        c.submit("a")
        c.run_until("prepared", count=7)
        with c.isolate("r4", "r5", "r6"):
            c.change_view("r0", "r1", "r2", "r3")
            c.run_for("300ms")
            assert c.final == ()
    # The old view's COMMITs and the new view now both offer the block.
    agree(c, "a")
    decide(c, "b")
    agree(c, "ab")


@pytest.mark.pbft_only("QBFT's rounds begin anew at each height")
def test_old_commits_reach_one_validator_before_it_changes_views(cluster):
    """indy-plenum: test_two_view_changes_with_delay_on_one_node."""
    c = cluster()
    for view, slow, label in [(1, "r3", "a"), (2, "r0", "b")]:
        with c.hold(("view-change", "new-view"), to=slow):
            with c.hold("commit"):
                c.submit(label)
                c.run_until("prepared", sequence=view, count=4)
                c.change_view(*others(c, slow))
                enter_view(c, view, others(c, slow))
            c.run_until("executed", node=slow)
            assert c.views[slow] == view - 1
        enter_view(c, view)
        c.settle()
    decide(c, "c")
    agree(c, "abc")


def test_a_view_change_begins_while_a_laggard_works_off_old_votes(cluster):
    """indy-plenum: test_view_change_during_unstash. Detour: held votes stand for a backlog."""
    c = cluster()
    with c.hold(AGREEMENT, to="r3"):
        decide(c, "ab")
        agree(c, "ab")  # r3 has fetched the blocks
        c.drop("commit", view=0, sequence=3)
        c.submit("c")
        c.run_until("prepared", count=3)
    c.change_view()
    agree(c, "abc")
    assert c.chain("r3")[-1].certificate.view > 0


def test_a_view_change_keeps_a_block_that_half_have_prepared(cluster):
    """indy-plenum: test_view_change_with_unaligned_prepare_certificates_on_half_nodes."""
    c = cluster(messages=True)
    with c.hold("prepare", to=["r2", "r3"]):
        c.submit("a")
        c.run_until("prepared", count=2)
        c.change_view()
    agree(c, "a")
    # Every quorum includes r0 or r1, so the new leader had no choice.
    assert len({m.message.digest for m in c.messages if m.type == "prepare"}) == 1


@pytest.mark.pbft_only("QBFT has no NEW-VIEW")
def test_a_validator_joins_a_later_view_that_it_never_asked_for(cluster):
    """Sawtooth PBFT: test_new_view_acceptance."""
    c = cluster()
    with c.isolate("r3"):
        for view in (1, 2):
            c.change_view("r0", "r1", "r2")
            enter_view(c, view, others(c, "r3"))
        assert c.views["r3"] == 0
    enter_view(c, 2)
    c.crash("r0")  # so that r3 must vote
    decide(c, "a")
    assert set(c.views.values()) == {2}


@pytest.mark.pbft_only("QBFT has no NEW-VIEW")
def test_a_new_view_that_waits_for_a_state_transfer_is_entered_after_it(cluster):
    """PBFT's rules 15 and 22."""
    c = cluster()
    with c.isolate("r3"):
        decide(c, "abcdefghijklm")
    with c.hold("state"):
        c.run_until(lambda c: c.replica("r3").fetching)
        c.change_view(*others(c, "r3"))
        enter_view(c, 1, others(c, "r3"))
        c.run_for("1s")
        assert c.views["r3"] == 0
    enter_view(c, 1)
    c.crash("r0")  # so that r3 must vote
    decide(c, "n")
    assert set(c.views.values()) == {1}


def test_a_prepared_block_outlives_a_proposer_that_never_returns(cluster):
    """PBFT's rules 13 and 15. The next leader can get the block only from other backups."""
    c = cluster(messages=True)
    c.drop("pre-prepare", to="r1", view=0, sequence=1)
    c.drop("commit", view=0, sequence=1)
    c.submit("a")
    c.run_until("prepared", count=3)
    c.crash("r0")
    agree(c, "a", others(c, "r0"))
    proposed = next(m.message.digest for m in c.messages if m.type == "prepare")
    assert c.chain("r1")[0].batch.digest == proposed
    decide(c, "bcde")  # under QBFT, r0 has another turn
    agree(c, "abcde", others(c, "r0"))
