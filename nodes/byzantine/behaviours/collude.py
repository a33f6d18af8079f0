"""Members of a coalition share their keys, and the one that leads signs for all of them.

In this Byzantine behaviour, several validators (the *coalition*) try together to fork the chain.
The class constants are explained in ``Behaviour``, and the rules in consensus/pbft/README.md.
"""

from typing import Final

from consensus.messages import Batch, Message, Proposal, Statement, Vote
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded
from nodes.byzantine.behaviours.equivocate import another
from nodes.byzantine.sampling import Drawn, Sampling

MAX_REMEMBERED: Final = 256
"""Maximum number of slots whose conflicting messages are remembered."""


class Collude(Rewriter):
    """While a member leads, it sends two batches to two groups of the others (a validator in both
    gets both), and sends each group the votes of all members for its batch. The
    other members stay silent in that view. While no member leads, all behave honestly.

    With at most f members no group has a quorum. If the coalition is as large as the overlap of two
    quorums, both batches are decided, and rule 34 convicts the members.
    """

    NAME = "collude"
    DEED = "colluded to sign conflicting proposals and votes"
    OPTIONS = ("groups",)
    SAMPLING = Sampling(Drawn.IN_COALITION)
    SHARES_KEYS = True
    VOTES_FOR_ALL = True
    NEEDS_PARTNER = True
    STOPPED_BY = (1, 34)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = (Statement,)
    CONFLICTS = True
    NO_ATTACK = "its key never signed two batches"
    STEADY = True

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._variants: Final[dict[tuple[int, View, Sequence], tuple[list[Message], ...]]] = {}
        """(epoch, view, sequence) -> the proposal and votes for each of the two groups."""

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if message.sender != self.attacker.id or not self._is_led_by_member(message):
            return [message]
        if isinstance(message, Vote) or to in self.attacker.options.members:
            return []  # the leader votes for all
        if isinstance(message, Proposal) and message.batch is not None:
            variants = self._variants_for(message, message.batch)
            # A peer in neither group gets the first batch.
            group_indexes = [
                place for place, group in enumerate(self._groups()) if to in group
            ] or [0]
            return [forged for place in group_indexes for forged in variants[place]]
        return [message]

    def _is_led_by_member(self, message: Message) -> bool:
        """Whether ``message`` is a proposal or vote in a view that a coalition member leads."""
        if not isinstance(message, Statement):
            return False
        return self.attacker.leader(message.view) in self.attacker.options.members

    def _groups(self) -> tuple[tuple[NodeId, ...], tuple[NodeId, ...]]:
        """The two groups that get different batches: as configured, or the honest peers halved."""
        if self.attacker.options.groups:
            return self.attacker.halves()
        members = self.attacker.options.members
        others = tuple(id_ for id_ in self.attacker.committee.ids if id_ not in members)
        return others[: len(others) // 2], others[len(others) // 2 :]

    def _variants_for(self, honest: Proposal, batch: Batch) -> tuple[list[Message], ...]:
        """Two conflicting proposals for a slot, each with the coalition's votes: one per group."""
        slot = (honest.epoch, honest.view, honest.sequence)
        if slot not in self._variants:
            batches = (batch, another(batch) if batch.requests else batch)
            variants = tuple(
                self.attacker.proposal_and_votes(honest, variant) for variant in batches
            )
            put_bounded(self._variants, slot, variants, MAX_REMEMBERED)
        return self._variants[slot]
