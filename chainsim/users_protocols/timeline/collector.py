"""Builds the timeline of a run from its trace records, for debugging a consensus protocol.

A timeline is a list of *steps*. Each has one event, such as a received message, and the effects
with which a node answered it; both are ``Item`` values. A *lane* is the column of one node.

``Handled`` records say what a protocol did, and ``MessageMoved`` records what really travelled.
They differ on a Byzantine node. Comparing them gives each message's *fate*: "not sent" if the
network never saw it, "altered" if only the network saw it, or "lost".

An *external* protocol is the user's own: a separate program, or a subclass of ``chainsim.Node``.
"""

import gzip
from collections import defaultdict, deque
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.support.output_files import write_file
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    Executed,
    FaultChanged,
    Handled,
    Installed,
    MessageMoved,
    NodeChanged,
    Persisted,
    Reached,
)
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.timeline import steps
from chainsim.users_protocols.timeline.steps import ALTERED, UNSENT, Item, Timeline, TimelineStep
from consensus.declaring.external import Packet
from consensus.effects import Milestone
from consensus.events import Receive
from consensus.messages import Message, Reply, Request
from consensus.types import original_of

MAX_SIZE: Final = 1 << 24
"""The maximum size of a timeline: the characters of its texts, plus ``ITEM_SIZE`` for each item."""
ITEM_SIZE: Final = 64
WAITING: Final = 4096
"""The number of recent messages that a queue keeps, to match them with later trace records."""
LARGE_PACKET_BYTES: Final = 4096

Sending = tuple[TimelineStep, Item]
"""A send, or another effect, together with the step that it belongs to."""
Waiting = deque[tuple[object, Sending]]
"""The ``_identity`` of each message, with its send."""


class Collector:
    """Builds a run's timeline. When full, it drops the older half, or stops if ``has_enough``."""

    def __init__(self) -> None:
        self.timeline: Final = Timeline(format=2)
        self.has_enough: Callable[[int], bool] = lambda _at_us: False
        """A callback: whether the steps up to the given time include all that the caller needs."""
        self._size = 0
        self._last: Final[dict[str, TimelineStep]] = {}
        """The last step of each validator."""
        self._leaving: Final[dict[tuple[str, str], Waiting]] = defaultdict(_new_waiting_queue)
        """(sender, receiver) -> the messages that the protocol sent."""
        self._flights: dict[int, Sending] = {}
        """The network's number for a transmission -> its send."""
        self._arrived: Final[dict[str, Waiting]] = defaultdict(_new_waiting_queue)
        """Receiver -> the messages that the network delivered."""
        self._awaited: Final[dict[tuple[str, str], deque[Sending]]] = defaultdict(deque)
        """(lane, event type) -> the disk syncs or messages to itself that will cause one."""
        self._untraced: Final[dict[tuple[str, str, int], TimelineStep]] = {}
        """(lane, type of item, index) -> the step of a milestone that the trace has yet to show."""
        self._is_node = False
        """Whether the protocol is a ``Node`` class."""
        self._deferring: Final[dict[str, deque[TimelineStep]]] = defaultdict(deque)
        """A ``Node``'s effects are delayed until its disk has synced. This has, by lane, the step
        that produced each delayed effect."""

    def listen(self, recorder: Recorder) -> None:
        """Subscribe to the trace, and again once it is sealed at the end of the measurement. Call
        this before the simulation is built, or it won't emit ``Handled`` records."""
        recorder.after_seal = self.listen
        recorder.subscribe(Handled, self._on_handled)
        recorder.subscribe(MessageMoved, self._on_moved)
        recorder.subscribe(Executed, self._on_block)
        recorder.subscribe(Installed, self._on_block)
        recorder.subscribe(Reached, self._on_milestone)
        for kind in (FaultChanged, NodeChanged, Persisted):
            recorder.subscribe(kind, self._on_change)

    def save(self, path: Path) -> None:
        """Write the timeline, unless it is empty. Raises ``OSError``."""
        if self.timeline.steps:
            write_file(path, gzip.compress(msgspec.json.encode(self.timeline), 3, mtime=0))

    def _add(self, at_us: int, lane: str, event: Item, effects: list[Item]) -> TimelineStep:
        kept = self.timeline.steps
        if self._size > MAX_SIZE and not self.timeline.is_cut:
            self.timeline.is_cut = self.has_enough(at_us)
            if not self.timeline.is_cut:
                del kept[: len(kept) // 2]
                self._size = sum(map(_step_size, kept))
                self._flights = dict(list(self._flights.items())[-WAITING:])
        last = kept[-1] if kept else TimelineStep(0, 0, "", event)
        step = TimelineStep(last.number + 1, max(at_us, last.at_us), lane, event, effects)
        if not self.timeline.is_cut:
            kept.append(step)
            self._size += _step_size(step)
        return step

    def _on_block(self, record: Executed | Installed) -> None:
        if record.node in self._last and not self.timeline.is_cut:
            self._last[record.node].height = record.sequence

    def _on_milestone(self, record: Reached) -> None:
        what = steps.MILESTONE_ITEMS.get(record.event, record.event)
        if step := self._untraced.pop((record.node, what, record.sequence), None):
            _note_traced(step, record.at_us)

    def _on_change(self, record: FaultChanged | NodeChanged | Persisted) -> None:
        if isinstance(record, FaultChanged):
            what = "begins" if record.active else "ends"
            verb = " without" if record.kind == "stage" else ":"
            text = f"{record.kind}{verb} {', '.join(record.nodes)}" if record.nodes else record.kind
            self._add(record.at_us, "", Item(what, text, index=record.index), [])
        elif isinstance(record, NodeChanged):
            if record.node in self._last and record.state != "up":
                self._add(record.at_us, record.node, Item(record.state), [])
        elif writes := self._awaited.pop((record.node, "write"), None):
            self._add(record.at_us, record.node, Item("synced"), []).cause = writes[0][0].number

    def _on_handled(self, record: Handled) -> None:
        if self.timeline.is_cut:
            return
        event, lane = record.event, record.lane
        message = event.message if isinstance(event, Receive) else None
        arrival = None
        if message is not None and not isinstance(message, Request):
            arrival = _find(self._arrived[lane], message)
        sends = [send for effect in record.effects for send in steps.sends_of(effect)]
        if record.exchanges is not None:
            self._on_exchanges(record, arrival, sends)
        elif event is not None:
            effects = [item for effect in record.effects for item in steps.items_of_effect(effect)]
            items = [item for item in effects if item.peer]
            if isinstance(message, Request) and not effects:
                return
            step = self._add(record.at_us, lane, steps.item_of_event(event), effects)
            self._last[lane] = step
            if arrival is not None:
                step.cause, step.event.peer = arrival[0].number, arrival[0].lane
                step.event.fate = _arrival_status(arrival)
            for (to, sent), item in zip(sends, items, strict=True):
                item.fate = UNSENT
                self._leaving[lane, to].append((_identity(sent), (step, item)))
            for effect in record.effects:
                if isinstance(effect, Milestone):
                    what = steps.MILESTONE_ITEMS.get(effect.event, effect.event)
                    self._untraced[step.lane, what, effect.sequence] = step
            if step.has("write"):
                self._awaited[lane, "write"].append((step, step.event))

    def _on_exchanges(
        self, record: Handled, arrival: Sending | None, sends: list[tuple[str, Message]]
    ) -> None:
        """Add a step for each event that an external protocol answered."""
        node, lane = record.node, record.lane
        for event, answer, stderr, deferred in record.exchanges or ():
            if isinstance(event, wire.Stop) and not stderr:
                continue
            self._is_node = deferred is not None
            lines = map(steps.in_python, (event, *answer)) if self._is_node else (event, *answer)
            heading, *items = (steps.item_of_line(line, node) for line in lines)
            logged = [Item("stderr", line) for line in stderr.splitlines()]
            step = self._add(record.at_us, lane, heading, logged + items)
            self._last[lane] = step
            self._find_cause(step, node, arrival)
            self._deferring[lane].extend([step] * (deferred or 0))
            for effect, sending in zip(answer, self._attribute_effects(step, items), strict=True):
                origin, item = sending
                if isinstance(effect, wire.Decide):
                    self._untraced[lane, item.what, item.index] = origin
                packet = _pop_packet(sends, effect) if isinstance(effect, wire.Send) else None
                if isinstance(effect, wire.Sync) or (item.peer == node and packet is None):
                    self._awaited[lane, "receive" if item.peer else "synced"].append(sending)
                elif isinstance(effect, wire.Send):
                    item.fate = UNSENT
                    if packet is not None:
                        leaving = self._leaving[lane, original_of(effect.to)]
                        leaving.append((_identity(packet), sending))

    def _find_cause(self, step: TimelineStep, node: str, arrival: Sending | None) -> None:
        """Link an external protocol's step to the one that sent its message or began its sync."""
        event = step.event
        awaited = self._awaited[step.lane, event.what]
        if event.what == "boot":
            self._awaited[step.lane, "synced"].clear()
            self._awaited[step.lane, "receive"].clear()
            self._deferring[step.lane].clear()
        elif event.what == "synced" and awaited:
            step.cause = awaited.popleft()[0].number
        elif event.what == "receive":
            is_local = arrival is None and event.peer == node and awaited
            origin = awaited.popleft() if is_local else arrival
            if origin is not None:
                step.cause = origin[0].number
                step.event = replace(origin[1], what="receive", peer=origin[0].lane)
                step.event.fate = _arrival_status(origin)

    def _attribute_effects(self, step: TimelineStep, items: list[Item]) -> list[Sending]:
        """Pair each effect of ``step`` with the step under which it should be shown.

        That is ``step`` itself, unless it is a ``Node``'s disk sync, which only releases delayed
        effects. These move back to the steps that produced them, if those are known, so that a
        decision appears under the message that led to it.
        """
        if not self._deferring[step.lane] or step.event.what != "synced":
            return [(step, item) for item in items]
        step.effects = []
        pairs = [(self._deferring[step.lane].popleft(), item) for item in items]
        for handler, item in pairs:
            item.synced_us = step.at_us
            handler.effects.append(item)
        return pairs

    def _on_moved(self, record: MessageMoved) -> None:
        message, node = record.message, record.node
        if message is None or isinstance(message, Request | Reply) or self.timeline.is_cut:
            return
        if record.what == "delivered":
            if sending := self._flights.get(record.flight):
                self._arrived[node].append((_identity(message), sending))
        elif record.what == "dropped":
            if sending := self._flights.get(record.flight):
                sending[1].fate = f"{sending[1].fate}, lost: {record.cause}".removeprefix(", ")
        elif (sending := self._sending_of(record, message)) is not None:
            sending[1].fate, self._flights[record.flight] = "", sending
            _note_traced(sending[0], record.at_us)
        elif node in self._last:
            item = steps.item_of_message("send", record.peer, message, is_node=self._is_node)
            item.fate, self._flights[record.flight] = ALTERED, (self._last[node], item)
            self._last[node].effects.append(item)

    def _sending_of(self, record: MessageMoved, message: Message) -> Sending | None:
        """Find the send that put a message on the network. A validator and its second copy, its
        twin, have one name, so one send may go to both. Each gets an item with its own fate."""
        receiver = original_of(record.peer)
        leaving = self._leaving[record.node, receiver]
        if sending := _find(leaving, message, UNSENT):
            sending[1].peer = record.peer
        elif receiver != record.peer and (sending := _find(leaving, message)):
            step, first = sending
            place = next(place for place, item in enumerate(step.effects) if item is first)
            step.effects.insert(place + 1, replace(first, peer=record.peer))
            return step, step.effects[place + 1]
        return sending


def _new_waiting_queue() -> Waiting:
    return deque(maxlen=WAITING)


def _note_traced(step: TimelineStep, at_us: int) -> None:
    if at_us != step.at_us and at_us not in step.traced_us:
        step.traced_us.append(at_us)


def _arrival_status(sending: Sending) -> str:
    """Return the fate of a received message. It is never "lost", even if a duplicate of it was."""
    return ALTERED if sending[1].fate.startswith(ALTERED) else ""


def _identity(message: Message) -> object:
    """An object that stands for ``message``. Thousands of large packets would fill the memory
    long after their delivery, so only the signature of such a packet is remembered."""
    if isinstance(message, Packet) and len(message.data) > LARGE_PACKET_BYTES:
        return message.signature or message  # runs without a ledger don't sign packets
    return message


def _find(waiting: Waiting, message: Message, fate: str = "") -> Sending | None:
    """Find the latest send of ``message`` by identity, since other nodes may send equal ones."""
    identity = _identity(message)
    matches = (sending for sent, sending in reversed(waiting) if sent is identity)
    return next((sending for sending in matches if fate in sending[1].fate), None)


def _pop_packet(sends: list[tuple[str, Message]], send: wire.Send) -> Message | None:
    """Remove and return the packet that carries a ``send`` unchanged."""
    for index, (to, packet) in enumerate(sends):
        if to == send.to and isinstance(packet, Packet) and packet.data == bytes(send.data):
            return sends.pop(index)[1]
    return None


def _step_size(step: TimelineStep) -> int:
    return sum(ITEM_SIZE + len(item.text) for item in step.items)
