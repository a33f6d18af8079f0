"""Floods its peers with votes for later views, later sequences and the next epoch."""

from __future__ import annotations

from typing import Final

from consensus.effects import Broadcast, Effect
from consensus.messages import NULL_BATCH, Message, Statement
from consensus.types import Sequence, View
from nodes.byzantine.base import Attacker, Behaviour, sent

EVERY: Final = 16
"""Events of its own between one burst and the next."""
BURST: Final = 12
"""Slots in a burst, each with a proposal and all votes."""
BURSTS: Final = 18
"""Then it has had its say: a simulation must not drown with its validators."""
FIRST_SLOTS: Final = 4
"""Later views are flooded at so many sequences, which mostly are inside its peers' windows."""


class FutureFlood(Behaviour):
    """Sends bursts of its own proposals and votes to all, further and further ahead:
    in turn for later views (twice), for the next epoch, and for later sequences.

    All signatures are valid, and nobody can know yet that the messages are useless. A validator
    that keeps early messages without a limit runs out of memory (rule 32).
    """

    STOPPED_BY = (32,)
    IDLE = "it never voted, or not for long"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._here: Statement | None = None
        """Its own last vote."""
        self._events = 0
        self._bursts = 0
        self._views = 0
        """Later views that were flooded."""

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        for message in sent(effects):
            if isinstance(message, Statement) and message.sender == attacker.id:
                self._here = message
        self._events += 1
        if self._here is None or self._bursts >= BURSTS or self._events % EVERY:
            return effects
        everybody = attacker.options.receivers or attacker.peers
        burst = self._burst(self._here)
        self._bursts += 1
        return [*effects, *(Broadcast(everybody, message) for message in burst)]

    def _burst(self, here: Statement) -> list[Message]:
        turn = self._bursts % 4
        messages: list[Message] = []
        for index in range(BURST):
            if turn == 3:
                messages += self._say(here.epoch, here.view, here.sequence + 1 + index)
                continue
            self._views += 1
            sequence = here.sequence + 1 + index % FIRST_SLOTS
            if turn == 2:
                messages += self._say(here.epoch + 1, self._views, sequence)
            else:
                messages += self._say(here.epoch, here.view + self._views, sequence)
        return messages

    def _say(self, epoch: int, view: View, sequence: Sequence) -> list[Message]:
        """For the null batch: the one that everybody knows."""
        me = self.attacker
        fields = (me.chain, epoch, me.id, view, sequence, NULL_BATCH.digest)
        proposal = me.sign(me.protocol.proposal(*fields)).with_batch(NULL_BATCH)
        return [proposal, *me.votes_for(proposal)]
