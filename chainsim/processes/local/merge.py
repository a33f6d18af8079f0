"""Merges the traces of the child processes of ``run --real`` in time order, while they run.

Processes of one machine share the monotonic clock, and a message takes longer than its resolution,
so causes precede effects. A record is released once every *source* (running process) has reported
up to its time.
"""

from collections.abc import Hashable, Iterator
from heapq import heappop, heappush
from typing import Final

import msgspec

from chainsim.trace.records import Record


class Merge:
    """Merges the trace records of several running processes in time order."""

    def __init__(self) -> None:
        self.sources: Final[dict[Hashable, int]] = {}
        """Each source's watermark: it has delivered all records before this time."""
        self.until_us = 0
        """All records before this time have been released."""
        self._waiting: Final[list[tuple[int, int, Record]]] = []
        """Heap of (time, arrival index, record)."""
        self._count = 0

    def add(self, record: Record) -> None:
        """Buffers a trace record. A late one, from a suspended process, gets the time up to which
        records are already merged; that is safe because no other process has seen its effects."""
        if record.at_us < self.until_us:
            record = msgspec.structs.replace(record, at_us=self.until_us)
        self._count += 1
        heappush(self._waiting, (record.at_us, self._count, record))

    def advance(self, source: Hashable, at_us: int) -> None:
        """Notes that ``source`` has delivered all its records before ``at_us``."""
        self.sources[source] = max(at_us, self.sources.get(source, 0))

    def remove(self, source: Hashable) -> None:
        """Removes the process ``source``, so that the merge no longer waits for its records."""
        self.sources.pop(source, None)

    def ready(self, now_us: int) -> Iterator[Record]:
        """Yields, in order, the records before ``now_us`` that no later arrival can precede."""
        self.until_us = max(self.until_us, min([now_us, *self.sources.values()]))
        while self._waiting and self._waiting[0][0] < self.until_us:
            yield heappop(self._waiting)[2]
