"""One durable file of a simulated disk, lazily encoded in the format of ``nodes.wal``.

Most records are never read, and all are immutable. So they are encoded only when a process boots, a
fault damages bytes, or the size is needed. The bytes don't depend on when that happens.

A *frame* is one encoded record, and the *mark* is the position up to which the file is durable. A
compaction replaces the file by one of the next *generation*.
"""

from collections.abc import Sequence
from typing import Any, Final

from consensus.effects import Area, Persist
from consensus.encoding import encode
from consensus.types import NodeId
from nodes import wal
from nodes.host import Write
from nodes.touched import ROTTEN_RECORDS, Touched
from nodes.wal import FileId, Mark, Reading
from scenarios.support.rng import Stream


class FileImage:
    """A simulated file's bytes, and the position up to which they are known to be durable."""

    __slots__ = (
        "_area",
        "_bytes",
        "_ends",
        "_id",
        "_initial",
        "_mark",
        "_owner",
        "_rotten",
        "_unencoded",
        "damaged",
        "replacement",
    )

    def __init__(self, owner: NodeId, area: Area) -> None:
        self._owner: Final = owner
        self._area: Final = area
        self._id = FileId(owner, area)
        self._bytes = bytearray()
        """The encoded part of the file; empty until the header is needed."""
        self._ends: list[int] = []
        """The end offset of each frame in ``_bytes``, starting with the header's frame."""
        self._unencoded: list[Any] = []
        """Records that aren't encoded yet."""
        self._initial = 0
        """The number of records that the file was created with; used while ``_bytes`` is empty."""
        self._mark: Mark | None = None
        """The position up to which the file is known to be durable; None means its end."""
        self._rotten: list[Touched] = []
        """For each corrupted record that no process has read yet, the counter of the fault that
        corrupted it. A corruption counts as an effect of that fault only once it is read."""
        self.damaged = False
        """Whether a fault corrupted a durable record since the file was last rewritten."""
        self.replacement = b""
        """The partial replacement file left by a crash during compaction."""

    @property
    def records(self) -> int:
        return len(self._unencoded) + max(0, len(self._ends) - 1)

    def apply(self, write: Write) -> None:
        """Make a write durable: append its record, or replace the file."""
        if isinstance(write, Persist):
            self._unencoded.append(write.record)
        else:
            self.replace(self._id.generation + 1, write.records)

    def replace(self, generation: int, records: Sequence[Any] = ()) -> None:
        """Replace the file's contents with ``records``, as a compaction does."""
        self._id = FileId(self._owner, self._area, generation)
        self._bytes = bytearray()
        self._unencoded = list(records)
        self._ends, self._initial = [], len(self._unencoded)
        self._rotten.clear()
        self.damaged = False

    def image(self) -> bytearray:
        """Encode pending records and return the file's bytes."""
        data = self._bytes
        if not data:
            initial = [encode(record) for record in self._unencoded[: self._initial]]
            data += wal.new_file(self._id, initial)
            self._ends = wal.frame_end_offsets(bytes(data))
            del self._unencoded[: self._initial]
        for index, record in enumerate(self._unencoded, len(self._ends)):
            data += wal.frame(self._id.key, index, encode(record))
            self._ends.append(len(data))
        self._unencoded = []
        return data

    @property
    def mark(self) -> Mark:
        """The position up to which the file is known to be durable."""
        if self._mark is not None:
            return self._mark
        length = len(self.image())
        return Mark(self._id.generation, self.records, length)

    # Faults

    def hold_mark(self) -> None:
        """Stop advancing the position known to be durable, until the next boot."""
        self._mark = self.mark

    def pieces(self, writes: Sequence[Write]) -> list[bytes]:
        """The bytes of each write: a frame for an append, a complete file for a compaction."""
        id_, index = self._id, self.records
        pieces = []
        for write in writes:
            if isinstance(write, Persist):
                index += 1
                pieces.append(wal.frame(id_.key, index, encode(write.record)))
            else:
                records = write.records
                id_, index = FileId(self._owner, self._area, id_.generation + 1), len(records)
                pieces.append(wal.new_file(id_, [encode(record) for record in records]))
        return pieces

    def tear(self, writes: Sequence[Write], keep: int) -> int:
        """Store only the first ``keep`` bytes of ``writes``; return the number of complete writes.
        An incomplete compaction leaves a partial file next to this one."""
        for complete, (write, piece) in enumerate(zip(writes, self.pieces(writes), strict=True)):
            if keep < len(piece):
                if isinstance(write, Persist):
                    self.image().extend(piece[:keep])
                else:
                    self.replacement = piece[:keep]
                return complete
            keep -= len(piece)
            self.apply(write)
        return len(writes)

    def rot(self, records: int, stream: Stream, because: Touched) -> None:
        """Flip one bit in each of up to ``records`` random records, for the fault ``because``."""
        hit = stream.sample(range(self.records), records)
        self._rotten += [because] * len(hit)
        data = self.image()
        self.damaged |= any(record < self.mark.records for record in hit)
        for record in hit:
            start, end = self._ends[record : record + 2]
            bit = stream.below((end - start) * 8)
            data[start + bit // 8] ^= 1 << bit % 8

    # Booting

    def read(self) -> None:
        """Note that the file was read, so that its corrupted records count as effects of faults."""
        for touched in self._rotten:
            touched.add(ROTTEN_RECORDS)
        self._rotten.clear()

    def settle(self, reading: Reading) -> None:
        """After a boot has read the file, truncate it to its readable part and mark that
        durable."""
        generation = self.mark.generation
        self._mark, self.replacement = None, b""
        if not reading.generation:  # the header is unreadable, so start an empty file
            self.replace(generation + 1)
            return
        self.damaged = False
        del self._bytes[reading.length :]
        del self._ends[len(reading.records) + 1 :]
