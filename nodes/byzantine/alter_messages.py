"""Alters and repeats the messages of an external protocol, without understanding them.

After the small-scope mutations of ByzzFuzz (Winter et al., OOPSLA 2023). Each ``send`` declares the
fields that are the sender's own claims, and only those change. A field gets a nearby number, a
rearrangement of its own list, or a value that some validator has sent in a field of that name. So
no token, signer or vote of another validator is ever invented.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any, Final

import msgspec

from consensus.declaration import LEADER_ELECTED
from consensus.effects import Effect, Milestone, Send
from consensus.external import NOTE, Packet, field_at
from consensus.messages import Message
from consensus.types import NodeId, View
from nodes.byzantine.base import Attacker, Behaviour, T

REPLAY: Final = "replay"
ECHO: Final = "echo"
ANOTHER: Final = "another"
OPERATIONS: Final[dict[type, tuple[str, ...]]] = {
    int: ("next", "previous", "far", ANOTHER),
    list: ("shorter", "repeated", "empty", ANOTHER),
}
"""The changes that suit a type of JSON value; any other value can only become ``another``."""
FAR: Final = 1000
"""The approximate amount that the change ``far`` adds to a number."""
RECENT_VALUES: Final = 6
"""The number of distinct values that are remembered for each field."""
RECENT_PACKETS: Final = 64
"""The number of its own messages that the attacker keeps for replays."""
PPM: Final = 1_000_000
HALF: Final = PPM // 2
FIELD_COUNTS: Final = (0, 1, 1, 1, 1, 2, 2, 3)
"""The choices for the number of fields that the attacker alters."""
AFFECTED: Final = 850_000
"""Probability (ppm) that a plan applies to a given kind of message."""
SILENT: Final = 200_000
"""Probability (ppm) that the attacker sends nothing in a term that it leads."""
EXTRA: Final = 250_000
"""Probability (ppm) of each extra deviation: replaying, withholding, adding the true message."""
REDRAWN: Final = (0, 300_000, PPM, PPM)
"""The choices for the probability (ppm) that an attacker picks new alterations in a new round."""


class Plan:
    """The alterations that an attacker applies: the fault's ``changes``, or else random ones.

    The same field changes in the same way in every message, because a single false message rarely
    does harm: a false proposal also needs its sender's votes.
    """

    def __init__(self, attacker: Attacker, fields: Sequence[str], term: View) -> None:
        draws, options = attacker.draws, attacker.options
        self._draws: Final = draws
        self._is_given: Final = bool(options.changes)
        self._operations: Final = dict(it.partition("=")[::2] for it in options.changes)
        count = 0 if self._is_given or not fields else draws.pick(FIELD_COUNTS)
        self._fields: Final = [draws.pick(fields) for _ in range(count)]
        self._kinds: Final[dict[str, bool]] = {}
        self.substitutes: Final[dict[tuple[str, bytes], Any]] = {}
        """The replacement for each field and true value; chosen at random once, and then kept."""
        ids = attacker.committee.ids
        self.offset: Final = FAR + (ids.index(attacker.id) - term - FAR) % len(ids)
        """The amount that the change ``far`` adds, to reach a term that the attacker leads."""
        self.receivers: Final = options.receivers or (*self._some(attacker.peers), attacker.id)
        """The nodes that get altered messages. By default they include the attacker itself."""
        self.replays: Final = REPLAY in options.changes or self.drawn(EXTRA)
        self.echoes: Final = ECHO in options.changes or self.drawn(HALF)
        self.withholds: Final = self.drawn(EXTRA)
        """Whether messages without mutable fields, which may reveal the truth, are dropped."""
        self.adds_original: Final = self.drawn(EXTRA)
        """Whether the true message follows the altered one."""

    def drawn(self, ppm: int) -> bool:
        """Return True with probability ``ppm``; always False if the scenario lists ``changes``."""
        return not self._is_given and self._draws.chance(ppm)

    def _some(self, peers: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
        some = tuple(peer for peer in peers if self.drawn(HALF))
        return some if some and self.drawn(HALF) else peers

    def affects(self, kind: str) -> bool:
        if kind not in self._kinds:
            self._kinds[kind] = self._is_given or self._draws.chance(AFFECTED)
        return self._kinds[kind]

    def operation(self, name: str, value: Any) -> str:
        """The name of the alteration to apply to the field ``name``; empty to leave it alone."""
        suitable = OPERATIONS.get(type(value), (ANOTHER,))
        if name in self._fields and name not in self._operations:
            self._operations[name] = self._draws.pick(suitable)
        operation = self._operations.get(name, "")
        return operation if operation in suitable else ""


class AlterMessages(Behaviour):
    """Sends chosen peers altered messages, replays of its own earlier messages, and copies of its
    own last message that carry the field values which a peer has just sent."""

    IDLE = "no message had a mutable field to alter, and no replay was drawn"
    NEEDS = (Packet,)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._redrawn_ppm: Final = attacker.draws.pick(REDRAWN)
        self._plan = Plan(attacker, (), 0)
        self._planned_fields = 0
        self._led_term: View | None = None
        self._is_silent = False
        self._round = (0, 0)
        """The highest (index, term) that the attacker's own messages were labelled with."""
        self._sent: Final[deque[Packet]] = deque(maxlen=RECENT_PACKETS)
        self._latest: Final[dict[str, Packet]] = {}
        """The attacker's last message with mutable fields, by kind."""
        self._values: Final[dict[str, deque[Any]]] = {}
        self._echoes: list[Effect] = []

    def hear(self, message: Message) -> None:
        if (
            not isinstance(message, Packet)
            or not message.mutable
            or message.sender == self.attacker.id
        ):
            return
        theirs, own = self._learn(message), self._latest.get(message.KIND)
        if own is not None and self._plan.echoes and self._is_targeted(message):
            for to in self._plan.receivers:
                self._echoes += self._send(own, to, theirs, f"echoes {message.sender}")

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        done, self._echoes = self._echoes, []
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, Packet):
                done += self._rewrite(effect, effect.message)
                continue
            done.append(effect)
            if isinstance(effect, Milestone) and effect.event == LEADER_ELECTED:
                is_far = effect.view > self._round[1] + FAR // 2  # where time-outs may be long
                self._led_term = effect.view
                self._is_silent = self._plan.drawn(PPM if is_far else SILENT)
        return done

    def _rewrite(self, send: Send, packet: Packet) -> Iterator[Effect]:
        values = self._learn(packet)
        self._revise((packet.sequence, packet.view))
        plan = self._plan
        self._sent.append(packet)
        if packet.mutable:
            self._latest[packet.KIND] = packet
        if self._is_silent and packet.view == self._led_term:
            return
        if send.to not in plan.receivers or not self._is_targeted(packet):
            yield send
            return
        altered = {name: self._altered(name, value) for name, value in values.items()}
        if altered != values:
            yield from self._send(packet, send.to, altered, "alters")
        if plan.adds_original or (altered == values and (values or not plan.withholds)):
            yield send
        if plan.replays:
            yield from self._send(self._recent(self._sent), send.to, {}, "replays")

    def _revise(self, round_: tuple[int, int]) -> None:
        """Choose new random alterations if new fields were seen, and sometimes in a new round."""
        is_new, self._round = round_ > self._round, max(self._round, round_)
        is_redrawn = is_new and self.attacker.draws.chance(self._redrawn_ppm)
        if is_redrawn or len(self._values) > self._planned_fields:
            # Values that aren't numbers are mostly what is voted on, so they count twice.
            fields = [*self._values, *(it for it in self._values if not self._numbers(it))]
            self._plan = Plan(self.attacker, fields, round_[1])
            self._planned_fields = len(self._values)

    def _is_targeted(self, packet: Packet) -> bool:
        options = self.attacker.options
        if options.view not in (None, packet.view):
            return False
        return packet.is_of(options.types) if options.types else self._plan.affects(packet.KIND)

    def _learn(self, packet: Packet) -> dict[str, Any]:
        """Return the values of a packet's mutable fields, and remember them."""
        values = packet.mutable_values()
        for name, value in values.items():
            known = self._values.setdefault(name, deque(maxlen=RECENT_VALUES))
            if value not in known:
                known.append(value)
        return values

    def _altered(self, name: str, value: Any) -> Any:
        plan = self._plan
        match plan.operation(name, value):
            case "next":
                return value + 1
            case "previous":  # a negative number might not even parse
                return value - 1 if value > min([0, *self._numbers(name)]) else value
            case "far":
                return value + plan.offset
            case "shorter":
                return value[:-1]
            case "repeated":
                return value[:1] * len(value)
            case "empty":
                return []
            case "another":
                return self._substitute(name, value)
        return value

    def _numbers(self, name: str) -> list[int]:
        return [value for value in self._values[name] if type(value) is int]

    def _substitute(self, name: str, value: Any) -> Any:
        if isinstance(value, bool):
            return not value
        key, substitutes = (name, msgspec.json.encode(value)), self._plan.substitutes
        others = [other for other in self._values[name] if other != value]
        if others and key not in substitutes:
            other = substitutes[key] = self._recent(others)
            substitutes.setdefault((name, msgspec.json.encode(other)), other)
        return substitutes.get(key, value)

    def _recent(self, items: Sequence[T]) -> T:
        """Pick a random item, preferring later ones."""
        draws = self.attacker.draws
        return items[-1 - draws.below(1 + draws.below(len(items)))]

    def _send(self, packet: Packet, to: NodeId, values: dict[str, Any], verb: str) -> list[Effect]:
        """Send ``packet`` with ``values`` in its mutable fields, and trace the changes."""
        data, changes = packet.data, []
        if values:
            document = msgspec.json.decode(data)
            for name, old in packet.mutable_values().items():
                if (new := values.get(name, old)) != old:
                    *parents, last = packet.mutable[name]
                    field_at(document, parents)[last] = new
                    changes.append(f"{name} {_shown(new)} instead of {_shown(old)}")
            data = msgspec.json.encode(document)
        text = ", ".join([f"Byzantine: {verb} a {packet.KIND or 'message'} for {to}", *changes])
        forged = self.attacker.sign(packet, to=to, data=data)
        return [Milestone(NOTE, packet.view, cause=text), Send(to, forged)]


def _shown(value: Any) -> str:
    return ascii(value)[:60]
