"""These schedules fork Algorand's agreement. At height 1, node r + 1 leads round r."""

from tests.unit.known_bugs.stand_in import A, B, Net
from tests.unseen import algorand


def late_cert(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal")
    net.fire("023", "round")
    net.deliver("0123", "Soft")  # the soft-votes arrive after the time-out
    net.deliver("1", "Cert", by="0123")  # n1 decides A
    net.deliver("023", "Next")
    net.deliver("023", "Proposal Soft")
    net.flight[:] = [packet for packet in net.flight if getattr(packet[2], "round", 0) == 1]
    net.deliver("023")
    return net


def cert_forgotten(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("2", B)
    net.deliver("013", "Proposal Soft")
    net.deliver("1", "Cert", by="013")  # n1 decides A
    net.lose()
    net.restart("03")
    net.fire("023", "round")
    net.deliver("023")
    return net


def stale_bundle(cls):
    net = Net(cls, 4, liars="3")
    net.submit("0123", A)
    net.lose()
    net.fire("0123", "round")
    net.deliver("0123", "Next Proposal Soft")
    net.deliver("2", "Cert", by="0123")  # n2 decides A in round 1
    net.lose()
    net.lie("3", "01", algorand.NextBundle(1, 1, None, net.sent(algorand.Next, round=0)))
    net.lie("3", "01", algorand.Proposal(1, 2, B))
    net.lie("3", "01", algorand.Soft(1, 2, B, "n3"))
    net.lie("3", "01", algorand.Cert(1, 2, B, "n3"))
    net.deliver("01")
    return net


def start_dropped(cls):
    net = Net(cls, 4)
    net.submit("1", A)
    net.submit("023", B)
    net.deliver("0123", "Proposal Soft")
    net.deliver("1", "Cert", by="0123")  # n1 decides A
    net.lose()
    net.fire("023", "round")
    net.deliver("023", "Next")
    net.lose()  # the proposal of round 1 is lost
    net.fire("023", "round")
    net.deliver("023")
    return net


FORKS = {
    algorand.LateCert: late_cert,
    algorand.CertForgotten: cert_forgotten,
    algorand.StaleBundle: stale_bundle,
    algorand.StartDropped: start_dropped,
}
