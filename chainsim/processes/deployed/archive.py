"""A validator's block archive: one append-only file that is never pruned.

    record = marker, CRC-32 of the rest, height, block hash, parent hash, length, block

Records are in any order, because gaps are filled later; the last record for a height is valid.
After damage, reading resumes at the next marker, so that only the damaged blocks are lost.
"""

import mmap
import os
import struct
import threading
import zlib
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.processes.files import sync_tree, write_durably
from chainsim.support.system.descriptors import read_at
from consensus.declaration import Declaration
from consensus.encoding import encode
from consensus.types import Digest
from nodes.block import Block
from nodes.wal import decode_or_none

ARCHIVE: Final = Path("archive", "blocks")
"""The path of the block archive within a validator's folder."""
_MARKER: Final = b"\xc1blk/1\n"
_CHECKSUM: Final = struct.Struct(">I")
_FIELDS: Final = struct.Struct(">Q32s32sI")
"""Height, block hash, parent hash, and the length of the encoded block."""
_FIELDS_AT: Final = len(_MARKER) + _CHECKSUM.size
_BLOCK_AT: Final = _FIELDS_AT + _FIELDS.size


class _Entry(NamedTuple):
    """The place of a block's record in the file, in bytes, and the hashes that link the block."""

    start: int
    end: int
    block_hash: Digest
    parent: Digest


class Archive:
    """A block archive, indexed once on construction. Only the process that has locked the folder
    may write; others may read at any time. Raises ``OSError``."""

    def __init__(self, folder: Path, protocol: Declaration) -> None:
        self.path: Final = folder / ARCHIVE
        certificate: Any = protocol.certificate
        self.decoder: Final[msgspec.msgpack.Decoder[Block]] = msgspec.msgpack.Decoder(
            Block[certificate]
        )
        self._scanned: Final = self.path.stat().st_size if self.path.is_file() else 0
        """The size of the file when it was indexed."""
        self._entries: Final = _index_records(self.path)
        self._end = max((entry.end for entry in self._entries.values()), default=0)
        self._synced = self._end
        self._buffer: Final = bytearray()
        """The records from ``_synced`` to ``_end``."""
        self._writing: Final = threading.Lock()
        self.wanted: Final[dict[int, Digest]] = {}
        """Height -> hash of the last block of each gap in the archive."""
        for height, entry in self._entries.items():
            self.expect(height - 1, entry.parent)

    def __contains__(self, height: int) -> bool:
        return height in self._entries

    @property
    def heights(self) -> list[int]:
        """The heights of all archived blocks, in ascending order."""
        return sorted(self._entries)

    @property
    def has_damaged_end(self) -> bool:
        """Whether bytes follow the last valid record, for example from an interrupted write."""
        return self._scanned > self._end

    @property
    def is_synced(self) -> bool:
        return self._synced == self._end

    def get(self, height: int) -> Block | None:
        """Reads a block; None if it is missing, damaged or not synced yet."""
        entry = self._entries.get(height)
        if entry is None or entry.end > self._synced:
            return None
        with self.path.open("rb") as file:
            data = read_at(file, entry.end - entry.start, entry.start)
        return decode_or_none(data[_BLOCK_AT:], self.decoder) if _record_at(data, 0) else None

    def open(self) -> None:
        """Prepares for writing: creates the file, or cuts off its torn tail."""
        self.path.parent.mkdir(exist_ok=True)
        self.path.touch(0o600)
        os.truncate(self.path, self._synced)
        sync_tree(self.path.parent)

    def expect(self, height: int, block_hash: Digest) -> None:
        """Notes that the chain has this block, so that it is fetched if the archive lacks it."""
        entry = self._entries.get(height)
        if height < 1 or (entry is not None and entry.block_hash == block_hash):
            self.wanted.pop(height, None)
        else:
            self.wanted[height] = block_hash

    def add(self, block: Block) -> None:
        """Buffers a verified block until the next ``sync``, unless the archive already has it."""
        header, known = block.header, self._entries.get(block.header.height)
        if known is None or known.block_hash != header.hash:
            data = encode(block)
            data = _FIELDS.pack(header.height, header.hash, header.parent, len(data)) + data
            self._buffer.extend(_MARKER + _CHECKSUM.pack(zlib.crc32(data)) + data)
            start, self._end = self._end, self._end + _FIELDS_AT + len(data)
            self._entries[header.height] = _Entry(start, self._end, header.hash, header.parent)
        if self.wanted.get(header.height) == header.hash:
            del self.wanted[header.height]
        self.expect(header.height - 1, header.parent)

    def sync(self) -> None:
        """Makes the added blocks durable. Safe in a worker thread, and to retry after an error."""
        with self._writing:
            if data := bytes(self._buffer):
                write_durably(self.path, data, self._synced)
                del self._buffer[: len(data)]
                self._synced += len(data)


def _index_records(path: Path) -> dict[int, _Entry]:
    """Indexes the valid records of an archive by height."""
    entries: dict[int, _Entry] = {}
    if not path.is_file() or not path.stat().st_size:
        return entries
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        start = 0
        while (start := data.find(_MARKER, start)) >= 0:
            if (record := _record_at(data, start)) is None:
                start += 1
            else:
                height, entry = record
                entries[height] = entry
                start = entry.end
    return entries


def _record_at(data: bytes | mmap.mmap, start: int) -> tuple[int, _Entry] | None:
    """The height and entry of the record at ``start``; None if it is incomplete or damaged."""
    if start + _BLOCK_AT > len(data):
        return None
    height, block_hash, parent, length = _FIELDS.unpack_from(data, start + _FIELDS_AT)
    (checksum,) = _CHECKSUM.unpack_from(data, start + len(_MARKER))
    end = start + _BLOCK_AT + length
    if end > len(data) or zlib.crc32(data[start + _FIELDS_AT : end]) != checksum:
        return None
    return height, _Entry(start, end, block_hash, parent)
