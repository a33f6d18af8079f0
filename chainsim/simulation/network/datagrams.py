"""The simulated network: it turns each message that a node sends into a future arrival event.

A message leaves once the sender's network card has sent everything before it, and then takes the
link's latency. Links don't preserve order. With ``network.downlink``, messages also queue at the
receiver. ``send_queue`` has the rules for a congested link. Faults are looked up at send time.

- A *host* is the simulated machine of one node, and its ``instance`` is its index.
- A *word* is 64 random bits, which decide a message's latency and loss. It derives from the
  message's *identity*: sender, receiver, ``key`` (type, view, sequence and so on), ``occurrence``
  (how often it was sent before) and ``era`` (which changes when those counts are pruned). With one
  shared generator, removing a fault would change the fate of every later message.
- A ``Target`` is the cached link to one receiver, and a ``Plan`` has those of one broadcast.
- A ``stage`` fault closes chosen links for a time. Its *gate* holds or drops their messages.
- The *fast path* computes an arrival time and nothing else. The *slow path* (``_send_one``) also
  handles faults, congestion and records in order. Both must give the same time, or tracing
  would change the run.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from heapq import heappush
from typing import ClassVar, Final

from chainsim.simulation import draws
from chainsim.simulation.devices.downlink import Downlink
from chainsim.simulation.draws import EVERYBODY, Draws, Key
from chainsim.simulation.host import SimHost
from chainsim.simulation.latency import INDEX_MASK, SCALE_BITS, Table, fixed_latency
from chainsim.simulation.links import Plan, Target
from chainsim.simulation.meter import Meter
from chainsim.simulation.network.broadcast_records import broadcast_records
from chainsim.simulation.network.gates import Gates
from chainsim.simulation.network.message_sample import MessageSample, Words
from chainsim.simulation.network.transmission import JITTER_SHIFT, Transmission
from chainsim.simulation.scheduler import (
    LINK,
    MESSAGE,
    NEXT_EVENT,
    RECEIVER_SHIFT,
    Action,
    Scheduler,
)
from chainsim.simulation.send_queue import BUFFER_NS, COALESCED
from chainsim.simulation.settings import WorldSettings
from chainsim.simulation.twin_routes import Split
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Lost, MessageMoved
from consensus.messages import Message, Reply, Request
from consensus.types import NodeId
from scenarios.support.rng import PPM

PLAN_LIMIT: Final = 256
"""The maximum number of cached broadcast plans per sender."""


class Network:
    """Sends messages between hosts by scheduling their arrivals."""

    ORDERED: ClassVar[bool] = False
    """Whether messages travel in connections, which need both directions of a link."""
    RECEIVER_DOWN: ClassVar[str] = "down"
    """The cause of loss for a message that is sent to a crashed node."""

    def __init__(
        self, scheduler: Scheduler, settings: WorldSettings, draws_: Draws, recorder: Recorder
    ) -> None:
        self._heap = scheduler.heap
        self._settings = settings
        self._draws = draws_
        self._recorder = recorder
        self.waits: Final = Meter("", "link", settings.timeout_us, recorder.detail)
        """Measures how long messages were blocked on working links that keep their order. The
        checks allow for that time."""
        self.hosts: dict[str, SimHost] = {}
        """The hosts by every name that a ``Send`` may use: node ids and parties."""
        self.operator_clients: dict[str, NodeId] = {}
        """Party -> its client, if its name is also a validator's. Replies belong to the client."""
        self.twins: dict[NodeId, Split] = {}
        """Validator -> the division of its peers, while a second copy of it, its *twin*, runs."""
        self.transmission = Transmission(scheduler.heap, settings, draws_, self.drop)
        self._always_slow_path = self.transmission.everywhere
        self.gates: Gates | None = None
        """Stops arriving messages during ``stage`` faults; None if the scenario has none."""
        self._gated: Final[dict[int, Message]] = {}
        """The messages that a ``stage`` fault is holding back, by event id."""
        model = settings.latency
        self._jitter_table: Final = fixed_latency(0, 0).table
        self._table: Table = model.delays_us if model.spreads else self._jitter_table
        self.has_downlinks = False
        """Whether any host has a downlink limit, so that each send must look at its backlog."""
        self.sent: dict[type[Message], int] = defaultdict(int)
        self.sent_bytes: dict[type[Message], int] = defaultdict(int)
        """The size of the ``sent`` messages; incomplete in an ``ORDERED`` network."""
        self.dropped: dict[tuple[type[Message], str], int] = defaultdict(int)
        self.sample: MessageSample | None = None
        """If set, it is offered each message that no fault or random loss can affect."""
        self.lost = 0
        """The number of losses that no fault explains."""
        self.overflows = 0
        """The part of ``lost`` that found a full queue."""
        self.skipped = 0
        """The part of ``sent`` that was only extrapolated over skipped idle time, and never
        lost."""
        self._least_us: dict[str, int] = {}
        """The minimum latency, by city of the receiver."""
        self.allows_look_ahead = True
        """Whether every arrival is known at least one latency in advance. Only then can hosts use
        an ``Inbox``, which processes messages early to save scheduler events."""
        self.on_window_wait: Callable[[NodeId, NodeId, str, int, int], None] | None = None
        """Called with (sender, receiver, message type, since, until) after a TCP window stall."""

    # Sending

    def broadcast(
        self, now_us: int, sender: SimHost, to: tuple[NodeId, ...], message: Message
    ) -> None:
        """Send ``message`` to each receiver in ``to``; the copies leave one after another."""
        # A validator broadcasts to the same peers again and again, so their links are cached.
        plan = sender.last_plan if to is sender.last_to else self._plan(sender, to)
        kind = type(message)
        # Forwarded requests must not delay votes on a card with limited bandwidth. Only
        # ``unicast`` can defer them.
        if kind is Request and sender.kind != "client" and sender.ns_per_kbyte:
            for name in to:
                self.unicast(now_us, sender, name, message)
            return
        size = message.wire_size
        self.sent[kind] += len(to)
        self.sent_bytes[kind] += size * len(to)
        key = self._key(kind, message)
        # A repeated message needs new random bits, or one that was lost would be lost each time.
        occurrence = sender.occurrences.broadcast(key, to)
        # The receivers can't share one draw if some were sent the message more often than others
        # (-1), or if a receiver is unknown, listed twice or the sender itself (``apart``).
        if occurrence < 0 or plan.apart:
            for name in to:
                self._unicast(now_us, sender, name, message, key)
            return
        era = sender.occurrences.era(key)
        words = self._draws.words(sender.instance, EVERYBODY, key, era, occurrence, plan.width)
        # Ids order simultaneous events. Each copy adds its receiver's index (``packed``) to the id.
        event_id = sender.last_event = sender.last_event + NEXT_EVENT
        # The card counts nanoseconds, since a small message can leave in under a microsecond.
        per_message_ns = size * sender.ns_per_kbyte // 1000
        now_ns = now_us * 1000
        free_ns = start_ns = sender.card_free_ns if sender.card_free_ns > now_ns else now_ns
        # The loop below knows nothing of faults (``rules``), the order of records or queues, and
        # can't serve receivers with and without an inbox at once (``mixed``). In those cases, take
        # the slow path.
        is_traced = self._recorder.messages
        if (
            self._always_slow_path
            or sender.rules
            or (is_traced and self._recorder.in_order)
            or self.has_downlinks
            or plan.mixed
            or start_ns + per_message_ns * len(to) > now_ns + BUFFER_NS
        ):
            targets = plan.targets
            self._send_each(now_us, sender, targets, message, words, event_id, key, era, occurrence)
            return
        if self.sample is not None:
            slot, targets = key[-1] + occurrence, plan.targets
            self.sample.add(
                slot, now_us, sender.id, targets, message, words, start_ns, per_message_ns
            )
        heap = self._heap
        table = self._table
        ahead = plan.ahead
        jitter_ppm = self.transmission.added_jitter
        arrivals_us: list[int] = []
        for word, sink, packed, base_us, spread_us in plan.fast:
            free_ns += per_message_ns
            # As ``Transmission.latency_us``, without the cost of its calls.
            took_us = base_us + (spread_us * table[words[word] & INDEX_MASK] >> SCALE_BITS)
            if jitter_ppm:
                quantile = self._jitter_table[words[word] >> JITTER_SHIFT & INDEX_MASK]
                took_us += took_us * jitter_ppm // PPM * quantile >> SCALE_BITS
            # Round up, so that a message never sets off before its last bit has left the card.
            at_us = (free_ns + 999) // 1000 + took_us
            if ahead:
                # The sink is the receiver's inbox, which spares the scheduler an event for each
                # message. If the inbox would wake only later, it would miss this arrival.
                heappush(sink.arrivals, (at_us, event_id | packed, message))
                if is_traced:
                    arrivals_us.append(at_us)
                if at_us < sink.due_us:
                    sink.wake_for(at_us, event_id | packed)
            else:
                heappush(heap, (at_us, MESSAGE, event_id | packed, sink, message))
        sender.card_free_ns = free_ns
        if is_traced:
            records = broadcast_records(now_us, sender.id, plan, message, event_id, arrivals_us)
            self._recorder.messages_in_bulk(records)
        # Report the card's work. The last copy is reported separately, because it waits longest.
        if per_message_ns and plan.fast:
            last_us = (free_ns - per_message_ns) // 1000
            sender.link_meter.work(now_us, start_ns // 1000, last_us)
            sender.link_meter.work(now_us, last_us, free_ns // 1000)

    def unicast(self, now_us: int, sender: SimHost, to: NodeId, message: Message) -> None:
        """Send ``message`` to one receiver; a REPLY to a validator goes to its party's client."""
        kind = type(message)
        if kind is Reply:
            # The name alone would select the party's validator, and the client would wait forever.
            to = self.operator_clients.get(to, to)
        elif (
            kind is Request
            and sender.kind != "client"
            and (sender.send_queue.deferred or sender.card_free_ns > now_us * 1000 + BUFFER_NS)
        ):
            # The card is congested, so votes go first. A request also queues behind earlier
            # deferred ones, which it would otherwise overtake.
            self._defer(now_us, sender, to, message)
            return
        self.sent[kind] += 1
        self.sent_bytes[kind] += message.wire_size
        self._unicast(now_us, sender, to, message, self._key(kind, message))

    def _defer(self, now_us: int, sender: SimHost, to: NodeId, message: Message) -> None:
        """Queue a forwarded client request until the sender's network card is idle."""
        if cause := sender.send_queue.defer(now_us, to, message):
            # A deferred request is counted when it leaves the queue, and this one never will.
            self.sent[Request] += 1
            self.drop(now_us, sender.id, to, message, cause)
        elif not sender.send_queue.is_scheduled:
            self._await_card(sender)

    def _await_card(self, sender: SimHost) -> None:
        """Schedule ``_send_deferred`` for the first microsecond in which the card is idle."""
        sender.send_queue.is_scheduled = True
        sender.push(-(-sender.card_free_ns // 1000), LINK, self._send_deferred, sender)

    def _send_deferred(self, now_us: int, _event_id: int, sender: SimHost) -> None:
        """Send forwarded requests while the card is idle. They are lost with their process."""
        queue = sender.send_queue
        queue.is_scheduled = False
        while queue.deferred and sender.card_free_ns <= now_us * 1000:
            to, since_us, message = queue.pop()
            self.sent[Request] += 1
            self.sent_bytes[Request] += message.wire_size
            if sender.node is None:
                self.drop(now_us, sender.id, to, message, "down")
            else:
                sender.link_meter.wait(now_us, since_us, now_us, "link")
                self._unicast(now_us, sender, to, message, self._key(Request, message))
        if queue.deferred:
            self._await_card(sender)

    def _unicast(
        self, now_us: int, sender: SimHost, to: NodeId, message: Message, key: Key
    ) -> None:
        """Send to one receiver a message that the caller has already counted in ``sent``."""
        target = sender.targets.get(to) or self._target(sender, to)
        if target is None:
            self.drop(now_us, sender.id, to, message, "unknown")
            return
        occurrence = sender.occurrences.unicast(key, to)
        era = sender.occurrences.era(key)
        (word,) = self._draws.words(sender.instance, target.instance, key, era, occurrence)
        event_id = sender.last_event = sender.last_event + NEXT_EVENT
        if (
            self._always_slow_path
            or sender.rules
            or self._recorder.messages
            or self.has_downlinks
            or target.host is sender
            or sender.card_free_ns > now_us * 1000 + BUFFER_NS
        ):
            self._send_one(now_us, sender, target, message, word, event_id, key, era, occurrence)
            return
        leaves_ns = self._leaves_ns(now_us, sender, message.wire_size)
        if self.sample is not None:
            self._offer(key[-1] + occurrence, now_us, sender, target, message, word, leaves_ns)
        at_us = (leaves_ns + 999) // 1000 + self.transmission.latency_us(target, word)
        self.transmission.arrives(at_us, event_id | target.packed, target, message)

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
        """Send a broadcast on the slow path, one receiver at a time."""
        for target in targets:
            word = words[target.host.word]
            self._send_one(now_us, sender, target, message, word, event_id, key, era, occurrence)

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
        """Send one message over one link, subject to loss, delay and copies."""
        if self._recorder.messages:
            self.moved(now_us, sender.id, "sent", target.host.id, message, event_id | target.packed)
        # A message to oneself never reaches the card, so it takes no time and can't be lost.
        if target.host is sender:
            self._offer(key[-1] + occurrence, now_us, sender, target, message, word, 0)
            self.transmission.arrives(now_us, event_id | target.packed, target, message)
            return
        # Without dropping duplicates, retransmissions could fill a slow link faster than it drains.
        if self._is_queued(now_us, sender, target, message):
            receiver, arrival = target.host.id, event_id | target.packed
            self.drop(now_us, sender.id, receiver, message, COALESCED, arrival)
            return
        # Occupy the card before deciding on loss: a lost message has used bandwidth too.
        leaves_ns = self._leaves_ns(now_us, sender, message.wire_size)
        if self._always_slow_path or target.instance in sender.rules:
            identity = sender.instance, target.instance, key, era, occurrence
            self.transmission.carry(
                now_us, sender, target, message, word, event_id, identity, leaves_ns
            )
            return
        self._offer(key[-1] + occurrence, now_us, sender, target, message, word, leaves_ns)
        at_us = (leaves_ns + 999) // 1000 + self.transmission.latency_us(target, word)
        self.transmission.arrives(at_us, event_id | target.packed, target, message)

    def _offer(
        self,
        slot: int,
        now_us: int,
        sender: SimHost,
        target: Target,
        message: Message,
        word: int,
        leaves_ns: int,
    ) -> None:
        """Offer a message for one receiver to the sample, if there is one."""
        if self.sample is not None:
            words = {target.host.word: word}
            self.sample.add(slot, now_us, sender.id, (target,), message, words, leaves_ns, 0)

    def least_us(self, host: SimHost) -> int:
        """Minimum fault-free latency from any node to ``host``."""
        least_us = self._least_us.get(host.city)
        if least_us is None:
            cities = {other.city: None for other in self.hosts.values()}
            links = [self._settings.latency.between(city, host.city) for city in cities]
            least_us = self._least_us[host.city] = min(link.delay_us(0) for link in links)
        return least_us

    def longest_us(self) -> int:
        """The 99.9th percentile of latency on the slowest fault-free link."""
        cities = {host.city: None for host in self.hosts.values()}
        # A node may move to its standby site later, and the result must hold there too.
        cities |= {host.spare_city: None for host in self.hosts.values() if host.standby}
        return self._settings.latency.longest_us(cities, self._settings.network.jitter)

    def recovery_us(self) -> int:
        """The longest time that links need after the end of a fault to carry messages again."""
        return 0

    def wire_bytes(self, size: int) -> int:
        """The bytes on the wire for a message of ``size`` bytes that is sent on its own."""
        return size

    def buffered(self) -> Iterator[Message]:
        """The messages in flight that faults are holding back, and that no event will deliver
        yet."""
        yield from self._gated.values()
        yield from (arrival[3] for clog in self.transmission.clogs for arrival in clog.held)

    def process_changed(self, now_us: int, host: SimHost) -> None:
        """Called when a host's process has started or ended. Datagrams have no state to update."""

    def rules_changed(self, now_us: int) -> None:
        """Called when a link fault has begun or ended."""

    def relocated(self) -> None:
        """Called when a host has joined or moved to another city, while its process is down."""
        # The cached links contain the latencies between the old cities.
        for host in self.hosts.values():
            host.forget_latencies()

    def discard(self) -> None:
        """Break the reference cycles of a finished run, so that its memory is freed."""
        self.hosts.clear()
        self.gates = None
        del self.transmission

    # Links and receivers

    def _is_queued(self, now_us: int, sender: SimHost, target: Target, message: Message) -> bool:
        """Whether an identical message still waits in the sender's queue for this receiver."""
        # The message waits for the most congested of the card, a throttled link and the downlink.
        now_ns, start_ns = now_us * 1000, sender.card_free_ns
        if sender.rules:
            link_ns = self.transmission.link_free_ns(sender.instance, target.instance)
            start_ns = max(start_ns, link_ns)
        if self.has_downlinks and target.host.downlink is not None:
            start_ns = max(start_ns, target.host.downlink.free_ns)
        # A short backlog fits into the socket's buffer, where a real sender couldn't drop it
        # either.
        if start_ns <= now_ns + BUFFER_NS:
            return False
        return not sender.send_queue.admit(now_ns, start_ns, target.instance, message)

    def _leaves_ns(self, now_us: int, sender: SimHost, size: int) -> int:
        """Queue ``size`` bytes on the sender's network card, and return when the last leaves."""
        start_ns = now_us * 1000
        if start_ns < sender.card_free_ns:
            start_ns = sender.card_free_ns
        leaves_ns = sender.card_free_ns = start_ns + size * sender.ns_per_kbyte // 1000
        if leaves_ns > start_ns:
            sender.link_meter.work(now_us, start_ns // 1000, leaves_ns // 1000)
        return leaves_ns

    def _key(self, kind: type[Message], message: Message) -> Key:
        """The part of a message's identity that its content determines."""
        number = draws.type_number(kind)
        # All replies of a validator have the same sender, so the client tells them apart.
        author = message.client if kind is Reply else message.sender  # type: ignore[attr-defined]
        peer = self.hosts.get(author)
        view, sequence = message.slot()
        return number, peer.instance if peer is not None else 0, message.epoch, view, sequence

    def _plan(self, sender: SimHost, to: tuple[NodeId, ...]) -> Plan:
        """The precomputed links from ``sender`` to the receivers ``to``, cached for next time."""
        plan = sender.plans.get(to)
        if plan is None:
            looked_up = (sender.targets.get(name) or self._target(sender, name) for name in to)
            targets = tuple(target for target in looked_up if target is not None)
            instances = {target.instance for target in targets}
            ahead = [target.inbox is not None for target in targets]
            plan = Plan(
                targets=targets,
                fast=tuple(
                    (t.host.word, t.inbox or t.arrive, t.packed, t.base_us, t.spread_us)
                    for t in targets
                ),
                width=max(instances, default=1),
                ahead=all(ahead),
                mixed=any(ahead) and not all(ahead),
                apart=len(instances) < len(to) or sender.instance in instances,
            )
            # Bound the memory of a sender whose receivers keep changing. Plans are cheap to
            # rebuild.
            if len(sender.plans) >= PLAN_LIMIT:
                sender.plans.clear()
            sender.plans[to] = plan
        sender.last_to, sender.last_plan = to, plan
        return plan

    def _target(self, sender: SimHost, to: str) -> Target | None:
        """Build and cache the link from ``sender`` to ``to``; None if no host has that name."""
        host = self.hosts.get(to)
        if host is None:
            return None
        settings = self._settings
        link = settings.latency.between(sender.city, host.city, settings.network.jitter)
        recorder = self._recorder
        # Choose the arrival's handler once per link, so that a message pays only for the features
        # in use. The last wrapper runs first: downlink, then gate, then host.
        arrive = host.arrive_recorded if recorder.arriving else host.arrive
        if recorder.messages:
            arrive = host.arrive_traced
        if self.gates is not None:
            arrive = partial(self._pass_gate, sender, host, arrive)
        if host.downlink is not None and host is not sender:
            arrive = partial(self._receive, host.downlink, sender.ns_per_kbyte, arrive)
        target = sender.targets[to] = Target(
            link.base_us,
            link.spread_us,
            link.table,
            host,
            host.instance,
            arrive,
            host.inbox,
            host.packed,
        )
        return target

    def _receive(
        self,
        downlink: Downlink,
        sender_ns_per_kbyte: int,
        arrive: Action,
        now_us: int,
        event_id: int,
        message: Message,
    ) -> None:
        """Pass an arriving message through the receiver's downlink."""
        at_us = downlink.receive(now_us, self.wire_bytes(message.wire_size), sender_ns_per_kbyte)
        heappush(self._heap, (at_us, MESSAGE, event_id, arrive, message))

    def _pass_gate(
        self,
        sender: SimHost,
        host: SimHost,
        arrive: Action,
        now_us: int,
        event_id: int,
        message: Message,
    ) -> None:
        """Deliver an arriving message, unless a ``stage`` fault buffers or drops it."""
        assert self.gates is not None
        rule = self.gates.stopping(now_us, sender, host.instance)
        if rule is None:
            arrive(now_us, event_id, message)
        elif rule.gate == "hold":
            # Pass the gate again on release, because the next stage may close this link too.
            again = partial(self._pass_gate, sender, host, arrive)
            self._gated[event_id] = message
            self.gates.waiting[event_id] = partial(self._release, event_id, again)
        else:
            self.drop(now_us, sender.id, host.id, message, rule.cause, event_id)

    def _release(self, event_id: int, arrive: Action, now_us: int) -> None:
        heappush(self._heap, (now_us, MESSAGE, event_id, arrive, self._gated.pop(event_id)))

    # Bookkeeping

    def drop(
        self, now_us: int, sender: str, to: str, message: Message, cause: str, event_id: int = 0
    ) -> None:
        """Count a message as lost; ``event_id`` is that of its arrival."""
        self.dropped[type(message), cause] += 1
        # Report random losses, or the liveness check would take a stall that they cause for a bug.
        if cause in ("loss", "overflow"):
            self.count_loss(now_us)
        if cause == "overflow":
            self.overflows += 1
        if self._recorder.messages:
            self.moved(now_us, sender, "dropped", to, message, event_id, cause)

    def count_loss(self, now_us: int) -> None:
        """Tell the checks about a loss that no fault explains."""
        self.lost += 1
        simulated = sum(self.sent.values()) - self.skipped
        # The liveness check allows extra time according to the share of lost messages. Random loss
        # is suspended at times so that idle time can be skipped; count those ``spared`` as well.
        hit = self.lost + self.transmission.spared
        self._recorder.detail(Lost(now_us, "", -(-PPM * hit // simulated)))

    def moved(
        self,
        now_us: int,
        node: str,
        what: str,
        peer: str,
        message: Message,
        event_id: int,
        cause: str = "",
    ) -> None:
        """Records that a message was sent, delivered or dropped."""
        view, sequence = message.slot()
        self._recorder.message(
            MessageMoved(
                now_us,
                node,
                what,
                message.KIND or message.TYPE,
                peer,
                view,
                sequence,
                message.wire_size,
                cause,
                event_id >> RECEIVER_SHIFT,
                message,
            )
        )
