"""These schedules fork Rabia. In slot 1, the coin of rounds 1 and 2 chooses the empty block."""

from tests.unit.known_bugs.stand_in import A, B, Net
from tests.unseen import rabia


def split(cls):
    """Nodes 0 and 1 enter round 1 with A, and node 2 with the empty block."""
    net = Net(cls, 3)
    net.submit("01", A)
    net.submit("2", B)
    net.deliver("01", "Proposal")
    net.deliver("2", "Proposal", by="0")
    return net


def one_vote(cls):
    """Node 0 votes for A in round 1, and the others abstain."""
    net = split(cls)
    net.deliver("0", "State", by="1")
    net.deliver("12", "State")
    return net


def abstentions_ignored(cls):
    net = one_vote(cls)
    net.deliver("0", "Vote", by="1")
    net.deliver("12")
    return net


def vote_not_stored(cls):
    net = split(cls)
    net.deliver("01", "State")
    net.deliver("0", "Vote", by="1")  # Node 0 decides A.
    net.lose()
    net.restart("1")
    net.fire("12", "poll")
    net.deliver("12")
    return net


def stale_votes(cls):
    net = one_vote(cls)
    repeated = [packet for packet in net.flight if packet[:2] == ("n1", "n2")]
    net.deliver("0", "Vote", by="1")
    net.deliver("1", "Vote", by="0")
    net.deliver("2", "Vote", by="1")  # Round 2 starts with the same states as round 1.
    net.deliver("01", "State")
    net.deliver("0", "Vote", by="1")  # Node 0 decides A.
    net.deliver("2", "State", by="1")
    net.flight[:] = repeated
    net.deliver("12")
    return net


def skip_keeps_state(cls):
    net = split(cls)
    net.deliver("01", "State")
    net.deliver("0", "Vote", by="1")  # Node 0 decides A.
    net.deliver("2", "State", by="1")
    net.deliver("1", "Vote", by="2")  # Node 1 enters round 2 with A.
    net.deliver("2", "State", by="1")
    net.deliver("12")
    return net


FORKS = {
    rabia.AbstentionsIgnored: abstentions_ignored,
    rabia.VoteNotStored: vote_not_stored,
    rabia.StaleVotes: stale_votes,
    rabia.SkipKeepsState: skip_keeps_state,
}
