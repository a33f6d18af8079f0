"""Files in memory for the library's journal, meta-data and snapshots, logged on chainsim's disk.

PySyncObj never calls fsync, so its data is safe once the kernel has it, and only against a crash of
the process. That is the default here: each store into a mapped file, each ``flush`` or ``close``
and each rename is one atomic record, and is durable before the node's next message or decision.

With ``power_loss``, only a rename forces the records so far to the disk. A real power loss can be
worse: it may keep any subset of the pages, or a rename without the file's content.
"""

from __future__ import annotations

import io
from collections import deque
from collections.abc import Iterable
from typing import Any, Final

Effect = dict[str, Any]


class Disk:
    """One node instance's in-memory files, and the effects that wait until they are durable."""

    def __init__(self, records: Iterable[list[Any]], power_loss: bool) -> None:
        self.files: Final[dict[str, bytearray]] = {}
        self._power_loss: Final = power_loss
        self._ready: list[Effect] = []
        self._needs_sync = False
        self._waiting: Final[deque[list[Effect]]] = deque()
        """For each running sync, the effects that follow it."""
        for record in records:
            self._apply(*record)

    def change(self, operation: str, name: str, *arguments: int | str) -> None:
        """Change a file, and write the change as one record."""
        self._apply(operation, name, *arguments)
        self._ready.append({"type": "write", "data": [operation, name, *arguments]})
        self._needs_sync |= operation == "rename" or not self._power_loss

    def emit(self, effect: Effect) -> None:
        """Queue an effect until all earlier file changes are durable, as the library assumes."""
        self._sync()
        (self._waiting[-1] if self._waiting else self._ready).append(effect)

    def synced(self) -> None:
        """Release the effects that waited for the oldest running sync."""
        self._ready += self._waiting.popleft()

    def take_effects(self) -> list[Effect]:
        """Remove and return the effects that may happen now."""
        self._sync()
        effects, self._ready = self._ready, []
        return effects

    def _sync(self) -> None:
        if self._needs_sync:
            self._needs_sync = False
            self._ready.append({"type": "sync"})
            self._waiting.append([])

    def _apply(self, operation: str, name: str, *arguments: Any) -> None:
        change: tuple[Any, ...] = operation, *arguments
        match change:
            case "save", content:
                self.files[name] = bytearray.fromhex(content)
            case "store", offset, content:
                self.files[name][offset : offset + len(content) // 2] = bytes.fromhex(content)
            case "resize", size:
                self.files[name][:] = self.files[name][:size].ljust(size, b"\0")
            case "rename", target:
                self.files[target] = self.files.pop(name)

    def open(self, name: str, mode: str) -> File:
        """Replace the builtin ``open``, for the modes ``rb``, ``r+b`` and ``wb``."""
        if mode == "wb":
            return File(self, name, b"")
        if name not in self.files:
            raise FileNotFoundError(name)
        return File(self, name, bytes(self.files[name]))


class File(io.BytesIO):
    """An open file. Its buffer reaches the disk on ``flush`` or ``close``."""

    def __init__(self, disk: Disk, name: str, content: bytes) -> None:
        super().__init__(content)
        self.disk: Final = disk
        self.name = name
        self._saved = content

    def flush(self) -> None:
        if self.getvalue() != self._saved:
            self._saved = self.getvalue()
            self.disk.change("save", self.name, self._saved.hex())

    def close(self) -> None:
        self.flush()

    def __del__(self) -> None:
        """Discard the buffer, so that the timing of garbage collection can't affect the disk."""

    def fileno(self) -> Any:
        """Return the file itself instead of a descriptor, for the ``mmap`` stand-in."""
        return self


class Mapping:
    """Replaces ``mmap.mmap``: a shared mapping of a whole file."""

    def __init__(self, file: File, _length: int) -> None:
        self._disk: Final = file.disk
        self._name: Final = file.name

    def size(self) -> int:
        return len(self._disk.files[self._name])

    def resize(self, size: int) -> None:
        self._disk.change("resize", self._name, size)

    def __getitem__(self, span: slice) -> bytes:
        return bytes(self._disk.files[self._name][span])

    def __setitem__(self, span: slice, content: bytes) -> None:
        if span.stop > self.size():
            raise IndexError("mmap slice assignment is wrong size")
        self._disk.change("store", self._name, span.start, content.hex())
