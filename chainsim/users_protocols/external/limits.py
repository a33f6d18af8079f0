"""The limits on the messages, timers and disk records of a user's consensus protocol.

They stop a runaway protocol with a message before it fills the memory. Each is a count, so that a
run fails at the same event on every machine.
"""

from collections import Counter
from collections.abc import Iterable, Sized
from typing import Final

from msgspec import Raw

from chainsim.users_protocols.external import wire
from consensus.claims import Value, without_classes

MAX_VALUE_BYTES: Final = wire.MAX_LINE_BYTES
"""The maximum JSON size of a message, disk record or block id of a Python protocol (``Node``)."""
MAX_NESTING: Final = 1000
"""The maximum depth of such a value. Python's default recursion limit is reached earlier."""
MAX_TOTAL_BYTES: Final = 1 << 28
"""The maximum size of each of these: a node's disk, its effects that have not been carried out yet,
and all messages in flight."""
MAX_RECORDS: Final = 500_000
MAX_TIMERS: Final = 200_000
MAX_IN_FLIGHT: Final = 200_000
"""The maximum number of messages in flight, of all nodes together."""
MAX_EVENTS_AT_ONCE: Final = 10_000
"""The maximum number of events, such as timers without delay, that a node causes for itself at one
instant. Without a limit, virtual time might never advance."""
CENSUS_PARTS: Final = 16
"""A *census* counts all messages in flight, which is slow. So it is taken only each time that one
node has sent 1/16 of the allowed number or size."""


class Oversized(BaseException):
    """A node has exceeded a limit. The message continues the sentence "The protocol at node n1 …".
    This is a ``BaseException``, so that the user's ``except Exception`` doesn't swallow it."""


def in_mib(size_bytes: int) -> str:
    """Format a limit that is a whole number of mebibytes."""
    return f"{size_bytes >> 20} MiB"


class Usage:
    """Counts the disk records and timers of one running node, and enforces their limits."""

    def __init__(self, disk: tuple[Sized, ...]) -> None:
        self.timers: Final[set[str]] = set()
        """The names of the running timers. The caller must remove those that expire."""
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


class FloodDetector:
    """Tells whether one node floods the network. Counting the messages in flight takes a pass over
    all of them, so it happens only after the node has sent many more."""

    def __init__(self) -> None:
        self._messages = 0
        self._bytes = 0

    def is_census_due(self, messages: int, sent_bytes: int) -> bool:
        """Count sent messages, and return whether it is time to call ``excess``."""
        self._messages += messages
        self._bytes += sent_bytes
        return (
            self._messages * CENSUS_PARTS > MAX_IN_FLIGHT
            or self._bytes * CENSUS_PARTS > MAX_TOTAL_BYTES
        )

    def excess(self, node: str, in_flight: Iterable[tuple[str, int]]) -> str:
        """Describe the limit that the messages in flight exceed, as a text for ``Oversized``.

        ``in_flight`` has the sender and size of each message. Returns "" unless ``node`` has sent
        the largest share, so that an honest node isn't blamed for a Byzantine node's flood.
        """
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
    """Whether the value of a *claim* (a node's statement for the checks, such as its vote) is too
    long. ``data`` is its JSON; the class names in that JSON don't count toward the limit."""
    if len(data) <= wire.MAX_CLAIM_BYTES:
        return False
    return len(wire.ENCODER.encode(without_classes(value))) > wire.MAX_CLAIM_BYTES
