"""Models one node's disk, for runs of a user's protocol without a ledger or clients.

A write is durable once a later *sync* has finished. A crash keeps only a prefix of the writes that
are not durable yet. Such runs have no real ledger, so ``decided``, the number of decisions that the
node has stored, stands in for it.
"""

from collections import deque
from typing import Any, Final, NamedTuple

from chainsim.users_protocols.external import wire

Write = wire.Write | wire.Replace


class _Sync(NamedTuple):
    id: int
    writes: list[Write]
    decided: int
    """The node's number of decisions when the sync began."""


class Disk:
    """A node's records, and the number of its stored decisions."""

    def __init__(self) -> None:
        self.records: list[Any] = []
        """The durable records, oldest first."""
        self.decided = 0
        """The number of decisions that are durable."""
        self.syncs: Final[deque[_Sync]] = deque()
        """The unfinished syncs, oldest first."""
        self.unsynced: list[Write] = []
        """The writes since the last sync began."""
        self.writes = 0
        """The number of writes so far."""
        self.is_slow = False
        """If set, a sync doesn't finish at once, but only when the run's schedule says so."""

    def begin_sync(self, id_: int, decided: int) -> None:
        self.syncs.append(_Sync(id_, self.unsynced, decided))
        self.unsynced = []

    def finish_sync(self) -> int:
        """Make the writes before the oldest sync durable, and return its id."""
        sync = self.syncs.popleft()
        _apply(self.records, sync.writes)
        self.decided = max(self.decided, sync.decided)
        return sync.id

    @property
    def pending(self) -> list[Write]:
        """The writes that are not durable, oldest first."""
        return [*(write for sync in self.syncs for write in sync.writes), *self.unsynced]

    def recover(self, torn: int) -> list[Write]:
        """After a crash, keep the first ``torn`` pending writes, and return the lost ones."""
        pending = self.pending
        self.syncs.clear()
        self.unsynced = []
        _apply(self.records, pending[:torn])
        return pending[torn:]


def records_after(records: list[Any], writes: list[Write]) -> list[Any]:
    """The records that a disk would have after further writes."""
    after = list(records)
    _apply(after, writes)
    return after


def _apply(records: list[Any], writes: list[Write]) -> None:
    for write in writes:
        if isinstance(write, wire.Write):
            records.append(write.data)
        else:
            records[:] = write.records
