"""Votes for whatever each peer votes for; an equivocating primary needs such accomplices."""

from consensus.effects import Effect, Send
from consensus.messages import Message, Statement, Vote
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded
from nodes.byzantine.sampling import Drawn, Sampling

MAX_REMEMBERED = 4_096
"""Maximum number of answered proposals and votes that are remembered."""


class Accomplice(Rewriter):
    """Answers each proposal and vote with its own votes for that digest, once, and sends them only
    to the sender of that message.

    Alone, or with f - 1 others, it can only speed up decisions that come anyway. With more
    accomplices each side of an equivocation gets a quorum (rule 34).
    """

    NAME = "accomplice"
    DEED = "voted for both sides of a conflict"
    SAMPLING = Sampling(Drawn.NEVER)  # it matters only beyond f Byzantine validators
    STOPPED_BY = (1, 34)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = (Vote,)
    CONFLICTS = True
    NO_ATTACK = "it never voted for two batches"
    STEADY = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._given: dict[tuple[NodeId, View, Sequence, Digest], None] = {}
        """The (peer, view, sequence, digest) that were answered with votes, oldest first."""
        self._due: list[tuple[NodeId, Message]] = []
        """The votes to send next, each with its receiver."""

    def hear(self, message: Message) -> None:
        if not isinstance(message, Statement):
            return
        key = (message.sender, message.view, message.sequence, message.digest)
        if key in self._given:
            return
        put_bounded(self._given, key, None, MAX_REMEMBERED)
        votes = self.attacker.votes_for(message)
        self._due.extend((message.sender, vote) for vote in votes)

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        due, self._due = self._due, []
        rewritten = super().outbound(now_us, effects)
        return [*rewritten, *(Send(to, vote) for to, vote in due)]

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        # Drop the honest node's own votes; ``hear`` has made others to replace them.
        is_own_vote = isinstance(message, Vote) and message.sender == self.attacker.id
        return [] if is_own_vote else [message]
