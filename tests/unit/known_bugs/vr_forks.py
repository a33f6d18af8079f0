"""Schedules that fork Viewstamped Replication: node v is the primary of view v."""

from tests.known_bugs import vr
from tests.unit.known_bugs.stand_in import A, B, C, Net

CHANGE = "StartViewChange DoViewChange"


def longest_log(cls):
    net = Net(cls, 3)
    net.submit("0", A)
    net.submit("0", C)
    net.lose()
    net.fire("12", "watch")
    net.deliver("12")
    net.submit("1", B)
    net.deliver("12")  # n1 decides B
    net.lose()
    net.fire("2", "watch")
    net.deliver("02")
    return net


def repeated_start(cls):
    net = Net(cls, 3)
    net.fire("12", "watch")
    net.deliver("12", CHANGE)
    repeated = [p for p in net.flight if p[1] == "n2" and isinstance(p[2], vr.StartView)]
    net.deliver("12")
    net.submit("1", A)
    net.deliver("12")  # n1 decides A
    net.lose()
    net.flight += repeated
    net.deliver("12")
    net.fire("2", "watch")
    net.deliver("02")
    net.submit("2", B)
    net.deliver("02")
    return net


def early_truncation(cls):
    net = Net(cls, 3)
    net.submit("0", A)
    net.deliver("02")  # n0 decides A
    net.lose()
    net.fire("12", "watch")
    net.deliver("12", CHANGE)
    net.lose()  # n2 misses StartView
    net.fire("1", "tick")
    net.deliver("2", "Commit", by="1")
    net.lose()  # and its state transfer fails
    net.fire("2", "watch")
    net.deliver("02")
    net.submit("2", B)
    net.deliver("02")
    return net


def view_not_stored(cls):
    net = Net(cls, 3)
    net.fire("12", "watch")
    net.deliver("12", CHANGE)
    net.restart("2")
    net.submit("0", A)
    net.deliver("2", "Prepare", by="0")
    net.deliver("0", "PrepareOk", by="2")  # n0 decides A
    net.submit("1", B)
    net.deliver("12")
    return net


FORKS = {
    vr.LongestLog: longest_log,
    vr.RepeatedStart: repeated_start,
    vr.EarlyTruncation: early_truncation,
    vr.ViewNotStored: view_not_stored,
}
