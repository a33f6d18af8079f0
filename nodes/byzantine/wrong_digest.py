"""Names wrong digests: another batch under a digest, or a digest without a batch."""

from __future__ import annotations

import msgspec

from consensus.encoding import digest_of
from consensus.messages import (
    BatchReply,
    CertifiedBatch,
    Message,
    Proposal,
    Vote,
)
from consensus.types import NodeId
from nodes.byzantine.base import Rewriter
from nodes.byzantine.equivocate import another


class WrongDigest(Rewriter):
    """Sends its second group another batch than its first, under the same digest: in proposals, and
    in batches that others ask for. Its votes for others' proposals name a digest that nobody
    proposed.

    The signature of a PRE-PREPARE covers the digest and not the batch, so it never signs two
    things, and nothing is proven against it. A validator that compares the digest (rule 3) drops
    the message.
    """

    STOPPED_BY = (3,)
    IDLE = "it had nothing to propose and nothing to vote for"

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if isinstance(message, Proposal | BatchReply | CertifiedBatch):
            _, deceived = self.attacker.halves()
            return [_swapped(message) if to in deceived else message]
        if isinstance(message, Vote) and message.sender == self.attacker.id:
            return [self._misnamed(message)]
        return [message]

    def _misnamed(self, vote: Vote) -> Message:
        if self.attacker.leader(vote.view) == self.attacker.id:
            return vote  # for its own proposal, of which both groups know the digest
        wrong = digest_of("nobody's", vote.digest)
        return self.attacker.sign(vote, digest=wrong)


def _swapped(message: Proposal | BatchReply | CertifiedBatch) -> Message:
    """The same statement beside another batch; no signature of a PRE-PREPARE covers that."""
    batch = message.batch
    if batch is None or not batch.requests:
        return message
    return msgspec.structs.replace(message, batch=another(batch))
