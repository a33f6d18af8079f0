"""A validator has missed blocks. Every fourth block is a checkpoint, and the window is eight."""

import pytest

from tests.situations.steps import AGREEMENT, CATCH_UP, agree, decide, others

pytestmark = [pytest.mark.slow, pytest.mark.seeds(1)]


def test_a_laggard_catches_up_on_an_idle_network(cluster):
    """SmartBFT: TestCatchingUpWithSyncAutonomous."""
    c = cluster()
    with c.isolate("r3"):
        decide(c, "abcde")
        c.run_for("2s")
        assert c.heights["r3"] == 0
    agree(c, "abcde")


def test_a_laggard_does_not_stop_at_the_height_of_another_laggard(cluster):
    """indy-plenum: test_catchup_from_unequal_nodes_without_reasking."""
    c = cluster(7)
    with c.isolate("r6"):
        decide(c, "ab")
        agree(c, "ab", ["r5"])
        c.drop(AGREEMENT + CATCH_UP, to="r5")
        decide(c, "cde")
    with c.hold(from_=others(c, "r5", "r6"), to="r6"):
        agree(c, "ab", ["r6"])
    agree(c, "abcde", ["r6"])


def test_a_laggard_asks_others_when_its_first_source_stays_silent(cluster):
    """indy-plenum: test_catchup_with_all_nodes_sending_cons_proofs_dead."""
    c = cluster(messages=True)

    def asked(c):
        return [m.to for m in c.messages if m.type == "fetch-state"]

    with c.isolate("r3"):
        decide(c, "abcdefghijkl")
    c.drop(lambda m: m.type == "state" and m.from_ == asked(c)[0])
    agree(c, "abcdefghijkl")
    assert len(set(asked(c))) > 1


def test_fetched_blocks_wait_for_a_missing_earlier_one(cluster):
    """indy-plenum: test_ledger_info. Detour: the gap shows in the height, not in a counter."""
    c = cluster()
    c.drop(AGREEMENT, to="r3")
    with c.hold("certified-batch", to="r3", sequence=2):
        decide(c, "abc")
        c.run_for("2s")
        assert c.history("r3") == ("a",)
    agree(c, "abc")


def test_requests_in_fetched_blocks_no_longer_count_as_waiting(cluster):
    """indy-plenum: test_remove_request_keys_post_catchup.

    Detour: a test can neither send a request to one validator nor read that validator's pool.
    """
    c = cluster(settings={"consensus.request_timeout": "2s"}, messages=True)
    with c.drop(AGREEMENT, to="r3"):
        # A client without an answer sends its request to every validator.
        with c.hold("request", to=others(c, "r3")):
            c.submit("a")
            c.run_until(lambda c: any(m.type == "request" and m.to == "r3" for m in c.messages))
            c.run_for("50ms")
        agree(c, "a")
    c.run_for("10s")
    assert c.views["r3"] == 0  # a waiting request would have timed out


def test_a_laggard_adopts_the_checkpoint_of_the_state_that_it_fetched(cluster):
    """indy-plenum: test_checkpoints_removal_after_catchup."""
    c = cluster()
    with c.drop(AGREEMENT + CATCH_UP, to="r3"):
        decide(c, "abcdefghijklm")
        assert c.replica("r3").stable == 0  # the CHECKPOINTs alone are not enough
    agree(c, "abcdefghijklm")
    c.settle()
    assert c.replica("r3").stable == 12


def test_a_refused_request_counts_towards_a_checkpoint(cluster):
    """indy-plenum: test_stable_checkpoint."""
    c = cluster()
    decide(c, "ab")
    assert c.party("dealer-a").pay("900000bn PKR", to="dealer-b").code == "E_FREE_BAL"
    c.settle()
    assert {c.replica(node).stable for node in c.nodes} == {0}
    decide(c, "c")
    c.run_for("1s")
    assert {c.replica(node).stable for node in c.nodes} == {4}


def test_a_proof_of_the_last_block_is_sent_once_the_peers_have_one(cluster):
    """Sawtooth PBFT: test_seal_request_handling."""
    c = cluster(settings={"consensus.request_timeout": "5s"})
    c.drop("commit", to="r3")
    with c.hold("commit", to=others(c, "r3")):
        c.submit("a")
        c.run_for("1s")
        assert c.sent["certified-batch"] == 0
    agree(c, "a")
    assert c.sent["certified-batch"] > 0
