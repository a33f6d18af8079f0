"""As the primary, proposes two different batches to two groups, and votes for both.

This is one of the behaviours that a Byzantine fault can give a validator. It rewrites the messages
that an honest replica sends. ``Behaviour`` documents the upper-case class attributes.
"""

from typing import Final

import msgspec

from consensus.effects import Effect
from consensus.messages import Batch, Message, NewView, Proposal, ViewChange, Vote
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, sent
from nodes.byzantine.sampling import Sampling

CERTIFICATE: Final = "certificate"
"""The value of ``options.changes`` that makes the attacker equivocate in a NEW-VIEW as well."""
BOTH: Final = ("order", "time")
"""The default differences between the two batches."""


def another(batch: Batch, changes: tuple[str, ...] = BOTH) -> Batch:
    """Return a batch that conflicts with ``batch``. Of the ``changes``, "order" reverses its
    requests, "time" adds a microsecond, and "request" drops the last request."""
    requests = batch.requests[:-1] if "request" in changes else batch.requests
    return msgspec.structs.replace(
        batch,
        time_us=batch.time_us + ("time" in changes),
        requests=requests[::-1] if "order" in changes else requests,
    )


class Equivocate(Rewriter):
    """Sends the honest proposal to one group and a conflicting one to the other; a validator in
    both groups gets both. ``options.changes`` selects the difference. With ``certificate``, the
    second group gets a NEW-VIEW in which the attacker's VIEW-CHANGE shows nothing prepared.

    The attacker at once votes for each group's version, so too small a quorum would decide both.
    """

    NAME = "equivocate"
    DEED = "sent conflicting proposals to different validators"
    OPTIONS = ("groups", "changes")
    SAMPLING = Sampling(weight=2, varies=("groups", "changes"), groups_overlap=True)
    STOPPED_BY = (1, 33)  # the numbered PBFT rules that defend against it
    AS_PRIMARY = True
    ATTACKS_WITH = (Proposal, NewView)
    CONFLICTS = True
    NO_ATTACK = "it led, but never proposed two batches"
    STEADY = True
    CHANGES = (*BOTH, "request", CERTIFICATE)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._conflicting: dict[tuple[View, Sequence], Digest] = {}
        """The digest that the second group was shown, for each slot."""
        self._view_changes: dict[Digest, ViewChange] = {}
        """The VIEW-CHANGEs for the latest view, by message digest."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        for message in sent(effects):
            self.hear(message)
        return super().outbound(now_us, effects)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        """Return the messages that ``to`` gets in place of ``message``."""
        first, second = self.attacker.halves()
        if isinstance(message, Proposal) and message.batch is not None:
            shown = self._propose(message, message.batch, to in second)
            if to in first and to in second:
                shown = [*self._propose(message, message.batch, False), *shown]
            return shown
        if isinstance(message, NewView) and to in second:
            return [*([message] if to in first else []), *self._forge_new_view(message)]
        if to in second and isinstance(message, Vote):
            conflicting = self._conflicting.get((message.view, message.sequence))
            if conflicting is not None:
                return [self.attacker.sign(message, digest=conflicting)]
        return [message]

    def _propose(self, honest: Proposal, batch: Batch, conflicting: bool) -> list[Message]:
        """The proposal and votes for one group: of the honest batch, or a ``conflicting`` one."""
        if honest.sender != self.attacker.id or not batch.requests:
            return [honest]
        shown = batch
        if conflicting:
            shown = another(batch, self.attacker.options.changes or BOTH)
            self._conflicting[honest.view, honest.sequence] = shown.digest
        proposal = self.attacker.sign(honest, digest=shown.digest, batch=shown)
        return [proposal, *self.attacker.votes_for(proposal)]

    def hear(self, message: Message) -> None:
        """Collect the VIEW-CHANGEs from which a conflicting NEW-VIEW can be built."""
        if isinstance(message, ViewChange) and CERTIFICATE in self.attacker.options.changes:
            if any(message.view > known.view for known in self._view_changes.values()):
                self._view_changes.clear()
            self._view_changes[message.digest_bytes] = message

    def _forge_new_view(self, honest: NewView) -> list[Message]:
        """Build a NEW-VIEW that conflicts with ``honest``, by hiding the prepared certificates in
        the attacker's own VIEW-CHANGE. Return it with that VIEW-CHANGE and the attacker's votes."""
        attacker = self.attacker
        changes = [self._view_changes.get(digest) for _, digest in honest.view_changes]
        own = next((change for change in changes if change and change.sender == attacker.id), None)
        if honest.sender != attacker.id or own is None or not own.prepared or None in changes:
            return [honest]
        stripped = attacker.sign(own, prepared=())
        shown = [stripped if change is own else change for change in changes if change is not None]
        other = attacker.opened(honest.view, shown)
        votes = [vote for proposal in other.pre_prepares for vote in attacker.votes_for(proposal)]
        return [other, stripped, *votes]
