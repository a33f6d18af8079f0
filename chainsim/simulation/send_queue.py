"""The queue in front of a congested link, with the rules of ``processes.endpoint.SendQueue``.

- A message is not queued for a peer while an identical one still waits for that peer. Otherwise
  retransmissions could fill a slow link faster than it drains, for ever.
- Requests that a validator forwards wait until its other messages have left.

Everything else leaves in order, so its departure time is known when it is sent.

These rules apply once the sender's queue is longer than 10 ms. A dropped copy counts as
``coalesced``.
"""

from typing import Final

from consensus.encoding import encode
from consensus.messages import Message
from consensus.types import NodeId

BUFFER_NS: Final = 10_000_000
"""A backlog up to this long fits the socket's buffer, where nothing is dropped or deferred."""
MAX_DEFERRED: Final = 65_536
"""The maximum number of forwarded requests that may wait; further ones are dropped."""
MIN_PRUNE: Final = 256
"""The minimum size of ``_starts_ns`` at which the messages already sent are pruned from it."""
COALESCED: Final = "coalesced"
"""The code in the trace for a message that is dropped because an identical one is still queued."""


class SendQueue:
    """The messages of one host that wait for its network card or for a slow link."""

    __slots__ = ("_latest", "_prune_at", "_starts_ns", "deferred", "is_scheduled")

    def __init__(self) -> None:
        self._starts_ns: dict[tuple[int, bytes], int] = {}
        """(receiver, message) -> when its transmission starts."""
        self._prune_at = MIN_PRUNE
        self._latest: tuple[Message | None, bytes] = None, b""
        """The latest message and its encoding, which all copies of a broadcast share."""
        self.deferred: Final[dict[tuple[NodeId, bytes], tuple[int, Message]]] = {}
        """Forwarded requests in order: (receiver, message) -> (time queued, message)."""
        self.is_scheduled = False
        """Whether an event will send the next deferred request."""

    def admit(self, now_ns: int, start_ns: int, receiver: int, message: Message) -> bool:
        """Queue a message to be sent at ``start_ns``; False if an identical one is still queued."""
        if message is not self._latest[0]:
            self._latest = message, encode(message)
        key = receiver, self._latest[1]
        if self._starts_ns.get(key, 0) > now_ns:
            return False
        if len(self._starts_ns) >= self._prune_at:
            self._starts_ns = {k: at_ns for k, at_ns in self._starts_ns.items() if at_ns > now_ns}
            self._prune_at = max(MIN_PRUNE, 2 * len(self._starts_ns))
        self._starts_ns[key] = start_ns
        return True

    def defer(self, now_us: int, to: NodeId, message: Message) -> str:
        """Queue a forwarded request. Return the cause if it is dropped instead, else ""."""
        key = to, encode(message)
        if key in self.deferred:
            return COALESCED
        if len(self.deferred) >= MAX_DEFERRED:
            return "overflow"
        self.deferred[key] = now_us, message
        return ""

    def pop(self) -> tuple[NodeId, int, Message]:
        """Take the oldest deferred request: (receiver, time queued, message)."""
        key = next(iter(self.deferred))
        return key[0], *self.deferred.pop(key)
