"""Schedules that fork Multi-Paxos: ballot b belongs to node b mod 3."""

from tests.known_bugs import paxos
from tests.unit.known_bugs.stand_in import A, B, C, Net


def elect(net, leader, voters):
    net.fire(leader, "election")
    net.deliver(voters, "Prepare Promise")


def promise_not_stored(cls):
    net = Net(cls, 3)
    elect(net, "1", "01")
    elect(net, "2", "02")
    net.lose()
    net.restart("0")
    net.submit("1", A)
    net.deliver("01")  # n1 decides A in ballot 1
    net.submit("2", B)
    net.deliver("02")
    return net


def accept_keeps_old_promise(cls):
    net = Net(cls, 3)
    elect(net, "1", "12")
    net.lose()
    net.submit("1", A)  # this Accept is delayed
    elect(net, "2", "12")
    net.submit("2", B)
    net.deliver("02", "Accept Accepted")  # n2 decides B; n0 has missed both Prepare messages
    net.deliver("0", "Accept", by="1")
    net.lose()
    elect(net, "0", "01")
    net.deliver("01")
    return net


def commit_ignores_ballot(cls):
    net = Net(cls, 3)
    elect(net, "1", "012")
    net.submit("1", A)
    net.deliver("1")  # only n1 votes for A
    net.lose()
    elect(net, "2", "02")
    net.submit("2", B)
    net.deliver("02")
    net.deliver("1", "Commit", by="2")
    return net


def recovery_stops_at_gap(cls):
    net = Net(cls, 3)
    elect(net, "1", "012")
    net.submit("1", A)
    net.lose()  # slot 1 gets no vote
    net.submit("1", B)
    net.deliver("12", "Accept Accepted")  # n1 learns that B is chosen in slot 2
    net.lose()
    elect(net, "2", "02")
    net.submit("2", C)
    net.submit("2", A)
    net.deliver("02")
    net.deliver("012")  # n1 learns slot 1, and then decides B
    return net


FORKS = {
    paxos.PromiseNotStored: promise_not_stored,
    paxos.AcceptKeepsOldPromise: accept_keeps_old_promise,
    paxos.CommitIgnoresBallot: commit_ignores_ballot,
    paxos.RecoveryStopsAtGap: recovery_stops_at_gap,
}
