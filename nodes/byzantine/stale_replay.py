"""Sends old messages again, its own and others', long after their time."""

from __future__ import annotations

import msgspec

from consensus.effects import Effect, Send
from consensus.messages import Message
from consensus.types import View
from nodes.byzantine.base import Attacker, Behaviour, sent

KEPT = 512
"""Messages remembered; a new one takes a random place."""


class StaleReplay(Behaviour):
    """At each event, with probability ``chance``, it sends one old message to one peer.

    These are true messages with valid signatures: from failed views and earlier sequences, votes
    that were already counted, requests that were already executed. With ``options.changes`` they
    name today's epoch or view; it signs its own anew, and can't do so for others'.
    """

    STOPPED_BY = (2, 30)
    IDLE = "chance chose no moment"
    CHANGES = ("epoch", "view")

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._kept: list[Message] = []
        self._view: View = 0
        """The latest that it named itself."""

    def hear(self, message: Message) -> None:
        if len(self._kept) < KEPT:
            self._kept.append(message)
        else:
            self._kept[self.attacker.draws.below(KEPT)] = message

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        for message in sent(effects):
            self.hear(message)
            if message.sender == self.attacker.id and "view" in message.__struct_fields__:
                self._view = message.slot()[0]
        attacker = self.attacker
        others = attacker.peers
        if self._kept and others and attacker.draws.chance(attacker.options.chance_ppm):
            message = self._relabelled(attacker.draws.pick(self._kept))
            effects = [*effects, Send(attacker.draws.pick(others), message)]
        return effects

    def _relabelled(self, old: Message) -> Message:
        """``old`` with today's labels, as far as it has them and the options name them."""
        today = {"epoch": self.attacker.committee.epoch, "view": self._view}
        labels = [name for name in self.attacker.options.changes if name in old.__struct_fields__]
        if all(getattr(old, name) == today[name] for name in labels):
            return old
        new = msgspec.structs.replace(old, **{name: today[name] for name in labels})
        return self.attacker.sign(new) if old.sender == self.attacker.id else new
