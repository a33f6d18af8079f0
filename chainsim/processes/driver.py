"""Drives one node for real: the loop of ``nodes.host``, with files, sockets and a real clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from math import inf
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import trio

from chainsim.processes.certificates import Identity
from chainsim.processes.endpoint import Endpoint
from chainsim.processes.files import Files, Flush
from chainsim.processes.frames import WrongFrame
from chainsim.processes.gate import Gate
from chainsim.processes.journal import Journal, Traffic, add
from chainsim.simulation.cpu import CLIENTS, CONSENSUS, OWN, SENDER_LIMIT, Ingress
from chainsim.simulation.effect_records import RECORDS, SignedMessages
from chainsim.simulation.inbox import OF_CLIENTS
from chainsim.simulation.user import Answer, User
from chainsim.trace.records import NodeChanged, Persisted, Reached, Record
from consensus.crypto import Signer
from consensus.effects import Broadcast, Compact, Effect, Persist, Send, TimerKey
from consensus.encoding import encode
from consensus.events import Boot, Event, Receive, Submit, TimerFired
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.messages import Message, Reply, Request, read
from consensus.types import NodeId
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.durable import CLIENT_FORMATS, Found, formats
from nodes.effects import RequestFinal, SubmissionRefused
from nodes.host import Host, Timers, Write
from nodes.observer import Observer
from nodes.validator import Validator
from scenarios.schema import client_id

MOST_HELD_BYTES: Final = MAX_MESSAGE_BYTES
"""Of messages of one peer that the node hasn't handled yet. Beyond that nothing more is read from
it: then it waits, too, and nobody else does."""
MOST_UNSYNCED: Final = SENDER_LIMIT
"""Events that are handled while one fsync runs. Then the node waits for its disk."""
SLICE_US: Final = 10_000
"""For so long the node handles what waits, before sockets and disk get their turn."""
BETWEEN_MARKS_S: Final = 0.5
"""A disk that loses what it synced within that time is taken for one that lost power before."""


class Amnesia(Exception):
    """The node has forgotten what it signed, so its key may never sign again (rule 25)."""


class Role(NamedTuple):
    """One node, and what it knows of its network."""

    node: Validator | Client | Observer
    signers: tuple[Signer, ...]
    """Prove who it is to its peers."""
    spec: ChainSpec
    peers: Mapping[NodeId, bytes]
    """The public key with which each began."""

    @property
    def calls(self) -> tuple[NodeId, ...]:
        """Whom it connects to: all who keep the ledger. Of two of these the later one calls."""
        keepers, id_ = self.spec.directory, self.node.id
        return keepers[: keepers.index(id_)] if id_ in keepers else keepers


class Driver:
    """One node of this process. Subclasses add faults, or what an operator needs."""

    def __init__(
        self,
        role: Role,
        folder: Path,
        journal: Journal,
        now_us: Callable[[], int],
        timers: Timers | None = None,
    ) -> None:
        """``folder`` is its disk, which is read at once. ``now_us`` is the monotonic time since the
        network began. Raises ``Amnesia`` and ``OSError``."""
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
        if self._found.forgotten:
            raise Amnesia(self._found.forgotten)
        self.traffic: Final = Traffic()
        self.user: Final = User()
        """Of a client."""
        identity = Identity(self.id, role.signers, folder)
        gate = Gate(role.node, role.spec, role.peers, lambda: self.clock_us(now_us()))
        self.endpoint: Final = Endpoint(identity, gate, self.take, self.traffic.drop)
        self._messages: Final = SignedMessages(self._protocol)
        self._host: Final = Host(self._files, timers)
        self._ingress: Final = Ingress()
        self._senders: Final[dict[NodeId, int]] = {}
        self._held: Final[Counter[NodeId]] = Counter()
        """Bytes of each peer that wait."""
        self._outgoing: Final[list[tuple[NodeId, str, bytes]]] = []
        """Messages whose records aren't in the journal's file yet."""
        self._wakes = trio.Event()
        """There is something to handle."""
        self._room: Final = trio.lowlevel.ParkingLot()
        """Who waits until something was handled."""
        self._writes = trio.Event()
        """There is something to sync."""
        self._syncs: tuple[int, Flush] | None = None
        """The fsync under way, with its mark."""
        self._unmarked: Flush | None = None
        """The last fsync, if no mark says yet how far it went."""
        self._synced: Final = trio.lowlevel.ParkingLot()
        self._unsynced = 0

    def clock_us(self, now_us: int) -> int:
        """What the node's clock shows."""
        return now_us

    def boot(self, at_us: int) -> None:
        """Has the node read its disk; call it once, before ``run``."""
        found, self._found = self._found, Found({})
        self._record(NodeChanged(at_us, self.id, "up"))
        if found.repaired:
            self._record(Reached(at_us, self.id, "disk-repaired", 0, 0, b"", found.repaired))
        self._act(self._handle(Boot(self.clock_us(self.now_us()), found.log, found.blocks)))

    async def run(self) -> None:
        """Goes on for ever. Raises ``OSError`` of a disk."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._syncing)
            nursery.start_soon(self._marking)
            while True:
                await self.publish()
                await self._idle()
                until_us = self.now_us() + SLICE_US
                while (event := self._next()) is not None:
                    await self._step(event)
                    self._unsynced += self._files.appended != self._files.synced
                    if self.now_us() >= until_us:
                        break
                if self._unsynced > MOST_UNSYNCED:
                    await self._synced.park()

    async def _step(self, event: Event) -> None:
        self._act(self._handle(event))

    def _handle(self, event: Event) -> list[Effect]:
        return self.node.handle(event)

    # What comes

    async def take(self, sender: NodeId, payload: bytes) -> None:
        """A message arrives. Waits if too much of that sender does. Raises ``WrongFrame``."""
        try:
            message = read(payload, self._protocol.decoder)
        except msgspec.DecodeError as error:
            raise WrongFrame(f"no message: {error}") from None
        while self._held[sender] > MOST_HELD_BYTES:
            await self._room.park()
        self._received(sender, message, len(payload))

    def _received(self, sender: NodeId, message: Message, size: int) -> None:
        self.deliver(sender, message, size)

    def deliver(self, sender: NodeId, message: Message, size: int) -> None:
        """Queues a message of ``size`` bytes for the node; senders take turns."""
        class_ = CLIENTS if type(message) in OF_CLIENTS else CONSENSUS
        place = self._senders.setdefault(sender, len(self._senders))
        if not self._ingress.push(class_, place, (Receive, size, (sender, message))):
            self.traffic.drop(message.TYPE, "overflow")
            return
        add(self.traffic.delivered, message.TYPE)
        self._held[sender] += size
        self.wake()

    async def submit(self, operation: bytes, cosigners: tuple[str, ...], ticket: int = 0) -> None:
        """The user of a client wants a transaction."""
        while not self._ingress.push(OWN, 0, (Submit, 0, (operation, cosigners, ticket))):
            await self._room.park()
        self.wake()

    def wake(self) -> None:
        """Has the loop look at its queues and timers again."""
        self._wakes.set()

    async def _idle(self) -> None:
        """Lets other tasks run, until there may be an event."""
        if self._ingress.waiting:
            await trio.lowlevel.checkpoint()
            return
        self._wakes = trio.Event()
        due_us = self._host.timers.next_us
        with trio.move_on_after(inf if due_us is None else max(0, due_us - self.now_us()) / 1e6):
            await self._wakes.wait()

    def _next(self) -> Event | None:
        """The next event: timers first, then consensus, then clients."""
        now_us = self.now_us()
        key = self._host.timers.expire(now_us)
        if key is not None:
            self._rest(key)
            return TimerFired(self.clock_us(now_us), key)
        if not self._ingress.waiting:
            return None
        kind, size, what = self._ingress.pop()
        self._room.unpark_all()
        if kind is Submit:
            return Submit(self.clock_us(now_us), *what)
        sender, message = what
        self._held[sender] -= size
        return Receive(self.clock_us(now_us), message)

    # What follows

    def _act(self, effects: list[Effect]) -> None:
        for effect in self._host.apply(self.now_us(), effects):
            match effect:
                case Persist() | Compact():
                    self._write(effect)
                case Send() | Broadcast():
                    self._send(effect)
                case RequestFinal() | SubmissionRefused():  # no crash undoes what the user is told
                    self._tell(effect)
                case _:
                    self._rest(effect)

    def _send(self, effect: Send | Broadcast) -> None:
        message, party = effect.message, self._party
        # A party and a validator may share a name: requests are the clients' alone to sign.
        if message.sender == (party or self.id) and (party or type(message) is not Request):
            self._announce(self.now_us(), message)
        payload = encode(message)
        for name in (effect.to,) if isinstance(effect, Send) else effect.to:
            add(self.traffic.sent, message.TYPE)
            to = client_id(name, self.role.spec.directory) if type(message) is Reply else name
            if to == self.id:
                self.deliver(to, message, len(payload))
            else:
                self._outgoing.append((to, message.TYPE, payload))

    async def publish(self) -> None:
        """Writes the journal, then lets the messages go that it tells of."""
        await self._store(self.journal.flush, slow=False)
        for outgoing in self._outgoing:
            self.endpoint.send(*outgoing)
        self._outgoing.clear()

    # The disk

    def _write(self, write: Write) -> None:
        self._files.append(write)
        self._writes.set()

    async def _store(self, work: Callable[[], None], *, slow: bool = True) -> None:
        """All writing goes through here; what is ``slow`` is done by a worker thread."""
        if slow:
            await trio.to_thread.run_sync(work)
        else:
            work()

    async def _sync(self, flush: Flush) -> None:
        await self._store(flush.sync)

    async def _syncing(self) -> None:
        """One fsync after the other, as long as there is anything to make durable."""
        while True:
            await self._writes.wait()
            self._writes = trio.Event()
            while mark := self._host.sync():
                flush = self._files.flush()
                self._syncs = mark, flush
                await self._sync(flush)
                self._syncs = None
                self._complete(mark, flush)
                for message in self._host.release():
                    self._send(message)
                await self.publish()
                self._unmarked, self._unsynced = flush, 0
                self._synced.unpark_all()

    def _complete(self, mark: int, flush: Flush) -> None:
        self._record(Persisted(self.now_us(), self.id, self._files.complete(mark)))
        for what in self._host.disclose():
            self._tell(what)

    async def _marking(self) -> None:
        """Marks follow soon. No fsync waits for one: they cost the disk as much as it does."""
        while True:
            while self._unmarked is None:
                await self._synced.park()
            flush, self._unmarked = self._unmarked, None
            await self._store(flush.mark)
            await trio.sleep(BETWEEN_MARKS_S)

    def stop(self) -> None:
        """After ``run`` was cancelled: makes the rest durable, and records it. Raises
        ``OSError``."""
        if self._syncs is not None:
            self._syncs[1].sync()
            self._complete(*self._syncs)
        if mark := self._host.sync():
            flush = self._files.flush()
            flush.sync()
            self._complete(mark, flush)

    # The record

    def _rest(self, what: Effect | TimerKey) -> None:
        """Tells of something as soon as it can't be undone."""
        if not self._host.withhold(what):
            self._tell(what)

    def _announce(self, now_us: int, message: Message) -> None:
        self._record(self._messages.record(now_us, self.id, message))
        shown = self._messages.shown(now_us, self.id, message)
        if shown is not None:
            self._record(shown)

    def _tell(self, what: Effect | TimerKey) -> None:
        if not isinstance(what, Answer):
            self._record(RECORDS[type(what)](self.now_us(), self.id, what))
        elif record := self.user.record(self.now_us(), self.id, what):
            self._record(record)

    def _record(self, record: Record) -> None:
        self.journal.add(record)

    @property
    def backlog(self) -> tuple[int, int]:
        """(events that wait to be handled, writes that wait for an fsync)"""
        return self._ingress.waiting, self._files.appended - self._files.synced
