"""The common part of primaries that order something else than their honest part proposed."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from consensus.events import Event, Receive
from consensus.messages import (
    Batch,
    Certificate,
    CertifiedBatch,
    Message,
    Proposal,
    Vote,
)
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.base import Attacker, Rewriter, remember

KEPT: Final = 256
"""Slots whose lie it remembers."""

_Slot = tuple[int, View, Sequence]
"""Epoch, view, sequence."""


class _Lie:
    """The batch that was proposed at one slot in place of the honest one."""

    def __init__(self, proposal: Proposal, votes: list[Message]) -> None:
        self.messages: Final[list[Message]] = [proposal, *votes]
        self.proposal: Final = proposal
        self.votes: Final[dict[NodeId, Message]] = {votes[-1].sender: votes[-1]}
        """Those that decide."""
        self.shown = False
        """Whether the honest part knows that it was decided."""


class OwnProposals(Rewriter):
    """Every proposal of its own carries the batch that ``proposed`` makes of the honest one.

    All peers get the same, so it contradicts itself nowhere. Its honest part proposed something
    else and would fall behind, so it receives what the others decide as certified batches.
    """

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._lies: Final[dict[_Slot, _Lie]] = {}

    def proposed(self, batch: Batch) -> Batch:
        """What is proposed instead of ``batch``, which holds requests."""
        raise NotImplementedError

    def inbound(self, event: Event) -> Iterable[Event]:
        yield event
        deciding = self.attacker.protocol.votes[-1]
        if not isinstance(event, Receive) or not isinstance(event.message, deciding):
            return
        vote = event.message
        lie = self._lies.get((vote.epoch, vote.view, vote.sequence))
        if lie is None or lie.shown or vote.digest != lie.proposal.digest:
            return
        committee = self.attacker.committee
        lie.votes[vote.sender] = vote
        votes = tuple(lie.votes[id_] for id_ in committee.ids if id_ in lie.votes)
        if len(votes) >= committee.quorum:
            lie.shown = True
            certificate = self.attacker.protocol.certificate
            shown = _decided(certificate, lie.proposal, votes[: committee.quorum], vote)
            yield Receive(event.now_us, shown)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if message.sender != self.attacker.id:
            return [message]
        if isinstance(message, Proposal) and message.batch is not None:
            lie = self._lie(message, message.batch)
            return [message] if lie is None else lie.messages
        if isinstance(message, Vote):
            lied = (message.epoch, message.view, message.sequence) in self._lies
            return [] if lied else [message]
        return [message]

    def _lie(self, honest: Proposal, batch: Batch) -> _Lie | None:
        slot = (honest.epoch, honest.view, honest.sequence)
        known = self._lies.get(slot)
        if known is not None or not batch.requests:
            return known
        other = self.proposed(batch)
        if other.digest == batch.digest:
            return None
        me = self.attacker
        proposal = me.sign(honest, digest=other.digest, batch=other)
        votes = me.votes_for(proposal)
        if me.protocol.proposal_votes and len(votes) > 1:
            votes = votes[1:]  # the proposal stands for the first
        remember(self._lies, slot, _Lie(proposal, votes), KEPT)
        return self._lies[slot]


def _decided(
    kind: type[Certificate], proposal: Proposal, votes: tuple[Message, ...], last: Vote
) -> CertifiedBatch:
    """As one of the voters would send it: its certificate is all that counts."""
    assert proposal.batch is not None
    where = (last.epoch, last.view, last.sequence, proposal.digest)
    certificate = kind(*where, votes)  # type: ignore[call-arg]
    head = (last.chain, last.epoch, last.sender)
    return CertifiedBatch(*head, last.sequence, proposal.batch, certificate)
