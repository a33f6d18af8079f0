"""The event loop that runs one node with real files, sockets and a real clock.

A node is a pure state machine: ``node.handle(event)`` returns *effects*, such as ``Persist`` and
``Send``. The ``Driver`` feeds it messages and timers, and carries out its effects. ``EffectHost``
holds each message back until all earlier writes are fsynced, so that a crash can't make the node
forget a vote that it has sent.

Everything that happens is also written as a *record* to the ``Journal``, the trace file that the
checks read. The *superblock* is a small file that says how much of each data file is durable.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from math import inf
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from chainsim.checks.context import NodeStatus
from chainsim.processes.certificates import Identity
from chainsim.processes.endpoint import Endpoint
from chainsim.processes.files import Files, Flush
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.gate import Gate
from chainsim.processes.journal import Journal, NodeReport, Snapshot, Traffic, add
from chainsim.results.history.final_state import ledger_status, node_status
from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, OWN, SENDER_LIMIT, Ingress
from chainsim.simulation.effect_records import RECORDS, SignedMessages
from chainsim.simulation.processor import OF_CLIENTS
from chainsim.simulation.user import Answer, User
from chainsim.trace.records import Certified, EpochRestored, NodeChanged, Persisted, Reached, Record
from consensus.crypto import Signer
from consensus.effects import Broadcast, Claim, Compact, Effect, Milestone, Persist, Send, TimerKey
from consensus.encoding import encode
from consensus.events import Boot, Event, KeyLost, Receive, Submit, TimerFired
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.messages import Message, Reply, Request, read
from consensus.types import NodeId
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.durable import CLIENT_FORMATS, Found, formats
from nodes.effects import RequestFinal, SubmissionRefused
from nodes.host import EffectHost, Timers, Write
from nodes.observer import Observer
from nodes.validator import Validator

MAX_BUFFERED_BYTES: Final = MAX_MESSAGE_BYTES
"""Limit on one peer's unhandled messages. Beyond it, reading from only that peer pauses."""
MAX_UNSYNCED: Final = SENDER_LIMIT
"""Limit on the events that are handled during one fsync. Beyond it, the node waits for the disk."""
SLICE_US: Final = 10_000
"""Time for which the node handles events before it yields to socket and disk tasks."""
BETWEEN_MARKS_S: Final = 0.5
"""Interval between updates (*marks*) of the superblock. If a disk loses data that was synced after
the last update, the next boot can't notice the loss."""


class Amnesia(Exception):
    """The node's vote log is lost, so its key must never sign again (PBFT rule 25)."""


class Role(NamedTuple):
    """A node with its keys and its network configuration."""

    node: Validator | Client | Observer
    signers: tuple[Signer, ...]
    """The keys that authenticate the node to its peers."""
    spec: ChainSpec
    peers: Mapping[NodeId, bytes]
    """The initial public key of each peer that is admitted even outside the validator set."""

    @property
    def calls(self) -> tuple[NodeId, ...]:
        """The ledger nodes that this node dials: those listed before it, or all for a client."""
        ledger_nodes, id_ = self.spec.directory, self.node.id
        return tuple(
            ledger_nodes[: ledger_nodes.index(id_)] if id_ in ledger_nodes else ledger_nodes
        )


class Driver:
    """Event loop of one real node. Subclasses add fault injection, or logs and metrics."""

    def __init__(
        self,
        role: Role,
        folder: Path,
        journal: Journal,
        now_us: Callable[[], int],
        timers: Timers | None = None,
    ) -> None:
        """``folder`` holds the node's data files, which are read at once. ``now_us`` is the
        monotonic time since the network began. Raises ``Amnesia`` and ``OSError``."""
        self.role: Final = role
        self.node: Final = role.node
        self.id: Final = role.node.id
        self.now_us: Final = now_us
        self.journal: Final = journal
        self._protocol: Final = role.spec.declared
        self._party: Final = role.node.party if isinstance(role.node, Client) else ""
        known = CLIENT_FORMATS if self._party else formats(self._protocol)
        self._files: Final = Files(folder, self.id, known)
        self._found = self._files.open()
        """What was recovered from the files; ``boot`` hands it to the node."""
        if self._found.forgotten:
            raise Amnesia(self._found.forgotten)
        self.traffic: Final = Traffic()
        self.user: Final = User()
        """Tracks submitted requests if the node is a client."""
        identity = Identity(self.id, role.signers, folder)
        gate = Gate(role.node, role.spec, role.peers, lambda: self.clock_us(now_us()))
        self.gate: Final = gate
        self.endpoint: Final = Endpoint(identity, gate, self.take, self.traffic.drop)
        self._messages: Final = SignedMessages(self._protocol)
        self._host: Final = EffectHost(self._files, timers)
        self._ingress: Final = Ingress()
        """The queue of incoming messages and submissions."""
        self._senders: Final[dict[NodeId, int]] = {}
        """Peer -> the number by which the ingress queue knows it."""
        self._buffered: Final[Counter[NodeId]] = Counter()
        """Bytes of unhandled messages, by peer."""
        self._outgoing: Final[list[tuple[NodeId, str, bytes]]] = []
        """Messages whose records aren't in the journal's file yet."""
        self._wake_up = trio.Event()
        """Set when an event may be ready."""
        self._queue_space: Final = trio.lowlevel.ParkingLot()
        """Tasks that wait for space in the ingress queue."""
        self._needs_sync = trio.Event()
        """Set when a write needs an fsync."""
        self._syncs: tuple[int, Flush] | None = None
        """The fsync under way, as (the host's number for the writes that it covers, the flush)."""
        self._unmarked: Flush | None = None
        """The last fsync, while the superblock doesn't record it yet."""
        self._synced: Final = trio.lowlevel.ParkingLot()
        """Tasks that wait for the next fsync to finish."""
        self._unsynced = 0
        """The number of events handled since the last fsync while writes were waiting for one."""

    def clock_us(self, now_us: int) -> int:
        """Converts monotonic time to the node's local clock."""
        return now_us

    def boot(self, at_us: int) -> None:
        """Boots the node from its recovered files. Call it once, before ``run``."""
        found, self._found = self._found, Found({})
        self._record(NodeChanged(at_us, self.id, "up"))
        if found.repaired:
            self._record(Reached(at_us, self.id, "disk-repaired", 0, 0, b"", found.repaired))
        self._act(self._handle(Boot(self.clock_us(self.now_us()), found.log, found.blocks)))
        if isinstance(self.node, Validator) and (found.log or found.blocks):
            self._record(EpochRestored(self.now_us(), self.id, self.node.committee.epoch))

    async def run(self) -> None:
        """Handles events until cancelled. Raises ``OSError`` if the disk fails."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._sync_loop)
            nursery.start_soon(self._mark_loop)
            while True:
                await self.publish()
                await self._idle()
                until_us = self.now_us() + SLICE_US
                while (event := self._next()) is not None:
                    await self._step(event)
                    if self._files.appended != self._files.synced:
                        self._unsynced += 1
                    if self.now_us() >= until_us:
                        break
                if self._unsynced > MAX_UNSYNCED:
                    await self._synced.park()

    async def _step(self, event: Event) -> None:
        self._act(self._handle(event))

    def _handle(self, event: Event) -> list[Effect]:
        return self.node.handle(event)

    # Incoming events

    async def take(self, sender: NodeId, payload: bytes) -> None:
        """Decodes and queues a message, with backpressure per sender. Raises ``InvalidFrame``."""
        try:
            message = read(payload, self._protocol.decoder)
        except msgspec.DecodeError as error:
            raise InvalidFrame(f"invalid message: {error}") from None
        while self._buffered[sender] > MAX_BUFFERED_BYTES:
            await self._queue_space.park()
        self._received(sender, message, len(payload))

    def _received(self, sender: NodeId, message: Message, size: int) -> None:
        self.deliver(sender, message, size)

    def deliver(self, sender: NodeId, message: Message, size: int) -> None:
        """Queues a message of ``size`` bytes for the node; senders are served round-robin."""
        class_ = CLIENTS if type(message) in OF_CLIENTS else CONSENSUS
        place = self._senders.setdefault(sender, len(self._senders))
        if not self._ingress.push(class_, place, (Receive, size, (sender, message))):
            self.traffic.drop(message.TYPE, "overflow")
            return
        add(self.traffic.delivered, message.TYPE)
        self._buffered[sender] += size
        self.wake()

    async def submit(self, operation: bytes, cosigners: tuple[str, ...], ticket: int = 0) -> None:
        """Queues a transaction for this client to sign and send."""
        await self._queue_own(Submit, operation, cosigners, ticket)

    async def give_up(self, number: int) -> None:
        """Tells this client to give up a request, which has its party's former key."""
        await self._queue_own(KeyLost, number)

    async def _queue_own(self, kind: type[Event], *fields: object) -> None:
        while not self._ingress.push(OWN, 0, (kind, 0, fields)):
            await self._queue_space.park()
        self.wake()

    def wake(self) -> None:
        """Makes the event loop check its queues and timers again."""
        self._wake_up.set()

    async def _idle(self) -> None:
        """Yields to other tasks; if no event is queued, sleeps until woken or a timer is due."""
        if self._ingress.waiting:
            await trio.lowlevel.checkpoint()
            return
        self._wake_up = trio.Event()
        due_us = self._host.timers.next_us
        with trio.move_on_after(inf if due_us is None else max(0, due_us - self.now_us()) / 1e6):
            await self._wake_up.wait()

    def _next(self) -> Event | None:
        """The next event, if any: timers first, then consensus messages, then clients' requests."""
        now_us = self.now_us()
        key = self._host.timers.expire(now_us)
        if key is not None:
            self._ingress.grant_turns()
            self._emit_when_durable(key)
            return TimerFired(self.clock_us(now_us), key)
        if not self._ingress.waiting:
            return None
        kind, size, item = self._ingress.pop()
        self._queue_space.unpark_all()
        if kind is Submit:
            return Submit(self.clock_us(now_us), *item)
        if kind is KeyLost:
            return KeyLost(self.clock_us(now_us), *item)
        sender, message = item
        self._buffered[sender] -= size
        return Receive(self.clock_us(now_us), message)

    # Effects

    def _act(self, effects: list[Effect]) -> None:
        """Carries out the effects that need not wait; the host keeps the rest until an fsync."""
        for effect in self._host.apply(self.now_us(), effects):
            match effect:
                case Persist() | Compact():
                    self._write(effect)
                case Send() | Broadcast() | Claim():
                    self._release(effect)
                case RequestFinal() | SubmissionRefused():  # a crash can't undo a result
                    self._emit(effect)
                case _:
                    self._emit_when_durable(effect)

    def _release(self, effect: Send | Broadcast | Claim) -> None:
        if isinstance(effect, Claim):
            self._claim(effect)
        else:
            self._send(effect)

    def _claim(self, claim: Claim) -> None:
        """Hook for a ``Claim``, in which a protocol tells the checks why it acted. Test drivers
        trace it. Deployed nodes don't, because gaps in their traces would make the checks fail."""

    def _send(self, effect: Send | Broadcast) -> None:
        message, party = effect.message, self._party
        # Trace the message only if this node signed it. A party and a validator may share a name,
        # so a request that a validator forwards is never its own.
        if message.sender == (party or self.id) and (party or type(message) is not Request):
            self._announce(self.now_us(), message)
        payload = encode(message)
        for name in (effect.to,) if isinstance(effect, Send) else effect.to:
            add(self.traffic.sent, message.TYPE)
            to = self.gate.client_of(name) if type(message) is Reply else name
            if to == self.id:
                self.deliver(to, message, len(payload))
            elif self._may_get(to, message):
                self._outgoing.append((to, message.TYPE, payload))
            else:
                self.traffic.drop(message.TYPE, "unknown")

    def _may_get(self, peer: NodeId, message: Message) -> bool:
        """Whether ``peer`` may receive ``message``; subclasses override this to restrict peers."""
        return True

    async def publish(self) -> None:
        """Writes out the trace, and only then sends the queued outgoing messages."""
        await self._store(self.journal.flush, slow=False)
        for outgoing in self._outgoing:
            self.endpoint.send(*outgoing)
        self._outgoing.clear()

    # The disk

    def _write(self, write: Write) -> None:
        self._files.append(write)
        self._needs_sync.set()

    async def _store(self, work: Callable[[], None], *, slow: bool = True) -> None:
        """Runs a file operation, in a worker thread if ``slow``. Subclasses add retries here."""
        if slow:
            await trio.to_thread.run_sync(work)
        else:
            work()

    async def _sync(self, flush: Flush) -> None:
        await self._store(flush.sync)

    async def _sync_loop(self) -> None:
        """Fsyncs pending writes, and releases the messages that waited for them."""
        while True:
            await self._needs_sync.wait()
            self._needs_sync = trio.Event()
            while mark := self._host.sync():
                flush = self._files.flush()
                self._syncs = mark, flush
                await self._sync(flush)
                self._syncs = None
                self._complete(mark, flush)
                for effect in self._host.release():
                    self._release(effect)
                if self._host.arm_synced(self.now_us()):
                    self.wake()
                await self.publish()
                self._unmarked, self._unsynced = flush, 0
                self._synced.unpark_all()

    def _complete(self, mark: int, flush: Flush) -> None:
        """Notes that an fsync has finished, and traces what had to wait for it."""
        self._record(Persisted(self.now_us(), self.id, self._files.complete(mark)))
        for item in self._host.disclose():
            self._emit(item)

    async def _mark_loop(self) -> None:
        """Updates the superblock in the background, because an update costs as much as an fsync."""
        while True:
            while self._unmarked is None:
                await self._synced.park()
            flush, self._unmarked = self._unmarked, None
            await self._store(flush.mark)
            await trio.sleep(BETWEEN_MARKS_S)

    def stop(self) -> None:
        """Syncs and records pending writes after ``run`` was cancelled. Raises ``OSError``."""
        if self._syncs is not None:
            self._syncs[1].sync()
            self._complete(*self._syncs)
        if mark := self._host.sync():
            flush = self._files.flush()
            flush.sync()
            self._complete(mark, flush)

    # Trace records

    def _emit_when_durable(self, item: Effect | TimerKey) -> None:
        """Traces an effect or timer only once earlier writes are durable and so survive a crash."""
        if not self._host.withhold(item):
            self._emit(item)

    def _announce(self, now_us: int, message: Message) -> None:
        """Traces a message that this node signed, and any certificates that it shows."""
        self._record(self._messages.record(now_us, self.id, message))
        shown = self._messages.shown(now_us, self.id, message)
        if shown is not None:
            self._record(shown)

    def _emit(self, item: Effect | TimerKey) -> None:
        """Traces an effect or a fired timer. An ``Answer`` reports a client's request and its
        fate."""
        if not isinstance(item, Answer):
            self._record(RECORDS[type(item)](self.now_us(), self.id, item))
            if isinstance(item, Milestone) and item.certified is not None:
                self._record(Certified(self.now_us(), self.id, item.certified))
        elif record := self.user.record(self.now_us(), self.id, item):
            self._record(record)

    def _record(self, record: Record) -> None:
        self.journal.add(record)

    @property
    def backlog(self) -> tuple[int, int]:
        """The node's queue lengths: (unhandled events, writes that wait for an fsync)."""
        return self._ingress.waiting, self._files.appended - self._files.synced


def node_reports(drivers: Iterable[Driver]) -> dict[NodeId, NodeReport]:
    """The current state of each validator and observer among ``drivers``."""
    reports = {}
    for driver in drivers:
        node = driver.node
        if isinstance(node, Validator):
            status, committee = node_status(node, node.held()), node.committee
            reports[node.id] = NodeReport(
                status,
                committee.members,
                node.changing,
                node.halted,
                *driver.backlog,
                committee.settings,
            )
        elif isinstance(node, Observer):
            status = NodeStatus(up=True, view=0, active=True, executed=node.height)
            reports[node.id] = NodeReport(status, halted=node.stopped)
    return reports


def snapshot(drivers: Collection[Driver]) -> Snapshot:
    """Captures the balances of validators and the pending requests of clients."""
    return Snapshot(
        {
            driver.id: ledger_status(driver.node)
            for driver in drivers
            if isinstance(driver.node, Validator)
        },
        {
            driver.id: driver.node.waits_for()
            for driver in drivers
            if isinstance(driver.node, Client)
        },
    )
