"""These schedules fork Tendermint. At height 1, node r + 1 proposes in round r."""

from tests.known_bugs import tendermint
from tests.known_bugs.tendermint import Decided, Precommit, Prevote, Proposal
from tests.unit.known_bugs.stand_in import A, B, Net

STEPS = "Proposal Prevote Precommit"


def start(cls, liars=""):
    """Node 1 proposes A, and all prevote it except node 2, which times out."""
    net = Net(cls, 4, liars=liars)
    net.submit("1", A)
    net.submit("023", B)
    net.fire("2", "propose")
    net.deliver("0123", "Proposal")
    return net


def end_round(net, nodes):
    net.deliver(nodes, "Prevote")
    net.fire(nodes, "prevote")
    net.deliver(nodes, "Precommit")
    net.fire(nodes, "precommit")


def push(net, liar, to, proposal):
    """The liar sends a proposal and votes for it."""
    net.lie(liar, to, proposal)
    for kind in (Prevote, Precommit):
        net.lie(liar, to, kind(1, proposal.round, proposal.token, f"n{liar}"))
    net.deliver(to, STEPS)


def lock_not_restored(cls):
    net = start(cls)
    net.deliver("013", "Prevote")
    net.deliver("1", "Precommit", by="013")  # Node 1 decides A.
    net.restart("03")
    end_round(net, "023")
    net.deliver("023", STEPS)
    return net


def nil_counts_in_commit(cls):
    net = start(cls, liars="3")
    end_round(net, "012")
    net.lie("3", "0", Decided(1, 0, A, net.sent(Precommit, round=0)))
    net.deliver("123", STEPS)
    return net


def polka_of_any_round(cls):
    net = start(cls, liars="3")
    end_round(net, "012")  # Only the liar knows the polka for A.
    net.deliver("012", "Proposal Prevote")
    net.deliver("2", "Precommit", by="012")  # Node 2 decides B in round 1.
    net.lie("3", "01", Precommit(1, 1, None, "n3"))
    end_round(net, "01")
    push(net, "3", "01", Proposal(1, 2, A, 1, net.sent(Prevote, round=0, token=A)))
    return net


def relock_keeps_round(cls):
    net = start(cls, liars="0")
    net.deliver("3", "Prevote", by="013")  # Node 3 locks on A in round 0.
    end_round(net, "123")
    net.deliver("123", "Proposal")
    end_round(net, "123")  # Only the liar can complete the polka for B in round 1.
    net.deliver("123", "Proposal")
    net.deliver("13", "Prevote", by="123")
    net.lie("0", "1", Precommit(1, 2, A, "n0"))
    net.deliver("1", "Precommit", by="13")  # Node 1 decides A in round 2.
    net.lie("0", "2", Prevote(1, 2, None, "n0"))
    net.lie("0", "23", Precommit(1, 2, None, "n0"))
    end_round(net, "23")
    polka = [*net.sent(Prevote, round=1, token=B), Prevote(1, 1, B, "n0")]
    push(net, "0", "23", Proposal(1, 3, B, 1, polka))
    return net


FORKS = {
    tendermint.LockNotRestored: lock_not_restored,
    tendermint.NilCountsInCommit: nil_counts_in_commit,
    tendermint.PolkaOfAnyRound: polka_of_any_round,
    tendermint.RelockKeepsRound: relock_keeps_round,
}
