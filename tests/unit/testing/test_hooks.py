"""Each hook of a shipped replica changes what it names, and the checks don't follow it."""

import pytest
from msgspec.structs import replace

from chainsim.testing import CheckFailed, cluster
from consensus.events import Receive
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft

pytestmark = pytest.mark.slow

every = pytest.mark.parametrize("base", [Pbft, Qbft, Raft], ids=["pbft", "qbft", "raft"])
both = pytest.mark.parametrize("base", [Pbft, Qbft], ids=["pbft", "qbft"])


def variant(base, **hooks):
    """A subclass with these methods. A cluster imports it by name, so it is put in this module."""
    globals()["Variant"] = type("Variant", (base,), {"__module__": __name__, **hooks})
    return globals()["Variant"]


def after_a_request(protocol, **settings):
    c = cluster(protocol=protocol, **settings)
    c.submit("a")
    c.run_for("3s")
    return c


def is_ignored(message):
    return message.TYPE == "commit" and message.sender != "r3"


@both
def test_a_replica_whose_handle_drops_most_commits_decides_nothing(base):
    def handle(self, event):
        if isinstance(event, Receive) and is_ignored(event.message):
            return []
        return base.handle(self, event)

    assert after_a_request(variant(base, handle=handle)).final == ()


@both
def test_a_replica_that_counts_too_few_commits_decides_nothing(base):
    def counts_vote(self, vote):
        return base.counts_vote(self, vote) and not is_ignored(vote)

    assert after_a_request(variant(base, counts_vote=counts_vote)).final == ()


@pytest.mark.parametrize("ignored", ["vote-reply", "append-reply"])
def test_raft_decides_nothing_without_either_kind_of_vote(ignored):
    def counts_vote(self, vote):
        return Raft.counts_vote(self, vote) and ignored != vote.TYPE

    assert after_a_request(variant(Raft, counts_vote=counts_vote)).final == ()


@pytest.mark.parametrize(("protocol", "base"), [("pbft", Pbft), ("qbft", Qbft)])
def test_a_replica_that_counts_an_outsiders_votes_fails_the_checks(protocol, base, monkeypatch):
    def attacked():
        c = cluster(protocol=protocol)
        c.fault("outsider")
        c.crash("r2")
        c.crash("r3")
        c.submit("a")
        c.run_for("3s")
        return c

    attacked().check("safety")
    monkeypatch.setattr(base, "counts_vote", lambda _self, _vote: True)
    with pytest.raises(CheckFailed, match="chain-integrity"):
        attacked().check("chain-integrity")


@every
def test_replies_for_another_request_confirm_nothing(base):
    def before_replying(self, reply):
        return replace(base.before_replying(self, reply), number=reply.number + 1)

    c = after_a_request(variant(base, before_replying=before_replying))
    assert c.sent["reply"] > 0
    assert c.final == ()


@every
def test_the_hook_gets_repeated_replies_too_and_a_changed_one_is_signed(base):
    replies = []

    def before_replying(_self, reply):
        is_repeated = reply in replies
        replies.append(reply)
        return replace(reply, view=reply.view + 1, number=reply.number + (0 if is_repeated else 1))

    c = cluster(protocol=variant(base, before_replying=before_replying))
    c.submit("a")
    c.settle()
    assert c.final == ("a",)
    assert len(replies) == c.sent["reply"] > len(set(replies))


def test_a_reply_hook_that_returns_nothing_is_an_error():
    with pytest.raises(TypeError, match="before_replying must return a Reply"):
        after_a_request(variant(Pbft, before_replying=lambda *_: None))


def after_a_lagging_member_and_a_new_leader(protocol, *, drops_commits):
    """A run in which validators show each other certificates of every kind."""
    c = cluster(protocol=protocol, settings={"consensus.checkpoint_interval": 2})
    c.fault("crash", node="r3", for_="2s")
    for label in "abc":
        c.submit(label)
        c.run_for("300ms")
    c.run_for("4s")
    if drops_commits:
        c.drop("commit", view=0)
    c.submit("d")
    c.run_for("15s")
    return c


@pytest.mark.parametrize(
    ("base", "refused", "executed"),
    [
        (Pbft, "", [4, 4, 4, 4]),
        (Qbft, "", [4, 4, 4, 4]),
        # The member that lags can't catch up.
        (Pbft, "committed", [4, 4, 4, 0]),
        (Qbft, "committed", [4, 4, 4, 0]),
        # No new leader takes over.
        (Pbft, "prepared", [3, 3, 3, 3]),
        (Qbft, "prepared", [3, 3, 3, 3]),
        (Pbft, "new-view", [3, 3, 3, 3]),
        (Qbft, "new-view", [3, 3, 3, 3]),
        (Pbft, "checkpoint", [3, 3, 3, 3]),
    ],
)
def test_a_replica_does_not_use_a_certificate_that_its_hook_refuses(base, refused, executed):
    shown = set()

    def accepts_certificate(_self, kind, votes, is_valid):
        assert is_valid
        assert len(votes) >= 2
        shown.add(kind)
        return kind != refused

    c = after_a_lagging_member_and_a_new_leader(
        variant(base, accepts_certificate=accepts_certificate),
        # In this case, the member that lags is the next proposer, so round 0 has no COMMIT.
        drops_commits=(base, refused) != (Qbft, "committed"),
    )
    assert [c.replica(f"r{i}").executed for i in range(4)] == executed
    assert refused or shown == {"prepared", "committed", "checkpoint", "new-view"}
