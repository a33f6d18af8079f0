"""A node's links to its peers: framed messages over mutually authenticated TLS 1.3.

Two nodes share one connection; a newer one closes the older. If it breaks, the side that opened it
reconnects with exponential backoff. Messages may be lost with a connection; the protocols
retransmit. After the TLS handshake, both sides exchange *greetings*, by which the ``Gate`` decides
whether to admit the peer.

Messages that overflow a send queue are dropped and counted as ``overflow``, and those that wait too
long for a connection as ``down``. A full receive queue pauses reading, and then drops messages.
"""

import ssl
from collections import Counter, defaultdict, deque
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import Any, Final

import msgspec
import trio

from chainsim.processes import log
from chainsim.processes.certificates import Identity, PeerRejected, ProvenPeer, peer_of
from chainsim.processes.frames import Frames, InvalidFrame, frame, receive_frame
from chainsim.processes.gate import Gate, Greeting, OtherNetwork
from chainsim.support import event_loop
from consensus.encoding import encode
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.messages import Reply, Request
from consensus.types import NodeId
from nodes.wal import decode_or_none

LOOPBACK: Final = "127.0.0.1"
HANDSHAKE_S: Final = 20
"""Seconds after which a peer that has not been admitted is disconnected."""
HANDSHAKES: Final = 64
"""Limit on pending inbound handshakes, plus one for each known peer. Beyond it the oldest is
closed, so that idle connections can't block peers."""
MAX_GREETING_BYTES: Final = 1 << 20
STALLED_S: Final = 60
"""A peer that reads or sends nothing for this long is disconnected."""
IDLE_S: Final = 5
"""Interval of the empty keep-alive frames that reveal a dead peer."""
MIN_BACKOFF_S: Final = 0.05
"""Initial delay before reconnecting; it doubles with each failure."""
MAX_BACKOFF_S: Final = 1.0
MAX_WAITING_BYTES: Final = 2 * MAX_MESSAGE_BYTES
"""Size limit of one peer's send queue. On overflow the oldest consensus messages are dropped first,
because they are retransmitted; then requests and replies."""
STALE_S: Final = 1.0
"""Time after which a message queued for a disconnected peer is dropped."""
CHUNK: Final = 1 << 16
"""The size in bytes of one read, and of the consensus messages in one write."""
REQUESTS_CHUNK: Final = 1 << 12
"""Bytes of requests and replies in one write, which a later consensus message cannot overtake."""

Connect = Callable[[], Awaitable[trio.abc.Stream]]
"""Opens a stream to a peer. Raises ``OSError``, or ``ValueError`` for an unusable address."""
Lost = Callable[[str, str], None]
"""Callback for a dropped message: (message type, cause)."""

_CONNECTION_ERRORS: Final = (
    trio.BrokenResourceError,
    trio.ClosedResourceError,
    trio.TooSlowError,
    PeerRejected,
    InvalidFrame,
)
"""Errors that close one connection without stopping the node."""
_GREETINGS: Final = msgspec.msgpack.Decoder(Greeting)

_Queue = deque[tuple[float, str, bytes]]
"""Entries are (time queued, message type, frame)."""


class AlreadyConnected(Exception):
    """Raised by a ``Connect`` function if the peer has opened a connection itself."""


class SendQueue:
    """Outgoing messages for one peer; the queue survives reconnections.

    Consensus messages leave before requests and replies, and a message that is already queued is
    not queued again. ``simulation.send_queue`` models both rules.
    """

    def __init__(self, lost: Lost) -> None:
        self._lost: Final = lost
        self._queues: Final[tuple[_Queue, _Queue]] = deque(), deque()
        """Two queues: one for consensus messages, and one for requests and replies."""
        self._frames: Final[set[bytes]] = set()
        self.bytes = 0
        self._senders: Final = trio.lowlevel.ParkingLot()
        """The tasks in ``take``: two while a connection is being replaced."""

    def put(self, kind: str, payload: bytes) -> None:
        """Queues a message, dropping the oldest ones on overflow."""
        data = frame(payload)
        if data in self._frames:
            self._lost(kind, "coalesced")
            return
        self._frames.add(data)
        self._queues[kind in (Request.TYPE, Reply.TYPE)].append((trio.current_time(), kind, data))
        self.bytes += len(data)
        while self.bytes > MAX_WAITING_BYTES:
            self._drop(self._queues[0] or self._queues[1], "overflow")
        self.wake()

    def expire(self) -> None:
        """Drops messages that have been queued for longer than ``STALE_S``."""
        for queue in self._queues:
            while queue and queue[0][0] < trio.current_time() - STALE_S:
                self._drop(queue, "down")

    def _drop(self, queue: _Queue, cause: str) -> None:
        _, kind, data = queue.popleft()
        self._frames.remove(data)
        self.bytes -= len(data)
        self._lost(kind, cause)

    async def take(self) -> bytearray:
        """Waits for messages, and returns as many frames as fit into one write."""
        if not self.bytes:
            await self._senders.park()
        # If this connection was replaced meanwhile, stop before taking frames that it can't send.
        await trio.lowlevel.checkpoint_if_cancelled()
        taken = bytearray()
        for queue, limit in zip(self._queues, (CHUNK, REQUESTS_CHUNK), strict=True):
            while queue and len(taken) < limit:
                data = queue.popleft()[2]
                self._frames.remove(data)
                taken += data
        self.bytes -= len(taken)
        return taken or bytearray(frame(b""))

    def wake(self) -> None:
        """Makes ``take`` return, with a keep-alive frame if the queue is empty."""
        self._senders.unpark_all()


class _Connection(msgspec.Struct):
    peer: ProvenPeer
    stream: trio.abc.Stream
    unsent_s: int = 0
    """Seconds since the last completed write, in steps of ``IDLE_S``."""
    unheard_s: int = 0


class Endpoint:
    """Manages a node's connections, and exchanges messages with admitted peers."""

    def __init__(
        self,
        identity: Identity,
        gate: Gate,
        take: Callable[[NodeId, bytes], Awaitable[None]],
        lost: Lost,
    ) -> None:
        """``take(sender, payload)`` receives each message; reading from that peer pauses until it
        returns. It raises ``InvalidFrame`` for an invalid payload."""
        self._identity: Final = identity
        self._gate: Final = gate
        self._take: Final = take
        self._lost: Final = lost
        self._send_queues: Final[dict[NodeId, SendQueue]] = defaultdict(lambda: SendQueue(lost))
        self._current: Final[dict[NodeId, trio.CancelScope]] = {}
        """The cancel scope of each peer's current connection."""
        self._handshakes: Final[list[trio.CancelScope]] = []
        """Pending inbound handshakes, oldest first."""
        self.refused: Final[Counter[str]] = Counter()
        """Number of connections that this node closed, by cause."""
        self.admissions: Final[dict[NodeId, PeerRejected | None]] = {}
        """For each dialled peer: its latest reason for rejecting this node; None once admitted."""

    @property
    def connected(self) -> Collection[NodeId]:
        return self._current.keys()

    def send(self, to: NodeId, kind: str, payload: bytes) -> None:
        """Queues a message for a peer, without blocking."""
        if to not in self._gate.keys:
            self._lost(kind, "unknown")
            return
        queue = self._send_queues[to]
        if to not in self._current:
            queue.expire()
        queue.put(kind, payload)

    # Connections

    async def answer(self, stream: trio.abc.Stream) -> None:
        """Serves an inbound connection until it closes."""
        await self._serve(stream, None)

    async def call(self, peer: NodeId, connect: Connect) -> None:
        """Connects to ``peer``, and reconnects until cancelled."""
        pause_s, reached = MIN_BACKOFF_S, True
        while True:
            began_s = trio.current_time()
            try:
                with trio.fail_after(HANDSHAKE_S):
                    stream = await connect()
            except AlreadyConnected:
                reached = True
            except (OSError, ValueError, trio.TooSlowError) as error:
                if reached:
                    log.info("peer-unreachable", peer=peer, reason=str(error) or "no answer")
                reached = False
            else:
                reached = True
                await self._serve(stream, peer)
            if trio.current_time() - began_s > MAX_BACKOFF_S:
                pause_s = MIN_BACKOFF_S
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, MAX_BACKOFF_S)

    async def _serve(self, stream: trio.abc.Stream, wanted: NodeId | None) -> None:
        """Authenticates the peer, then exchanges messages until the connection closes. ``wanted``
        is the peer that was dialled; None for an inbound connection."""
        context = self._identity.answering if wanted is None else self._identity.calling
        secured: trio.SSLStream[Any] = trio.SSLStream(
            stream, context, server_side=wanted is None, https_compatible=True
        )
        who = wanted or _peer_address(stream)
        try:
            peer = await self._admit(secured, wanted)
            who = peer.id
            if wanted is not None:
                self.admissions[wanted] = None
            await self._exchange(peer, secured)
        except _CONNECTION_ERRORS as error:
            if wanted is not None and isinstance(error, PeerRejected):
                self.admissions[wanted] = error
            if cause := _close_reason(error):
                self.refused[cause] += 1
                reason = "" if cause == "too-slow" else str(error.__cause__ or error)
                log.warning("connection-refused", peer=who, cause=cause, reason=reason)
        finally:
            await trio.aclose_forcefully(stream)

    async def _admit(self, stream: trio.SSLStream[Any], wanted: NodeId | None) -> ProvenPeer:
        waiting = self._handshakes if wanted is None else []  # outbound handshakes aren't evicted
        with event_loop.limited(HANDSHAKE_S, waiting, HANDSHAKES + len(self._gate.keys)):
            await stream.do_handshake()
            peer = peer_of(stream.getpeercert(binary_form=True))
            if wanted not in (None, peer.id):
                raise PeerRejected(f"connected to {wanted}, but {peer.id} answered")
            await self._greet(peer, stream, calls=wanted is not None)
            return peer
        # Reached only if ``limited`` cancelled the handshake: it timed out, or was evicted.
        raise trio.TooSlowError

    async def _greet(self, peer: ProvenPeer, stream: trio.abc.Stream, *, calls: bool) -> None:
        """Exchanges greetings: first proofs of newer validator sets, so that each side knows the
        current keys, and then whether each admits the other. ``calls`` is true for the dialler."""
        heard: Greeting | None = None
        # The sides take turns, two greetings each; the caller begins.
        for speaks in (calls, not calls) * 2:
            if speaks:
                await stream.send_all(frame(encode(self._gate.greeting(peer, heard))))
                continue
            heard = decode_or_none(await receive_frame(stream, MAX_GREETING_BYTES), _GREETINGS)
            if heard is None:
                raise InvalidFrame("invalid greeting")
            try:
                self._gate.on_greeting(peer, heard)
            except OtherNetwork:
                if not calls:  # otherwise the caller would only see a broken connection
                    with suppress(trio.BrokenResourceError):
                        await stream.send_all(frame(encode(self._gate.refusal(heard))))
                raise
        self._check(peer)
        if heard is None or not heard.admits:
            raise PeerRejected(f"{peer.id} doesn't know this node's key")

    def _check(self, peer: ProvenPeer) -> None:
        if not self._gate.admits(peer):
            raise PeerRejected(f"{peer.id} presented a key that is not currently valid")

    async def _exchange(self, peer: ProvenPeer, stream: trio.abc.Stream) -> None:
        """Sends and receives until the stream closes or a newer connection replaces it."""
        connection = _Connection(peer, stream)
        ended: list[Exception] = []

        async def run_until_closed(loop: Callable[[_Connection], Awaitable[None]]) -> None:
            try:
                await loop(connection)
            except _CONNECTION_ERRORS as error:
                ended.append(error)
            scope.cancel()

        if peer.id in self._current:
            self._current[peer.id].cancel()
        self._send_queues[peer.id].expire()
        log.info("peer-connected", peer=peer.id)
        async with trio.open_nursery() as nursery:
            scope = self._current[peer.id] = nursery.cancel_scope
            for loop in (self._send_loop, self._receive_loop, self._watchdog):
                nursery.start_soon(run_until_closed, loop)
        if self._current.get(peer.id) is scope:
            del self._current[peer.id]
            log.info("peer-disconnected", peer=peer.id)
        if ended:
            raise ended[0]

    async def _send_loop(self, connection: _Connection) -> None:
        queue = self._send_queues[connection.peer.id]
        while True:
            data = await queue.take()
            self._check(connection.peer)
            await connection.stream.send_all(data)
            connection.unsent_s = 0

    async def _receive_loop(self, connection: _Connection) -> None:
        frames = Frames(MAX_MESSAGE_BYTES)
        while data := await connection.stream.receive_some(CHUNK):
            connection.unheard_s = 0
            self._check(connection.peer)
            for payload in filter(None, frames.feed(data)):
                await self._take(connection.peer.id, payload)

    async def _watchdog(self, connection: _Connection) -> None:
        """Sends keep-alives and detects a stalled peer; cheaper than a deadline for each I/O."""
        while max(connection.unsent_s, connection.unheard_s) <= STALLED_S:
            self._send_queues[connection.peer.id].wake()
            await trio.sleep(IDLE_S)
            connection.unsent_s += IDLE_S
            connection.unheard_s += IDLE_S
        raise trio.TooSlowError


def _close_reason(error: Exception) -> str:
    """The reason why this node closed a connection; empty if the connection broke by itself."""
    if isinstance(error, PeerRejected):
        return "stranger"
    if isinstance(error, InvalidFrame):
        return "wrong-frame"
    if isinstance(error, trio.TooSlowError):
        return "too-slow"
    return "tls" if type(error.__cause__) in (ssl.SSLError, ssl.SSLCertVerificationError) else ""


def _peer_address(stream: trio.abc.Stream) -> str:
    if isinstance(stream, trio.SocketStream):
        with suppress(OSError):
            return str(stream.socket.getpeername()[0])
    return ""
