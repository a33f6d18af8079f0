"""Terms and elections (rules 1 to 9)."""

import pytest

from consensus.effects import Persist, Send
from consensus.events import Receive
from consensus.messages import signed
from consensus.raft.core import ELECTION, Role
from consensus.raft.messages import RequestVote, VoteReply
from tests.unit.raft.bench import CHAIN, SIGNERS, Node, leader


def test_rule_01_leader_that_sees_a_higher_term_becomes_a_follower() -> None:
    node = leader()
    node.get_reply(0, rejected=1, term=5)
    assert (node.core.role, node.replica.view, node.core.log.voted_for) == (Role.FOLLOWER, 5, "")


def test_rule_02_requests_of_a_lower_term_are_refused_with_the_current_term() -> None:
    node = Node(3)
    assert not node.grants("a", 2, (9, 9))
    reply = node.append(2, (1, 3), 2)
    assert (reply.success, reply.view, node.terms, node.core.leader) == (False, 3, [3], "")


def test_rule_02_replies_of_a_lower_term_are_not_counted() -> None:
    node = Node(1)
    node.expire()
    node.get_vote(1, pre_vote=True)
    node.get_vote(1, pre_vote=False)
    assert node.core.role is Role.CANDIDATE
    node.get_vote(2, pre_vote=False)
    node.get_reply(2, term=1)
    assert (node.core.role, node.delivered) == (Role.LEADER, [])


def test_message_with_the_signature_of_another_validator_is_ignored() -> None:
    node, asked = Node(), RequestVote(CHAIN, 0, "a", 1, 0, last_term=0, pre_vote=False)
    node.handle(Receive(0, signed(asked, SIGNERS["c"])))
    assert (node.effects, node.replica.view) == ([], 0)


def test_rule_03_vote_is_written_before_it_is_sent_and_survives_a_restart() -> None:
    node = Node()
    assert node.grants("a", 1)
    assert [type(it) for it in node.effects if isinstance(it, Persist | Send)][-2:] == [
        Persist,
        Send,
    ]
    node.boot()
    assert not node.grants("c", 1)
    assert node.grants("a", 1)


def test_rule_04_timeouts_lie_between_t_and_2t_and_differ_by_validator_and_term() -> None:
    nodes = [Node(term, id_=id_) for term in (1, 2, 3) for id_ in "abc"]
    timeouts = {node.timers[ELECTION] for node in nodes}
    assert len(timeouts) == len(nodes)
    assert all(999_999 <= timeout < 2_000_000 for timeout in timeouts)


def test_rule_04_first_validator_of_a_new_network_times_out_before_the_others() -> None:
    first, other = Node(id_="a"), Node()
    assert first.timers[ELECTION] < first.core.timeout_us <= other.timers[ELECTION]


def test_rule_05_pre_votes_change_neither_term_nor_vote() -> None:
    node = Node(1)
    written = list(node.disk)
    node.expire()
    assert [it.pre_vote for it in node.sent(RequestVote)] == [True]
    assert node.grants("a", 1, (1, 1), pre_vote=True)
    assert node.disk == written


@pytest.mark.parametrize(("last", "reply"), [((1, 1), (True, 5)), ((0, 0), (False, 1))])
def test_rule_05_pre_vote_of_a_higher_term_is_answered_without_entering_that_term(
    last: tuple[int, int], reply: tuple[bool, int]
) -> None:
    node = Node(1)
    written = list(node.disk)
    node.grants("a", 5, last, pre_vote=True)
    assert [(it.granted, it.view) for it in node.sent(VoteReply)] == [reply]
    assert (node.replica.view, node.disk) == (1, written)


def test_rule_05_refused_pre_candidate_enters_the_voters_higher_term() -> None:
    node = Node(1)
    node.expire()
    node.receive(VoteReply, "a", 5, 1, pre_vote=True, granted=False)
    assert (node.replica.view, node.core.role) == (5, Role.FOLLOWER)


def test_rule_06_pre_votes_start_a_term_but_only_votes_win_it() -> None:
    node = Node()
    node.expire()
    node.get_vote(0, pre_vote=True)
    assert (node.replica.view, node.core.log.voted_for) == (1, "b")
    node.get_vote(1, pre_vote=True)
    assert node.core.role is Role.CANDIDATE
    node.get_vote(1, pre_vote=False)
    assert node.core.leader == "b"


@pytest.mark.parametrize(
    ("last", "granted"), [((2, 2), True), ((1, 3), True), ((1, 2), False), ((9, 1), False)]
)
def test_rule_07_vote_is_granted_only_to_a_candidate_whose_log_is_at_least_as_up_to_date(
    last: tuple[int, int], granted: bool
) -> None:
    assert Node(1, 2).grants("a", 4, last) == granted


def test_rule_08_follower_ignores_candidates_until_its_leader_has_been_silent() -> None:
    node = Node()
    node.append(1, (0, 0))
    assert not node.grants("c", 2)
    assert node.replica.view == 1
    node.expire()
    assert node.grants("c", 2)


def test_rule_09_leader_steps_down_after_a_period_without_answers() -> None:
    node = leader()
    node.get_reply(1)
    node.expire()
    assert node.core.leader == "b"
    node.expire()
    assert (node.core.role, node.core.leader) == (Role.FOLLOWER, "")
