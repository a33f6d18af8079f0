"""The lines of one node to others: frames over TLS 1.3, with certificates on both sides.

There is one connection between two nodes. If it breaks, the side that opened it does so again, and
waits longer each time. What is sent meanwhile waits, up to a limit. A message may get lost with its
connection: protocols send again what is missing.
"""

from __future__ import annotations

import ssl
from collections import Counter, defaultdict, deque
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import Any, Final

import msgspec
import trio

from chainsim import event_loop
from chainsim.processes import log
from chainsim.processes.certificates import Identity, Peer, Stranger, peer_of
from chainsim.processes.frames import Frames, WrongFrame, frame, receive_one
from chainsim.processes.gate import Gate, Greeting
from consensus.encoding import encode
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.messages import Reply, Request
from consensus.types import NodeId
from nodes.wal import decoded

LOOPBACK: Final = "127.0.0.1"
HANDSHAKE_S: Final = 20
"""A peer that isn't admitted by then is disconnected."""
HANDSHAKES: Final = 64
"""Connections that aren't admitted yet, beyond one for each known peer. A further one displaces the
oldest, so that idle connections keep nobody out."""
MOST_GREETING_BYTES: Final = 1 << 20
STALLED_S: Final = 60
"""A peer that takes or sends nothing for so long is disconnected."""
IDLE_S: Final = 5
"""A line without messages carries an empty frame so often, so that a dead machine is noticed."""
FIRST_PAUSE_S: Final = 0.05
"""Before a connection is tried again. It doubles …"""
LONGEST_PAUSE_S: Final = 1.0
"""… up to this."""
MOST_WAITING_BYTES: Final = 2 * MAX_MESSAGE_BYTES
"""Of what waits for one peer. Beyond that the oldest consensus messages go first, which are sent
again anyway; then requests and replies."""
STALE_S: Final = 1.0
"""How long a message waits for a connection."""
CHUNK: Final = 1 << 16

Connect = Callable[[], Awaitable[trio.abc.Stream]]
"""Opens a stream to a peer. Raises ``OSError``."""
Lost = Callable[[str, str], None]
"""Called with (type, cause) of a message that goes no further."""

_ENDS: Final = (
    trio.BrokenResourceError,
    trio.ClosedResourceError,
    trio.TooSlowError,
    Stranger,
    WrongFrame,
)
"""What ends one connection, and nothing else."""
_GREETINGS: Final = msgspec.msgpack.Decoder(Greeting)

_Queue = deque[tuple[float, str, bytes]]
"""(since when, type, frame)"""


class Line:
    """What waits to be sent to one peer, over whichever connection there is."""

    def __init__(self, lost: Lost) -> None:
        self._lost: Final = lost
        self._queues: Final[tuple[_Queue, _Queue]] = deque(), deque()
        """Consensus messages; requests and replies."""
        self.bytes = 0
        self._more = trio.Event()

    def put(self, kind: str, payload: bytes) -> None:
        """Adds a message, and drops others if there is no room."""
        data = frame(payload)
        self._queues[kind in (Request.TYPE, Reply.TYPE)].append((trio.current_time(), kind, data))
        self.bytes += len(data)
        while self.bytes > MOST_WAITING_BYTES:
            self._drop(self._queues[0] or self._queues[1], "overflow")
        self._more.set()

    def expire(self) -> None:
        """Drops what has waited too long for a connection."""
        for queue in self._queues:
            while queue and queue[0][0] < trio.current_time() - STALE_S:
                self._drop(queue, "down")

    def _drop(self, queue: _Queue, cause: str) -> None:
        _, kind, data = queue.popleft()
        self.bytes -= len(data)
        self._lost(kind, cause)

    async def take(self) -> bytearray:
        """The next message, with those after it that fit into one write."""
        if not self.bytes:
            self._more = trio.Event()
            await self._more.wait()
        taken = bytearray()
        for queue in self._queues:
            while queue and len(taken) < CHUNK:
                taken += queue.popleft()[2]
        self.bytes -= len(taken)
        return taken or bytearray(frame(b""))

    def wake(self) -> None:
        """Has ``take`` return, with an empty frame if nothing waits."""
        self._more.set()


class _Connection(msgspec.Struct):
    peer: Peer
    stream: trio.abc.Stream
    unsent_s: int = 0
    """Since the last write ended, in steps of ``IDLE_S``."""
    unheard_s: int = 0


class Endpoint:
    """Sends to admitted peers, and takes what they send."""

    def __init__(
        self,
        identity: Identity,
        gate: Gate,
        take: Callable[[NodeId, bytes], Awaitable[None]],
        lost: Lost,
    ) -> None:
        """``take`` is given each message and who sent it; as long as it waits, nothing more is read
        from there. It raises ``WrongFrame`` for what is no message."""
        self._identity: Final = identity
        self._gate: Final = gate
        self._take: Final = take
        self._lost: Final = lost
        self._lines: Final[dict[NodeId, Line]] = defaultdict(lambda: Line(lost))
        self._current: Final[dict[NodeId, trio.CancelScope]] = {}
        """The connection in use."""
        self._handshakes: Final[list[trio.CancelScope]] = []
        """Of connections that others opened, the oldest first."""
        self.refused: Final[Counter[str]] = Counter()
        """Connections that were closed from here, by cause."""

    @property
    def connected(self) -> Collection[NodeId]:
        """The peers to which there is a connection."""
        return self._current.keys()

    def send(self, to: NodeId, kind: str, payload: bytes) -> None:
        """Hands over a message; it never waits."""
        if to not in self._gate.keys:
            self._lost(kind, "unknown")
            return
        line = self._lines[to]
        if to not in self._current:
            line.expire()
        line.put(kind, payload)

    # Connections

    async def answer(self, stream: trio.abc.Stream) -> None:
        """Serves whoever connected, until that ends."""
        await self._serve(stream, None)

    async def call(self, peer: NodeId, connect: Connect) -> None:
        """Keeps up a connection to ``peer``, for ever."""
        pause_s, reached = FIRST_PAUSE_S, True
        while True:
            began_s = trio.current_time()
            try:
                with trio.fail_after(HANDSHAKE_S):
                    stream = await connect()
            except (OSError, trio.TooSlowError) as error:
                if reached:
                    log.info("peer-unreachable", peer=peer, reason=str(error) or "no answer")
                reached = False
            else:
                reached = True
                await self._serve(stream, peer)
            if trio.current_time() - began_s > LONGEST_PAUSE_S:
                pause_s = FIRST_PAUSE_S
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, LONGEST_PAUSE_S)

    async def _serve(self, stream: trio.abc.Stream, wanted: NodeId | None) -> None:
        """Has both sides show their keys, then carries messages."""
        context = self._identity.answering if wanted is None else self._identity.calling
        secured: trio.SSLStream[Any] = trio.SSLStream(
            stream, context, server_side=wanted is None, https_compatible=True
        )
        who = wanted or _address(stream)
        try:
            peer = await self._admit(secured, wanted)
            who = peer.id
            await self._carry(peer, secured)
        except _ENDS as error:
            if cause := _cause(error):
                self.refused[cause] += 1
                reason = "" if cause == "too-slow" else str(error.__cause__ or error)
                log.warning("connection-refused", peer=who, cause=cause, reason=reason)
        finally:
            await trio.aclose_forcefully(stream)

    async def _admit(self, stream: trio.SSLStream[Any], wanted: NodeId | None) -> Peer:
        waiting = self._handshakes if wanted is None else []  # nobody displaces a call from here
        with event_loop.limited(HANDSHAKE_S, waiting, HANDSHAKES + len(self._gate.keys)):
            await stream.do_handshake()
            peer = peer_of(stream.getpeercert(binary_form=True))
            if wanted not in (None, peer.id):
                raise Stranger(f"{peer.id} answers in the place of {wanted}")
            await self._greet(peer, stream, calls=wanted is not None)
            return peer
        raise trio.TooSlowError

    async def _greet(self, peer: Peer, stream: trio.abc.Stream, *, calls: bool) -> None:
        """Both learn the committees that the other knows, then say whether they admit it."""
        heard: Greeting | None = None
        for speaks in (calls, not calls) * 2:
            if speaks:
                await stream.send_all(frame(encode(self._gate.greeting(peer, heard))))
                continue
            heard = decoded(await receive_one(stream, MOST_GREETING_BYTES), _GREETINGS)
            if heard is None:
                raise WrongFrame("no greeting")
            self._gate.hear(peer, heard)
        self._check(peer)
        if heard is None or not heard.admits:
            raise Stranger(f"{peer.id} doesn't know this node's key")

    def _check(self, peer: Peer) -> None:
        if not self._gate.admits(peer):
            raise Stranger(f"this key of {peer.id} isn't in force")

    async def _carry(self, peer: Peer, stream: trio.abc.Stream) -> None:
        """Both ways, until the stream ends or the peer has a newer one."""
        connection = _Connection(peer, stream)
        ended: list[Exception] = []

        async def until_gone(way: Callable[[_Connection], Awaitable[None]]) -> None:
            try:
                await way(connection)
            except _ENDS as error:
                ended.append(error)
            scope.cancel()

        if peer.id in self._current:
            self._current[peer.id].cancel()
        self._lines[peer.id].expire()
        log.info("peer-connected", peer=peer.id)
        async with trio.open_nursery() as nursery:
            scope = self._current[peer.id] = nursery.cancel_scope
            for way in (self._sending, self._receiving, self._watching):
                nursery.start_soon(until_gone, way)
        if self._current.get(peer.id) is scope:
            del self._current[peer.id]
            log.info("peer-disconnected", peer=peer.id)
        if ended:
            raise ended[0]

    async def _sending(self, connection: _Connection) -> None:
        line = self._lines[connection.peer.id]
        while True:
            data = await line.take()
            self._check(connection.peer)
            await connection.stream.send_all(data)
            connection.unsent_s = 0

    async def _receiving(self, connection: _Connection) -> None:
        frames = Frames(MAX_MESSAGE_BYTES)
        while data := await connection.stream.receive_some(CHUNK):
            connection.unheard_s = 0
            self._check(connection.peer)
            for payload in filter(None, frames.feed(data)):
                await self._take(connection.peer.id, payload)

    async def _watching(self, connection: _Connection) -> None:
        """Cheaper than a deadline for each read and write."""
        while max(connection.unsent_s, connection.unheard_s) <= STALLED_S:
            self._lines[connection.peer.id].wake()
            await trio.sleep(IDLE_S)
            connection.unsent_s += IDLE_S
            connection.unheard_s += IDLE_S
        raise trio.TooSlowError


def _cause(error: Exception) -> str:
    """Why a connection was closed from here; empty if it only broke."""
    if isinstance(error, Stranger):
        return "stranger"
    if isinstance(error, WrongFrame):
        return "wrong-frame"
    if isinstance(error, trio.TooSlowError):
        return "too-slow"
    return "tls" if type(error.__cause__) in (ssl.SSLError, ssl.SSLCertVerificationError) else ""


def _address(stream: trio.abc.Stream) -> str:
    if isinstance(stream, trio.SocketStream):
        with suppress(OSError):
            return str(stream.socket.getpeername()[0])
    return ""
