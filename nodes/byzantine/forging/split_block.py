"""Forks the chain by showing two versions of one block to two sides of the committee.

The attack ``spend-twice`` uses this when a member of its coalition of Byzantine validators leads. A
validator that is slow to decide its version may fetch the other one from a faster peer, and then
there is no fork. So the members' COMMITs are held back until the honest validators of both sides
have sent theirs. Both sides then decide one message delay later.
"""

from collections.abc import Collection
from typing import Final

from consensus.effects import Effect, Send
from consensus.messages import Batch, Message, Proposal
from consensus.types import Digest, NodeId
from nodes.byzantine.attacker import Attacker

COPIES: Final = 3
"""How often each message is sent, since a single lost one could spoil the fork."""


class SplitBlock:
    """The ``victims`` get the batch ``rival``, and all other validators get ``proposal``."""

    def __init__(
        self, leader: Attacker, proposal: Proposal, rival: Batch, victims: Collection[NodeId]
    ) -> None:
        assert proposal.batch is not None
        own = leader.proposal_and_votes(proposal, proposal.batch)
        other = leader.proposal_and_votes(proposal, rival)
        self._messages: Final = {to: other if to in victims else own for to in leader.peers}
        self._commit: Final = leader.protocol.votes[-1]
        committee = leader.committee
        self._honest: Final = [id_ for id_ in committee.ids if id_ not in leader.options.members]
        self._needed: Final = committee.quorum - (committee.n - len(self._honest))
        """The honest votes that each side needs for a quorum."""
        self._committed: Final[dict[Digest, set[NodeId]]] = {
            proposal.digest: set(),
            rival.digest: set(),
        }
        # There is nothing to wait for if the honest validators are too few for two quorums.
        self._is_waiting = 0 < 2 * self._needed <= len(self._honest)

    def in_place_of(self, message: Message, to: NodeId) -> list[Message]:
        """The forged messages to send to ``to`` instead of the leader's honest ``message``."""
        messages = self._messages.get(to, [])
        if self._is_waiting:
            messages = [forged for forged in messages if not isinstance(forged, self._commit)]
        if isinstance(message, Proposal):
            return [forged for forged in messages for _ in range(COPIES)]
        return [vote for vote in messages if vote.TYPE == message.TYPE]

    def hear(self, message: Message) -> None:
        """Count a message if it is an honest validator's COMMIT for one of the versions."""
        if not isinstance(message, self._commit) or message.sender not in self._honest:
            return
        if message.digest in self._committed:
            self._committed[message.digest].add(message.sender)

    def release(self) -> list[Effect]:
        """Send the members' COMMITs, if both sides have just become ready for them."""
        if not self._is_waiting or min(map(len, self._committed.values())) < self._needed:
            return []
        self._is_waiting = False
        sends: list[Effect] = []
        for to, messages in self._messages.items():
            sends += [Send(to, vote) for vote in messages if isinstance(vote, self._commit)]
        return sends * COPIES
