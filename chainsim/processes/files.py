"""Stores a node's durable data as real files, in the format of ``docs/internals/disk.md``.

Each *area* (the vote log, or the blocks) is one append-only file. A *compaction* rewrites the file
with fewer records, and raises its *generation*. A ``Mark`` is a position in a file: (generation,
records, bytes). The *superblock* is a small file with the mark up to which each file is durable.

Writes are buffered in memory. ``Files.flush`` hands all of them to a worker thread, which calls
``Flush.sync``. The superblock is written later (``Flush.mark``), because no message waits for it:
it may understate how much is durable, but never overstate it.
"""

import errno
import os
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Final

from consensus.effects import Area, Persist
from consensus.encoding import encode
from consensus.types import NodeId
from nodes import durable, wal
from nodes.durable import Format, Found, Superblock
from nodes.host import Disk, Write
from nodes.wal import FileId, Mark

OUTDATED: Final = "outdated"
"""The name of a marker file that stops the node from signing, because its vote log is older than
votes that it has sent. The file's text gives the evidence."""


class _File:
    """Buffers the encoded records for one of a node's data files, and tracks its end position."""

    def __init__(self, owner: NodeId, area: Area, mark: Mark) -> None:
        self._owner: Final = owner
        self.area: Final = area
        self.mark = mark
        """The file's end position, including buffered writes."""
        self.appended = bytearray()
        """Buffered bytes to append, or a complete replacement file after a compaction."""

    def write(self, write: Write) -> None:
        """Buffers one more record (``Persist``), or a compaction that replaces the whole file."""
        generation, records, length = self.mark.generation, self.mark.records, self.mark.length
        if isinstance(write, Persist):
            key = FileId(self._owner, self.area, generation).key
            frame = wal.frame(key, records + 1, encode(write.record))
            self.appended += frame
            self.mark = Mark(generation, records + 1, length + len(frame))
        else:
            id_ = FileId(self._owner, self.area, generation + 1)
            self.appended = bytearray(wal.new_file(id_, [encode(r) for r in write.records]))
            self.mark = Mark(generation + 1, len(write.records), len(self.appended))


class Flush:
    """The buffered writes that one fsync covers; safe to pass to a worker thread."""

    def __init__(self, folder: Path, files: list[_File], superblock: Superblock) -> None:
        self._folder: Final = folder
        self._parts: Final = [
            (file.area, bytes(file.appended), file.mark.length - len(file.appended))
            for file in files
            if file.appended
        ]
        """(area, data, offset) for each file to write; at offset 0 the data replaces the file."""
        self.superblock: Final = superblock
        for file in files:
            file.appended = bytearray()

    def replaces(self, area: Area) -> bool:
        """Whether the flush compacts a file, and thus discards records."""
        return any(written == area and not offset for written, _, offset in self._parts)

    def write(self) -> None:
        """Writes the data without an fsync, so that a power cut may still lose it."""
        for area, data, offset in self._parts:
            if offset:
                _write(self._folder / area, data, offset, 0)

    def sync(self) -> None:
        """Writes and fsyncs the data. Raises ``OSError``, after which a retry is safe."""
        for area, data, offset in self._parts:  # the vote log first: blocks depend on it
            if offset:
                _write(self._folder / area, data, offset, 0, sync=True)
            else:
                replace_file(self._folder / area, data)

    def mark(self, *, sync_folder: bool = False) -> None:
        """Records in the superblock how far the files are durable. Raises ``OSError``."""
        data = durable.encode_superblock(self.superblock)
        replace_file(self._folder / durable.SUPERBLOCK, data, sync_folder=sync_folder)


class Files(Disk):
    """A real node's durable storage: its consensus log and blocks, and their superblock."""

    __slots__ = ("_files", "_folder", "_formats", "_owner")

    def __init__(self, folder: Path, owner: NodeId, formats: Mapping[Area, Format]) -> None:
        super().__init__()
        self._folder: Final = folder
        self._owner: Final = owner
        self._formats: Final = formats
        self._files: dict[Area, _File] = {}

    def format(self) -> None:
        """Creates empty files. Only safe for a key that has never signed anything."""
        self._folder.mkdir(parents=True, exist_ok=True)
        marks: dict[str, Mark] = {}
        for area in self._formats:
            data = wal.new_file(FileId(self._owner, area))
            replace_file(self._folder / area, data)
            marks[area] = Mark(wal.FIRST_GENERATION, 0, len(data))
        Flush(self._folder, [], Superblock(self._owner, False, marks)).mark(sync_folder=True)

    def image(self) -> dict[str, bytes]:
        """The contents of all files, by name."""
        return {path.name: path.read_bytes() for path in self._folder.glob("*") if path.is_file()}

    def open(self) -> Found:
        """Recovers the files at boot: truncates damaged tails and syncs the rest. Returns the
        records that were read. If the result's ``forgotten`` is set, votes were lost, and the node
        must not sign with its key again. Raises ``OSError``."""
        image = self.image()
        if OUTDATED in image:
            return Found({}, image[OUTDATED].decode(errors="replace"))
        recovered = durable.find(image, self._owner, self._formats)
        if recovered.forgotten:
            return recovered
        for area, reading in recovered.files.items():
            (self._folder / (area + durable.NEW_SUFFIX)).unlink(missing_ok=True)
            before = image.get(area, b"")
            generation, data = reading.generation, before[: reading.length]
            # Generation 0 means that the file has no readable header, so it begins again.
            if not generation:
                generation = _generation(image, self._owner, area) + 1
                data = wal.new_file(FileId(self._owner, area, generation))
            if data != before:
                replace_file(self._folder / area, data)
            else:  # a process that was killed may have left it unsynced
                sync_path(self._folder / area)
            mark = Mark(generation, len(reading.records), len(data))
            self._files[area] = _File(self._owner, area, mark)
        sync_path(self._folder)
        self.flush().mark(sync_folder=True)
        return recovered

    def append(self, write: Write) -> None:
        super().append(write)
        self._files[write.area].write(write)

    def flush(self) -> Flush:
        """Takes the buffered writes for the next fsync."""
        files = list(self._files.values())
        marks: dict[str, Mark] = {file.area: file.mark for file in files}
        return Flush(self._folder, files, Superblock(self._owner, True, marks))


def _generation(image: Mapping[str, bytes], owner: NodeId, area: Area) -> int:
    """Reads a file's generation from the superblock, for use when the file's header is damaged."""
    superblock = durable.read_superblock(image[durable.SUPERBLOCK], owner)
    mark = superblock.marks.get(area) if superblock is not None else None
    return mark.generation if mark is not None else 0


def replace_file(path: Path, data: bytes, *, sync_folder: bool = True) -> None:
    """Replaces ``path`` atomically. With ``sync_folder``, the rename is durable on return."""
    new = path.with_name(path.name + durable.NEW_SUFFIX)
    _write(new, data, 0, os.O_CREAT | os.O_TRUNC, sync=True)
    new.rename(path)
    if sync_folder:
        sync_path(path.parent)


def _write(path: Path, data: bytes, offset: int, flags: int, *, sync: bool = False) -> None:
    """Writes at ``offset`` with few system calls, because each one must reacquire the GIL."""
    descriptor = os.open(path, os.O_WRONLY | flags, 0o600)
    try:
        done = 0
        while done < len(data):
            done += os.pwrite(descriptor, data[done:], offset + done)
        if sync:
            _sync_descriptor(descriptor)
    finally:
        os.close(descriptor)


def write_durably(path: Path, data: bytes, offset: int) -> None:
    """Writes into an existing file at ``offset``, and syncs it."""
    _write(path, data, offset, 0, sync=True)


def sync_tree(root: Path) -> None:
    """Makes a folder, everything in it, and its own name durable."""
    for path in (*root.rglob("*"), root, root.absolute().parent):
        sync_path(path)


def lock_exclusively(file: IO[bytes]) -> None:
    """Locks a file until it is closed. Raises ``BlockingIOError`` if it is locked already."""
    import fcntl

    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def _sync_descriptor(descriptor: int) -> None:
    """Makes an open file durable. On macOS, fsync leaves the data in the drive's cache; only
    ``F_FULLFSYNC`` flushes that."""
    import fcntl

    if (command := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
        try:
            fcntl.fcntl(descriptor, command)
            return
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
                raise
    os.fsync(descriptor)


def sync_path(path: Path) -> None:
    """Makes a file's content, or a folder's entries, durable."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        _sync_descriptor(descriptor)
    finally:
        os.close(descriptor)
