"""A lie changes only mutable fields, forges no signature, and uses only what the liar knows."""

import json
from dataclasses import dataclass

import pytest

from chainsim.users_protocols.protocol_run.lies import Lies, own_token
from tests.unit.protocols.protocol_run.bench import Signing, act, node, started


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


def spelled_out(kernel, model, change):
    """What n4 receives if n1 sends the model in its own name, after ``change`` has edited its JSON;
    None if the lie is impossible."""
    lies, liar = Lies(kernel), kernel.processes["n1"]
    document = json.loads(lies.in_own_name(liar, model).data)
    change(document)
    steps = len(kernel.taken)
    lie = lies.tell_content(liar, model, json.dumps(document))
    if lie is None:
        assert len(kernel.taken) == steps
        return None
    assert kernel.deliver(kernel.processes["n4"], lie)
    return node(kernel, "n4").heard[-1][1]


def heard_vote(kernel, voter, round_=1):
    [vote] = act(kernel, voter, lambda self: self.send(self.peers, Vote(round_, self.token, voter)))
    kernel.deliver(kernel.processes["n1"], vote)
    return vote


def test_a_liar_seconds_a_vote_in_its_own_name_once_it_has_received_it(kernel):
    [vote] = act(kernel, "n2", lambda self: self.send(self.peers, Vote(1, self.token, "n2")))
    assert spelled_out(kernel, vote, lambda _: None) is None
    kernel.deliver(kernel.processes["n1"], vote)
    assert spelled_out(kernel, vote, lambda _: None) == Vote(1, vote.payload.value.token, "n1")


@pytest.mark.parametrize(
    ("vote", "is_possible"),
    [
        ({}, True),
        ({"voter": "n1", "round": 9}, True),
        ({"round": 9}, False),
        ({"voter": "n4"}, False),
    ],
    ids=["received", "own", "altered", "invented"],
)
def test_a_message_with_a_forged_signature_is_refused(kernel, vote, is_possible):
    [true] = act(kernel, "n1", propose(5))
    known = Lies(kernel).document(heard_vote(kernel, "n2"))
    false = spelled_out(kernel, true, lambda it: it.update(votes=[known | vote] * 3))
    assert (false is not None) is is_possible


@pytest.mark.parametrize(
    ("change", "is_possible"),
    [
        ({"round": 7}, True),
        ({"round": 8}, False),
        ({"round": "7"}, False),
        ({"votes": []}, False),
        ({"extra": 1}, False),
        ({"@": "Vote"}, False),
    ],
    ids=["in range", "out of range", "other type", "fixed field", "new field", "other class"],
)
def test_content_keeps_to_ranges_types_and_mutable_fields(monkeypatch, change, is_possible):
    monkeypatch.setattr(Signing, "ranges", {"round": (0, 7)})
    with started(Signing, ("n1",)) as kernel:
        [true] = act(kernel, "n1", propose(5, mutable=["round"]))
        assert (spelled_out(kernel, true, lambda it: it.update(change)) is not None) is is_possible


def test_the_liars_own_token_becomes_valid_only_with_a_possible_lie(kernel):
    [true] = act(kernel, "n1", propose(5))
    token = own_token(kernel.processes["n1"])
    assert spelled_out(kernel, true, lambda it: it.update(token=token, round="x")) is None
    assert spelled_out(kernel, true, lambda it: it.update(token="f" * 16)) is None
    assert token not in kernel.tokens
    assert spelled_out(kernel, true, lambda it: it.update(token=token)).token in kernel.tokens


def test_a_fixed_field_that_names_its_sender_keeps_a_message_from_being_a_model(kernel):
    def say(self):
        self.send(self.peers, {"from": self.id, "round": 1}, mutable=["round"])

    [theirs] = act(kernel, "n2", say)
    kernel.deliver(kernel.processes["n1"], theirs)
    assert spelled_out(kernel, theirs, lambda it: it.update(round=2)) is None


def test_content_that_is_no_json_is_an_impossible_step(kernel):
    [true] = act(kernel, "n1", propose(5))
    assert Lies(kernel).tell_content(kernel.processes["n1"], true, "{") is None
