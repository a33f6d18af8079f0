"""The wrapper that turns an honest node into a Byzantine one.

The wrapper passes the node's incoming events and outgoing effects (messages, timers) through a
*behaviour*: an attack, such as censoring. A behaviour with ``AS_PRIMARY`` acts only while its node
leads. One with ``TAKES_LEAD`` belongs to a *coalition*, several validators that force view changes
together. A behaviour has one timer of its own, its *alarm*.

The wrapper also compares the effects that the node asked for (``honest``) with those that the
behaviour let out (``done``). It records the difference in ``touched``, so that a report can say
whether and how the attack happened.
"""

from collections.abc import Callable
from operator import is_
from typing import Any, Protocol

import msgspec

from consensus.effects import Effect, Send, SetTimer, TimerKey
from consensus.events import Event, LeaveView, TimerFired
from consensus.types import NodeId
from nodes.byzantine.alterations import alterations, difference, sendings_in
from nodes.byzantine.base import Behaviour, sent
from nodes.entry import EntryRequest
from nodes.node import Node
from nodes.touched import DISTORTED, IGNORED, Deeds, Touched


class HostileNode(Node, Protocol):
    """A Byzantine wrapper around the honest node ``inner``, which may be replaced."""

    inner: Node
    touched: Touched
    """The effect counters of the fault that installed this wrapper."""

    def timers(self) -> tuple[TimerKey, ...]:
        """The keys of the wrapper's own armed timers."""
        ...


Disguise = Callable[[Node], HostileNode]
"""A function that wraps a node in a Byzantine behaviour; called again after each restart."""


class Byzantine:
    """A ``Node`` that filters the events and effects of ``inner`` through ``behaviour``."""

    def __init__(self, inner: Node, behaviour: Behaviour) -> None:
        self.inner = inner
        self.behaviour = behaviour
        self.touched = Touched()
        # Whether the alarm is set. A coalition's starts out set, so that the host fires it at once.
        # Otherwise an idle node might see no event, and so not attack, for many seconds.
        self._armed = behaviour.TAKES_LEAD

    @property
    def id(self) -> NodeId:
        return self.inner.id

    def handle(self, event: Event) -> list[Effect]:
        """Pass the filtered event to the wrapped node and return its rewritten effects."""
        behaviour = self.behaviour
        self._learn_from(self.inner)
        if self._armed and isinstance(event, TimerFired) and event.key == behaviour.alarm_key:
            self._armed = False
            due = behaviour.woken(event.now_us)
            if behaviour.TAKES_LEAD:
                due += behaviour.outbound(event.now_us, self._steer(event.now_us))
            # These may be messages that the behaviour delayed, and that were counted then. So count
            # them only if the fault would otherwise seem to have had no effect.
            if not self.touched.counts:
                self._count(True, [], due)
            self._record(event.now_us, [], due, is_ignored=False)
            return self._track_alarm(due)
        effects: list[Effect] = []
        was_delivered = False
        for passed in behaviour.inbound(event):
            was_delivered = was_delivered or passed is event
            effects.extend(self.inner.handle(passed))
        all_effects = effects
        if behaviour.TAKES_LEAD:
            all_effects = effects + self._steer(event.now_us)
        behaviour.is_leader = behaviour.AS_PRIMARY and is_leading(self.inner)
        done = behaviour.outbound(event.now_us, all_effects)
        # A client gave this node a request to forward, and the behaviour dropped it.
        dropped_entry_request = not was_delivered and isinstance(
            getattr(event, "message", None), EntryRequest
        )
        if dropped_entry_request and behaviour.AS_PRIMARY and not behaviour.is_leader:
            self.touched.add(IGNORED)  # `_count` counts such a behaviour only while it leads
        self._count(was_delivered, effects, done)
        is_ignored = not was_delivered and (
            dropped_entry_request or behaviour.is_leader or behaviour.TAKES_LEAD
        )
        self._record(event.now_us, effects, done, is_ignored=is_ignored)
        return self._track_alarm(done)

    def _learn_from(self, node: Node) -> None:
        """Give the attacker the committee and the last proposer that ``node`` knows."""
        behaviour = self.behaviour
        committee = getattr(node, "committee", None)
        if committee is not None and committee is not behaviour.attacker.committee:
            behaviour.attacker = behaviour.attacker.for_committee(committee)
        proposer = getattr(node, "proposer", "")
        if proposer != behaviour.attacker.proposer:
            behaviour.attacker = msgspec.structs.replace(behaviour.attacker, proposer=proposer)

    def _steer(self, now_us: int) -> list[Effect]:
        """Make the node leave for the view that the behaviour wants; return the node's effects."""
        validator = honest_node(self.inner)
        self._learn_from(validator)  # the event may have executed a block
        height, view = validator.turn
        wanted = self.behaviour.wanted_view(height, view)
        if wanted == view:
            return []
        return self.inner.handle(LeaveView(now_us, wanted))

    def _record(
        self, local_us: int, honest: list[Effect], done: list[Effect], *, is_ignored: bool
    ) -> None:
        """Record how the behaviour misbehaved at one event, for each validator that took part."""
        behaviour, deeds, leads = self.behaviour, self.touched.nodes, is_leading(self.inner)
        own_deeds = deeds.setdefault(self.id, Deeds(self.id))
        at_us = self.touched.virtual_us(self.id, local_us)
        own_deeds.has_led = own_deeds.has_led or leads
        if is_ignored:
            # These behaviours ignore a request only to prepare their attack, such as equivocation.
            is_incidental = behaviour.CONFLICTS or behaviour.ONLY_DECEIVES_CLIENTS
            own_deeds.add("ignored", at_us, is_attack=not is_incidental, leads=leads)
        for _, message in sendings_in(done):
            if behaviour.conflicts(message):  # in a coalition, the key may be another member's
                signer = deeds.setdefault(message.sender, Deeds(message.sender))
                signer.add(
                    "conflicting", at_us, is_attack=True, leads=leads and signer is own_deeds
                )
        # A withheld broadcast may be harmless, since the behaviour may send its own votes instead.
        # A withheld unicast always counts: the node sends one only to a peer that lacks it.
        lacked = [effect.message for effect in honest if isinstance(effect, Send)]
        for act, message in alterations(honest, done):
            is_attack = behaviour.is_attack(act, message)
            if is_attack or act == "changed" or (act == "withheld" and message in lacked):
                own_deeds.add(act, at_us, is_attack=is_attack, leads=leads)
            accessories = behaviour.attacker.accessories
            if is_attack and any(member.id == message.sender for member in accessories):
                # The message is signed with an accomplice's key, so the accomplice attacks too.
                signer = deeds.setdefault(message.sender, Deeds(message.sender))
                signer.add(act, at_us, is_attack=True, leads=False)

    def _count(self, heard: bool, honest: list[Effect], done: list[Effect]) -> None:
        """Update the fault's counters of ignored events and altered messages. ``heard`` says
        whether the event reached the honest node."""
        touched = self.touched
        # `chances` tells a report whether the fault ever had an opportunity to act.
        if not touched.chances or not heard:
            leads = not self.behaviour.AS_PRIMARY or self.behaviour.is_leader
            touched.chances += leads
            if leads and not heard:
                touched.add(IGNORED)
        if done is not honest and (len(done) != len(honest) or not all(map(is_, done, honest))):
            distorted = difference(honest, done)
            if distorted:
                touched.add(DISTORTED, distorted)
        if not touched.counts:
            touched.unchanged.update(message.KIND or message.TYPE for message in sent(honest))

    def _track_alarm(self, effects: list[Effect]) -> list[Effect]:
        """Note whether ``effects`` set the behaviour's timer, and return them unchanged."""
        for effect in effects:
            if type(effect) is SetTimer and effect.key == self.behaviour.alarm_key:
                self._armed = True
        return effects

    def timers(self) -> tuple[TimerKey, ...]:
        """The key of the behaviour's timer, if it is armed."""
        return (self.behaviour.alarm_key,) if self._armed else ()


def is_leading(node: Any) -> bool:
    """Whether a validator is the leader of a view that it has entered."""
    node = honest_node(node)
    return getattr(node, "leader", "") == node.id and bool(node.status()[1])


def honest_node(node: Any) -> Any:
    """The honest node inside the wrappers of any other faults."""
    while hasattr(node, "inner"):
        node = node.inner
    return node
