"""These schedules fork Raft."""

from tests.unit.known_bugs.stand_in import A, B, C, Net
from tests.unseen import raft


def elect(net, candidate, voters):
    """Let a candidate stand until it leads in a new term, at most three times."""
    node = net.nodes[f"n{candidate}"]
    net.lose()
    if node.leader == node.id:
        net.restart(candidate)
    for _ in range(3):
        if node.id != net.nodes[node.id].leader:
            net.fire(candidate, "election")
            net.deliver(voters, "RequestVote Vote")


def vote_forgotten(cls):
    net = Net(cls, 3)
    net.fire("02", "election")
    net.deliver("01", "RequestVote Vote")
    net.restart("1")
    net.deliver("12", "RequestVote Vote")
    net.submit("0", A)
    net.deliver("01")
    net.submit("2", B)
    net.deliver("12")
    return net


def always_truncates(cls):
    net = Net(cls, 3)
    elect(net, "0", "01")
    delayed = list(net.flight)  # These heartbeats precede the first entry.
    net.lose()
    net.submit("0", A)
    net.deliver("1", by="0")
    net.deliver("0", by="1")  # Node 0 decides A.
    net.flight[:] = delayed
    net.deliver("1", by="0")
    elect(net, "2", "12")
    net.submit("2", B)
    net.deliver("12")
    return net


def stale_ack(cls):
    net = Net(cls, 5)
    elect(net, "0", "012")
    net.submit("0", A)
    net.submit("0", "e" * 16)
    net.deliver("1", by="0")
    delayed = [packet for packet in net.flight if isinstance(packet[2], raft.Ack)]
    elect(net, "2", "234")
    net.submit("2", B)
    net.deliver("0234")
    elect(net, "0", "034")
    net.submit("0", C)
    net.deliver("03")
    net.flight[:] = delayed
    net.deliver("0", by="1")  # Node 0 decides C, which only two nodes have.
    elect(net, "4", "124")
    net.submit("4", A)
    net.deliver("124")
    return net


def old_term_commit(cls):
    net = Net(cls, 3)
    elect(net, "0", "01")
    for digit in range(raft.BATCH):
        net.submit("0", str(digit) * 16)
    elect(net, "2", "12")
    net.submit("2", B)
    elect(net, "0", "01")
    for _ in range(2):  # Node 1 refuses the new entry, and then receives the old ones.
        net.deliver("1", by="0")
        net.deliver("0", by="1")
    elect(net, "2", "12")
    net.deliver("12")
    return net


FORKS = {
    raft.VoteForgotten: vote_forgotten,
    raft.AlwaysTruncates: always_truncates,
    raft.StaleAck: stale_ack,
    raft.OldTermCommit: old_term_commit,
}
