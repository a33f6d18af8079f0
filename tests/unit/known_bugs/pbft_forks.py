"""Schedules that fork PBFT: node v is the primary of view v."""

from tests.known_bugs import pbft
from tests.unit.known_bugs.stand_in import A, B, Net


def new_view_token_not_checked(cls):
    net = Net(cls, 4, liars="1")
    net.submit("0", A)
    net.deliver("0123", "Status PrePrepare Prepare")
    net.deliver("0", "Commit", by="0123")  # n0 decides A
    net.lose()
    net.fire("123", "view")
    net.lie("1", "23", pbft.NewView(1, 1, B, net.sent(pbft.ViewChange), "n1"))
    net.lie("1", "23", pbft.Prepare(1, 1, B, "n1"))
    net.lie("1", "23", pbft.Commit(1, 1, B, "n1"))
    net.deliver("23")
    return net


def prepared_not_stored(cls):
    net = Net(cls, 4)
    net.submit("0", A)
    net.submit("1", B)
    net.deliver("023", "PrePrepare Prepare")
    net.deliver("0", "Commit", by="023")  # n0 decides A
    net.lose()
    net.restart("23")
    net.fire("123", "view")
    net.deliver("123")
    return net


def commit_after_view_change(cls):
    net = Net(cls, 4)
    net.submit("0", A)
    net.submit("1", B)
    net.deliver("023", "PrePrepare")
    net.fire("123", "view")
    net.deliver("023", "Prepare")
    net.deliver("0", "Commit", by="023")  # n0 decides A
    net.deliver("123", "ViewChange NewView PrePrepare Prepare")
    net.deliver("123")
    return net


def primary_counted_twice(cls):
    net = Net(cls, 4, liars="0")
    for to, token in ("23", A), ("1", B):
        net.lie("0", to, pbft.PrePrepare(0, 1, token))
        net.lie("0", to, pbft.Prepare(0, 1, token, "n0"))
    net.deliver("123", "Prepare")  # A and B are both prepared in view 0
    net.lie("0", "3", pbft.Commit(0, 1, A, "n0"))
    net.deliver("3", "Commit", by="23")  # n3 decides A
    net.lose()
    net.fire("12", "view")
    net.deliver("012")
    return net


FORKS = {
    pbft.NewViewTokenNotChecked: new_view_token_not_checked,
    pbft.PreparedNotStored: prepared_not_stored,
    pbft.CommitAfterViewChange: commit_after_view_change,
    pbft.PrimaryCountedTwice: primary_counted_twice,
}
