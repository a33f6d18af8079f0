"""What a test can read: the handles of ``submit``, the validator set and the proofs of cheating."""

import pytest

from chainsim.testing import Order, cluster
from nodes.ledger.transactions import Money, Transaction, Transfer


def transfer(amount):
    body = Transfer(source="dealer-a/cash", target="dealer-b/cash", amount=Money("PKR", amount))
    return Order("dealer-a", Transaction(body))


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_a_handle_has_no_result_at_first_and_then_its_code_and_latency(protocol):
    c = cluster(protocol=protocol)
    sent = c.submit("a")
    sent_us = c.now_us
    assert (sent.done, sent.result.code, sent.latency_us, bool(sent)) == (False, None, None, False)
    c.run_until(lambda _: sent.done)
    assert (sent.result.code, sent.result.type, bool(sent)) == ("OK", "TRANSFER", True)
    assert sent.latency_us == pytest.approx(c.now_us - sent_us, abs=100)  # signing comes first
    assert repr(sent) == "<a: OK>"


def test_several_items_give_a_handle_each_and_are_true_only_if_all_succeed():
    c = cluster()
    both = c.submit(transfer(1), transfer(10**17))
    listed = c.submit(["a"])
    assert not listed
    c.settle()
    assert [sent.result.code for sent in both] == ["OK", "E_FREE_BAL"]
    assert (bool(both), bool(listed), len(listed)) == (False, True, 1)


def test_equal_orders_have_results_of_their_own_also_after_the_run_was_replayed():
    c = cluster()
    first, second = c.submit(transfer(1), transfer(1))
    c.byzantine("r3", "silent")
    assert c.party("dealer-a").wait(first, second) == [first.result, second.result]
    assert (first.result.number, second.result.number) == (1, 2)


def test_the_handle_of_a_malformed_order_has_its_refusal():
    c = cluster()
    sent = c.submit(transfer(2**63 + 5))
    c.run_for("2s")
    assert not sent
    assert sent.result.code == "E_SCHEMA"


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_members_follow_the_validator_set_even_while_all_validators_are_down(protocol):
    c = cluster(5, protocol=protocol)
    assert c.members == c.nodes
    assert c.party("r1").expel("r4").ok
    assert c.members == ("r0", "r1", "r2", "r3")
    assert c.party("r1").admit("r5").ok
    c.crash(*c.nodes)
    assert c.members == ("r0", "r1", "r2", "r3", "r5")


def test_evidence_is_empty_until_a_validator_signs_two_conflicting_messages():
    c = cluster()
    c.submit("a")
    c.settle()
    assert c.evidence == ()
    c.byzantine("r0", "equivocate")
    c.submit("b", "c")
    c.run_until(lambda c: c.evidence)
    proof = c.evidence[0]
    assert (proof.culprit, proof.kind) == ("r0", "conflicting-pre-prepare")
    assert proof.first.digest != proof.second.digest
