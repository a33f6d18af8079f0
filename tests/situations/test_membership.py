"""The chain changes who takes part. Each new validator set begins an epoch."""

import pytest

from tests.situations.steps import agree, decide, others

pytestmark = [pytest.mark.slow, pytest.mark.seeds(1)]


def test_a_new_epoch_with_the_same_members_goes_on_deciding(cluster):
    """SmartBFT: TestBasicReconfig. Detour: a key changes, because time-outs can't."""
    c = cluster()
    decide(c, "a")
    c.fault("rotate-key", node="r2")
    c.run_until("epoch-entered", count=4)
    c.crash("r3")  # so that the new key must count
    decide(c, "b")
    agree(c, "ab", others(c, "r3"))


def test_seven_validators_shrink_to_four_with_a_smaller_quorum(cluster):
    """SmartBFT: TestBasicRemoveNodes. Detour: they leave one at a time."""
    c = cluster(7)
    decide(c, "a")
    for node in ("r4", "r5", "r6"):
        assert c.party("r0").expel(node).ok
    c.settle()
    c.crash("r3", "r4", "r5", "r6")
    decide(c, "b")
    agree(c, "ab", ["r0", "r1", "r2"])


def test_a_newcomer_that_is_cut_off_returns_and_votes(cluster):
    """SmartBFT: TestAddRemoveAddNodes."""
    c = cluster()
    decide(c, "a")
    assert c.party("r0").admit("r4").ok
    with c.isolate("r4"):
        decide(c, "bcd")
    agree(c, "abcd")
    c.crash("r3")  # five validators need four votes
    decide(c, "e")
    agree(c, "abcde", others(c, "r3"))


def test_a_newcomer_joins_after_many_changes_of_leader(cluster):
    """SmartBFT: TestAddNodeAfterManyRotations. Adapted: PBFT rotates by view changes."""
    c = cluster()
    for label in "abcdef":
        c.change_view()
        decide(c, label)
        c.settle()
    assert c.party("r0").admit("r4").ok
    c.crash("r3")
    decide(c, "g")
    agree(c, "abcdefg", ["r0", "r4"])


def test_every_validator_serves_a_client_that_the_chain_registered(cluster):
    """indy-plenum: test_add_stewards_and_client."""
    c = cluster()
    assert c.party("sbp").onboard("east", as_="bank").ok
    assert c.party("dealer-a").pay("5 PKR", to="east").ok
    assert c.party("east").pay("2 PKR", to="dealer-b").ok
    c.settle()
    assert {c.balance("east", node=node) for node in c.nodes} == {3_00}


def test_a_validator_leaves_returns_and_leaves_again(cluster):
    """indy-plenum: test_on_pool_membership_changes."""
    c = cluster(5)
    proposer = c.party("r1")
    for change, size in [(proposer.expel, 4), (proposer.admit, 5), (proposer.expel, 4)]:
        assert change("r0").ok
        c.settle()
        assert {c.replica(node).committee.n for node in c.nodes} == {size}
    decide(c, "a")
    agree(c, "a")


def test_a_fifth_validator_raises_the_quorum(cluster):
    """Sawtooth PBFT: test_membership_changes."""
    c = cluster()
    assert not c.party("r0").expel("r3").ok  # three would tolerate no fault
    assert c.party("r0").admit("r4").ok
    with c.crash("r3", "r4"):
        c.submit("a")
        c.run_for("3s")
        assert "a" not in c.final
    agree(c, "a")
