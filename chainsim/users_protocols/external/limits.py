"""The limits on what the nodes of an author's protocol may pile up.

They stop a runaway protocol with a message before it fills the memory. Each is a count, so that a
run fails at the same event on every machine.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sized
from typing import Final

from msgspec import Raw

from chainsim.users_protocols.external import wire
from consensus.claims import Value, without_classes

MAX_VALUE_BYTES: Final = wire.MAX_LINE_BYTES
"""The size of a ``Node``'s message, record or block id as JSON."""
MAX_NESTING: Final = 1000
"""The depth of such a value. Python's default recursion limit strikes earlier."""
MAX_TOTAL_BYTES: Final = 1 << 28
"""The size of a node's disk, of its unfinished actions, and of all messages in flight, each."""
MAX_RECORDS: Final = 500_000
MAX_TIMERS: Final = 200_000
MAX_IN_FLIGHT: Final = 200_000
"""The messages of all nodes together, since a storm involves them all."""
MAX_EVENTS_AT_ONCE: Final = 10_000
"""The events that a node causes for itself at one instant. With more, time would never advance."""
CENSUS_PARTS: Final = 16
"""The messages in flight are counted whenever a node has sent this part of a limit."""


class Oversized(BaseException):
    """A node has exceeded a limit; the text continues "The protocol at node n1 …". It is no
    ``Exception``, so that a handler doesn't catch it."""


def in_mib(size_bytes: int) -> str:
    """Format a limit that is a whole number of mebibytes."""
    return f"{size_bytes >> 20} MiB"


class Usage:
    """The disk and timers of one running node."""

    def __init__(self, disk: tuple[Sized, ...]) -> None:
        self.timers: Final[set[str]] = set()
        """The names of the running timers. The owner removes those that expire."""
        self._records = len(disk)
        self._disk_bytes = sum(map(len, disk))

    def add(self, effect: wire.Effect) -> None:
        """Count an effect. Raises ``Oversized``."""
        if type(effect) is wire.SetTimer:
            self.timers.add(effect.name)
            if len(self.timers) > MAX_TIMERS:
                raise Oversized(f"has more than {MAX_TIMERS:,} running timers. Cancel old ones")
        elif type(effect) is wire.Cancel:
            self.timers.discard(effect.name)
        elif type(effect) is wire.Write:
            self._store(self._records + 1, self._disk_bytes + len(effect.data))
        elif type(effect) is wire.Replace:
            self._store(len(effect.records), sum(map(len, effect.records)))

    def _store(self, records: int, disk_bytes: int) -> None:
        self._records = records
        self._disk_bytes = disk_bytes
        if records > MAX_RECORDS or disk_bytes > MAX_TOTAL_BYTES:
            limit = f"{MAX_RECORDS:,} records" if records > MAX_RECORDS else in_mib(MAX_TOTAL_BYTES)
            raise Oversized(f"has more than {limit} on its disk. Replace old records")


class Traffic:
    """Tells whether one node floods the network. Counting the messages in flight takes a pass over
    all of them, so it happens only after the node has sent many more."""

    def __init__(self) -> None:
        self._messages = 0
        self._bytes = 0

    def is_census_due(self, messages: int, sent_bytes: int) -> bool:
        """Count sent messages, and return whether it is time for ``excess``."""
        self._messages += messages
        self._bytes += sent_bytes
        return (
            self._messages * CENSUS_PARTS > MAX_IN_FLIGHT
            or self._bytes * CENSUS_PARTS > MAX_TOTAL_BYTES
        )

    def excess(self, node: str, in_flight: Iterable[tuple[str, int]]) -> str:
        """Given the sender and size of each message in flight, describe the exceeded limit as for
        ``Oversized``. Empty unless ``node`` has the largest share, as another may be Byzantine."""
        self._messages = self._bytes = 0
        counts: Counter[str] = Counter()
        volumes: Counter[str] = Counter()
        for sender, size_bytes in in_flight:
            counts[sender] += 1
            volumes[sender] += size_bytes
        for shares, limit, text in (
            (counts, MAX_IN_FLIGHT, f"{MAX_IN_FLIGHT:,}"),
            (volumes, MAX_TOTAL_BYTES, f"{in_mib(MAX_TOTAL_BYTES)} of"),
        ):
            if sum(shares.values()) > limit and shares.get(node) == max(shares.values()):
                return (
                    f"sends while more than {text} messages are in flight. Look for a storm of "
                    "answers or resends"
                )
        return ""


def is_claim_oversized(data: Raw, value: Value) -> bool:
    """Whether a claim's value, whose JSON is ``data``, is too long. Its classes don't count."""
    if len(data) <= wire.MAX_CLAIM_BYTES:
        return False
    return len(wire.ENCODER.encode(without_classes(value))) > wire.MAX_CLAIM_BYTES
