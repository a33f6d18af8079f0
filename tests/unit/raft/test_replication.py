"""Replication, commitment, restarts and client requests (rules 10 to 18)."""

import pytest
from msgspec.structs import replace

from consensus.checkpoint_state import CheckpointState
from consensus.common.submitter import BATCH, RESUBMIT
from consensus.declaring.opaque import Decision
from consensus.events import LinkChanged, Receive
from consensus.limits import MAX_OPERATION_BYTES
from consensus.messages import NULL_BATCH, Batch, Request, signed
from consensus.raft import leader as leading
from consensus.raft.log import Entry
from consensus.raft.messages import AppendEntries, AppendReply
from consensus.records import ExecutedBlock
from tests.unit.raft.bench import CHAIN, SIGNERS, Node, leader, request


def appended(node: Node) -> list[list[int]]:
    """The indexes of the entries in each message to ``a``."""
    return [[entry.index for entry in it.entries] for it in node.sent(AppendEntries)]


def propose(node: Node, number: int) -> None:
    node.expire(BATCH)
    node.handle(Receive(0, request(number)))


def pipelining() -> Node:
    """A leader of term 1 whose first entry is acknowledged and executed."""
    node = leader()
    node.get_reply(1)
    node.replica.executed = 1
    return node


def test_rule_10_new_leader_sends_an_empty_entry_of_its_term() -> None:
    node = leader(*[1] * 300)
    assert [it.entries for it in node.sent(AppendEntries)] == [(Entry(301, 2, NULL_BATCH),)]


@pytest.mark.parametrize(("after", "guess"), [((5, 1), 3), ((3, 2), 1)])
def test_rule_11_mismatched_entries_are_rejected_with_an_index_hint_for_the_leader(
    after: tuple[int, int], guess: int
) -> None:
    node = Node(1, 1, 1)
    node.append(2, (1, 1), commit=1)
    reply = node.append(2, after, 2)
    assert (reply.success, reply.match_index, node.terms) == (False, guess, [1, 1, 1])


def test_rule_12_conflict_truncates_the_log_but_a_late_message_does_not() -> None:
    node = Node(1, 1, 1, 1)
    node.append(2, (1, 1), 2, 2)
    assert node.append(2, (1, 1), 2).match_index == 2
    node.boot()
    assert node.terms == [1, 2, 2]


def test_rule_13_leader_moves_the_next_index_back_only_once_for_a_repeated_rejection() -> None:
    node = leader(1, 1, 1)
    node.get_reply(1, rejected=3)
    assert appended(node) == [[2, 3, 4]]
    node.get_reply(1, rejected=3)
    assert appended(node) == []


def test_rule_13_late_replies_do_not_undo_an_acknowledgement() -> None:
    node = leader(1, 1, 1)
    node.get_reply(4)
    node.get_reply(2)
    node.get_reply(0, rejected=3)
    assert appended(node) == []


def test_rule_14_entry_of_an_earlier_term_commits_only_with_an_entry_of_the_current_term() -> None:
    node = leader(1, 2)
    node.get_reply(2)
    assert node.delivered == []
    node.get_reply(3)
    assert node.delivered == [1, 2, 3]
    assert [it.commit_index for it in node.sent(AppendEntries)] == [3]


def test_rule_14_leader_counts_its_own_copy_only_after_its_fsync() -> None:
    node = pipelining()
    node.has_slow_disk = True
    propose(node, 1)
    node.get_reply(2)
    node.expire(leading.HEARTBEAT)
    assert (node.delivered, node.sent(AppendEntries)[0].commit_index) == ([1], 1)
    node.sync()
    assert (node.delivered, node.sent(AppendEntries)[-1].commit_index) == ([1, 2], 2)


def test_rule_14_majority_of_followers_commits_before_the_leaders_fsync() -> None:
    node = pipelining()
    node.has_slow_disk = True
    propose(node, 1)
    node.get_reply(2)
    node.receive(AppendReply, "c", 1, 1, success=True, match_index=2)
    assert node.delivered == [1, 2]


def test_rule_14_fsync_of_an_earlier_leadership_does_not_count_for_a_replaced_entry() -> None:
    node = pipelining()
    for number in (1, 2):
        propose(node, number)
    node.append(2, (1, 1), 2)
    node.has_slow_disk = True
    for _ in ("lease", "election"):
        node.expire()
    node.get_vote(2, pre_vote=True)
    node.get_vote(3, pre_vote=False)
    node.expire((leading.SYNCED, "1", "3"))
    node.get_reply(3)
    assert (node.terms, node.delivered) == ([1, 2, 3], [1])


def test_rule_15_follower_commits_only_what_the_message_has_confirmed() -> None:
    node = Node(1, 1, 1)
    node.append(2, (2, 1), commit=3)
    node.append(2, (1, 1), commit=1)
    node.append(2, (2, 1), commit=3)
    assert node.delivered == [1, 2]


def test_rule_16_entries_are_pipelined_up_to_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leading, "MAX_IN_FLIGHT", 2)
    node, sent = pipelining(), []
    for number in (1, 2, 3):
        propose(node, number)
        sent += appended(node)
    assert sent == [[2], [3]]
    node.get_reply(2)
    assert appended(node)[0] == [4]


def test_rule_16_reset_link_pauses_the_pipeline_until_a_heartbeat_is_answered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(leading, "MAX_APPEND_BYTES", 1)
    node = pipelining()
    propose(node, 1)
    node.handle(LinkChanged(0, "a", up=False))
    propose(node, 2)
    assert appended(node) == []
    node.get_reply(1)
    assert appended(node) == [[2], [3]]


def test_rule_17_log_entry_lost_in_a_torn_write_is_restored_from_its_executed_block() -> None:
    node, state = Node(1, 1, 1), CheckpointState(0, b"", b"", 0, (), None)
    places = ((1, 1), (2, 3))
    node.boot(*(ExecutedBlock(i, NULL_BATCH, Decision(0, t, i, b""), state) for i, t in places))
    assert node.core.commit_index == 2
    node.boot()
    assert (node.terms, node.replica.view) == ([1, 3], 3)


def test_rule_18_leader_does_not_propose_a_request_that_is_in_its_log() -> None:
    node = Node(1)
    node.disk.append(Entry(2, 1, Batch(0, (request(1),), "a")))
    node.boot()
    node.handle(Receive(0, request(1)))
    node.expire()
    node.get_vote(1, pre_vote=True)
    node.get_vote(2, pre_vote=False)
    node.expire(RESUBMIT)
    assert node.terms == [1, 1, 2]


def test_rule_18_follower_forwards_a_request_that_has_timed_out() -> None:
    node = Node()
    node.append(1, (0, 0))
    node.handle(Receive(0, request(1)))
    assert node.sent(Request) == []
    node.expire(RESUBMIT)
    assert node.sent(Request) == [request(1)]


def test_leader_ignores_an_acknowledgement_beyond_its_log() -> None:
    node = leader()
    node.get_reply(2)
    assert node.delivered == []
    node.get_reply(1)
    assert node.delivered == [1]


@pytest.mark.parametrize(
    ("chain", "sender", "term"),
    [(CHAIN, "a", 5), (b"other", "a", 0), (CHAIN, "client", 0)],
    ids=["member", "other chain", "no member"],
)
def test_heartbeat_counts_only_from_a_member_of_this_chain(
    chain: bytes, sender: str, term: int
) -> None:
    node = Node()
    heartbeat = AppendEntries(chain, 0, sender, 5, 0, previous_term=0, entries=(), commit_index=0)
    node.handle(Receive(0, signed(heartbeat, SIGNERS[sender])))
    assert node.replica.view == term


@pytest.mark.parametrize(("excess", "proposed"), [(0, [[2]]), (1, [])])
def test_oversized_request_is_not_proposed(excess: int, proposed: list[list[int]]) -> None:
    node = pipelining()
    large = replace(request(1), operation=bytes(MAX_OPERATION_BYTES + excess))
    node.expire(BATCH)
    node.handle(Receive(0, signed(large, SIGNERS["client"])))
    assert appended(node) == proposed


def test_follower_is_idle_only_once_it_knows_a_leader() -> None:
    node = Node()
    assert node.replica.idle(0) is None
    node.append(1, (0, 0))
    assert node.replica.idle(0) is not None


def test_inside_view_of_a_leader_shows_each_followers_progress() -> None:
    followers = [text for label, text in pipelining().replica.inside(10) if label == "follower"]
    assert followers == ["a has stored up to 1", "c has stored up to 0"]
