"""A network with ordered links: within a connection, a node receives a prefix of what was sent.

Each message joins the stream of its connection and is transmitted until a transmission gets
through. It is delivered once all messages before it are. ``_transmit`` decides when a message
arrives; ``tcp`` replaces it with a finer model.

How each disturbance affects a message (a *clog* is a fault that buffers a link's messages):

- Jitter, ``reorder``, a delay: the message holds up those behind it.
- Loss, damage, a short cut or clog: the message is retransmitted after a round trip plus 200 ms,
  doubling up to 1 s, and holds up those behind it. A fault's count of lost messages counts
  transmissions.
- ``duplicate``, ``replay``: no effect.
- A busy or paused receiver: messages wait without a limit. All messages from a validator have
  consensus priority.
- A cut or clog of 5 s, or a message lost for 5 s: the connection is reset. Each end notices within
  0.5 s.
- A one-way cut: as a cut, but messages flow in the open direction until the reset.
- A crash: the connection is reset. The peer notices after one latency, or after 5 s if the reset
  packet is lost.

A reset drops the undelivered rest of both directions (``reset``). Messages sent without a
connection are dropped too (``disconnected``). A new connection takes a handshake of three
latencies. These timers are *estimates*. There is no congestion window, and retransmissions don't
occupy the network card; ``tcp`` has both.

Validators of a protocol that declares ordered links connect at boot, and get ``LinkChanged(peer,
up)`` about each other; such a pair is ``reported``. Other nodes connect when they have something to
send.

A ``Pair`` is two hosts, and ``side`` (0 or 1) selects one of them. A ``Segment`` is one message in
a connection. A ``word`` is a random integer. A ``LinkRule`` is a fault's effect on a link, and its
``touched`` counts how often it acted.
"""

from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from heapq import heappush
from typing import ClassVar, Final

from chainsim.simulation.draws import ATTEMPT_SHIFT, Draws, Key
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import RUN_REPLICAS
from chainsim.simulation.links import LinkRule, Target
from chainsim.simulation.mangling import Claims
from chainsim.simulation.network import timing
from chainsim.simulation.network.connections import Connections, Switch
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.network.flight import is_held_by
from chainsim.simulation.network.gates import Gates
from chainsim.simulation.network.paths import Paths, Route, blocking_rules
from chainsim.simulation.network.streams import Connection, Pair, Segment
from chainsim.simulation.scheduler import MESSAGE, Scheduler
from chainsim.simulation.send_queue import COALESCED
from chainsim.simulation.settings import WorldSettings
from chainsim.trace.recorder import Recorder
from consensus.messages import Message, Reply
from consensus.types import NodeId
from nodes.touched import HELD, LOST


class OrderedNetwork(Network):
    """Sends messages over connections. With ``reports``, validators get ``LinkChanged`` events."""

    ORDERED = True
    RECEIVER_DOWN = "disconnected"
    PATHS: ClassVar[type[Paths]] = Paths

    def __init__(
        self,
        scheduler: Scheduler,
        settings: WorldSettings,
        draws: Draws,
        recorder: Recorder,
        *,
        reports: bool,
    ) -> None:
        super().__init__(scheduler, settings, draws, recorder)
        self._reports: Final = reports
        self._always_slow_path = True
        self.allows_look_ahead = False
        self._paths = self.PATHS(self._heap, settings, draws, self.drop)
        self.transmission = self._paths
        self._paths.lost = self.count_loss
        self._connections = Connections(scheduler, draws, self._paths, self.waits, self)
        self._pairs: Final[dict[int, dict[int, tuple[Pair, int]]]] = defaultdict(dict)
        """Host index -> peer's index -> (their ``Pair``, the first host's side in it)."""
        self._undelivered: Final[dict[Segment, None]] = {}
        self._held: Final[dict[Segment, tuple[LinkRule, Claims]]] = {}
        """The messages that a ``hold`` fault keeps back until it ends, each with the fault's
        rule."""

    def recovery_us(self) -> int:
        return timing.recovery_bound_us(self.longest_us())

    def buffered(self) -> Iterator[Message]:
        return (segment.message for segment in self._undelivered)

    def discard(self) -> None:
        super().discard()
        self._pairs.clear()
        self._undelivered.clear()
        self._held.clear()
        del self._paths, self._connections

    # Changes of processes and faults

    def process_changed(self, now_us: int, host: SimHost) -> None:
        # A host that first boots after time 0 was down while peers began to connect to it.
        if not host.up or now_us:
            for pair, side in self._pairs[host.instance].values():
                self._connections.crashed(now_us, pair, side)
        if host.up and self._reports and host.kind in RUN_REPLICAS:
            for peer in self.hosts.values():
                if peer.kind in RUN_REPLICAS and peer.signs_as != host.signs_as:
                    self._connections.redial(now_us, *self._pair(host, peer))

    def rules_changed(self, now_us: int) -> None:
        """After a fault has begun or ended, review all connections and release held messages."""
        for peers in self._pairs.values():
            for pair, side in peers.values():
                if side:  # Each pair is listed twice; handle it once.
                    continue
                if connection := pair.live:
                    self._connections.watch(now_us, connection)
                else:
                    self._connections.redial(now_us, pair)
        for segment, (rule, claims) in tuple(self._held.items()):
            if rule not in segment.connection.pair.routes[segment.side].rules:
                del self._held[segment]
                if not segment.connection.is_reset:
                    self._start(now_us, segment, claims)

    def relocated(self) -> None:
        """Recompute all routes after a host has moved to another site."""
        super().relocated()
        for peers in self._pairs.values():
            for pair, side in peers.values():
                if not side:
                    pair.routes = self._routes(pair.host(0), pair.host(1))

    def _routes(self, one: SimHost, other: SimHost) -> tuple[Route, Route]:
        there, back = self._target(one, other.id), self._target(other, one.id)
        assert there is not None
        assert back is not None
        return Route(one, there), Route(other, back)

    def _pair(self, host: SimHost, peer: SimHost) -> tuple[Pair, int]:
        """The ``Pair`` of two hosts, created at first use, and the side that ``host`` has in it."""
        pair_and_side = self._pairs[host.instance].get(peer.instance)
        if pair_and_side is None:
            one, other = sorted((host, peer), key=lambda end: end.instance)
            reported = self._reports and one.kind in RUN_REPLICAS and other.kind in RUN_REPLICAS
            pair = Pair(self._routes(one, other), reported)
            self._pairs[one.instance][other.instance] = pair, 0
            self._pairs[other.instance][one.instance] = pair, 1
            pair_and_side = pair, int(host is other)
        return pair_and_side

    # Sending

    def broadcast(
        self, now_us: int, sender: SimHost, to: tuple[NodeId, ...], message: Message
    ) -> None:
        kind = type(message)
        self.sent[kind] += len(to)
        key = self._key(kind, message)
        for name in to:
            self._unicast(now_us, sender, name, message, key)

    def unicast(self, now_us: int, sender: SimHost, to: NodeId, message: Message) -> None:
        if type(message) is Switch:
            # This marker is never transmitted: the node's later messages use the new connection.
            connection, side = message.end
            connection.pair.known[side] = connection
            return
        if type(message) is Reply:
            to = self.operator_clients.get(to, to)
        self.broadcast(now_us, sender, (to,), message)

    def _send_one(
        self,
        now_us: int,
        sender: SimHost,
        target: Target,
        message: Message,
        word: int,
        event_id: int,
        key: Key,
        era: int,
        occurrence: int,
    ) -> None:
        receiver, event_id = target.host, event_id | target.packed
        if self._recorder.messages:
            self.moved(now_us, sender.id, "sent", receiver.id, message, event_id)
        if receiver is sender:
            self._loop_back(now_us, event_id, target, message)
            return
        pair, side = self._pair(sender, receiver)
        connection = self._connection(now_us, pair, side)
        # Drop a duplicate of a message that is still queued at the sender.
        if not pair.reported and connection and self._is_queued(now_us, sender, target, message):
            self.drop(now_us, sender.id, receiver.id, message, COALESCED, event_id)
        elif connection is None:
            self.drop(now_us, sender.id, receiver.id, message, "disconnected", event_id)
        else:
            # The identity seeds the random numbers that decide this message's delay and loss.
            identity = sender.instance, target.instance, key, era, occurrence
            leaves_ns = self._first_leaves_ns(now_us, sender, message)
            segment = Segment(connection, side, message, event_id, identity, leaves_ns)
            segment.word, segment.queued_us = word, now_us
            connection.streams[side].append(segment)
            self._undelivered[segment] = None
            if pair.open[side] is connection:
                self._start(now_us, segment)

    def _start(self, now_us: int, segment: Segment, claims: Claims | None = None) -> None:
        """Transmit a message for the first time, unless a ``hold`` fault selects it. A held message
        keeps its place in the stream. It doesn't count as lost, so it causes no reset."""
        holders = []
        for rule in segment.connection.pair.routes[segment.side].rules:
            if rule.holds_until_end:
                claims = claims or Claims(segment.identity)
                if is_held_by(rule, claims, segment.message, now_us, self._draws):
                    holders.append(rule)
        if not (claims and holders):
            self._transmit(now_us, segment.event_id, segment)
            return
        self._held[segment] = holders[0], claims
        self._paths.touch(now_us, holders[0].touched, HELD)
        for rule in holders[1:]:
            rule.touched.covered += 1

    def _loop_back(self, now_us: int, event_id: int, target: Target, message: Message) -> None:
        heappush(self._heap, (now_us, MESSAGE, event_id, target.host.arrive_in_order, message))

    def _first_leaves_ns(self, now_us: int, sender: SimHost, message: Message) -> int:
        return self._leaves_ns(now_us, sender, message.wire_size)

    def _connection(self, now_us: int, pair: Pair, side: int) -> Connection | None:
        """The connection that takes a node's next message, or None if the message is lost."""
        live = pair.live
        if pair.reported:
            return live if live is pair.known[side] else None
        if live is not None:
            return live
        if now_us and not pair.host(1 - side).up:  # at time 0 it may be about to boot
            return None
        # A reconnection fails while a fault blocks the link.
        if pair.latest and (rule := next(blocking_rules(now_us, *pair.routes), None)):
            self._paths.touch(now_us, rule.touched, LOST)
            return None
        return self._connections.connect(now_us, pair, side)

    def opened(self, now_us: int, connection: Connection, side: int) -> None:
        """After a handshake, transmit what ``side`` has queued, and deliver what has reached it."""
        if not connection.pair.reported:
            for segment in tuple(connection.streams[side]):
                self._start(now_us, segment)
        self._deliver(now_us, connection, 1 - side)

    def _transmit(self, now_us: int, event_id: int, segment: Segment) -> None:
        """Transmit a message once, and schedule either its arrival or its retransmission."""
        if segment.is_dropped:
            return
        connection, side = segment.connection, segment.side
        sender, receiver, key, era, occurrence = segment.identity
        # Each attempt gets its own random numbers, or a lost message would be lost every time.
        identity = sender, receiver, key, era + (segment.failures << ATTEMPT_SHIFT), occurrence
        leaves_ns = segment.leaves_ns = max(segment.leaves_ns, now_us * 1000)
        route = connection.pair.routes[side]
        at_us = self._paths.transmit(now_us, route, segment.message, identity, leaves_ns)
        if at_us is None:
            self._retry(now_us, segment)
            return
        segment.arrives_us = at_us
        heappush(self._heap, (at_us, MESSAGE, event_id, self._arrive, segment))
        ahead_us = connection.last_arrival_us[side]
        if ahead_us > at_us:
            self.waits.wait(now_us, at_us, ahead_us, "link")
        else:
            connection.last_arrival_us[side] = at_us

    def _retry(self, now_us: int, segment: Segment) -> None:
        """Schedule a lost message's retransmission, or reset the connection if it took too long."""
        connection, pair = segment.connection, segment.connection.pair
        leaves_us = segment.leaves_ns // 1000
        if not segment.failures:
            segment.failed_us = leaves_us
        segment.failures += 1
        word = self._connections.word(pair)
        at_us = leaves_us + timing.backoff_us(segment.failures, word)
        at_us += sum(route.target.delay_us(word) for route in pair.routes)
        is_late = now_us - segment.failed_us >= timing.RESET_AFTER_US
        if not any(blocking_rules(now_us, *pair.routes)):
            until_us = now_us + self.recovery_us() if is_late else at_us
            self.waits.wait(now_us, segment.failed_us, until_us, "link")
        if is_late:
            self._connections.time_out(now_us, connection)
        else:
            heappush(self._heap, (at_us, MESSAGE, segment.event_id, self._transmit, segment))

    # Receiving

    def _arrive(self, now_us: int, event_id: int, segment: Segment) -> None:
        """Pass a message through the receiver's downlink, if that has a limit."""
        stream = segment.connection, segment.side
        if self.has_downlinks and not segment.is_dropped:
            sender, target = segment.connection.pair.routes[segment.side]
            if (downlink := target.host.downlink) is not None:
                size = self.wire_bytes(segment.message.wire_size)
                at_us = downlink.receive(now_us, size, sender.ns_per_kbyte)
                segment.arrives_us = at_us
                heappush(self._heap, (at_us, MESSAGE, event_id, self._resume, stream))
                return
        self._deliver(now_us, *stream)

    def _deliver(self, now_us: int, connection: Connection, side: int) -> None:
        """Hand the receiver all messages of a stream up to the first that hasn't arrived."""
        pair, stream = connection.pair, connection.streams[side]
        while stream and pair.open[1 - side] is connection:
            segment = stream[0]
            if segment.arrives_us is None or segment.arrives_us > now_us:
                return
            if not pair.host(1 - side).up:  # it never booted
                self._connections.crashed(now_us, pair, 1 - side)
                return
            if self.gates is not None and self._is_stopped(now_us, self.gates, connection, side):
                return
            del self._undelivered[stream.popleft()]
            pair.host(1 - side).arrive_in_order(now_us, segment.event_id, segment.message)

    def _is_stopped(self, now_us: int, gates: Gates, connection: Connection, side: int) -> bool:
        """Whether a ``stage`` fault (a scripted cut) blocks this direction of a connection. If so,
        ``_unblock`` runs at the stage's end. A reset any sooner would stop the other direction
        too."""
        sender, target = connection.pair.routes[side]
        if rule := gates.stopping(now_us, sender, target.instance):
            gates.waiting[connection, side] = partial(self._unblock, connection, side, rule)
        return rule is not None

    def _unblock(self, connection: Connection, side: int, rule: LinkRule, now_us: int) -> None:
        """At a stage's end, resume a stopped stream, or reset it if the stage drops messages."""
        stream = connection.streams[side]
        if rule.gate == "lose":
            while stream:
                self.abandon(now_us, stream.pop())
            self._connections.interrupt(now_us, connection)
        elif stream:
            self._connections.later(now_us, self._resume, (connection, side))

    def _resume(self, now_us: int, _event_id: int, stream: tuple[Connection, int]) -> None:
        self._deliver(now_us, *stream)

    def abandon(self, now_us: int, segment: Segment) -> None:
        """Count a message as lost with its connection."""
        segment.is_dropped = True
        del self._undelivered[segment]
        pair, side = segment.connection.pair, segment.side
        sender, receiver = pair.host(side).id, pair.host(1 - side).id
        self.drop(now_us, sender, receiver, segment.message, "reset", segment.event_id)
