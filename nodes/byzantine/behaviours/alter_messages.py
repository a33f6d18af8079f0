"""Alters and repeats the messages of an external protocol, without understanding them.

This attack tests a user's protocol whose messages are JSON *packets*. It follows the small-scope
mutations of ByzzFuzz (Winter et al., OOPSLA 2023). The protocol declares which fields of a packet
are *mutable*: those that a Byzantine sender could falsify. Such a field gets a nearby number, an
end of its range, a rearrangement of its own list, or a value that some validator has sent in a
field of that name. A leader may also propose a different batch. A certificate is rebuilt from true
votes and the attacker's own. So no request, signer or vote of another validator is ever invented.

A ``Plan`` holds the current random choices: which fields change, how, and for which receivers. A
``Forger`` writes the changes into a packet, and signs it again.
"""

from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any, Final

import msgspec

from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.declaring.external import NOTE, Packet
from consensus.effects import Effect, Milestone, Send
from consensus.messages import Message
from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour
from nodes.byzantine.forging.alteration_plan import (
    ECHO,
    ENDS,
    EXTRA,
    FAR,
    OPERATIONS,
    PPM,
    REPLAY,
    Plan,
)
from nodes.byzantine.forging.false_certificates import BUILDS, Recipe
from nodes.byzantine.forging.forger import Forger, forged_list, forged_number
from nodes.byzantine.forging.signed_parts import Key, Layout, changed_scalars
from nodes.byzantine.sampling import Drawn, Sampling

RECENT_VALUES: Final = 6
"""The number of distinct values that are remembered for each field."""
RECENT_PACKETS: Final = 64
"""The number of its own messages that the attacker keeps for replays."""
SILENT: Final = 200_000
"""Probability, in parts per million (ppm), that the attacker sends nothing in a term (view) that it
leads."""
RIVAL: Final = 500_000
"""Probability (ppm) that the attacker, as the leader, proposes a *rival*: a new valid batch in
place of its term's first one. Packets name a batch by a string, its *token*. Reusing a token from
an earlier packet would test little, because receivers refuse batches that are already decided."""
REDRAWN: Final = (0, 300_000, PPM, PPM)
"""The choices for the probability (ppm) that an attacker picks new alterations in a new round."""
VARIANTS: Final = 4
"""The number of differently falsified copies that are sent before a message with a certificate. A
correct receiver ignores invalid copies, so each copy can test another of its validity checks."""


class AlterMessages(Behaviour):
    """Sends chosen peers altered messages, replays of its own earlier messages, and *echoes*. An
    echo is the attacker's last message of some kind, with the values that a peer has just sent."""

    NAME = "alter-messages"
    DEED = "sent altered messages"
    OPTIONS = ("receivers", "types", "changes", "view")
    SAMPLING = Sampling(Drawn.IN_ADDITION)
    READS_MESSAGES = False
    IDLE = "its changes altered no mutable field, and it replayed no message"
    NEEDS = (Packet,)

    @classmethod
    def valid_changes(cls, protocol: Declaration, asked: tuple[str, ...]) -> tuple[str, ...]:
        # Only the protocol's messages name their fields, so any name is accepted.
        names = [change.partition("=")[0] for change in asked if change not in (REPLAY, ECHO)]
        values = tuple(chain(*OPERATIONS.values(), ENDS, BUILDS))
        return REPLAY, ECHO, *(f"{name}={value}" for name in names for value in values)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._redrawn_ppm: Final = attacker.draws.pick(REDRAWN)
        self._plan = Plan(attacker, (), 0)
        self._planned_fields = 0
        """The number of field names that were known when ``_plan`` was drawn."""
        self._led_term: View | None = None
        self._is_silent = False
        self._rivals: dict[str, str] | None = None
        """True token -> its rival in ``_led_term``. Empty until first used; None for no rivals."""
        self._round = (0, 0)
        """The highest (index, term) that the attacker's own messages were labelled with."""
        self._sent: Final[deque[Packet]] = deque(maxlen=RECENT_PACKETS)
        self._latest: Final[dict[str, Packet]] = {}
        """The attacker's last message with mutable fields, by kind."""
        self._values: Final[dict[str, deque[Any]]] = {}
        """The recent values of each mutable field, from any validator."""
        self._ranges: Mapping[str, tuple[int, int]] = {}
        self._names: Final[dict[Key, str]] = {}
        """JSON key inside a vote or certificate -> the name of the mutable field with that key."""
        self._forger: Forger | None = None
        self._learnt = b""
        """The packet data that ``_forger`` saw last, so that a broadcast is parsed only once."""
        self._echoes: list[Effect] = []

    def hear(self, message: Message) -> None:
        if (
            not isinstance(message, Packet)
            or not message.mutable
            or message.sender == self.attacker.id
        ):
            return
        peer_values, own_packet = self._learn(message), self._latest.get(message.KIND)
        if own_packet is not None and self._plan.echoes and self._is_targeted(message):
            for to in self._plan.receivers:
                self._echoes += self._send(own_packet, to, peer_values, f"echoes {message.sender}")

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        outgoing, self._echoes = self._echoes, []
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, Packet):
                outgoing += self._rewrite(effect, effect.message)
                continue
            outgoing.append(effect)
            if isinstance(effect, Milestone) and effect.event == LEADER_ELECTED:
                # After a jump far ahead in terms, time-outs may be long, so always stay silent.
                is_far = effect.view > self._round[1] + FAR // 2
                self._led_term = effect.view
                self._is_silent = self._plan.drawn(PPM if is_far else SILENT)
                self._rivals = {} if self._plan.drawn(RIVAL) else None
        return outgoing

    def _rewrite(self, send: Send, packet: Packet) -> Iterator[Effect]:
        """Yield the effects that replace the sending of one of the attacker's own packets."""
        values = self._learn(packet)
        self._redraw_plan((packet.sequence, packet.view))
        plan = self._plan
        self._sent.append(packet)
        if packet.mutable:
            self._latest[packet.KIND] = packet
        if self._is_silent and packet.view == self._led_term:
            return
        if send.to not in plan.receivers or not self._is_targeted(packet):
            yield send
            return
        altered = {name: self._altered(plan, name, value) for name, value in values.items()}
        forger = self._forger_of(packet)
        # If the packet has a certificate, falsify that as the scenario asks, or else at random.
        if any(forger.occur_in(packet.mutable[name][-1], field) for name, field in values.items()):
            if self.attacker.options.changes:
                names = [name for name in values if plan.build(name, name)]
                altered |= self._falsify(plan, packet, names)
            elif send.to != self.attacker.id:
                for variant in self._variants(packet, values):
                    yield from self._send(packet, send.to, variant, "alters")
        if rivals := self._rivals_for(packet, values):
            altered = values | rivals
        forged_sends = self._send(packet, send.to, altered, "alters") if altered != values else []
        yield from forged_sends
        # Send the true packet if nothing replaced it, unless the plan withholds unalterable ones.
        if plan.adds_original or (not forged_sends and (values or not plan.withholds)):
            yield send
        if plan.replays:
            yield from self._send(self._pick_recent(self._sent), send.to, {}, "replays")

    def _rivals_for(self, packet: Packet, values: dict[str, Any]) -> dict[str, Any]:
        """Return the field values that change when the leader's true batch becomes its rival."""
        if self._rivals is None or packet.view != self._led_term:
            return {}
        rivals = self._rivals or dict(packet.rivals)
        forger, changed = self._forger_of(packet), {}
        for name, value in values.items():
            if (forged := forger.with_rivals(packet.mutable[name], value, rivals)) != value:
                changed[name] = forged
        if changed:
            self._rivals = rivals
        return changed

    def _variants(self, packet: Packet, values: dict[str, Any]) -> list[dict[str, Any]]:
        """Draw distinct false values for a message with a certificate, each by a plan of its own.

        A field changes in the message, inside its certificates, or in both places.
        """
        variants, draws = [values], self.attacker.draws
        nested = [name for name, value in values.items() if isinstance(value, dict | list)]
        text_fields = [name for name, value in values.items() if isinstance(value, str | None)]
        for _ in range(VARIANTS):
            fields = draws.pick(([], text_fields, [*values], [*self._values]))
            plan = Plan(self.attacker, fields, packet.view)
            variant = values | ({} if plan.drawn(EXTRA) else self._falsify(plan, packet, nested))
            for name, value in () if plan.drawn(EXTRA) else values.items():
                if (altered := self._altered(plan, name, value)) != value:
                    variant[name] = altered
            if variant not in variants:
                variants.append(variant)
        rebased = self._with_older_value(values, draws.pick(nested))
        if rebased not in variants:
            variants.append(rebased)
        return variants[1:]  # the first has the true values

    def _with_older_value(self, values: dict[str, Any], name: str) -> dict[str, Any]:
        """Return ``values`` with another recently seen value in the field ``name``, and with the
        fields that repeat a part of it updated to match. For example, a proposal gets an older
        certificate, and names that certificate's block as its parent."""
        others = [seen for seen in self._values[name] if seen and seen != values[name]]
        if not others:
            return values
        other = self._pick_recent(others)
        changes = changed_scalars(values[name], other)
        kinds = self.attacker.draws.pick(((str,), (str, int)))  # numbers may be equal by chance
        adapted = {key: changes.get(old, old) for key, old in values.items() if type(old) in kinds}
        return values | adapted | {name: other}

    def _falsify(self, plan: Plan, packet: Packet, names: list[str]) -> dict[str, Any]:
        """Return the fields ``names`` with false certificates. The attacker's own votes in them are
        altered as ``plan`` says."""
        # A vote may use other JSON keys than the message, so recognise its fields by value first.
        fields = packet.mutable_values().items()
        named = {value: name for name, value in fields if isinstance(value, str)}

        def alter(key: Key, value: Any) -> Any:
            name = named.get(value) or self._names.get(key)
            return self._altered(plan, name, value) if name else value

        rebuilt, forger = {}, self._forger_of(packet)
        document = msgspec.json.decode(packet.data)
        for name in names:
            recipe = Recipe(partial(plan.build, name), alter)
            with suppress(LookupError):
                rebuilt[name] = forger.rebuilt(document, packet.mutable[name], recipe)
        return rebuilt

    def _forger_of(self, packet: Packet) -> Forger:
        """Return the attacker's ``Forger``, after showing it the signatures in ``packet``."""
        attacker = self.attacker
        if self._forger is None:
            layout = Layout(packet.signer_keys, attacker.committee.ids)
            self._forger = Forger(attacker.id, attacker.committee, attacker.draws, layout)
        if packet.mutable and packet.data != self._learnt:
            self._learnt = packet.data
            self._forger.learn(msgspec.json.decode(packet.data))
        return self._forger

    def _redraw_plan(self, round_: tuple[int, int]) -> None:
        """Choose new random alterations if new fields were seen, and sometimes in a new round."""
        is_new, self._round = round_ > self._round, max(self._round, round_)
        is_redrawn = is_new and self.attacker.draws.chance(self._redrawn_ppm)
        if is_redrawn or len(self._values) > self._planned_fields:
            # Non-numeric fields usually hold what is voted on, so they get double odds.
            fields = [*self._values, *(name for name in self._values if not self._numbers(name))]
            self._plan = Plan(self.attacker, fields, round_[1])
            self._planned_fields = len(self._values)

    def _is_targeted(self, packet: Packet) -> bool:
        options = self.attacker.options
        if options.view not in (None, packet.view):
            return False
        return packet.is_of(options.types) if options.types else self._plan.affects(packet.KIND)

    def _learn(self, packet: Packet) -> dict[str, Any]:
        """Return the values of a packet's mutable fields, and remember them."""
        values, self._ranges = packet.mutable_values(), packet.ranges or self._ranges
        self._forger_of(packet)
        for name, value in values.items():
            if not isinstance(value, dict | list | None):
                self._names.setdefault(packet.mutable[name][-1], name)
            known = self._values.setdefault(name, deque(maxlen=RECENT_VALUES))
            if value not in known:
                known.append(value)
        return values

    def _altered(self, plan: Plan, name: str, value: Any) -> Any:
        """Apply the plan's change for the field ``name`` to ``value``, if there is one."""
        match operation := plan.operation(name, value, has_range=name in self._ranges):
            case "next" | "previous" | "far" | "min" | "max":
                limits = self._ranges.get(name)
                return forged_number(operation, value, plan.offset, limits, self._numbers(name))
            case "shorter" | "repeated" | "empty":
                return forged_list(operation, value)
            case "another":
                return self._substitute(plan, name, value)
        return value

    def _numbers(self, name: str) -> list[int]:
        return [value for value in self._values[name] if type(value) is int]

    def _substitute(self, plan: Plan, name: str, value: Any) -> Any:
        """Another recently seen value of the field; within a plan, always the same one."""
        if isinstance(value, bool):
            return not value
        key, substitutes = (name, msgspec.json.encode(value)), plan.substitutes
        others = [other for other in self._values[name] if other != value]
        if others and key not in substitutes:
            other = substitutes[key] = self._pick_recent(others)
            substitutes.setdefault((name, msgspec.json.encode(other)), other)
        return substitutes.get(key, value)

    def _pick_recent[T](self, items: Sequence[T]) -> T:
        """Pick a random item, preferring later ones."""
        draws = self.attacker.draws
        return items[-1 - draws.below(1 + draws.below(len(items)))]

    def _send(self, packet: Packet, to: NodeId, values: dict[str, Any], verb: str) -> list[Effect]:
        """Send ``packet`` with ``values`` in its mutable fields, and trace the changes. Send
        nothing if that would forge the signature of another validator."""
        data, changes = packet.data, []
        if values:
            forgery = self._forger_of(packet).forge(data, packet.mutable, values, packet.admits)
            if forgery is None:
                return []
            data = forgery.data
            for name, (old, new) in forgery.changes.items():
                changes.append(f"{name} {_short_repr(new)} instead of {_short_repr(old)}")
        text = ", ".join([f"Byzantine: {verb} a {packet.KIND or 'message'} for {to}", *changes])
        forged = self.attacker.sign(packet, to=to, data=data)
        return [Milestone(NOTE, packet.view, cause=text), Send(to, forged)]


def _short_repr(value: Any) -> str:
    return ascii(value)[:60]
