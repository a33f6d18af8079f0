"""The checks fail a variant that acts on a message which the shipped replica would not count."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.testing import cluster
from consensus.events import LeaveView
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from tests.unit.testing.variants import failed_checks, variant

pytestmark = pytest.mark.slow

both = pytest.mark.parametrize("base", [Pbft, Qbft], ids=["pbft", "qbft"])
LEFT = {Pbft: "specification", Qbft: "no-needless-view-change"}
"""The check that reports a view change without a cause."""


def trusting(base, trusted):
    def accepts_certificate(_self, kind, _votes, is_valid):
        return is_valid or kind == trusted

    return variant(base, accepts_certificate=accepts_certificate)


class ShortProof(chainsim.Attack):
    """Spoils the PREPAREs in its view or round changes."""

    def spoil(self, votes):
        return votes[:-1]

    def on_send(self, to, message):
        if message.TYPE == "round-change":
            message = replace(message, prepares=self.spoil(message.prepares))
        elif message.TYPE == "view-change":
            spoilt = tuple(replace(c, prepares=self.spoil(c.prepares)) for c in message.prepared)
            message = self.sign(message, prepared=spoilt)
        self.send(to, message)


class RepeatedVote(ShortProof):
    def spoil(self, votes):
        return (*votes[:-1], votes[0])


class ForgedVote(ShortProof):
    def spoil(self, votes):
        return (*votes[:-1], replace(votes[-1], signature=bytes(len(votes[-1].signature))))


def has_left(c, node):
    return any(
        r.node == node and getattr(r, "event", "") == "view-change-started" for r in c.records
    )


def after_requests_to_leave(protocol, attack, *askers, **options):
    """All validators prepare a block, and then ``askers`` ask for view 1; r3 is Byzantine."""
    c = cluster(protocol=protocol, **options)
    c.byzantine("r3", attack)
    c.hold("commit", view=0)
    c.submit("a")
    c.run_until("prepared", count=4)
    c.change_view(*askers)
    c.run_for("100ms")
    return c


@both
@pytest.mark.parametrize("attack", [ShortProof, RepeatedVote, ForgedVote])
def test_an_invalid_proof_does_not_count_towards_f_plus_1(base, attack):
    c = after_requests_to_leave(variant(base), attack, "r3", "r2")
    assert (has_left(c, "r0"), failed_checks(c)) == (False, set())
    c = after_requests_to_leave(trusting(base, "prepared"), attack, "r3", "r2")
    assert has_left(c, "r0")
    assert LEFT[base] in failed_checks(c)


def test_a_timer_that_ended_no_view_does_not_excuse_counting_an_invalid_proof():
    c = cluster(protocol=trusting(Pbft, "prepared"))
    c.byzantine("r3", ShortProof)
    c.hold("commit", sequence=2)
    with c.hold("commit", sequence=1):
        c.submit("a", via="r1")
        c.run_for("200ms")
        c.submit("b", via="r1")
        c.run_for("200ms")
    # The timer of the first request expires, and starts again for the second.
    c.run_until(lambda c: any(getattr(r, "key", "") == "request" for r in c.records))
    c.run_for("20ms")
    assert set(c.views.values()) == {0}
    c.change_view("r3", "r2")
    c.run_for("50ms")
    assert "specification" in failed_checks(c)


@both
def test_a_new_leader_does_not_count_an_invalid_proof_towards_its_quorum(base):
    def play(protocol):
        c = cluster(protocol=protocol)
        c.drop(base.DECLARATION.moves[0], from_="r0")
        c.byzantine("r3", ShortProof)
        c.hold("commit", view=0)
        c.submit("a")
        c.run_until("prepared", count=4)
        c.change_view("r0", "r1", "r2", "r3")
        c.run_for("100ms")
        return failed_checks(c)

    assert play(variant(base)) == set()
    assert {"specification", "valid-proposals"} & play(trusting(base, "prepared"))


def test_an_invalid_proof_does_not_count_towards_the_quorum_that_besu_follows():
    options = {"settings": {"consensus.qbft.early_round_change": False}}
    askers = "r1", "r2", "r3"
    c = after_requests_to_leave(variant(Qbft), ShortProof, *askers, **options)
    assert (has_left(c, "r0"), failed_checks(c)) == (False, set())
    c = after_requests_to_leave(trusting(Qbft, "prepared"), ShortProof, *askers, **options)
    assert LEFT[Qbft] in failed_checks(c)


class UnjustifiedForOne(chainsim.Attack):
    def on_send(self, to, message):
        if message.TYPE == "proposal" and to == "r3":
            message = replace(message, changes=message.changes[:1])
        self.send(to, message)


def test_a_valid_copy_for_others_does_not_excuse_accepting_an_unjustified_proposal():
    def play(protocol):
        c = cluster(protocol=protocol)
        c.byzantine("r1", UnjustifiedForOne)
        c.drop("proposal", view=0)
        c.submit("a")
        c.run_until("committed", count=3)
        c.run_for("50ms")
        return failed_checks(c)

    assert play(variant(Qbft)) == set()
    assert play(trusting(Qbft, "new-view")) == {"valid-proposals"}


@both
def test_a_request_that_never_arrived_does_not_excuse_following_only_f_others(base):
    (kind,) = base.DECLARATION.moves[:1]

    def handle(self, event):
        message = getattr(event, "message", None)
        if message is not None and kind == message.TYPE:
            event = LeaveView(event.now_us, message.view)
        return base.handle(self, event)

    c = cluster(protocol=variant(base, handle=handle))
    c.partition(["r2"], ["r0", "r1", "r3"])
    c.change_view("r2")
    c.run_for("50ms")
    c.drop(kind, to=["r1", "r3"])
    c.change_view("r3")
    c.run_for("50ms")
    assert has_left(c, "r0")
    assert LEFT[base] in failed_checks(c)


class ShortCertificates(chainsim.Attack):
    def on_send(self, to, message):
        if message.TYPE == "certified-batch":
            certificate = replace(message.certificate, commits=message.certificate.commits[:2])
            message = self.sign(message, certificate=certificate)
        elif message.TYPE == "state-proof":
            states = tuple(replace(state, proof=state.proof[:1]) for state in message.states)
            message = self.sign(message, states=states)
        self.send(to, message)


@both
@pytest.mark.parametrize(
    ("kind", "dropped"), [("committed", "commit"), ("checkpoint", "checkpoint")]
)
def test_a_short_certificate_does_not_help_a_validator_catch_up(base, kind, dropped):
    def play(protocol):
        c = cluster(protocol=protocol, settings={"consensus.checkpoint_interval": 1})
        c.byzantine("r3", ShortCertificates, optional=True)
        c.drop(dropped, to="r2")
        c.drop(["certified-batch", "state-proof"], from_=["r0", "r1"], optional=True)
        c.submit("a")
        c.run_for("3s")
        return failed_checks(c, "safety")

    assert play(variant(base)) == set()
    assert play(trusting(base, kind))
