"""A lie changes only mutable fields, forges no signature, and uses only what the liar knows."""

from dataclasses import dataclass

import pytest

from chainsim.protocol_run.lies import Lies
from tests.unit.protocol_run.bench import Signing, act, node, started


@dataclass(frozen=True)
class Vote:
    round: int
    token: str
    voter: str


@dataclass(frozen=True)
class Proposal:
    round: int
    token: str
    votes: tuple


def propose(round_, **options):
    def script(self):
        votes = tuple(Vote(round_ - 1, self.token, voter) for voter in ("n1", "n2", "n3"))
        self.send(self.peers, Proposal(round_, self.token, votes), **options)

    return script


@pytest.fixture
def kernel():
    with started(Signing, ("n1",)) as kernel:
        yield kernel


def told(kernel, true, *changes):
    """What an honest node receives of n1's lie; None if the lie is impossible."""
    lie = Lies(kernel).tell(kernel.processes["n1"], true, changes)
    if lie is None:
        return None
    assert kernel.deliver(kernel.processes["n4"], lie)
    sender, message = node(kernel, "n4").heard[-1]
    assert sender == "n1"
    return message


def test_a_lie_joins_a_new_proposal_with_an_old_certificate_once_the_liar_has_received_it(kernel):
    [old] = act(kernel, "n2", propose(2))
    [new] = act(kernel, "n1", propose(5))
    assert told(kernel, new, ("votes", old)) is None
    kernel.deliver(kernel.processes["n1"], old)
    assert told(kernel, new, ("votes", old)) == Proposal(
        5, new.payload.value.token, old.payload.value.votes
    )


def test_a_node_cannot_lie_in_the_name_of_another(kernel):
    [theirs] = act(kernel, "n2", propose(2))
    kernel.deliver(kernel.processes["n1"], theirs)
    assert told(kernel, theirs, ("round", "next")) is None
    assert Lies(kernel).tell(kernel.processes["n2"], theirs, [("round", "next")]) is None


def test_a_field_that_is_not_mutable_keeps_its_value(kernel):
    [true] = act(kernel, "n1", propose(5, mutable=["token"]))
    assert told(kernel, true, ("round", "next")) is None
    false = told(kernel, true, ("round", "next"), ("token", "new-token"))
    assert (false.round, false.votes) == (5, true.payload.value.votes)
    assert false.token in kernel.tokens - {true.payload.value.token}


def test_a_mutable_field_inside_another_nodes_vote_cannot_change(kernel):
    paths = {"own": ["votes", 0, "round"], "foreign": ["votes", 1, "round"]}
    [true] = act(kernel, "n1", propose(5, mutable=paths))
    assert told(kernel, true, ("foreign", "next")) is None
    assert [vote.round for vote in told(kernel, true, ("own", "next")).votes] == [5, 4, 4]


def test_a_false_certificate_repeats_the_liars_own_vote_for_its_false_token(kernel):
    [true] = act(kernel, "n1", propose(5))
    false = told(kernel, true, ("token", "new-token"), ("votes", "own-repeated"))
    assert false.token != true.payload.value.token
    assert false.votes == (Vote(4, false.token, "n1"),) * 3


def test_a_field_gets_no_type_that_it_never_had(kernel):
    [other] = act(kernel, "n1", lambda self: self.send(self.peers, Vote(1, None, self.id)))
    [true] = act(kernel, "n1", propose(5))
    assert told(kernel, true, ("token", other)) is None
