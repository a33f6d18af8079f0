"""Lies about what it prepared, and asks for views that nobody needs."""

from __future__ import annotations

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
from nodes.byzantine.base import Attacker, Rewriter, remember, sent

AHEAD = 10
"""How far beyond the truth a made-up stable checkpoint lies."""
SLOTS = 6
"""Slots above the stable checkpoint for which it makes certificates up."""
KEPT = 64
"""Views whose lie it remembers."""


class BogusViewChange(Rewriter):
    """Turns each of its VIEW-CHANGEs into a lie. With probability ``chance``, along with a vote or
    a STATUS, it sends a VIEW-CHANGE that nobody needs, so that its message is there when a new
    primary counts.

    The lies: an empty P; a stable checkpoint that nobody else signed, or with the proof of an
    earlier one; certificates for the null batch in the view just left, in place of what others may
    have executed, with only its own signature; such certificates in which its own vote stands for
    all voters. All peers get the same lie, but one in four gets another.
    """

    NEEDS = (ViewChange,)
    STOPPED_BY = (13, 19)
    IDLE = "it had no view to leave, and chance called for none"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._told: dict[View, ViewChange] = {}

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        done = super().outbound(now_us, effects)
        for message in sent(effects):
            if not isinstance(message, Status | Prepare | Commit):
                continue
            if attacker.draws.chance(attacker.options.chance_ppm):
                ahead = 1 if attacker.draws.chance(750_000) else 2 + attacker.draws.below(2)
                head = (attacker.chain, message.epoch, attacker.id)
                # Valid as it stands: who knows no stable checkpoint has none to prove.
                unasked = ViewChange(*head, message.view + ahead, 0, (), ())
                done.append(Broadcast(attacker.peers, self._unasked(unasked)))
        return done

    def _unasked(self, message: ViewChange) -> ViewChange:
        """A call for a view: a valid one, or a lie."""
        if message.view not in self._told and self.attacker.draws.chance(500_000):
            self._told[message.view] = self.attacker.sign(message)
        return self._lie_for(message)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if not isinstance(message, ViewChange) or message.sender != self.attacker.id:
            return [message]
        lie = self._lie_for(message)
        return [self._invent(message) if self.attacker.draws.chance(250_000) else lie]

    def _lie_for(self, message: ViewChange) -> ViewChange:
        """The lie about its view that it sticks to."""
        if message.view not in self._told:
            remember(self._told, message.view, self._invent(message), KEPT)
        return self._told[message.view]

    def _invent(self, message: ViewChange) -> ViewChange:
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
        """The true ones of another checkpoint, or as many as it takes, all its own."""
        attacker = self.attacker
        if message.checkpoints and attacker.draws.chance(500_000):
            return message.checkpoints
        digest = digest_of("invented", stable)
        vote = attacker.sign(Checkpoint(attacker.chain, message.epoch, attacker.id, stable, digest))
        return (vote,) * attacker.committee.quorum

    def _certificate(
        self, message: ViewChange, sequence: Sequence, *, alone: bool
    ) -> PreparedCertificate:
        """Says that the null batch was prepared in the view just left: with votes in others'
        names that it signed itself, or (``alone``) with its own repeated."""
        attacker, committee = self.attacker, self.attacker.committee
        view = message.view - 1
        head = (attacker.chain, message.epoch)
        primary = committee.primary(view)
        proposal = attacker.sign(PrePrepare(*head, primary, view, sequence, NULL_DIGEST))
        backups = [id_ for id_ in committee.ids if id_ != primary]
        voters = [attacker.id] * len(backups) if alone else backups
        votes = [attacker.sign(Prepare(*head, id_, view, sequence, NULL_DIGEST)) for id_ in voters]
        return PreparedCertificate(proposal, tuple(votes[: committee.quorum - 1]))
