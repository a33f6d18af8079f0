"""The driver (event loop) of a deployed validator, which also keeps an archive of all blocks.

The validator's *store* in ``data/`` has only recent blocks, and is pruned by a ``Compact`` write.
Each block is synced to ``archive/blocks`` before it is deleted from there. A validator that skipped
blocks by fetching a state has a gap in its archive, which ``Backfill`` fills from peers.
"""

from typing import Final

import trio

from chainsim.processes import log
from chainsim.processes.deployed.archive import Archive
from chainsim.processes.deployed.backfill import PREFIX, Backfill
from chainsim.processes.deployed.diagnosis import check_archive
from chainsim.processes.deployed.driver import DeployedDriver
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.stored_chain import journal_blocks
from chainsim.processes.driver import Role
from chainsim.processes.files import Flush
from chainsim.processes.gate import RELEASE
from chainsim.processes.journal import Access, Journal
from chainsim.trace.records import Executed, Installed, Record
from consensus.effects import Compact
from consensus.messages import Message, Reply, StateProof
from consensus.types import NodeId
from nodes.block import Block
from nodes.host import Write
from nodes.ledger.values.records import Referenced
from nodes.validator import Validator

SYNC_S: Final = 0.5
"""Interval between syncs of the archive. No reply waits for one: the store has the block."""


class ArchivingDriver(DeployedDriver):
    """Keeps a validator's archive complete and durable, and serves it to other validators."""

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        self.archive: Final = Archive(folder.path, role.spec.declared)
        check_archive(folder, self.archive)
        super().__init__(folder, role, journal)
        assert isinstance(role.node, Validator)
        self.validator: Final = role.node
        self.archive.open()
        self.archivists: Final[set[NodeId]] = set()
        """The peers that announced that they keep a block archive."""
        self._backfill: Final = Backfill(self.archive, role.node, role.spec, self.endpoint.send)
        self._retired: Final[dict[bytes, Archive]] = {}
        """The archives of the chains that this one succeeded, by the hash of their genesis."""
        self._unsynced_blocks: Final[dict[int, Block]] = {}
        """Executed blocks that are not durable yet, by height. A crash could still undo them,
        together with the validator's own vote for them."""

    def start(self, nursery: trio.Nursery) -> None:
        self._record_access()
        super().start(nursery)
        archive, chain = self.archive, self.validator.chain
        # Fill the archive from the store, and any remaining gaps from the old trace files.
        for block in chain.between(1, chain.height):
            archive.add(block)
        archive.expect(chain.height, chain.tip_hash)
        if archive.wanted:
            for block in journal_blocks(self.folder):
                if block.header.height not in archive:
                    archive.add(block)
        if archive.wanted:
            log.warning("archive-gap", last=max(archive.wanted))
        nursery.start_soon(self._archive_loop)
        nursery.start_soon(self._backfill.run, self._sources)

    def _record_access(self) -> None:
        """Writes the node's keys and its observers' keys into its trace."""
        keys = tuple(signer.public_key for signer in self.role.signers)
        self.journal.add(Access(keys, dict(self.folder.observers), RELEASE.name))

    def stop(self) -> None:
        self.archive.sync()
        super().stop()
        self.archive.sync()

    def entry_of(self, first: Referenced) -> tuple[bytes, dict[str, str]]:
        """Reads the encoded transaction, and its receipt's data, at the place (chain, height and
        index) in ``first``. Both are empty if that block is not stored."""
        if first.chain == self.role.spec.genesis.hash:
            recent = self.validator.chain.between(first.height, first.height)
            block = recent[0] if recent else self.archive.get(first.height)
        else:
            block = self._retired_archive(first.chain).get(first.height)
        if block is None or first.index >= len(block.batch.requests):
            return b"", {}
        return block.batch.requests[first.index].operation, dict(block.receipts[first.index].data)

    def _retired_archive(self, chain: bytes) -> Archive:
        if chain not in self._retired:
            path = self.folder.path / f"retired-{chain.hex()[:16]}"
            self._retired[chain] = Archive(path, self.role.spec.declared)
        return self._retired[chain]

    def _sources(self) -> list[NodeId]:
        return sorted(self.archivists.intersection(self.endpoint.connected))

    async def take(self, sender: NodeId, payload: bytes) -> None:
        # Blocks hold every party's transactions, so only nodes that keep the ledger get them.
        if payload.startswith(PREFIX) and self.gate.has_right(sender):
            await self._backfill.take(sender, payload)
        else:
            await super().take(sender, payload)

    def _may_get(self, peer: NodeId, message: Message) -> bool:
        """Whether ``peer`` may receive ``message``; clients get only replies and proofs."""
        return type(message) in (Reply, StateProof) or self.gate.has_right(peer)

    def _write(self, write: Write) -> None:
        if isinstance(write, Compact):
            # The store is about to be pruned. ``stable`` is the height of the last checkpoint.
            stable = self.validator.replica.stable
            for height, block in self._unsynced_blocks.items():
                if height <= stable:  # final, whatever becomes of the vote log
                    self.archive.add(block)
        elif isinstance(write.record, Block):
            self._unsynced_blocks[write.record.header.height] = write.record
        super()._write(write)

    def _record(self, record: Record) -> None:
        super()._record(record)
        if isinstance(record, Executed) and record.block is not None:
            self._unsynced_blocks.pop(record.sequence, None)
            self.archive.add(record.block)
        elif isinstance(record, Installed):
            # The validator has fetched a state, and skipped the blocks before it.
            self.archive.expect(record.sequence, record.header_hash)
            if record.sequence in self.archive.wanted and not record.replayed:
                log.warning("archive-gap", last=record.sequence)

    async def _sync(self, flush: Flush) -> None:
        # The archive must be durable before the pruned store replaces the old one.
        if flush.replaces("blocks"):
            await self._store(self.archive.sync)
        await super()._sync(flush)

    async def _archive_loop(self) -> None:
        while True:
            if not self.archive.is_synced:
                await self._store(self.archive.sync)
            await trio.sleep(SYNC_S)
