"""Derives which kinds of message are still sent during a stall, and how their receivers react.

The report on a stall (an overlong wait) shows this for protocols whose messages the checks can't
read. The input is the validators' *steps*: tuples (time, node, event, effects). A message is
*recent* if it was sent at or after ``recent_us``. Its *reactions* are the kinds of message that the
receiver sent while handling it, such as a vote in reply to a proposal. ``working`` has the
validators whose state the report describes.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from statistics import median_low
from typing import Final

from msgspec import DecodeError, json
from msgspec.structs import asdict

from chainsim.checks.stall_facts import LastMessage, Nodes, OngoingKind, StoppedKind
from chainsim.support.text.outline import abbreviate_json, cut
from chainsim.trace.activity import Step
from consensus.declaring.external import LOOPBACK, TOKEN, Packet
from consensus.effects import AwaitSync, Broadcast, Send, SetTimer, TimerKey
from consensus.events import Receive, TimerFired
from consensus.messages import Message, Reply, Request
from consensus.types import NodeId

CONTENT_LENGTH: Final = 90
"""Maximum number of characters in the outline of a message's content."""
LABELS: Final = ("epoch", "view", "sequence")
"""The message fields that the outline leaves out."""
RARE: Final = 20
"""A reaction is left out if it follows fewer than one in ``RARE`` messages of a kind."""


@dataclass(slots=True)
class Flight:
    """One message on its way to one receiver."""

    at_us: int
    sender: NodeId
    to: NodeId
    message: Message
    arrived_us: int | None = None
    reactions: set[str] = field(default_factory=set)
    """The kinds that the receiver sent on arrival, or after a disk sync that the arrival began."""


class Traffic:
    """The protocol's messages in a series of steps, each matched with its arrival."""

    def __init__(self, steps: Iterable[Step], working: Collection[NodeId], recent_us: int) -> None:
        self._working: Final = working
        self._recent_us: Final = recent_us
        self._kinds: Final[dict[str, list[Flight]]] = defaultdict(list)
        self._under_way: Final[dict[tuple[NodeId, bytes], list[Flight]]] = defaultdict(list)
        self._continued: Final[dict[tuple[NodeId, TimerKey], Flight | None]] = {}
        """(node, timer key) -> the message that the node is still handling. A disk sync and a
        message to oneself are timers, so what is sent when they fire is a reaction to it too."""
        for step in steps:
            self._record_step(step)

    def _record_step(self, step: Step) -> None:
        at_us, node, event, effects = step
        cause = None
        if isinstance(event, Receive):
            cause = self._record_arrival(at_us, node, event.message)
        elif isinstance(event, TimerFired):
            cause = self._continued.pop((node, event.key), None)
        for effect in effects:
            if isinstance(effect, SetTimer):
                if isinstance(effect, AwaitSync) or effect.key == LOOPBACK:
                    self._continued[node, effect.key] = cause
            elif isinstance(effect, Send | Broadcast):
                self._send(at_us, node, effect, cause)

    def _send(self, at_us: int, node: NodeId, send: Send | Broadcast, cause: Flight | None) -> None:
        message = send.message
        if isinstance(message, Request | Reply):
            return
        for to in (send.to,) if isinstance(send, Send) else send.to:
            flight = Flight(at_us, node, to, message)
            self._kinds[kind_of(message)].append(flight)
            self._under_way[to, message.signing_bytes].append(flight)
        if cause is not None:
            cause.reactions.add(kind_of(message))

    def _record_arrival(self, at_us: int, node: NodeId, message: Message) -> Flight | None:
        for flight in reversed(self._under_way.get((node, message.signing_bytes), ())):
            if flight.message is message:  # an equal message may be a retransmission
                flight.arrived_us = flight.arrived_us or at_us
                return flight
        return None

    def ongoing(self, honest: Collection[NodeId], decided_us: int) -> Iterator[OngoingKind]:
        """Yield the kinds that honest validators sent recently, then those of Byzantine ones.

        ``decided_us`` is the time of the last decided block.
        """
        responses = {
            response
            for flights in self._kinds.values()
            for _, kinds in self._reactions([f for f in flights if f.at_us >= self._recent_us])
            for response in kinds
        }
        for is_byzantine in (False, True):
            for kind, flights in self._kinds.items():
                by_group = [sent for sent in flights if (sent.sender not in honest) == is_byzantine]
                if recent := [sent for sent in by_group if sent.at_us >= self._recent_us]:
                    distinct = {(sent.to, sent.message.signing_bytes) for sent in recent}
                    is_repeated = len(recent) > 2 * len(distinct)
                    # List the nodes that don't send this kind only if it is routine: the others
                    # repeat it, or answer with it. Otherwise they may have had no reason to.
                    is_routine = not is_byzantine and (is_repeated or kind in responses)
                    answers_us = [sent.arrived_us or 0 for sent in by_group if sent.reactions]
                    # A kind needs no answer (it is one-way) if it never got one, although most
                    # validators were already sending it while blocks were being decided.
                    early_senders = {
                        sent.sender for sent in by_group if 0 < (sent.arrived_us or 0) < decided_us
                    }
                    yield OngoingKind(
                        kind=kind,
                        is_byzantine=is_byzantine,
                        senders=_senders(recent),
                        receivers=tuple(sorted({sent.to for sent in recent})),
                        count=len(recent),
                        answered=sum(bool(sent.reactions) for sent in recent),
                        answered_us=max(answers_us, default=None),
                        is_one_way=not answers_us and 2 * len(early_senders) > len(self._working),
                        is_repeated=is_repeated,
                        reactions=self._reactions(recent),
                        lapsed=self._lapsed(by_group, recent) if is_routine else (),
                        last=tuple(_last_message_per_sender(recent)),
                    )

    def _reactions(self, flights: list[Flight]) -> tuple[tuple[NodeId, tuple[str, ...]], ...]:
        """List each working receiver of ``flights`` with the kinds that it sent in reaction."""
        arrived = [sent for sent in flights if sent.arrived_us and sent.to in self._working]
        counts = Counter(kind for sent in arrived for kind in sent.reactions)
        usual = {kind for kind, count in counts.items() if count * RARE >= len(arrived)}
        kinds: dict[NodeId, set[str]] = defaultdict(set)
        for flight in arrived:
            kinds[flight.to] |= flight.reactions & usual
        return tuple((node, tuple(sorted(kinds[node]))) for node in sorted(kinds))

    def _lapsed(
        self, flights: list[Flight], recent: list[Flight]
    ) -> tuple[tuple[NodeId, int | None], ...]:
        """List the working nodes that have stopped sending a kind, each with when it last sent one.

        The list is empty unless they are a minority, that is, fewer than the recent senders. A
        kind's only receiver, such as a leader, is not expected to send it.
        """
        senders, receivers = _senders(recent), {sent.to for sent in recent}
        others = [node for node in self._working if node not in senders and {node} != receivers]
        last_us = {sent.sender: sent.at_us for sent in flights}
        return tuple((node, last_us.get(node)) for node in others if len(others) < len(senders))

    def stopped(self, honest: Collection[NodeId]) -> Iterator[StoppedKind]:
        """Yield the kinds that honest validators sent earlier, but not recently."""
        for kind, flights in self._kinds.items():
            from_honest = [sent for sent in flights if sent.sender in honest]
            if from_honest and all(sent.at_us < self._recent_us for sent in from_honest):
                yield StoppedKind(kind, tuple(_last_message_per_sender(from_honest)))

    def delay_us(self) -> tuple[int, int] | None:
        """The median and the longest delay of recent messages; None if none has arrived."""
        delays = [
            sent.arrived_us - sent.at_us
            for flights in self._kinds.values()
            for sent in flights
            if sent.arrived_us is not None and sent.at_us >= self._recent_us
        ]
        return (median_low(delays), max(delays)) if delays else None

    def carrying(self, tokens: set[str]) -> Iterator[tuple[str, Nodes, int]]:
        """Yield (kind, senders, last time) for each kind of message that has carried one of
        ``tokens``, the short strings that stand for batches of requests."""
        for kind, flights in self._kinds.items():
            carriers = [
                sent
                for sent in flights
                if isinstance(sent.message, Packet)
                and not tokens.isdisjoint(TOKEN.findall(sent.message.data.decode(errors="replace")))
            ]
            if carriers:
                yield kind, _senders(carriers), carriers[-1].at_us


def kind_of(message: Message) -> str:
    """The protocol's own name for a message."""
    return message.KIND or message.TYPE


def _senders(flights: Iterable[Flight]) -> Nodes:
    return tuple(sorted({sent.sender for sent in flights}))


def _last_message_per_sender(flights: list[Flight]) -> Iterator[LastMessage]:
    """Yield the last message of each sender, the latest first."""
    for sender in dict.fromkeys(sent.sender for sent in reversed(flights)):
        from_sender = [sent for sent in flights if sent.sender == sender]
        last = from_sender[-1]
        copies = [sent for sent in from_sender if sent.at_us == last.at_us]
        missed = tuple(sorted({sent.to for sent in copies if sent.arrived_us is None}))
        yield LastMessage(sender, last.at_us, *last.message.slot(), missed, _content(last.message))


def _content(message: Message) -> str:
    """An outline of a packet's data, or of the numbers and flags of any other message."""
    if not isinstance(message, Packet):
        fields = (item for item in asdict(message).items() if item[0] not in LABELS)
        return abbreviate_json({key: n for key, n in fields if isinstance(n, int)}, CONTENT_LENGTH)
    try:
        data = json.decode(message.data)
    except DecodeError, ValueError, RecursionError:  # such as a number that is out of range
        return cut(message.text(), CONTENT_LENGTH)
    if isinstance(data, dict):
        data = {key: value for key, value in data.items() if value != message.KIND}
    return abbreviate_json(data, CONTENT_LENGTH)
