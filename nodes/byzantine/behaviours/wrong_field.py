"""Sends copies of its messages in which one field is wrong, and all else is right.

This Byzantine behaviour tests that receivers validate every field. A *change* names one corruption,
by message type and field. Some changes borrow the wrong value from another message, so recent ones
are kept. A *slot* is a (view, sequence number). ``Behaviour`` explains the class constants.
"""

from consensus.declaration import Declaration
from consensus.effects import Broadcast, Effect
from consensus.messages import Message
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import SENDING, Behaviour, receivers
from nodes.byzantine.forging.one_change import changed, changes_of, protocol_corruptions
from nodes.byzantine.sampling import Drawn, Sampling


class WrongField(Behaviour):
    """Precedes each own message by one altered copy for each of ``options.changes``. By default it
    sends one randomly altered copy with probability ``chance``.

    Copies are re-signed, so only a check of the altered field can reject them. The original
    follows, so the validator takes part as usual.
    """

    NAME = "wrong-field"
    DEED = "sent altered copies of messages"
    OPTIONS = ("receivers", "chance", "changes")
    SAMPLING = Sampling(Drawn.IN_ADDITION)
    STOPPED_BY = (2, 3, 5, 10, 13, 15, 17, 22, 29, 32)  # PBFT rules

    @classmethod
    def valid_changes(cls, protocol: Declaration, asked: tuple[str, ...]) -> tuple[str, ...]:
        return protocol_corruptions(protocol)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._heard: dict[type[Message], Message] = {}
        """The latest received message of each type."""
        self._sent: dict[type[Message], Message] = {}
        """For each type, the attacker's latest message for a slot other than the current one."""
        self._last: dict[type[Message], Message] = {}
        """The attacker's latest message of each type."""
        self._changes: dict[str, list[str]] = {}
        """``options.changes`` by type of message."""
        for change in attacker.options.changes:
            self._changes.setdefault(change.partition(".")[0], []).append(change)

    def hear(self, message: Message) -> None:
        self._heard[type(message)] = message

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        done: list[Effect] = []
        for effect in effects:
            if isinstance(effect, SENDING) and effect.message.sender == self.attacker.id:
                chosen = self.attacker.options.receivers
                to = tuple([id_ for id_ in receivers(effect) if not chosen or id_ in chosen])
                if to:
                    done += (Broadcast(to, copy) for copy in self._copies(effect.message))
            done.append(effect)
        return done

    def _copies(self, message: Message) -> list[Message]:
        """Returns the altered copies to send ahead of ``message``."""
        kind = type(message)
        last = self._last.get(kind)
        if last is not None and last.slot() != message.slot():
            self._sent[kind] = last
        self._last[kind] = message
        heard, earlier = self._heard.get(kind), self._sent.get(kind)
        made = (
            changed(message, change, self.attacker, heard, earlier) for change in self._chosen(kind)
        )
        return [copy for copy in made if copy is not None]

    def _chosen(self, kind: type[Message]) -> list[str]:
        """The names of the field corruptions to apply to a message of type ``kind``."""
        options, draws = self.attacker.options, self.attacker.draws
        if options.changes:
            return self._changes.get(kind.TYPE, [])
        known = changes_of(kind)
        return [draws.pick(known)] if draws.chance(options.chance_ppm) else []
