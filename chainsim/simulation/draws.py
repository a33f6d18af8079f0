"""The network's random numbers, such as for a message's latency or loss.

They don't come from one shared stream, in which an extra message would shift all later numbers.
Each is a hash of the seed and the message's *identity*, so adding or removing a fault leaves all
other messages' numbers (*draws*) unchanged. The identity is: sender, receiver, type, peer (the
author, or for a reply the client), epoch, view, sequence or request number, and *occurrence*: how
often that link has carried the same message before. One SHAKE-128 hash serves a whole broadcast;
each receiver reads its own eight bytes (a *word*) of it.

To bound memory, the counts of occurrences are dropped at stable checkpoints. A message that is sent
again after that would repeat its old draws, and so be lost again if it was lost before. The
identity therefore also has an *era*, which changes when the count is dropped.
"""

import struct
from functools import cache
from hashlib import shake_128
from typing import Any, Final
from zlib import crc32

from consensus.messages import MESSAGE_TYPES, Message, Reply, Request
from consensus.types import Sequence, View
from scenarios.support.rng import derive_bytes

Key = tuple[int, int, int, int, int]
"""Identifies a message for its random numbers: (type, peer, epoch, view, sequence or number)."""
Identity = tuple[int, int, Key, int, int]
"""(sender, receiver, key, era, occurrence), from which a message's random numbers derive."""
ATTEMPT_SHIFT: Final = 48
"""A retransmission by the transport gets new draws by putting its number into the ``era``, shifted
left by this many bits."""

WORD_BITS: Final = 64
EVERYBODY: Final = 0
"""The receiver index to use when all receivers share one random number."""
FIRST: Final = 0
"""The ``purpose`` of the draws for a message's latency, jitter, loss and duplication."""
AGAIN: Final = 1
"""The ``purpose`` of the draws for reordering and a duplicate's latency. Faults use higher ones."""

_NUMBERED: Final = frozenset(map(MESSAGE_TYPES.index, (Request, Reply)))
"""The message types whose key has a request number in place of a sequence."""
_MASK: Final = (1 << WORD_BITS) - 1
_PACK: Final = struct.Struct("<HHIIQQQQIQ").pack


@cache
def type_number(kind: type[Message]) -> int:
    """A stable number for a message type, from which its messages' random numbers derive."""
    if issubclass(kind, Request):  # also on its way to an entry node
        kind = Request
    if kind in MESSAGE_TYPES:
        return MESSAGE_TYPES.index(kind)
    # Other types get a 16-bit hash of their name, with bit 16 set to avoid the numbers above.
    return 1 << 16 | crc32(kind.TYPE.encode()) >> 16


@cache
def _unpacker(count: int) -> Any:
    return struct.Struct(f"<{count}Q").unpack


class Draws:
    """A run's seeded random numbers, derived per message so that messages are independent."""

    __slots__ = ("_seeded",)

    def __init__(self, seed: int) -> None:
        self.reseed(seed, "")

    def reseed(self, seed: int, name: str) -> None:
        self._seeded = shake_128(derive_bytes(seed, f"network{name}", 16))
        """The hash state after the seed; copying it is faster than setting up a new one."""

    def words(
        self,
        sender: int,
        receiver: int,
        key: Key,
        era: int,
        occurrence: int,
        count: int = 1,
        purpose: int = FIRST,
    ) -> tuple[int, ...]:
        """``count`` random 64-bit words, determined by the seed and one message's identity."""
        kind, peer, epoch, view, number = key
        try:
            identity = _PACK(
                sender, receiver, kind, peer, epoch, view, number, era, occurrence, purpose
            )
        except struct.error:  # only Byzantine nodes exceed 64 bits
            numbers = (epoch & _MASK, view & _MASK, number & _MASK, era & _MASK)
            identity = _PACK(sender, receiver, kind, peer, *numbers, occurrence, purpose)
        state = self._seeded.copy()
        state.update(identity)
        result: tuple[int, ...] = _unpacker(count)(state.digest(8 * count))
        return result

    def below(self, name: bytes, limit: int) -> int:
        """A random number below ``limit``, keyed by a name instead of a message."""
        state = self._seeded.copy()
        state.update(b"/" + name)
        return int.from_bytes(state.digest(16), "little") % limit


class Occurrences:
    """Counts how often one sender sent each message identity to each receiver.

    To save time and memory, repeated broadcasts to the same receivers share one counter. All other
    messages are counted for each receiver.
    """

    __slots__ = ("_broadcasts", "_dropped", "_stable", "_unicasts", "_view")

    def __init__(self) -> None:
        self._broadcasts: dict[Key, list[Any]] = {}
        """Key -> [receivers, count]."""
        self._unicasts: dict[Key, dict[str, int]] = {}
        """Key -> receiver -> count in addition to the broadcast count."""
        self._stable: Sequence = 0
        self._view: View = 0
        self._dropped: dict[tuple[int, int], int] = {}
        """(message type, peer) -> the highest request number whose send count was pruned."""

    def __len__(self) -> int:
        return len(self._broadcasts) + len(self._unicasts)

    def broadcast(self, key: Key, to: tuple[str, ...]) -> int:
        """Count a broadcast, and return how often this message was sent before.

        If that number may differ between the receivers, count nothing and return -1.
        """
        entry = self._broadcasts.get(key)
        if entry is None:
            if key in self._unicasts:
                return -1
            self._broadcasts[key] = [to, 1]
            return 0
        if entry[0] != to or key in self._unicasts:
            return -1
        count: int = entry[1]
        entry[1] = count + 1
        return count

    def unicast(self, key: Key, to: str) -> int:
        """Count a message to ``to`` and return its occurrence number."""
        counts = self._unicasts.get(key)
        if counts is None:
            counts = self._unicasts[key] = {}
        count = counts.get(to, 0)
        counts[to] = count + 1
        entry = self._broadcasts.get(key)
        if entry is not None and to in entry[0]:
            count += entry[1]
        return count

    def era(self, key: Key) -> int:
        """Return the era of a message: 0 if its count can't have been dropped yet, and otherwise
        the sequence number of the last stable checkpoint."""
        kind, peer, _, view, number = key
        if kind in _NUMBERED:
            return self._stable if number <= self._dropped.get((kind, peer), -1) else 0
        if number:
            return self._stable if number <= self._stable else 0
        return self._stable if view < self._view else 0

    def stable(self, sequence: Sequence) -> None:
        """Forget the send counts of all requests, and of messages up to a stable checkpoint."""
        if sequence <= self._stable:
            return
        self._stable = sequence
        self._broadcasts = self._prune_counts(self._broadcasts)
        self._unicasts = self._prune_counts(self._unicasts)

    def _prune_counts[T](self, counts: dict[Key, T]) -> dict[Key, T]:
        """Return the counts that a stable checkpoint keeps, and note the dropped request
        numbers."""
        kept, dropped = {}, self._dropped
        for key, count in counts.items():
            kind, peer, _, view, number = key
            if kind in _NUMBERED:
                mark = (kind, peer)
                if number > dropped.get(mark, -1):
                    dropped[mark] = number
            elif number > self._stable or (number == 0 and view >= self._view):
                kept[key] = count
        return kept

    def entered(self, view: View) -> None:
        """Note the active view; a stable checkpoint prunes the send counts of older views."""
        self._view = max(self._view, view)
