"""Schedules that fork QBFT: at height 1, node r + 1 proposes in round r."""

from tests.known_bugs import qbft
from tests.unit.known_bugs.stand_in import A, B, Net


def any_certificate(cls):
    net = Net(cls, 4, liars="3")
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal")  # all prepare A, and only the liar keeps the votes
    net.lose()
    net.fire("0123", "round")
    net.deliver("0123", "RoundChange Proposal Prepare")
    net.deliver("2", "Commit", by="0123")  # n2 decides B in round 1
    net.lose()
    net.fire("01", "round")
    changes = [message.change for message in net.sent(qbft.RoundChange, round=2)]
    changes.append(qbft.Change(1, 2, 0, A, "n3"))
    net.lie("3", "01", qbft.Proposal(1, 2, A, changes, net.sent(qbft.Prepare, round=0)))
    net.lie("3", "01", qbft.Prepare(1, 2, A, "n3"))
    net.lie("3", "01", qbft.Commit(1, 2, A, "n3"))
    net.deliver("01")
    return net


def lock_erased(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal Prepare")
    net.deliver("1", "Commit", by="0123")  # n1 decides A
    net.lose()
    net.fire("023", "round")
    net.deliver("023", "RoundChange")
    net.lose()  # round 1 has no proposal
    net.fire("023", "round")
    net.deliver("023")
    return net


def repeated_seals(cls):
    net = Net(cls, 4, liars="3")
    net.submit("1", A)
    net.submit("3", B)
    net.lie("3", "0", qbft.Decided(1, 0, B, [qbft.Commit(1, 0, B, "n3")] * 3))
    net.deliver("123")
    return net


def small_quorum(cls):
    net = Net(cls, 6)
    net.submit("1", A)
    net.deliver("015")
    net.submit("2", B)
    net.deliver("234")
    net.fire("234", "round")
    net.deliver("234")
    return net


FORKS = {
    qbft.AnyCertificate: any_certificate,
    qbft.LockErased: lock_erased,
    qbft.RepeatedSeals: repeated_seals,
    qbft.SmallQuorum: small_quorum,
}
