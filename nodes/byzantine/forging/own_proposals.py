"""Base class for Byzantine primaries that replace the batches they propose.

The attack wraps an honest node. It rewrites the node's outgoing messages (``rewrite``), and can add
to its incoming events (``inbound``). Subclasses decide how the batch is altered (``proposed``).
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from consensus.events import Event, Receive
from consensus.messages import (
    Batch,
    Certificate,
    CertifiedBatch,
    Message,
    Proposal,
    Request,
    Vote,
    signed,
)
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded

MAX_REMEMBERED: Final = 256
"""Maximum number of slots whose substitute batch is remembered."""

_Slot = tuple[int, View, Sequence]
"""Identifies a slot: (epoch, view, sequence)."""


class _Substitute:
    """The batch that was proposed at one slot in place of the honest one."""

    def __init__(self, proposal: Proposal, votes: list[Message]) -> None:
        self.messages: Final[list[Message]] = [proposal, *votes]
        self.proposal: Final = proposal
        self.votes: Final[dict[NodeId, Message]] = {votes[-1].sender: votes[-1]}
        """The final-phase votes for the substitute batch, by sender."""
        self.shown = False
        """Whether the wrapped node has received the decision."""


class OwnProposals(Rewriter):
    """Base class of Byzantine leaders that propose an altered batch in place of the honest one.

    All peers get one version, so there is no equivocation. The wrapped node, which proposed the
    original, receives each decision as a certified batch so that it keeps up.
    """

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._substitutes: Final[dict[_Slot, _Substitute]] = {}

    def proposed(self, batch: Batch) -> Batch:
        """Return the batch to propose in place of the non-empty ``batch``."""
        raise NotImplementedError

    def impersonate(self, request: Request, operation: bytes) -> Request:
        """Forge ``request`` with another operation, signed with the attacker's key. Consensus
        checks the signature only against the key in the request, so only the ledger can notice the
        fraud."""
        signer = self.attacker.signer
        forged = replace(request, operation=operation, public_key=signer.public_key, signature=b"")
        return signed(forged, signer)

    def inbound(self, event: Event) -> Iterable[Event]:
        """Pass the event on. Once a quorum has voted for a substitute batch, also hand the wrapped
        node that decision, which it can't reach itself because it proposed another batch."""
        yield event
        deciding = self.attacker.protocol.votes[-1]
        if not isinstance(event, Receive) or not isinstance(event.message, deciding):
            return
        vote = event.message
        substitute = self._substitutes.get((vote.epoch, vote.view, vote.sequence))
        if substitute is None or substitute.shown or vote.digest != substitute.proposal.digest:
            return
        committee = self.attacker.committee
        substitute.votes[vote.sender] = vote
        votes = tuple(substitute.votes[id_] for id_ in committee.ids if id_ in substitute.votes)
        if len(votes) >= committee.quorum:
            substitute.shown = True
            certificate = self.attacker.protocol.certificate
            shown = _decided(certificate, substitute.proposal, votes[: committee.quorum], vote)
            yield Receive(event.now_us, shown)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        """Replace the node's proposal by the substitute and its votes. Drop its honest votes."""
        if message.sender != self.attacker.id:
            return [message]
        if isinstance(message, Proposal) and message.batch is not None:
            substitute = self._substitute(message, message.batch)
            return [message] if substitute is None else substitute.messages
        if isinstance(message, Vote):
            replaced = (message.epoch, message.view, message.sequence) in self._substitutes
            return [] if replaced else [message]
        return [message]

    def _substitute(self, honest: Proposal, batch: Batch) -> _Substitute | None:
        slot = (honest.epoch, honest.view, honest.sequence)
        known = self._substitutes.get(slot)
        if known is not None or not batch.requests:
            return known
        other = self.proposed(batch)
        if other.digest == batch.digest:
            return None
        attacker = self.attacker
        proposal = attacker.sign(honest, digest=other.digest, batch=other)
        votes = attacker.votes_for(proposal)
        if attacker.protocol.proposal_votes and len(votes) > 1:
            votes = votes[1:]  # in PBFT, the primary's proposal counts as its PREPARE
        put_bounded(self._substitutes, slot, _Substitute(proposal, votes), MAX_REMEMBERED)
        return self._substitutes[slot]


def _decided(
    kind: type[Certificate], proposal: Proposal, votes: tuple[Message, ...], last: Vote
) -> CertifiedBatch:
    """Build an unsigned ``CertifiedBatch`` for ``proposal``, in the last voter's name."""
    assert proposal.batch is not None
    where = (last.epoch, last.view, last.sequence, proposal.digest)
    certificate = kind(*where, votes)  # type: ignore[call-arg]
    head = (last.chain, last.epoch, last.sender)
    return CertifiedBatch(*head, last.sequence, proposal.batch, certificate)
