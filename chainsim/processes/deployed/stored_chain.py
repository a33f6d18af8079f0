"""Reads the chain from one deployed validator's files, so that it can be verified or exported.

Blocks can be in three places. The *archive* should have every block. The *block store* has the
latest snapshot and the recent blocks, from which the validator boots. The *trace files*, or
journals, have spare copies. No key is needed, and nothing is written.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from chainsim.chain.comparison import block_difference
from chainsim.chain.origin import build_origin
from chainsim.chain.rows import block_rows
from chainsim.chain.source import Damage, Slot
from chainsim.chain.verdict import Problem
from chainsim.processes.deployed.archive import ARCHIVE, Archive
from chainsim.processes.deployed.diagnosis import check_archive, checked_records, disk_damage
from chainsim.processes.deployed.folder import DATA, Folder, Unusable
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.journal import Reader
from chainsim.trace.records import Certified, Executed
from consensus.crypto import Ed25519Scheme
from consensus.declaration import Declaration
from consensus.messages import CertifiedState
from consensus.records import EpochRecord, StableRecord
from consensus.types import Digest
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.ledger.values.records import BalanceKey
from nodes.store_file import REWRITE_AFTER, SnapshotRecord, StoreFile


class StoredChain:
    """Implements ``BlockSource``, the verifier's view of a chain. Blocks come from the archive and
    the block store; the trace files fill any gaps. Raises ``Unusable`` and ``OSError``."""

    def __init__(self, folder: Folder) -> None:
        self.folder: Final = folder
        spec = folder.spec
        self.evidence_rules: Declaration | None = spec.declared
        self.origin = build_origin(
            spec.genesis, spec.protocol, spec.declared, Ed25519Scheme(), is_seeded=False
        )
        if self.origin.vote_type is None:  # these votes are decoded by the protocol's own class
            self.origin = replace(self.origin, vote_type=spec.declared.votes[-1].TYPE)
        # A running validator may prune the store. Reading it first ensures that pruned blocks are
        # in the archive.
        self._log, self._records = checked_records(folder)
        self._archive: Final = Archive(folder.path, spec.declared)
        check_archive(folder, self._archive)
        self._others: Final = {r.header.height: r for r in self._records if isinstance(r, Block)}
        """The blocks from the block store or the trace files, by height."""
        self.height: int = max(
            [0, *self._archive.heights, *(record.header.height for record in self._records)]
        )
        """The last block that the validator is known to have reached."""
        if not self._records or not all(map(self._has_block, range(1, self.height + 1))):
            for block in journal_blocks(folder):
                if not self._has_block(block.header.height):
                    self._others[block.header.height] = block
            self.height = max([self.height, *self._others])

    def _has_block(self, height: int) -> bool:
        return height in self._others or height in self._archive

    def require_data(self) -> None:
        """Raises ``Unusable`` if the validator has never run, or has lost all its data."""
        path = self.folder.path
        if not self.height and not (path / DATA / self.folder.id / "blocks").is_file():
            raise Unusable(f"{path} has neither data/ nor archive/: use another validator's folder")

    def slots(self) -> Iterator[Slot]:
        """Yields the block, checkpoint and snapshot stored for each height. Raises ``Damage``."""
        file = StoreFile(self.folder.id, Ledger(self.origin.genesis).trees, REWRITE_AFTER, None)
        start = file.read(self._records, self._log)
        # Only these blocks of the store are used at start-up. It may also have stale ones, from
        # before the validator repaired a corrupt state, and those must not be compared.
        in_use = {block.header.height: block for block in (*start.kept, *start.blocks)}
        checkpoints = {state.sequence: state for state in self._checkpoints()}
        snapshots = {}
        if start.certified is not None:
            checkpoints[start.certified.sequence] = start.certified
            snapshots[start.certified.sequence] = start.snapshot
        for height in sorted({*self._archive.heights, *self._others, *checkpoints, self.height}):
            if not 1 <= height <= self.height:
                continue
            block = self._archive.get(height)
            if block is None and height in self._archive:
                raise Damage(height, f"its record in {ARCHIVE} is no block")
            block = block or self._others.get(height)
            copies = None if block is None else _Copies(block, in_use.get(height))
            yield Slot(height, copies, checkpoints.get(height), snapshots.get(height))
        if start.reset is not None:
            raise Damage(None, f"the state in {DATA}/ is not the one that its checkpoint signs")

    def _checkpoints(self) -> Iterator[CertifiedState]:
        for record in (*self._log, *self._records):
            if isinstance(record, EpochRecord | StableRecord) and record.certified.proof:
                yield record.certified
            elif isinstance(record, SnapshotRecord) and record.proof:
                yield from (*record.epochs, CertifiedState(record.state, record.proof))

    def compare_balances(
        self, opening: Mapping[BalanceKey, int], final: Mapping[BalanceKey, int]
    ) -> None:
        """Does nothing: balances are stored only in the snapshot, which ``slots`` yields."""

    def compare_state(self, root: Digest | None) -> None:
        """Does nothing: the state is stored only in the snapshot, which ``slots`` yields."""

    def damaged_files(self) -> Iterator[Problem]:
        """Yields the damage to files, even if ``slots`` finds the same blocks in another file."""
        for expected, height in enumerate(self._archive.heights, start=1):
            if height != expected:
                yield Problem(expected, f"block {expected:,} is damaged or missing in {ARCHIVE}")
                break
        if self._archive.has_damaged_end:
            yield Problem(None, f"the end of {ARCHIVE} is damaged, or its writing was interrupted")
        for damage in dict.fromkeys(
            [disk_damage(self.folder, "blocks"), disk_damage(self.folder, "log")]
        ):
            if damage:
                yield Problem(None, damage)

    def unarchived(self) -> int:
        """Counts the blocks that are only in the block store or in the trace files."""
        return sum(height not in self._archive for height in self._others)

    def doubtful_end(self) -> str:
        """Returns a warning if the block store, with the newest blocks, is damaged; else empty."""
        if not (self.folder.path / DATA).exists():  # a copy of the archive alone can be exported
            return ""
        damage = disk_damage(self.folder, "blocks", may_run=True)
        return f"{damage}, so blocks after block {self.height:,} may be lost" if damage else ""


class _Copies:
    """Implements ``StoredBlock`` for a block, and for any second copy in the block store."""

    def __init__(self, block: Block, in_store: Block | None) -> None:
        self._block: Final = block
        self._in_store: Final = in_store
        self.header = block.header
        self.certificate = block.certificate
        self.batch = block.batch
        self.whole: Block | None = block

    def compare(self, block: Block) -> None:
        """Raises ``Damage`` if a stored copy differs from the verifier's ``block``."""
        for copy, place in ((self._block, ""), (self._in_store, f"in {DATA}/, ")):
            if copy is None:
                continue
            # Certificates aren't compared: a copy from a peer may have the votes of another quorum.
            stored = replace(copy, certificate=block.certificate)
            if stored != block:
                difference = block_difference(block_rows(stored), block_rows(block))
                raise Damage(self.header.height, place + (difference or "its content was changed"))


def journal_blocks(folder: Folder) -> Iterator[Block]:
    """Yields the blocks in a validator's trace files."""
    for entry in _journal_entries(folder):
        if isinstance(entry, Executed) and entry.block is not None:
            yield entry.block


def journal_checkpoints(folder: Folder) -> dict[Digest, CertifiedState]:
    """Returns the stable checkpoints in a validator's trace files, unverified, by block hash."""
    return {
        entry.checkpoint.state.header_hash: entry.checkpoint
        for entry in _journal_entries(folder)
        if isinstance(entry, Certified) and entry.checkpoint.proof
    }


def _journal_entries(folder: Folder) -> Iterator[object]:
    """Reads each of a validator's trace files up to any damage."""
    for path in folder.journals(folder.id):
        with suppress(InvalidFrame):
            yield from Reader(path, folder.spec.declared).more()
