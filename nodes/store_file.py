"""The file in which a validator's state outlives a crash: blocks, and snapshots between them.

    blocks …  full snapshot  blocks …  snapshot  blocks …  snapshot  …

A snapshot is the state at a checkpoint, stored as a delta to the previous one. The state consists
of two trees: the ledger's entries, and the last replies to clients. A boot starts from the last
stable snapshot and executes the blocks after it.

At a stable checkpoint the file may be *compacted*: rewritten as one full snapshot and a few blocks
for lagging peers. To keep that cheap, it is done only once the data appended since the last
compaction is at least as large as what that compaction wrote.

Blocks and snapshots share one file, so no record is durable before those that precede it. The
validator's consensus votes are in another file, the *vote log*.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.declaration import Place
from consensus.effects import Compact, Effect, Persist
from consensus.messages import CertifiedState, Checkpoint
from consensus.records import StableRecord
from consensus.types import NodeId, View
from consensus.types import Sequence as Sequence_
from nodes.block import Block, Header
from nodes.chain import Chain
from nodes.snapshots import Snapshot, Snapshots, Trees
from nodes.state_tree import StateTree

REWRITE_AFTER: Final = 512
"""Minimum number of entries and transactions written between two compactions of the file."""


Backs = Callable[[Any], Place | None]
"""Maps a record of the vote log to the (view, sequence, digest) of the vote that it *backs*, or to
None. A validator must log such a record before it sends the vote."""


class SnapshotRecord(msgspec.Struct, frozen=True, tag="snapshot"):
    """A checkpoint's state, as a delta to the previous snapshot or, if ``whole``, in full."""

    state: CheckpointState
    header: Header
    entries: tuple[tuple[bytes, bytes | None], ...]
    replies: tuple[tuple[bytes, bytes | None], ...]
    whole: bool = False
    proof: tuple[Checkpoint, ...] = ()
    """The CHECKPOINTs that make this state stable; if empty, the vote log may have them."""
    epochs: tuple[CertifiedState, ...] = ()
    """The final checkpoints of earlier epochs, which prove the committee that signed ``proof``."""


class Start(msgspec.Struct, frozen=True):
    """The snapshot and blocks from which a validator boots."""

    snapshot: Snapshot | None
    """The last stable snapshot; None to start from genesis."""
    certified: CertifiedState | None
    epochs: tuple[CertifiedState, ...]
    kept: list[Block]
    """Blocks up to the snapshot, retained for lagging peers."""
    blocks: list[Block]
    """The blocks after the snapshot, to be executed again."""
    reset: Compact | None = None
    """A write to perform first, which removes unusable records from the file."""


class StoreFile:
    """Writes, compacts and reads one validator's file of blocks and snapshots."""

    def __init__(
        self,
        owner: NodeId,
        opening: Trees,
        rewrite_after: int,
        backs: Backs | None,
    ) -> None:
        """``opening`` is the genesis state; ``backs`` maps a log record to the vote it permits."""
        self._owner: Final = owner
        self._backs: Final = backs
        self._opening: Final = opening
        self._rewrite_after: Final = rewrite_after
        self._last: Trees = opening
        """The trees of the last snapshot in the file: the base of the next delta."""
        self._appended = 0
        """The number of records, entries and transactions written since the last compaction."""
        self._base_size = 0
        """The number of records and entries up to the full snapshot of the last compaction."""
        self._recorded: frozenset[int] = frozenset()
        """The checkpoints, from the boot snapshot on, whose snapshots were already in the file."""
        self._stored_height = 0
        """The height of the last block that the boot replays from the file."""

    # -- writing ------------------------------------------------------------------------

    def block(self, block: Block) -> Effect:
        """Return the write that appends an executed block."""
        self._appended += 1 + len(block.batch.requests)
        return Persist("blocks", block)

    def snapshot(
        self,
        snapshot: Snapshot,
        proof: tuple[Checkpoint, ...] = (),
        epochs: tuple[CertifiedState, ...] = (),
    ) -> Effect:
        """Return the write that appends a checkpoint's state; fetched states have a ``proof``."""
        record = self._record(snapshot, proof, epochs)
        self._appended += 1 + len(record.entries) + len(record.replies)
        return Persist("blocks", record)

    def _record(
        self,
        snapshot: Snapshot,
        proof: tuple[Checkpoint, ...] = (),
        epochs: tuple[CertifiedState, ...] = (),
        *,
        whole: bool = False,
    ) -> SnapshotRecord:
        before = (StateTree(), StateTree()) if whole else self._last
        self._last = snapshot.trees
        return SnapshotRecord(
            snapshot.state,
            snapshot.header,
            before[0].changes_to(snapshot.trees[0]),
            before[1].changes_to(snapshot.trees[1]),
            whole,
            proof,
            epochs,
        )

    def settle(
        self,
        certified: CertifiedState,
        epochs: tuple[CertifiedState, ...],
        chain: Chain,
        snapshots: Snapshots,
        keep: int,
    ) -> list[Effect]:
        """Compact the file at a stable checkpoint if enough was written, retaining ``keep`` blocks
        up to it for lagging peers."""
        snapshot = snapshots.get(certified.sequence)
        if snapshot is None or self._appended < max(self._rewrite_after, self._base_size):
            return []
        base = certified.sequence
        records: list[Any] = list(chain.between(base - keep + 1, base))
        first = self._record(snapshot, certified.proof, epochs, whole=True)
        records.append(first)
        self._base_size = len(records) + len(first.entries) + len(first.replies)
        self._appended = 0
        for block in chain.between(base + 1, chain.height):
            records.append(block)
            later = snapshots.get(block.header.height)
            if later is not None:
                records.append(self._record(later))
        return [Compact(tuple(records), "blocks")]

    # -- booting ------------------------------------------------------------------------

    def read(self, records: Sequence[Any], log: Iterable[Any]) -> Start:
        """Choose the snapshot and blocks to boot from, given the file and the vote log."""
        log = tuple(log)
        safe = records
        if self._backs is not None:
            safe = records[: _count_safe_records(records, log, self._owner, self._backs)]
        start = self._start_from_records(safe, log)
        self._stored_height = start.blocks[-1].header.height if start.blocks else 0
        if len(safe) < len(records) and start.reset is None:
            return msgspec.structs.replace(start, reset=Compact(tuple(safe), "blocks"))
        return start

    def _start_from_records(self, records: Sequence[Any], log: Iterable[Any]) -> Start:
        index, certified, epochs = _last_stable_snapshot(records, log)
        self._recorded = frozenset(
            r.state.sequence for r in records[max(index, 0) :] if isinstance(r, SnapshotRecord)
        )
        if certified is None:
            return Start(None, None, (), [], _blocks_after(records, 0))
        snapshot = self._rebuild_snapshot(records[: index + 1])
        if snapshot is None:
            self._recorded = frozenset()
            blocks = _blocks_after(records, 0)
            return Start(None, None, (), [], blocks, Compact(tuple(blocks), "blocks"))
        self._last = snapshot.trees
        base = snapshot.header.height
        return Start(
            snapshot,
            certified,
            epochs,
            _blocks_up_to(records, snapshot.header),
            _blocks_after(records[index:], base),
        )

    def leaves_out(self, sequence: Sequence_) -> bool:
        """Whether a snapshot that was lost in a crash, and rebuilt at boot, must not be appended.

        That is so if the file already has later blocks. The snapshot would come after them, and the
        next boot would miss them, since it reads only the blocks that follow its snapshot.
        """
        return sequence not in self._recorded and sequence < self._stored_height

    def replayed(self, snapshot: Snapshot) -> list[Effect]:
        """Return the write that stores a snapshot rebuilt at boot, if the crash had lost it."""
        sequence = snapshot.state.sequence
        if sequence not in self._recorded:
            return [] if self.leaves_out(sequence) else [self.snapshot(snapshot)]
        self._last = snapshot.trees
        return []

    def cut(self, records: Sequence[Any], first: Block) -> Effect:
        """Return the write that truncates the file's ``records`` before the wrong block
        ``first``."""
        earlier_records = tuple(records[: records.index(first)])
        self._recorded = frozenset(n for n in self._recorded if n < first.header.height)
        self._stored_height = first.header.height - 1
        return Compact(earlier_records, "blocks")

    def _rebuild_snapshot(self, records: Sequence[Any]) -> Snapshot | None:
        """Rebuild the last snapshot from the deltas; None if the result has the wrong roots."""
        trees = self._opening
        last: SnapshotRecord | None = None
        for record in records:
            if isinstance(record, SnapshotRecord):
                if record.whole:
                    trees = (StateTree(), StateTree())
                trees = (trees[0].update(record.entries), trees[1].update(record.replies))
                last = record
        if last is None:
            return None
        snapshot = Snapshot(last.state, last.header, trees)
        return snapshot if snapshot.holds_together else None


def _count_safe_records(
    records: Sequence[Any], log: Sequence[Any], owner: NodeId, backs: Backs
) -> int:
    """Count the leading records that are safe to boot from. They end before the first block that
    ``owner`` voted for, but whose backing record is missing from the vote log (PBFT rule 23).

    A crash may keep a block but lose the prepared certificate in the vote log. The validator could
    then not defend that block in a view change. Dropping the block is safe, because messages are
    sent only after the writes are durable, so the vote never left.
    """
    stable = max((r.certified.sequence for r in log if isinstance(r, StableRecord)), default=0)
    views: dict[tuple[Sequence_, bytes], View] = {}
    for record in log:
        backed = backs(record)
        if backed is not None:
            view, sequence, digest = backed
            views[sequence, digest] = max(view, views.get((sequence, digest), 0))
    for index, record in enumerate(records):
        if not isinstance(record, Block) or record.header.height <= stable:
            continue
        decided = record.certificate
        has_own_vote = any(vote.sender == owner for vote in decided.votes)
        if has_own_vote and views.get((decided.sequence, decided.digest), -1) < decided.view:
            return index
    return len(records)


def _last_stable_snapshot(
    records: Sequence[Any], log: Iterable[Any]
) -> tuple[int, CertifiedState | None, tuple[CertifiedState, ...]]:
    """The last stable snapshot's index (-1 if none), its proof, and past epochs' checkpoints."""
    logged = {r.certified.sequence: r.certified for r in log if isinstance(r, StableRecord)}
    for index in range(len(records) - 1, -1, -1):
        record = records[index]
        if not isinstance(record, SnapshotRecord):
            continue
        if record.proof:
            return index, CertifiedState(record.state, record.proof), record.epochs
        known = logged.get(record.state.sequence)
        if known is not None and known.state.digest == record.state.digest:
            return index, known, ()
    return -1, None, ()


def _blocks_after(records: Sequence[Any], base: int) -> list[Block]:
    """The consecutive blocks that follow height ``base``."""
    blocks: list[Block] = []
    for record in records:
        if isinstance(record, Block) and record.header.height == base + 1 + len(blocks):
            blocks.append(record)
    return blocks


def _blocks_up_to(records: Sequence[Any], base: Header) -> list[Block]:
    """The consecutive blocks that end at ``base``. They are matched by hash, because a validator
    that diverged (PBFT rule 11) also has blocks of another chain."""
    blocks: list[Block] = []
    wanted = base.hash
    for record in reversed(records):
        if isinstance(record, Block) and record.header.hash == wanted:
            blocks.append(record)
            wanted = record.header.parent
    return blocks[::-1]
