"""Falsifies the content of its VIEW-CHANGEs, and requests spurious view changes.

This is a behaviour of a Byzantine PBFT validator. An honest replica runs inside the attacker, and
the class rewrites what that replica sends. It tests whether honest validators verify the proofs in
a VIEW-CHANGE, and whether one validator can force a view change. Chances are in parts per million.
"""

from consensus.effects import Broadcast, Effect
from consensus.encoding import digest_of
from consensus.messages import (
    NULL_DIGEST,
    Checkpoint,
    Commit,
    Message,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    Status,
    ViewChange,
)
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded, sent
from nodes.byzantine.sampling import SELDOM_TO_ALWAYS, Sampling

AHEAD = 10
"""Distance of a forged stable checkpoint from the real one, in slots."""
SLOTS = 6
"""Number of slots above the stable checkpoint that get forged certificates."""
MAX_REMEMBERED = 64
"""Maximum number of views whose forgery is remembered."""


class BogusViewChange(Rewriter):
    """Falsifies each of its VIEW-CHANGEs. With probability ``chance`` it also sends a spurious one
    along with a vote or STATUS, so that the next primary has it early.

    A forgery omits all prepared certificates, claims a stable checkpoint without a valid proof, or
    contains invented certificates for the null batch. Peers usually get the same forgery for a
    view, but one message in four is forged separately.
    """

    NEEDS = (ViewChange,)
    NAME = "bogus-view-change"
    DEED = "sent false calls for a new leader"
    OPTIONS = ("chance",)
    SAMPLING = Sampling(chances_ppm=SELDOM_TO_ALWAYS)
    STOPPED_BY = (13, 19)  # the numbered PBFT rules that defend against it

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._forged: dict[View, ViewChange] = {}

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        outgoing = super().outbound(now_us, effects)
        for message in sent(effects):
            if not isinstance(message, Status | Prepare | Commit):
                continue
            if attacker.draws.chance(attacker.options.chance_ppm):
                # Mostly call for the next view, and otherwise for one 2 or 3 views ahead.
                ahead = 1 if attacker.draws.chance(750_000) else 2 + attacker.draws.below(2)
                head = (attacker.chain, message.epoch, attacker.id)
                # This is valid, because stable checkpoint 0 needs no proof.
                spurious = ViewChange(*head, message.view + ahead, 0, (), ())
                outgoing.append(Broadcast(attacker.peers, self._unasked(spurious)))
        return outgoing

    def _unasked(self, message: ViewChange) -> ViewChange:
        """Return the signed message to send for a spurious VIEW-CHANGE. For half of the views it is
        the valid ``message``, which is then remembered in place of a forgery."""
        if message.view not in self._forged and self.attacker.draws.chance(500_000):
            put_bounded(self._forged, message.view, self.attacker.sign(message), MAX_REMEMBERED)
        return self._forgery_for(message)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if not isinstance(message, ViewChange) or message.sender != self.attacker.id:
            return [message]
        forgery = self._forgery_for(message)
        return [self._invent(message) if self.attacker.draws.chance(250_000) else forgery]

    def _forgery_for(self, message: ViewChange) -> ViewChange:
        """The forged VIEW-CHANGE for the message's view, created on first use."""
        if message.view not in self._forged:
            put_bounded(self._forged, message.view, self._invent(message), MAX_REMEMBERED)
        return self._forged[message.view]

    def _invent(self, message: ViewChange) -> ViewChange:
        """Falsify ``message`` in one of four ways: (0) omit its certificates, (1) claim a later
        stable checkpoint, or invent certificates from (2) the attacker's own vote or (3) votes in
        other members' names."""
        kind = self.attacker.draws.below(4)
        if kind == 0:
            return self.attacker.sign(message, prepared=())
        if kind == 1:
            stable = message.stable + AHEAD
            proof = self._proof(message, stable)
            return self.attacker.sign(message, stable=stable, checkpoints=proof, prepared=())
        first = message.stable + 1
        invented = tuple(
            self._certificate(message, sequence, alone=kind == 2)
            for sequence in range(first, first + SLOTS)
        )
        return self.attacker.sign(message, prepared=invented)

    def _proof(self, message: ViewChange, stable: Sequence) -> tuple[Checkpoint, ...]:
        """Return an invalid proof for the checkpoint ``stable``: either the genuine proof of an
        earlier checkpoint, or the attacker's own vote repeated until it looks like a quorum."""
        attacker = self.attacker
        if message.checkpoints and attacker.draws.chance(500_000):
            return message.checkpoints
        digest = digest_of("invented", stable)
        vote = attacker.sign(Checkpoint(attacker.chain, message.epoch, attacker.id, stable, digest))
        return (vote,) * attacker.committee.quorum

    def _certificate(
        self, message: ViewChange, sequence: Sequence, *, alone: bool
    ) -> PreparedCertificate:
        """Forge a prepared certificate for the null batch in the previous view, with votes in other
        members' names or, if ``alone``, the attacker's own vote repeated."""
        attacker, committee = self.attacker, self.attacker.committee
        view = message.view - 1
        head = (attacker.chain, message.epoch)
        primary = attacker.leader(view)
        proposal = attacker.sign(PrePrepare(*head, primary, view, sequence, NULL_DIGEST))
        backups = [id_ for id_ in committee.ids if id_ != primary]
        voters = [attacker.id] * len(backups) if alone else backups
        votes = [attacker.sign(Prepare(*head, id_, view, sequence, NULL_DIGEST)) for id_ in voters]
        return PreparedCertificate(proposal, tuple(votes[: committee.quorum - 1]))
