"""As the primary, proposes two different batches to two groups, and votes for both."""

from __future__ import annotations

from typing import Final

import msgspec

from consensus.effects import Effect
from consensus.messages import Batch, Message, NewView, Proposal, ViewChange, Vote
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.base import Attacker, Rewriter, sent

CERTIFICATE: Final = "certificate"
BOTH: Final = ("order", "time")
"""What differs unless the scenario says otherwise."""


def another(batch: Batch, changes: tuple[str, ...] = BOTH) -> Batch:
    """A batch that differs in ``changes`` alone: the requests in the other order, a microsecond
    later, without the last request."""
    requests = batch.requests[:-1] if "request" in changes else batch.requests
    return msgspec.structs.replace(
        batch,
        time_us=batch.time_us + ("time" in changes),
        requests=requests[::-1] if "order" in changes else requests,
    )


class Equivocate(Rewriter):
    """Its first group gets the honest proposal and its second group another one; a validator in
    both gets both. ``options.changes`` says what differs. If that is the certificate, batches are
    the same for all, and a new view begins with other VIEW-CHANGEs for the second group: its own
    one there shows nothing prepared.

    It votes at once for what each group was shown. A protocol with too small a quorum would count
    these votes for both.
    """

    STOPPED_BY = (1, 33)
    AS_PRIMARY = True
    IDLE = "it led, and proposed no transactions"
    CHANGES = (*BOTH, "request", CERTIFICATE)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._lies: dict[tuple[View, Sequence], Digest] = {}
        self._wishes: dict[Digest, ViewChange] = {}
        """The VIEW-CHANGEs for the latest view, by the name that a NEW-VIEW gives them."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        for message in sent(effects):
            self.hear(message)
        return super().outbound(now_us, effects)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        first, second = self.attacker.halves()
        if isinstance(message, Proposal) and message.batch is not None:
            shown = self._propose(message, message.batch, to in second)
            if to in first and to in second:
                shown = [*self._propose(message, message.batch, False), *shown]
            return shown
        if isinstance(message, NewView) and to in second:
            return [*([message] if to in first else []), *self._open(message)]
        if to in second and isinstance(message, Vote):
            lie = self._lies.get((message.view, message.sequence))
            if lie is not None:
                return [self.attacker.sign(message, digest=lie)]
        return [message]

    def _propose(self, honest: Proposal, batch: Batch, lie: bool) -> list[Message]:
        if honest.sender != self.attacker.id or not batch.requests:
            return [honest]
        shown = batch
        if lie:
            shown = another(batch, self.attacker.options.changes or BOTH)
            self._lies[honest.view, honest.sequence] = shown.digest
        proposal = self.attacker.sign(honest, digest=shown.digest, batch=shown)
        return [proposal, *self.attacker.votes_for(proposal)]

    def hear(self, message: Message) -> None:
        if isinstance(message, ViewChange) and CERTIFICATE in self.attacker.options.changes:
            if any(message.view > known.view for known in self._wishes.values()):
                self._wishes.clear()
            self._wishes[message.digest_bytes] = message

    def _open(self, honest: NewView) -> list[Message]:
        """Another start of the same view, with the VIEW-CHANGE that it names."""
        me = self.attacker
        wishes = [self._wishes.get(digest) for _, digest in honest.view_changes]
        own = next((wish for wish in wishes if wish and wish.sender == me.id), None)
        if honest.sender != me.id or own is None or not own.prepared or None in wishes:
            return [honest]
        modest = me.sign(own, prepared=())
        shown = [modest if wish is own else wish for wish in wishes if wish is not None]
        other = me.opened(honest.view, shown)
        votes = [vote for proposal in other.pre_prepares for vote in me.votes_for(proposal)]
        return [other, modest, *votes]
