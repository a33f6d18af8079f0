"""Selects the messages that the report draws: all of a small run, and a sample of a large one.

Messages are sampled in groups (``SampleGroup``). Whenever too many are kept, one group loses half
of its messages: first the periodic STATUS messages, which matter least, and then the largest group.

- One group has the ordinary consensus traffic: each message that is the first of its type on its
  link for a *slot* (a view and sequence number). It keeps or drops whole slots, so that a proposal
  is drawn with its votes.
- All other messages, such as heartbeats and retransmissions, have one group for each type.

Messages near a notable event (a view change, or a fault that begins or ends) form a second set of
such groups, so that routine traffic doesn't crowd them out.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from chainsim.simulation.network.message_sample import MAX_FLIGHTS
from chainsim.support.text.foreign import sanitise_text
from chainsim.trace.records import MessageMoved, Skipped
from consensus.declaring.external import Packet
from consensus.messages import Message, Request, Status

BUDGET: Final = MAX_FLIGHTS
"""Limit on drawn messages."""

NEAR_US: Final = 400_000
BEFORE_US: Final = 20_000
"""A message is near an event if it is sent up to ``NEAR_US`` after it, or up to ``BEFORE_US``
before an event whose time is known in advance."""

DIGITS: Final = 16
"""Hexadecimal digits shown of a digest, key or signature."""

MAX_ITEMS: Final = 12
"""Limit on the items shown of a list, such as a batch's requests."""

NOT_KEPT: Final = "not recorded"
"""Placeholder content for a message read from a trace file."""

DEPTH: Final = 4
"""Nesting levels of a message that are shown; deeper lists are only counted."""


class Flight(msgspec.Struct):
    """One message on its way to one receiver."""

    type: str
    sender: str
    receiver: str
    sent_us: int
    content: int
    """Index into ``MessageLog.contents``."""
    ended_us: int = -1
    """Time of arrival or loss; -1 while the message is in flight."""
    lost: str = ""
    """The cause of loss; empty if the message wasn't lost."""
    copies: tuple[int, ...] = ()
    """Arrival times of duplicates."""


class SampleGroup(msgspec.Struct):
    """A group of messages that is sampled together, by keeping every ``every``-th one."""

    every: int = 1
    count: int = 0
    """The number of messages that the group has seen, whether kept or not."""
    kept: dict[int, int] = {}
    """Flight number of a kept message -> the index by which it is sampled (slot or position)."""

    def halve(self) -> set[int]:
        """Halves the sampling rate, and returns the messages that are dropped from the sample."""
        if any(self.kept.values()):
            self.every *= 2
            dropped = {flight for flight, number in self.kept.items() if number % self.every}
        else:  # all have index 0, so a lower rate would drop none
            dropped = set(list(self.kept)[len(self.kept) // 2 :])
        self.kept = {flight: n for flight, n in self.kept.items() if flight not in dropped}
        return dropped


class MessageLog:
    """Collects the messages to draw from ``MessageMoved`` records."""

    def __init__(self, moments_us: Iterable[int] = (), budget: int = BUDGET) -> None:
        """``moments_us`` are the times of notable events that are known in advance."""
        self.flights: dict[int, Flight] = {}
        """The kept messages by flight number, in sending order."""
        self.contents: list[dict[str, Any]] = []
        """Message contents, stored once for all receivers."""
        self.sent: Final[Counter[str]] = Counter()
        self._budget = budget
        self._has_skipped = False
        self._estimated = 0
        """The part of ``sent`` that stands for skipped idle time."""
        self._groups: dict[tuple[str, bool], SampleGroup] = defaultdict(SampleGroup)
        """The groups by (type, whether near an event). The type is "" for those sampled by slot."""
        self._slots: dict[tuple[str, str, str], tuple[int, int]] = {}
        """The last (view, sequence) by (type, sender, receiver)."""
        self._moments = sorted({max(0, at_us - BEFORE_US) for at_us in moments_us})
        self._last_moment = -NEAR_US
        self._indices: dict[tuple[str, bytes, int], int] = {}
        """(type, identity, size) of a message -> its index in ``contents``."""

    @property
    def thinning(self) -> str:
        """A note for the page that says how many messages are drawn, and which are not."""
        missing = self.sent - Counter(flight.type for flight in self.flights.values())
        total = self.sent.total() - self._estimated
        simulated = " simulated" if self._has_skipped else ""
        skipped = " The totals add an estimate for skipped idle time." if self._has_skipped else ""
        if len(self.flights) == total:
            return f"All {total:,}{simulated} messages are drawn.{skipped}"
        return (
            f"Sampled: {len(self.flights):,} of {total:,}{simulated} messages are drawn, so that "
            f"the page stays small. Only these types are incomplete: {', '.join(sorted(missing))}. "
            f"Every figure and every other chart counts all messages.{skipped}"
        )

    def add_stored(
        self, sample: Iterable[MessageMoved], sent: Mapping[str, int], simulated: int
    ) -> None:
        """Takes the ``sample`` that a run stored. ``sent`` counts all its messages by type, and
        ``simulated`` of them were outside skipped idle time."""
        for record in sample:
            self.on_message(record)
        self.sent.clear()
        self.sent.update(sent)
        self._estimated = self.sent.total() - simulated

    def on_skipped(self, _record: Skipped) -> None:
        """Notes that the simulation skipped idle time, whose messages are only estimated."""
        self._has_skipped = True

    def keep_before(self, at_us: int) -> None:
        """Discards the messages that had neither arrived nor been lost before ``at_us``."""
        self._drop({n for n, flight in self.flights.items() if not 0 <= flight.ended_us < at_us})

    def moment(self, at_us: int) -> None:
        """Marks a notable event, so that the sample keeps more of the messages just after it."""
        self._last_moment = at_us

    def on_message(self, record: MessageMoved) -> None:
        """Tracks the sending, delivery or loss of a message. Records must come in trace order."""
        if record.what == "sent":
            self._on_sent(record)
            return
        flight = self.flights.get(record.flight)
        if flight is None:
            return
        if flight.ended_us >= 0:
            flight.copies += (record.at_us,)
            return
        flight.ended_us = record.at_us
        if record.what == "dropped":
            flight.lost = record.cause

    def _on_sent(self, record: MessageMoved) -> None:
        self.sent[record.type] += 1
        link, slot = (record.type, record.node, record.peer), (record.view, record.sequence)
        by_slot = record.sequence and record.type != Status.TYPE and self._slots.get(link) != slot
        self._slots[link] = slot
        group = self._groups["" if by_slot else record.type, self._is_near(record.at_us)]
        number = record.sequence - 1 if by_slot else group.count
        group.count += 1
        if number % group.every == 0:
            group.kept[record.flight] = number
            self.flights[record.flight] = Flight(
                record.type,
                record.node,
                record.peer,
                record.at_us,
                self._intern_content(record),
            )
        while len(self.flights) > self._budget:
            background = (self._groups[Status.TYPE, is_near] for is_near in (False, True))
            first = next((group for group in background if group.kept), None)
            self._drop(
                (first or max(self._groups.values(), key=lambda group: len(group.kept))).halve()
            )

    def _drop(self, flights: set[int]) -> None:
        """Removes messages from the sample, and frees contents that no kept message shares."""
        self.flights = {n: flight for n, flight in self.flights.items() if n not in flights}
        places: dict[int, int] = {}
        for flight in self.flights.values():
            flight.content = places.setdefault(flight.content, len(places))
        self.contents = [self.contents[old] for old in places]
        self._indices = {key: places[old] for key, old in self._indices.items() if old in places}

    def _is_near(self, at_us: int) -> bool:
        """Whether ``at_us`` is near the latest notable event, or near one known in advance."""
        if at_us - self._last_moment < NEAR_US:
            return True
        ahead = bisect_right(self._moments, at_us)
        return bool(ahead) and at_us - self._moments[ahead - 1] < BEFORE_US + NEAR_US

    def _intern_content(self, record: MessageMoved) -> int:
        """Returns the index of a message's content in ``contents``, and adds it if it is new."""
        message = record.message
        if message is None:  # read from a file
            identity = f"{record.node} {record.view} {record.sequence} {record.data}".encode()
        else:
            identity = message.digest_bytes
        key = (record.type, identity, record.size)
        index = self._indices.get(key)
        if index is None:
            index = self._indices[key] = len(self.contents)
            fields = {"type": record.type, "view": record.view, "sequence": record.sequence}
            content = (
                (sanitise_text(record.data) or NOT_KEPT)
                if message is None
                else to_display_json(message)
            )
            self.contents.append({**fields, "bytes": record.size, "content": content})
        return index


def to_display_json(value: Any, depth: int = 0) -> Any:
    """Converts a message or field to JSON values for display, truncating digests and lists."""
    if isinstance(value, bytes):
        digits = value.hex()
        return digits if len(digits) <= DIGITS else digits[:DIGITS] + "…"
    if isinstance(value, msgspec.Struct):
        return _struct_to_json(value, depth)
    if isinstance(value, Mapping):
        return {str(key): to_display_json(item, depth + 1) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return _list_to_json(value, depth)
    if isinstance(value, int) and abs(value) > 1 << 53:
        return str(value)  # JavaScript would round it
    return value


def _list_to_json(values: list[Any] | tuple[Any, ...], depth: int) -> Any:
    if depth >= DEPTH and values:
        return f"{len(values)} items"
    items = [to_display_json(item, depth + 1) for item in values[:MAX_ITEMS]]
    left = len(values) - MAX_ITEMS
    return [*items, f"… and {left:,} more"] if left > 0 else items


def _struct_to_json(value: msgspec.Struct, depth: int) -> Any:
    if depth >= 2 and isinstance(value, Message) and not isinstance(value, Request):
        view, sequence = value.slot()
        return f"{value.TYPE} by {value.sender}, view {view}, sequence {sequence}"
    fields: dict[str, Any] = {}
    for name in value.__struct_fields__:
        if name == "chain":  # the same in every message
            continue
        field = getattr(value, name)
        if field is msgspec.UNSET or (name == "proposer" and not field):  # PBFT seldom names one
            continue
        if name == "padding":
            fields |= {name: f"{len(field):,} bytes"} if field else {}
        elif name == "operation" and isinstance(value, Request):
            fields[name] = _operation_to_json(field)
        elif name == "data" and isinstance(value, Packet):
            fields[name] = sanitise_text(value.text())
        else:
            fields[name] = to_display_json(field, depth + 1)
    return fields


def _operation_to_json(operation: bytes) -> Any:
    """Decodes a request's operation for display; hex if it isn't valid MessagePack."""
    try:
        return to_display_json(msgspec.msgpack.decode(operation), 1)
    except msgspec.MsgspecError, UnicodeDecodeError, TypeError, ValueError, RecursionError:
        return to_display_json(operation)
