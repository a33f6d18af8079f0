"""Reads and verifies the chain in one validator's folder, which may be running. No key is needed,
and nothing is written."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final

from chainsim.processes.deployed.archive import Archive
from chainsim.processes.deployed.diagnosis import check_archive, checked_records
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.journal import Reader
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Executed
from consensus.certificates import commit_certificate_is_valid, signed_by_member
from consensus.checkpoint_state import CheckpointState
from consensus.records import EpochRecord
from consensus.types import Committee
from nodes import merkle
from nodes.block import Block
from nodes.chain_spec import ChainSpec
from nodes.ledger.execution import Ledger
from nodes.store_file import REWRITE_AFTER, SnapshotRecord, StoreFile


class StoredChain:
    """The blocks in a validator's folder: from its archive and block store or, where those have
    gaps, from its trace files. Raises ``Unusable`` and ``OSError``."""

    def __init__(self, folder: Folder) -> None:
        self.folder: Final = folder
        # The store comes first: whatever it has pruned by then is in the archive.
        self._log, self._records = checked_records(folder)
        self._archive: Final = Archive(folder.path, folder.spec.declared)
        check_archive(folder, self._archive)
        self._others: Final = {r.header.height: r for r in self._records if isinstance(r, Block)}
        self.height: int = max(
            [0, *self._archive.heights, *(record.header.height for record in self._records)]
        )
        """The last block that the validator is known to have reached."""
        if not self._records or not all(map(self._has, range(1, self.height + 1))):
            for block in journal_blocks(folder):
                if not self._has(block.header.height):
                    self._others[block.header.height] = block
            self.height = max([self.height, *self._others])
        self.gaps: list[range] = []
        """The heights that are missing or invalid; complete once ``blocks`` is exhausted."""

    def _has(self, height: int) -> bool:
        return height in self._others or height in self._archive

    def blocks(self) -> Iterator[Block]:
        """Yields, by height, each block that has a valid certificate, matches its header, and
        follows its predecessor unless that is missing."""
        spec, self.gaps = self.folder.spec, []
        epochs, stated = Epochs(spec.genesis.committee), committees(spec, self._states())
        parent: bytes | None = spec.genesis.hash
        for height in range(1, self.height + 1):
            for block in filter(None, (self._archive.get(height), self._others.get(height))):
                committee = epochs.at(height)
                if self.gaps:  # the end of an epoch may be among the missing blocks
                    committee = stated.get(block.header.epoch, committee)
                if parent in (None, block.header.parent) and is_valid(block, committee, spec):
                    epochs.learn(block)
                    parent = block.header.hash
                    yield block
                    break
            else:
                first = height if parent is not None else self.gaps.pop().start
                self.gaps.append(range(first, height + 1))
                parent = None

    def _states(self) -> Iterator[CheckpointState]:
        yield from (r.certified.state for r in self._log if isinstance(r, EpochRecord))
        for record in self._records:
            if isinstance(record, SnapshotRecord):
                yield from (record.state, *(each.state for each in record.epochs))

    def ledger(self) -> Ledger:
        """The ledger from which the validator would boot: its last stable checkpoint, and the
        blocks after it. It needs no older block. Without ``data/``, it is at genesis."""
        spec = self.folder.spec
        ledger, time_us = (
            Ledger(spec.genesis, None, spec.verifier, spec.declared, is_deployed=True),
            0,
        )
        file = StoreFile(self.folder.id, ledger.trees, REWRITE_AFTER, None)
        start = file.read(self._records, self._log)
        if start.snapshot is not None:
            time_us = start.snapshot.header.time_us
            ledger.install(start.snapshot.header.height, time_us, *start.snapshot.trees)
        for block in start.blocks:
            time_us = ledger.execute_block(block.header.height, time_us, block.batch).time_us
        return ledger


def committees(spec: ChainSpec, states: Iterable[CheckpointState]) -> dict[int, Committee]:
    """The validator sets of genesis and of trusted checkpoints, by epoch."""
    first = spec.genesis.committee
    members = {state.epoch: state.members for state in states}
    return {epoch: first.successor(epoch, each) for epoch, each in members.items()} | {0: first}


def is_valid(block: Block, committee: Committee, spec: ChainSpec) -> bool:
    """Whether ``committee`` certified the block's batch, and the header matches its receipts. Votes
    don't sign the header, so only the hash chain or execution can authenticate it."""
    header, certificate = block.header, block.certificate
    receipts = [each.digest for each in (*block.receipts, *block.system_receipts)]
    authentic = partial(signed_by_member, spec.genesis.hash, committee, spec.verifier.verify)
    return (
        (certificate.sequence, certificate.epoch) == (header.height, header.epoch)
        and certificate.digest == header.batch_digest == block.batch.digest
        and len(block.receipts) == len(block.batch.requests)
        and header.receipts_root == merkle.root(receipts)
        and header.transactions_root == merkle.root([each.digest for each in block.batch.requests])
        and commit_certificate_is_valid(certificate, committee, authentic)
    )


def journal_blocks(folder: Folder) -> Iterator[Block]:
    """Yields the blocks in a validator's trace files, reading each file up to any damage."""
    for path in folder.journals(folder.id):
        with suppress(InvalidFrame):
            for entry in Reader(path, folder.spec.declared).more():
                if isinstance(entry, Executed) and entry.block is not None:
                    yield entry.block
