"""Resends its own and other nodes' messages when they are long outdated."""

import msgspec

from consensus.effects import Effect, Send
from consensus.messages import Message
from consensus.types import View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour, sent
from nodes.byzantine.sampling import SELDOM_TO_ALWAYS, Sampling

MAX_REMEMBERED = 512
"""Maximum number of messages kept for replay; a new one then replaces a random one."""


class StaleReplay(Behaviour):
    """At each event, with probability ``chance``, replays one old message to one peer.

    The messages are genuine, such as counted votes or executed requests. ``options.changes``
    relabels them with the current epoch or view; only the attacker's own can then be re-signed.
    """

    NAME = "stale-replay"
    DEED = "sent old messages again"
    OPTIONS = ("chance", "changes")
    SAMPLING = Sampling(varies=("changes",), chances_ppm=SELDOM_TO_ALWAYS)
    STOPPED_BY = (2, 30)  # the numbered PBFT rules that defend against it
    CHANGES = ("epoch", "view")

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._kept: list[Message] = []
        self._view: View = 0
        """The view of the attacker's latest message."""

    def hear(self, message: Message) -> None:
        if len(self._kept) < MAX_REMEMBERED:
            self._kept.append(message)
        else:
            self._kept[self.attacker.draws.below(MAX_REMEMBERED)] = message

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
        """``old`` with the current epoch or view, as ``options.changes`` selects."""
        current = {"epoch": self.attacker.committee.epoch, "view": self._view}
        labels = [name for name in self.attacker.options.changes if name in old.__struct_fields__]
        if all(getattr(old, name) == current[name] for name in labels):
            return old
        new = msgspec.structs.replace(old, **{name: current[name] for name in labels})
        return self.attacker.sign(new) if old.sender == self.attacker.id else new
