"""Schedules that fork Simplex: node v leads view v."""

from tests.known_bugs import simplex
from tests.unit.known_bugs.stand_in import A, B, C, Net


def finalizes_after_timeout(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal")
    net.fire("023", "view")
    net.deliver("2", "Nullify", by="023")  # n2 skips view 1, and proposes on the genesis
    net.deliver("013", "Notarize", by="0123")
    net.deliver("1", "Finalize", by="013")  # n1 decides A
    net.deliver("023", "Nullification Proposal Notarize")
    net.deliver("023", "Finalize")
    return net


def one_nullification(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("012", "Proposal")
    net.deliver("012", "Notarize")
    net.deliver("1", "Finalize", by="012")  # n1 decides A; n3 misses view 1
    net.lose()
    net.submit("1", C)
    net.fire("012", "view")
    net.deliver("0123", "Nullify")  # n3 leads view 3
    net.deliver("023")
    return net


def nullify_not_stored(cls):
    """One restart, and a liar who votes both ways."""
    net = Net(cls, 4, liars="3")
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal")
    net.fire("02", "view")
    net.lie("3", "2", simplex.Nullify(1, "n3"))
    net.deliver("2", "Nullify", by="02")
    net.restart("0")
    net.deliver("013", "Notarize", by="0123")
    net.deliver("1", "Finalize", by="013")  # n1 decides A
    net.deliver("023", "Nullification Proposal Notarize")
    net.deliver("023", "Finalize")
    return net


def replayed_nullification(cls):
    net = Net(cls, 4, liars="0")
    net.submit("2", A)
    net.submit("013", B)
    net.lose()
    net.fire("0123", "view")
    net.deliver("0123", "Nullify")  # view 1 is really nullified
    net.deliver("012", "Proposal Notarize")
    net.deliver("2", "Finalize", by="012")  # n2 decides A in view 2
    net.lose()
    net.lie("0", "013", simplex.Nullification(2, net.sent(simplex.Nullify, view=1)))
    net.deliver("013")
    return net


FORKS = {
    simplex.FinalizesAfterTimeout: finalizes_after_timeout,
    simplex.OneNullification: one_nullification,
    simplex.NullifyNotStored: nullify_not_stored,
    simplex.ReplayedNullification: replayed_nullification,
}
