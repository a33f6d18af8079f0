"""A Byzantine validator offers proofs and proposals that honest ones must refuse."""

import pytest
from msgspec.structs import replace

from chainsim import Attack
from tests.situations.steps import agree, decide, others

pytestmark = [pytest.mark.slow, pytest.mark.seeds(1)]


class ForgesVotes(Attack):
    """Replaces the signatures of the votes in its certificates."""

    def on_send(self, to, message):
        votes = tuple(
            replace(vote, signature=message.signature) for vote in message.certificate.votes
        )
        self.send(to, self.sign(message, certificate=replace(message.certificate, commits=votes)))


class SwapsBlocks(Attack):
    """Sends another block with a true certificate."""

    def on_send(self, to, message):
        self.send(to, self.sign(message, batch=replace(message.batch, requests=())))


class ProposesTwice(Attack):
    """Follows each proposal with another for the same view and height."""

    def on_send(self, to, message):
        self.send(to, message)
        batch = replace(message.batch, time_us=message.batch.time_us + 1)
        self.send(to, self.sign(message, batch=batch, digest=batch.digest), delay_us=30_000)


def test_a_laggard_refuses_a_certificate_with_forged_votes(cluster):
    """Sawtooth PBFT: test_vote_verification."""
    catch_up_from_attacker(cluster(), ForgesVotes)


def test_a_laggard_refuses_a_block_that_its_certificate_does_not_name(cluster):
    """Sawtooth PBFT: test_block_acceptance_and_validation."""
    catch_up_from_attacker(cluster(), SwapsBlocks)


def catch_up_from_attacker(c, attack):
    c.byzantine("r2", attack, types=["certified-batch"])
    with c.drop(from_=["r0", "r1"], to="r3"):
        decide(c, "a")
        c.run_for("3s")
        assert c.heights["r3"] == 0
    agree(c, "a")


def test_backups_vote_only_for_the_first_of_two_proposals(cluster):
    """Sawtooth PBFT: test_pre_prepare_checking."""
    c = cluster(messages=True)
    c.byzantine("r0", ProposesTwice, types=["pre-prepare"])
    with c.hold("prepare"):  # the height is still open when the second proposal arrives
        c.submit("a")
        c.run_for("200ms")
        votes = [m.message for m in c.messages if m.type == "prepare" and m.view == 0]
        assert len({vote.digest for vote in votes}) == 1
    agree(c, "a", others(c, "r0"))
