"""Schedules that fork Basic HotStuff: node v mod 4 leads view v, and the first view is 1."""

from tests.known_bugs import basic_hotstuff as hs
from tests.unit.known_bugs.stand_in import A, B, C, Net

UNTIL_DECIDE = "NewView Prepare Vote PreCommit Commit"


def lead(net, liar, to, view, justify, block):
    """A Byzantine leader takes a block through the phases for as long as it gets a quorum."""
    net.lie(liar, to, hs.Prepare(view, justify, block))
    for phase, carrier in hs.CARRIER.items():
        votes = net.sent(hs.Vote, phase=phase, view=view, block=block.id)
        votes.append(hs.Vote(phase, view, block.id, f"n{liar}"))
        if len({vote.signer for vote in votes}) < net.quorum:
            return
        net.lie(liar, to, carrier(view, hs.Certificate(phase, view, block.id, votes)))


def first_block(token):
    return hs.Block(1, hs.GENESIS.id, token)


def certificate_phase_not_checked(cls):
    net = Net(cls, 4, liars="1")
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "NewView Prepare Vote")
    net.lose()
    net.lie("1", "0", hs.Decide(1, net.sent(hs.PreCommit)[0].justify))  # n0 decides A
    net.lose()
    net.fire("123", "view")
    net.deliver("123")
    return net


def parent_not_checked(cls):
    net = Net(cls, 4, liars="3")
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", UNTIL_DECIDE)
    net.deliver("1", "Decide")  # n1 decides A, and all are locked in view 1
    net.lose()
    net.fire("023", "view")
    net.deliver("023", "NewView Prepare Vote")  # view 2 certifies a child of A
    net.deliver("3", "PreCommit", by="2")
    net.lose()
    net.fire("02", "view")
    lead(net, "3", "02", 3, net.sent(hs.PreCommit, view=2)[0].justify, first_block(C))
    return net


def stale_commit_lowers_lock(cls):
    net = Net(cls, 4, liars="3")
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", UNTIL_DECIDE)
    repeated = [p for p in net.history if p[1] == "n0" and isinstance(p[2], hs.Commit)]
    net.deliver("0123", "Decide")  # all decide A
    net.deliver("1", "NewView", by="0123")
    net.deliver("023", UNTIL_DECIDE)
    net.deliver("2", "Decide")  # n2 decides B, and n0 is locked on it
    net.lose()
    net.submit("1", C)
    net.fire("01", "view")
    net.flight += repeated
    net.deliver("0", "Commit", by="1")
    justify = net.sent(hs.PreCommit, view=1)[0].justify
    lead(net, "3", "01", 3, justify, hs.Block(2, justify.block, C))
    return net


def votes_not_stored(cls):
    net = Net(cls, 4, liars="1")
    net.lie("1", "03", hs.Prepare(1, hs.ROOT, first_block(B)))
    net.restart("0")
    net.lie("1", "02", hs.Prepare(1, hs.ROOT, first_block(A)))
    for to, token in ("2", A), ("3", B):
        block = first_block(token).id
        for phase, carrier in hs.CARRIER.items():
            votes = net.sent(hs.Vote, phase=phase, block=block)
            votes.append(hs.Vote(phase, 1, block, "n1"))
            audience = to if carrier is hs.Decide else "0" + to
            net.lie("1", audience, carrier(1, hs.Certificate(phase, 1, block, votes)))
        net.restart("0")
    return net


FORKS = {
    hs.CertificatePhaseNotChecked: certificate_phase_not_checked,
    hs.ParentNotChecked: parent_not_checked,
    hs.StaleCommitLowersLock: stale_commit_lowers_lock,
    hs.VotesNotStored: votes_not_stored,
}
