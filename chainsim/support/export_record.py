"""Tells whether an exported file is still as chainsim wrote it, so that no edit is overwritten.

Users add rows to tables, entries to journals, and personal data to goAML reports. A table has no
place for a checksum, so a hidden file in the export's folder, the *record*, lists the hash of each
file that was written. The record only grows, so that concurrent exports lose no line of it.
"""

from collections.abc import Iterable
from contextlib import suppress
from hashlib import file_digest
from pathlib import Path
from typing import Final

from chainsim.support.output_files import has_content
from chainsim.support.output_kinds import OutputKind

RECORD: Final = ".chainsim-exports"


class ExportRecord:
    """The record of one format's files in ``folder``. Messages call such a file a ``noun``."""

    def __init__(self, folder: Path, noun: str) -> None:
        self._path: Final = folder / RECORD
        self._noun: Final = noun
        self.kind: Final = OutputKind(f"unedited {noun}", self._lists)

    def add(self, files: Iterable[Path]) -> None:
        """Records files that were just written. If that fails, as in a read-only folder, the export
        is still valid, and the next one refuses to replace it."""
        with suppress(OSError):
            lines = {self._line(file) for file in files if has_content(file)} - self._lines()
            if lines:
                with self._path.open("ab") as record:
                    record.write(b"".join(sorted(lines)))

    def _lists(self, file: Path) -> bool:
        return self._line(file) in self._lines()

    def _lines(self) -> set[bytes]:
        try:
            return set(self._path.read_bytes().splitlines(keepends=True))
        except FileNotFoundError:
            return set()

    def _line(self, file: Path) -> bytes:
        with file.open("rb") as content:
            return f"{file_digest(content, 'sha256').hexdigest()} {self._noun}\n".encode()
