"""Estimates a validator's peak disk use, for ``chainsim costs``.

The validator's block file (``nodes.store_file``) begins with a *base*: recent blocks and a full
snapshot of the ledger. New blocks are appended, with a *delta* of the state at each checkpoint.
When as many items have been appended as the base has, the file is compacted into a new base. A
larger state therefore also means a longer appended part. Disk use peaks during compaction, when the
old and the new file both exist.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import Final

import msgspec

from chainsim.runs.assembly.settings import parameters
from consensus.encoding import encode
from nodes import wal
from nodes.block import Block
from nodes.store_file import SnapshotRecord
from scenarios.schema import Scenario

NEVER_COMPACT: Final = 1 << 40
"""A value for ``disk.rewrite_after`` with which the block file keeps all records."""
ENTRY_OVERHEAD: Final = 5
"""Bytes that MessagePack adds to a key and its value in a snapshot."""


class State(msgspec.Struct, frozen=True):
    """A ledger state's size, in entries and in bytes."""

    entries: int
    size: int
    """Bytes of keys and values."""

    @property
    def snapshot_bytes(self) -> int:
        return self.size + ENTRY_OVERHEAD * self.entries


class DiskUse(msgspec.Struct, frozen=True, kw_only=True):
    """A validator's peak disk use by kind of data, reached while it compacts its block file."""

    snapshot_bytes: int = 0
    """The full snapshots of the old and the new block file."""
    block_bytes: int = 0
    """The blocks since the old snapshot, and those that both files keep for lagging peers."""
    delta_bytes: int = 0
    """The changes of the state at each checkpoint since the old snapshot."""
    log_bytes: int = 0
    """The write-ahead log of the validator's votes."""
    blocks_per_compaction: int = 0

    @property
    def total(self) -> int:
        return self.snapshot_bytes + self.block_bytes + self.delta_bytes + self.log_bytes


def stored_size(record: object) -> int:
    """The bytes that a record takes in a durable file."""
    return wal.OVERHEAD + len(encode(record))


def peak_disk_use(
    scenario: Scenario, records: Sequence[object], log_bytes: int, state: State, growth: State
) -> DiskUse:
    """Estimate a validator's peak disk use with a ledger of size ``state``. ``records`` are sample
    block-file records, which grow the state by ``growth``; ``log_bytes`` is the vote log's size."""
    blocks = [record for record in records if isinstance(record, Block)]
    deltas = [r for r in records if isinstance(r, SnapshotRecord) and not r.proof]
    if not blocks:
        return DiskUse(log_bytes=log_bytes)
    interval = scenario.consensus.checkpoint_interval
    retained_blocks = parameters(scenario).retained_blocks
    # Per checkpoint interval, ``items`` counts what is appended (each record, and each request or
    # entry in it), and ``added`` counts the new entries of the state.
    items = interval * sum(1 + len(block.batch.requests) for block in blocks) // len(blocks)
    items += sum(1 + len(d.entries) + len(d.replies) for d in deltas) // max(1, len(deltas))
    added = Fraction(interval * growth.entries, len(blocks))
    # Count the intervals between two compactions; -(-a // b) rounds up. The appended items must
    # reach both ``rewrite_after`` and the old base's size. That base is smaller than ``state`` by
    # ``added`` entries per interval.
    intervals = max(
        -(-scenario.disk.rewrite_after // items),
        -(-(retained_blocks + state.entries) // (items + added)),
    )
    appended = intervals * interval
    old_bytes = max(0, state.snapshot_bytes - appended * growth.snapshot_bytes // len(blocks))
    return DiskUse(
        snapshot_bytes=old_bytes + state.snapshot_bytes,
        block_bytes=(appended + 2 * retained_blocks) * sum(map(stored_size, blocks)) // len(blocks),
        delta_bytes=intervals * sum(map(stored_size, deltas)) // max(1, len(deltas)),
        log_bytes=log_bytes,
        blocks_per_compaction=appended,
    )
