"""Signs CHECKPOINTs for states that never existed, and for heights not yet reached.

This Byzantine behaviour tests that honest validators neither take such a checkpoint as stable nor
try to fetch its state.
"""

from typing import Final

from consensus.checkpoint_state import CheckpointState
from consensus.effects import Broadcast, Effect
from consensus.encoding import digest_of
from consensus.messages import CertifiedState, Checkpoint, Message, StateProof, Status
from consensus.types import NodeId, Sequence
from nodes.byzantine.base import Rewriter, sent

LEAPS: Final = (1, 2, 3, 10, 1000)
"""Possible distances, in checkpoints, of a forged checkpoint from the real progress."""


class BogusCheckpoint(Rewriter):
    """Replaces the digest in each of the node's CHECKPOINTs with a false one.

    With a quarter of the probability ``chance``, a STATUS or COMMIT is also followed by a
    checkpoint far in the future, with or without a forged proof.
    """

    NAME = "bogus-checkpoint"
    DEED = "signed false summaries of the ledger"  # how the report describes the attack
    OPTIONS = ("groups", "chance")
    STOPPED_BY = (10, 22)  # the numbered PBFT rules that defend against it

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        done = super().outbound(now_us, effects)
        occasions = (Status, attacker.protocol.votes[-1])
        for message in sent(effects):
            if isinstance(message, Checkpoint):
                self._interval = self._interval or message.sequence
            if not isinstance(message, occasions) or not self._interval:
                continue
            if attacker.draws.chance(attacker.options.chance_ppm // 4):
                done.append(Broadcast(attacker.peers, self._ahead(message)))
        return done

    _interval: Sequence = 0
    """The checkpoint interval, inferred from the node's first CHECKPOINT."""

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        attacker = self.attacker
        if not isinstance(message, Checkpoint) or message.sender != attacker.id:
            return [message]
        first, _ = attacker.halves()
        # If the scenario names groups of peers, the salt gives each group a different digest.
        salt = b"" if attacker.options.groups == () else bytes([to in first])
        return [self._vote(message.epoch, message.sequence, salt)]

    def _vote(self, epoch: int, sequence: Sequence, salt: bytes) -> Checkpoint:
        attacker = self.attacker
        digest = self._state(epoch, sequence, salt).digest
        return attacker.sign(Checkpoint(attacker.chain, epoch, attacker.id, sequence, digest))

    def _state(self, epoch: int, sequence: Sequence, salt: bytes) -> CheckpointState:
        invented = digest_of("invented-state", sequence, salt)
        members = self.attacker.committee.members
        return CheckpointState(sequence, invented, invented, epoch, members)

    def _ahead(self, message: Message) -> Message:
        """Forge a CHECKPOINT or STATE-PROOF for a future sequence."""
        attacker = self.attacker
        leap = attacker.draws.pick(LEAPS)
        _, current = message.slot()
        sequence = (current // self._interval + leap) * self._interval
        if attacker.draws.chance(500_000):
            return self._vote(message.epoch, sequence, b"")
        state = self._state(message.epoch, sequence, b"")
        head = (attacker.chain, message.epoch)
        # The proof names a quorum, but the attacker's key makes all its signatures.
        proof = tuple(
            attacker.sign(Checkpoint(*head, id_, sequence, state.digest))
            for id_ in attacker.committee.ids[: attacker.committee.quorum]
        )
        states = (CertifiedState(state, proof),)
        return attacker.sign(StateProof(*head, attacker.id, states))
