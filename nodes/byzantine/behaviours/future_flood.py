"""Floods its peers with votes for later views, sequences and epochs."""

from typing import Final

from consensus.effects import Broadcast, Effect
from consensus.messages import NULL_BATCH, Message, Statement
from consensus.types import Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour, sent
from nodes.byzantine.sampling import Drawn, Sampling

EVERY: Final = 16
"""Number of events that the node handles between bursts."""
BURST: Final = 12
"""Number of slots (a view and a sequence) in a burst. Each gets a proposal and all votes."""
BURSTS: Final = 18
"""Total number of bursts; bounds the cost of the simulation."""
FIRST_SLOTS: Final = 4
"""Votes for later views use only the next few sequences, so that they are in the peers' windows."""


class FutureFlood(Behaviour):
    """Sends bursts of its own proposals and votes to all, further and further ahead:
    in turn for later views (twice), for the next epoch, and for later sequences.

    All signatures are valid, and no peer can know yet that the messages are useless. A validator
    that keeps early messages without a limit runs out of memory (rule 32).
    """

    NAME = "future-flood"
    DEED = "flooded the others with messages for future decisions"
    OPTIONS = ("receivers",)
    SAMPLING = Sampling(Drawn.RARELY)
    STOPPED_BY = (32,)  # the numbered PBFT rules that defend against it

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._here: Statement | None = None
        """The attacker's latest proposal or vote."""
        self._events = 0
        self._bursts = 0
        self._views = 0
        """The number of later views flooded so far."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        """Pass on the honest node's effects, and add a burst after every ``EVERY`` events."""
        attacker = self.attacker
        for message in sent(effects):
            if isinstance(message, Statement) and message.sender == attacker.id:
                self._here = message
        self._events += 1
        if self._here is None or self._bursts >= BURSTS or self._events % EVERY:
            return effects
        targets = attacker.options.receivers or attacker.peers
        burst = self._burst(self._here)
        self._bursts += 1
        return [*effects, *(Broadcast(targets, message) for message in burst)]

    def _burst(self, here: Statement) -> list[Message]:
        """Build the next burst, for slots ahead of the attacker's latest message ``here``."""
        # Turns 0 and 1 flood later views, 2 the next epoch, and 3 later sequences.
        turn = self._bursts % 4
        messages: list[Message] = []
        for index in range(BURST):
            if turn == 3:
                messages += self._null_slot(here.epoch, here.view, here.sequence + 1 + index)
                continue
            self._views += 1
            sequence = here.sequence + 1 + index % FIRST_SLOTS
            if turn == 2:
                messages += self._null_slot(here.epoch + 1, self._views, sequence)
            else:
                messages += self._null_slot(here.epoch, here.view + self._views, sequence)
        return messages

    def _null_slot(self, epoch: int, view: View, sequence: Sequence) -> list[Message]:
        """Sign a proposal of the null batch and all votes for it."""
        me = self.attacker
        fields = (me.chain, epoch, me.id, view, sequence, NULL_BATCH.digest)
        proposal = me.sign(me.protocol.proposal(*fields)).with_batch(NULL_BATCH)
        return [proposal, *me.votes_for(proposal)]
