"""Simulates the timing of TCP on the links of nodes and clients; ``congestion`` has its rules.

A *flow* is the sender's state for one direction of a connection. A message that fits into the
congestion window and loses nothing takes a fast path, which costs one simulator event. Any other
message waits in its flow's queue, and needs an event for each acknowledgement or timer.

- A ``Segment`` object is one whole *message* in a stream. A ``Piece`` is the part of one that is
  still to be sent. In the comments, "segment" means a TCP segment of up to ``MSS`` bytes.
- A ``word`` is 64 random bits that decide a message's latency and loss. It is derived from the
  message's identity (``key``, ``era`` and ``occurrence``; see ``draws``), so that runs repeat.
- ``reports`` is true if the nodes are told when connections open and close. If they are not, a
  receiver gets each message as soon as its arrival time is known, and can process it ahead of the
  scheduler, which is faster.

The constants come from the RFCs and Linux's defaults. The exception is the reset after 5 s, an
estimate for a service that detects dead peers itself. Linux alone retries for about 15 minutes.

Not modelled: CUBIC and BBR, delayed acknowledgements and the bandwidth of acknowledgements, the
variance of the round trip, TLS, a slow reader's receive window, and loss from full router queues.
"""

from heapq import heappush
from typing import Final

from chainsim.simulation.draws import ATTEMPT_SHIFT, Draws, Key
from chainsim.simulation.host import SimHost
from chainsim.simulation.links import Target, chance
from chainsim.simulation.network import timing
from chainsim.simulation.network.congestion import (
    HEADER_BYTES,
    INITIAL_WINDOW,
    MIN_RTO_US,
    MSS,
    Flow,
    Piece,
)
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.network.flight import CHANCE_MASK, LOSS_SHIFT
from chainsim.simulation.network.message_sample import Words
from chainsim.simulation.network.ordered import OrderedNetwork
from chainsim.simulation.network.paths import blocking_rules
from chainsim.simulation.network.streams import Connection, Segment
from chainsim.simulation.network.tcp_paths import ACK_SHIFT, MEDIAN, TcpPaths
from chainsim.simulation.scheduler import MESSAGE, NEVER_US, Scheduler
from chainsim.simulation.send_queue import BUFFER_NS
from chainsim.simulation.settings import WorldSettings
from chainsim.trace.recorder import Recorder
from consensus.encoding import encode
from consensus.messages import Message
from consensus.types import NodeId


class TcpNetwork(OrderedNetwork):
    """Sends messages over connections with a congestion window and Linux's loss recovery."""

    PATHS = TcpPaths
    _paths: TcpPaths

    def __init__(
        self,
        scheduler: Scheduler,
        settings: WorldSettings,
        draws: Draws,
        recorder: Recorder,
        *,
        reports: bool,
    ) -> None:
        super().__init__(scheduler, settings, draws, recorder, reports=reports)
        self._scheduler: Final = scheduler
        self._flows: Final[dict[int, Flow]] = {}
        """Each link's newest TCP sender state, by ``sender.id_base | receiver.packed``."""
        self._loss: Final = chance(settings.network.loss)
        self._is_plain: Final = not reports and not settings.network.reorder
        """Whether the settings permit the fast path of ``_send_each``."""
        self._connections.backoff_us = timing.syn_backoff_us
        self.allows_look_ahead = not reports

    def recovery_us(self) -> int:
        """The longest time that TCP needs after a fault, including a pending retransmission."""
        rto_us = 2 * self.longest_us() + MIN_RTO_US
        return timing.RESET_AFTER_US + rto_us + super().recovery_us()

    def wire_bytes(self, size: int) -> int:
        return size + HEADER_BYTES * -(-size // MSS)

    def discard(self) -> None:
        super().discard()
        self._flows.clear()

    # New messages

    def broadcast(
        self, now_us: int, sender: SimHost, to: tuple[NodeId, ...], message: Message
    ) -> None:
        send = OrderedNetwork.broadcast if self._reports else Network.broadcast
        send(self, now_us, sender, to, message)

    def unicast(self, now_us: int, sender: SimHost, to: NodeId, message: Message) -> None:
        send = OrderedNetwork.unicast if self._reports else Network.unicast
        send(self, now_us, sender, to, message)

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
        words = {target.host.word: word}
        self._send_each(now_us, sender, (target,), message, words, event_id, key, era, occurrence)

    def _send_each(
        self,
        now_us: int,
        sender: SimHost,
        targets: tuple[Target, ...],
        message: Message,
        words: Words,
        event_id: int,
        key: Key,
        era: int,
        occurrence: int,
    ) -> None:
        """Send a message to each target, by the fast path if possible and else through its flow's
        queue. For speed, the fast path is an inlined ``_send_segments`` without faults or loss."""
        now_ns, size, loss = now_us * 1000, message.wire_size, self._loss
        flows, paths, is_traced = self._flows, self._paths, self._recorder.messages
        for target in targets:
            flow, word = flows.get(sender.id_base | target.packed), words[target.host.word]
            start_ns = sender.card_free_ns
            # The fast path needs an idle flow, no fault at either end, and room on the card.
            if (
                flow is not None
                and flow.is_clear
                and not (sender.rules or target.host.rules or flow.connection.is_reset)
                and start_ns <= now_ns + BUFFER_NS
            ):
                # Bytes that fit into the previous segment's spare ``room`` need no new segment.
                rest = size - flow.room if now_ns <= flow.room_until_ns else size
                count = -(-rest // MSS)  # the number of new segments, rounded up
                if flow.window > INITIAL_WINDOW or 2 * (flow.in_flight + count) > flow.window:
                    flow.acknowledge(now_us)
                # ``word`` has loss bits for only one segment and its acknowledgement. So on a lossy
                # link, a message of several segments must take the slow path.
                is_lossy = loss and (
                    count > 1 or word >> LOSS_SHIFT & CHANCE_MASK < loss or word >> ACK_SHIFT < loss
                )
                # TCP doesn't grow a window that is at most half used, so it needs no update.
                if 2 * (flow.in_flight + count) <= flow.window and not is_lossy:
                    arrival = event_id | target.packed
                    if is_traced:
                        self.moved(now_us, sender.id, "sent", target.host.id, message, arrival)
                    leaves_ns = self._leaves_ns(now_us, sender, size + count * HEADER_BYTES)
                    flow.room, flow.sent_us = count * MSS - rest, leaves_ns // 1000
                    at_us = (leaves_ns + 999) // 1000 + paths.latency_us(target, word)
                    if count:
                        flow.room_until_ns = start_ns if start_ns > now_ns else now_ns
                        flow.in_flight += count
                        flow.acks.append((at_us + flow.back_us, count))
                        if flow.window > INITIAL_WINDOW:
                            flow.note_use(now_us)
                    arrivals_us = flow.connection.last_arrival_us
                    if arrivals_us[flow.side] > at_us:
                        at_us = self._in_order_delivery_us(now_us, flow, at_us)
                    arrivals_us[flow.side] = at_us
                    paths.arrives(at_us, arrival, target, message)
                    continue
            super()._send_one(now_us, sender, target, message, word, event_id, key, era, occurrence)

    def _loop_back(self, now_us: int, event_id: int, target: Target, message: Message) -> None:
        if self._reports:
            super()._loop_back(now_us, event_id, target, message)
        else:
            self._paths.arrives(now_us, event_id, target, message)

    def _is_queued(self, now_us: int, sender: SimHost, target: Target, message: Message) -> bool:
        """Whether an identical message is still queued for this receiver; if not, note this one."""
        flow = self._flows.get(sender.id_base | target.packed)
        if flow is None or not flow.queue or flow.connection.is_reset:
            return super()._is_queued(now_us, sender, target, message)
        encoded = encode(message)
        is_queued = encoded in flow.queued
        flow.queued.add(encoded)
        return is_queued

    def _first_leaves_ns(self, now_us: int, sender: SimHost, message: Message) -> int:
        """Return 0: under TCP, a message occupies the network card only once the window allows."""
        return 0

    def _transmit(self, now_us: int, event_id: int, segment: Segment) -> None:
        """Add a new message to the TCP send queue of its open connection."""
        flow = self._flow(segment.connection, segment.side)
        segment.missing = segment.message.wire_size
        flow.acknowledge(now_us)
        flow.queue.append(Piece(segment, segment.missing))
        self._advance(now_us, flow)

    def _flow(self, connection: Connection, side: int) -> Flow:
        there, back = connection.pair.routes[side], connection.pair.routes[1 - side]
        key = there.sender.id_base | there.target.packed
        flow = self._flows.get(key)
        if flow is None or flow.connection is not connection:
            back_us = back.target.delay_us(MEDIAN)
            rtt_us = there.target.delay_us(MEDIAN) + back_us
            flow = self._flows[key] = Flow(connection, side, back_us, rtt_us)
        return flow

    # Flows that wait

    def _wake(self, now_us: int, _event_id: int, flow: Flow) -> None:
        """Handle a flow's timer, unless a later call of ``_advance`` has rescheduled it."""
        if flow.wake_us == now_us and not flow.connection.is_reset:
            flow.acknowledge(now_us)
            self._advance(now_us, flow)

    def _advance(self, now_us: int, flow: Flow) -> None:
        """Send what the window allows, and schedule the flow's next event."""
        connection = flow.connection
        there, back = connection.pair.routes[flow.side], connection.pair.routes[1 - flow.side]
        if flow.stalled_us is not None and self.on_window_wait is not None:
            since_us, message = max(flow.stalled_us, flow.sent_us), flow.queue[0].of.message
            self.on_window_wait(there.sender.id, back.sender.id, message.TYPE, since_us, now_us)
        flow.rtt_us = sum(self._paths.signal_us(route, MEDIAN) for route in (there, back))
        # ``holes`` are lost segments. Recovery may force one retransmission despite a full window.
        is_forced = bool(flow.holes) and flow.recover(now_us)
        if is_forced or (flow.queue and flow.queue[0].failed_us is not None):
            flow.room = 0
        while flow.queue and not connection.is_reset:
            count = flow.segments(flow.queue[0].size, now_us * 1000)
            allowed = max(flow.window - flow.in_flight, int(is_forced))
            if count and not allowed:
                break
            self._send_segments(now_us, flow, min(count, allowed))
            is_forced = False
        if connection.is_reset:
            return
        flow.note_use(now_us)
        flow.is_clear = self._is_plain and not (flow.queue or flow.holes or back.sender.downlink)
        at_us = max(now_us, flow.next_us())
        if at_us != NEVER_US and (at_us != flow.wake_us or at_us == now_us):
            self._scheduler.push_own(at_us, MESSAGE, self._wake, flow)
        flow.wake_us, flow.stalled_us = at_us, None
        if at_us != NEVER_US and not any(blocking_rules(now_us, there, back)):
            self._report_waits(now_us, flow, there.sender)

    def _report_waits(self, now_us: int, flow: Flow, sender: SimHost) -> None:
        """Report how long lost and queued data must wait, so that the liveness checks allow for
        it."""
        failures_us = [hole.piece.failed_us or 0 for hole in flow.holes]
        if failures_us:
            self.waits.wait(now_us, min(failures_us), flow.wake_us, "link")
        if flow.queue:
            flow.stalled_us = now_us
            meter = sender.link_meter if sender.kind == "validator" else self.waits
            meter.wait(now_us, flow.queue[0].of.queued_us, flow.wake_us, "link")

    def _send_segments(self, now_us: int, flow: Flow, count: int) -> None:
        """Transmit ``count`` segments from the head of the queue, and decide which are lost. The
        count is 0 if the data fits into the spare room of the previous segment."""
        piece, paths = flow.queue[0], self._paths
        segment, routes = piece.of, flow.connection.pair.routes
        there, back = routes[flow.side], routes[1 - flow.side]
        room = flow.room if now_us * 1000 <= flow.room_until_ns else 0
        size = min(piece.size, count * MSS + room)
        piece.size -= size
        if not piece.size:
            flow.queue.popleft()
            if flow.queued and piece.failed_us is None:
                flow.queued.discard(encode(segment.message))
        # A retransmission draws new random bits, or it would be lost like the first attempt.
        sender, receiver, key, era, occurrence = segment.identity
        identity = sender, receiver, key, era + (segment.attempts << ATTEMPT_SHIFT), occurrence
        word = self._draws.words(*identity)[0] if segment.attempts else segment.word
        segment.attempts += 1

        wire_bytes = size + count * HEADER_BYTES
        start_us = max(now_us, there.sender.card_free_ns // 1000)
        start_us = max(start_us, paths.link_free_ns(sender, receiver) // 1000)
        leaves_ns = self._occupy_card(now_us, there.sender, flow, size, count)
        rules = paths.without_random_loss(there)
        at_us = paths.cross(
            now_us, there, rules, segment.message, identity, word, leaves_ns, wire_bytes
        )
        flow.sent_us = max(flow.sent_us, paths.link_free_ns(sender, receiver) // 1000)
        if at_us is None:
            count = max(1, count)
            lost = set(range(count))
        else:
            lost = paths.lost_segments(now_us, there, identity, word, count)
        arrived = count - len(lost)
        # Count the bytes to send again. If any segment arrives, at least one byte does.
        lost_bytes = min(size - (arrived > 0), len(lost) * MSS) if arrived or not lost else size
        ack_us = None
        if at_us is not None and arrived and not paths.loses_acks(now_us, back, word, arrived):
            # The first acknowledgements return while the later segments are still leaving.
            early_us = max(0, flow.sent_us - start_us) * (count - 1) // count
            ack_us = at_us - early_us + paths.signal_us(back, MEDIAN)
        if lost:
            flow.room = 0
        flow.record(piece, size - lost_bytes, lost_bytes, count, lost, ack_us)
        if at_us is not None and not piece.is_copy:
            self._complete(now_us, flow, piece, size - lost_bytes, at_us)
        # Reset the connection if these bytes have gone unacknowledged for too long.
        failed_us = piece.failed_us
        is_late = failed_us is not None and now_us - failed_us >= timing.RESET_AFTER_US
        if is_late and count and ack_us is None:
            if not any(blocking_rules(now_us, there, back)):
                self.waits.wait(now_us, segment.queued_us, now_us + self.recovery_us(), "link")
                self.count_loss(now_us)
            self._connections.time_out(now_us, flow.connection)

    def _occupy_card(self, now_us: int, sender: SimHost, flow: Flow, size: int, count: int) -> int:
        """Queue ``size`` bytes and ``count`` headers on the card; return when the last leaves."""
        now_ns = now_us * 1000
        room = flow.room if now_ns <= flow.room_until_ns else 0
        flow.room = room + count * MSS - size
        if count:
            flow.room_until_ns = max(now_ns, sender.card_free_ns)
        leaves_ns = self._leaves_ns(now_us, sender, size + count * HEADER_BYTES)
        flow.sent_us = leaves_ns // 1000
        return leaves_ns

    # Receiving

    def _complete(self, now_us: int, flow: Flow, piece: Piece, size: int, at_us: int) -> None:
        """Note that ``size`` bytes of a message will arrive; if they are the last, deliver it."""
        segment, connection = piece.of, flow.connection
        segment.missing -= size
        segment.latest_us = max(segment.latest_us, at_us)
        if segment.missing or not size:
            return
        if piece.failed_us is not None:
            self.waits.wait(now_us, piece.failed_us, flow.sent_us, "link")
        segment.arrives_us, segment.leaves_ns = segment.latest_us, flow.sent_us * 1000
        if self._reports:
            self._in_order_delivery_us(now_us, flow, segment.latest_us)
            heappush(
                self._heap, (segment.latest_us, MESSAGE, segment.event_id, self._arrive, segment)
            )
            return
        stream, target = connection.streams[flow.side], connection.pair.routes[flow.side].target
        while stream and stream[0].arrives_us is not None:
            segment = stream.popleft()
            del self._undelivered[segment]
            at_us = self._in_order_delivery_us(now_us, flow, segment.latest_us)
            self._paths.arrives(at_us, segment.event_id, target, segment.message)

    def _in_order_delivery_us(self, now_us: int, flow: Flow, at_us: int) -> int:
        """A message's time of delivery, which is never before that of an earlier message."""
        arrivals_us = flow.connection.last_arrival_us
        if arrivals_us[flow.side] > at_us:
            self.waits.wait(now_us, at_us, arrivals_us[flow.side], "link")
        else:
            arrivals_us[flow.side] = at_us
        return arrivals_us[flow.side]
