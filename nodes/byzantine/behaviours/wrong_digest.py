"""Sends a batch that doesn't match its digest, or a digest that belongs to no batch.

This is a Byzantine behaviour. Its upper-case attributes describe the attack to searches and
reports.
"""

import msgspec

from consensus.encoding import digest_of
from consensus.messages import BatchReply, CertifiedBatch, Message, Proposal, Vote
from consensus.types import NodeId
from nodes.byzantine.base import Rewriter
from nodes.byzantine.behaviours.equivocate import another
from nodes.byzantine.sampling import Drawn, Sampling


class WrongDigest(Rewriter):
    """Sends one group of peers a different batch under the original digest, in proposals and fetch
    responses. Its votes for peers' proposals carry an invented digest.

    A PRE-PREPARE's signature covers only the digest, so this leaves no evidence. Validators compare
    the batch with the digest and drop the message (rule 3).
    """

    NAME = "wrong-digest"
    DEED = "swapped the contents of proposals"
    OPTIONS = ("groups",)
    SAMPLING = Sampling(Drawn.SOMETIMES)
    STOPPED_BY = (3,)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = (Proposal, BatchReply, CertifiedBatch)
    NO_ATTACK = "it swapped no batch"
    STEADY = True

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if isinstance(message, Proposal | BatchReply | CertifiedBatch):
            _, deceived = self.attacker.halves()
            return [_with_wrong_batch(message) if to in deceived else message]
        if isinstance(message, Vote) and message.sender == self.attacker.id:
            return [self._misnamed(message)]
        return [message]

    def _misnamed(self, vote: Vote) -> Message:
        if self.attacker.leader(vote.view) == self.attacker.id:
            return vote  # the vote is for its own proposal, whose digest all peers know
        wrong = digest_of("nobody's", vote.digest)
        return self.attacker.sign(vote, digest=wrong)


def _with_wrong_batch(message: Proposal | BatchReply | CertifiedBatch) -> Message:
    """Replace the message's batch, keeping its digest and signature."""
    batch = message.batch
    if batch is None or not batch.requests:
        return message
    return msgspec.structs.replace(message, batch=another(batch))
