"""Votes both for the proposed batch and for another one."""

from consensus.encoding import digest_of
from consensus.messages import Checkpoint, Message, Statement, Vote
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded

MAX_REMEMBERED = 256
"""Maximum number of slots whose observed digests are remembered."""


class ConflictingVotes(Rewriter):
    """Sends every vote and CHECKPOINT twice, with two digests, in random order.

    If possible, the second digest is one that a peer used for that slot, as only such a vote can
    contribute to a quorum.
    """

    NAME = "conflicting-votes"
    DEED = "signed conflicting votes"
    STOPPED_BY = (4, 5, 33)  # the numbered PBFT rules that defend against it
    STEADY = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._heard: dict[tuple[View, Sequence], list[Digest]] = {}

    def hear(self, message: Message) -> None:
        if isinstance(message, Statement):
            slot = (message.view, message.sequence)
            if slot not in self._heard:
                put_bounded(self._heard, slot, [], MAX_REMEMBERED)
            known = self._heard[slot]
            if message.digest not in known and len(known) < 4:
                known.append(message.digest)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if not isinstance(message, Vote | Checkpoint):
            return [message]
        conflicting = self.attacker.sign(message, digest=self._other_digest(message))
        pair: list[Message] = [message, conflicting]
        return pair if self.attacker.draws.chance(500_000) else pair[::-1]

    def _other_digest(self, message: Vote | Checkpoint) -> Digest:
        if not isinstance(message, Checkpoint):
            for digest in self._heard.get((message.view, message.sequence), ()):
                if digest != message.digest:
                    return digest
        return digest_of("lie", message.digest)
