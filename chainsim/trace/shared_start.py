"""Finds how far two trace files have the same text, without building their records.

Building and comparing records takes most of the time of comparing two runs, and equal text has
equal records. The runs' digests are no substitute for the text: they don't show that a file was
edited or damaged later.
"""

import filecmp
import gzip
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from chainsim.trace.recorder import UNREADABLE
from chainsim.trace.records import Record

CHUNK_BYTES: Final = 1 << 16
"""The amount of text that is compared at once, apart from the rest of its last line."""


class SharedStart(NamedTuple):
    """Whole lines with which two traces begin. Further lines may be equal too."""

    size_bytes: int
    """The length of these lines, uncompressed."""
    records: int
    is_complete: bool
    """Whether both traces are intact, and end with these lines."""


class _Tagged(msgspec.Struct, gc=False):
    """A line of a trace, of which only the record's type is decoded."""

    record: str


def shared_start(first: Path, second: Path, uncounted: Collection[type[Record]]) -> SharedStart:
    """Reads two traces until shortly before their first difference or damage, and counts the
    records that are not of the types ``uncounted``."""
    uncounted_tags = {kind.__struct_config__.tag for kind in uncounted}
    decoder = msgspec.json.Decoder(_Tagged)
    size_bytes = records = 0
    with suppress(*UNREADABLE):  # The caller reads on from here, and so meets the damage itself.
        for mine, other in _paired_chunks(first, second):
            if mine != other:
                break
            records += sum(line.record not in uncounted_tags for line in decoder.decode_lines(mine))
            size_bytes += len(mine)
        else:
            return SharedStart(size_bytes, records, is_complete=True)
    return SharedStart(size_bytes, records, is_complete=False)


def _paired_chunks(first: Path, second: Path) -> Iterator[tuple[bytes, bytes]]:
    """The text of two traces side by side; that of a trace which has ended is empty."""
    # Equal runs leave equal files, so only one of them needs to be decompressed.
    if filecmp.cmp(first, second, shallow=False):
        return ((chunk, chunk) for chunk in _chunks(first))
    return zip_longest(_chunks(first), _chunks(second), fillvalue=b"")


def _chunks(trace: Path) -> Iterator[bytes]:
    """The text of a trace, in pieces that end with a line."""
    with gzip.open(trace, "rb") as file:
        while chunk := file.read(CHUNK_BYTES) + file.readline():
            yield chunk
