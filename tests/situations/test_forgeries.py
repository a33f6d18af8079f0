"""A Byzantine validator offers proofs and proposals that honest ones must refuse."""

import pytest
from msgspec.structs import replace

from chainsim import Attack
from consensus.messages import Batch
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


class IgnoresPrepared(Attack):
    """Begins its view with another block than the one that its VIEW-CHANGEs show as prepared."""

    def on_send(self, to, message):
        if message.TYPE == "new-view":
            null = Batch(0, ()).digest
            nulls = tuple(self.sign(it, digest=null) for it in message.pre_prepares)
            message = self.sign(message, pre_prepares=nulls)
        elif message.TYPE == "proposal" and message.view > 0:
            batch = replace(message.batch, proposer=self.id)
            message = self.sign(message, batch=batch, digest=batch.digest, prepares=())
        self.send(to, message)


class FalsifiesBatches(Attack):
    """Empties the prepared batches that it passes on in a view change."""

    def on_send(self, to, message):
        if message.TYPE in ("batch", "round-change") and message.batch is not None:
            message = self.sign(message, batch=replace(message.batch, requests=()))
        self.send(to, message)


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


def test_backups_refuse_a_new_view_that_contradicts_its_view_changes(cluster):
    """PBFT's rule 15, and QBFT's rule 9."""
    c = cluster(messages=True)
    c.byzantine("r1", IgnoresPrepared)
    c.drop("commit", view=0, sequence=1)
    c.submit("a")
    c.run_until("prepared", count=4)
    c.change_view()
    agree(c, "a", others(c, "r1"))
    votes = [m for m in c.messages if m.type == "prepare" and m.from_ != "r1"]
    assert {vote.view for vote in votes} == {0, 2}
    assert len({vote.message.digest for vote in votes}) == 1


def test_a_new_leader_refuses_a_falsified_batch_and_waits_for_the_true_one(cluster):
    """PBFT's rule 15, and QBFT's rule 8."""
    c = cluster()
    c.byzantine("r0", FalsifiesBatches)
    c.drop("pre-prepare", to="r1", view=0, sequence=1)
    c.drop("commit", view=0, sequence=1)
    c.submit("a")
    c.run_until("prepared", count=3)
    c.delay(from_=["r2", "r3"], to="r1", by="30ms")  # the false batch arrives first
    c.change_view()
    agree(c, "a", others(c, "r0"))
    assert c.chain("r1")[0].certificate.view == 1
