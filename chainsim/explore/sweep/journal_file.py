"""The file in which a long search records its finished work, so that it can be resumed.

It has a header and then one entry per line, all as JSON. Each line is appended and flushed at once.
A process that is killed can therefore leave only its last line incomplete. That line is ignored, so
its work is done again.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final

import msgspec

from chainsim.support.text.json_input import decode_json

NAME: Final = "journal.jsonl"


class JournalFile:
    """The journal in a folder. Its methods raise ``OSError``."""

    def __init__(self, folder: Path, name: str = NAME) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.path: Final = folder / name
        self._file: BinaryIO | None = None

    def header[T](self, kind: type[T]) -> T | None:
        """The first line; None if there is none of this type."""
        with suppress(FileNotFoundError, msgspec.DecodeError), self.path.open("rb") as file:
            return decode_json(file.readline(), kind)
        return None

    def entries[T](self, kind: type[T]) -> Iterator[T]:
        """Yield the complete lines after the header."""
        for line in self.path.read_bytes().split(b"\n")[1:]:
            with suppress(msgspec.DecodeError):
                yield decode_json(line, kind)

    def restart(self, header: msgspec.Struct) -> None:
        """Drop all lines, and write the header."""
        self._open_file().truncate(0)
        self.append(header)

    def resume(self) -> None:
        """Write a newline, so that an incomplete last line doesn't spoil the next one."""
        self._write(b"")

    def append(self, entry: msgspec.Struct) -> None:
        self._write(msgspec.json.encode(entry))

    def close(self) -> None:
        if self._file:
            self._file.close()

    def _write(self, line: bytes) -> None:
        file = self._open_file()
        file.write(line + b"\n")
        file.flush()

    def _open_file(self) -> BinaryIO:
        if self._file is None:
            self._file = self.path.open("ab")
        return self._file
