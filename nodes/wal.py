"""The format of a validator's durable files: a write-ahead log of checksummed records.

    file   = magic, header frame, frame, frame, …
    frame  = length (4 bytes, big-endian), checksum (16 bytes), payload (``length`` bytes)

A payload is the canonical MessagePack of a record. The checksum is BLAKE2b over the length, the
frame's index in its file (the header's is 0) and the payload. Its key depends on the file's owner,
its *area* (which of the owner's files it is) and its *generation* (how often it was rewritten). So
a frame that is misplaced, foreign or outdated counts as damage, like a flipped bit (PBFT rule 25).

A file's known durable length, its ``Mark``, is stored separately in the superblock
(``nodes.durable``). Everything below the mark must be present. Beyond it a crash leaves any prefix
of the writes in progress: complete frames are kept, and the torn rest is truncated.

A file is replaced by writing the new one beside it, syncing it and renaming it, so a crash leaves
the old one or the new one. The mark is updated afterwards. If a crash comes in between, the file's
generation is higher than the mark's, and the file's own header says what must be present.

All functions are pure and never raise, whatever the bytes.
"""

import struct
from collections.abc import Sequence
from functools import cached_property
from hashlib import blake2b
from typing import Any, Final

import msgspec

from consensus.encoding import digest_of, encode

MAGIC: Final = b"chainsim/wal/1\n"
CHECKSUM_SIZE: Final = 16
FIRST_GENERATION: Final = 1
_LENGTH: Final = struct.Struct(">I")
_PLACE: Final = struct.Struct(">IQ")
"""Layout of the checksummed frame metadata: payload length and frame index."""
OVERHEAD: Final = _LENGTH.size + CHECKSUM_SIZE
"""Bytes of a frame beyond its payload."""


class FileId(msgspec.Struct, frozen=True, dict=True):
    """The identity of a log file; ``generation`` starts at 1 and grows with each compaction."""

    owner: str
    area: str
    generation: int = FIRST_GENERATION

    @cached_property
    def key(self) -> bytes:
        """The BLAKE2b key for the checksums of the file's records."""
        return digest_of("wal-file", self.owner, self.area, self.generation)

    @cached_property
    def header_key(self) -> bytes:
        """The BLAKE2b key for the header's checksum; it doesn't depend on the generation."""
        return digest_of("wal-header", self.owner, self.area)


class Mark(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """The synced part of a log file: its first ``records`` records, ending at byte ``length``."""

    generation: int
    records: int
    length: int


class FileHeader(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """The first frame of a file: its generation and the size of its initial content."""

    generation: int
    records: int
    body: int
    """Total bytes of the frames that the file was created with."""


class Reading(msgspec.Struct, frozen=True):
    """The result of reading a log file: its valid records and any damage."""

    generation: int
    """The file's generation; 0 if its header is unreadable."""
    records: tuple[Any, ...]
    """The decoded records before the first damage, oldest first."""
    length: int
    """The offset at which the valid records end; the rest must be truncated."""
    damage: str = ""
    """A description of durable data that is missing or corrupt; empty if there is none."""
    torn: int = 0
    """The number of bytes after ``length`` that an interrupted, unsynced write left."""


# Writing


def frame(key: bytes, place: int, payload: bytes) -> bytes:
    """Encode ``payload`` as frame number ``place``, checksummed with ``key``."""
    return _LENGTH.pack(len(payload)) + _checksum(key, place, payload) + payload


def new_file(id_: FileId, payloads: Sequence[bytes] = ()) -> bytes:
    """Encode a new file whose initial records are ``payloads``."""
    body = b"".join(frame(id_.key, n, payload) for n, payload in enumerate(payloads, 1))
    header = encode(FileHeader(id_.generation, len(payloads), len(body)))
    return MAGIC + frame(id_.header_key, 0, header) + body


def _checksum(key: bytes, place: int, payload: bytes) -> bytes:
    checksum = blake2b(_PLACE.pack(len(payload), place), key=key, digest_size=CHECKSUM_SIZE)
    checksum.update(payload)
    return checksum.digest()


# Reading


def payload_at(data: bytes, start: int, key: bytes, place: int) -> bytes | None:
    """The payload of the frame at offset ``start``; None if the frame is invalid."""
    begin = start + OVERHEAD
    if begin > len(data):
        return None
    end = begin + _LENGTH.unpack_from(data, start)[0]
    if end > len(data):
        return None
    payload = data[begin:end]
    if data[start + _LENGTH.size : begin] != _checksum(key, place, payload):
        return None
    return payload


def read(
    data: bytes, owner: str, area: str, mark: Mark, decoder: msgspec.msgpack.Decoder[Any]
) -> Reading:
    """Decode a file's records, treating loss below ``mark`` as damage. Never raises."""
    parsed = _decode_header(data, FileId(owner, area))
    if parsed is None:
        return Reading(0, (), 0, "the header can't be read")
    header, start = parsed
    records, end, why = _records(data, FileId(owner, area, header.generation), start, decoder)
    if header.generation < mark.generation:
        damage = f"generation {header.generation} lies where {mark.generation} was durable"
        return Reading(header.generation, tuple(records), end, damage)
    if header.generation > mark.generation:  # compacted, but the mark is not updated yet
        mark = Mark(header.generation, header.records, start + header.body)
    if len(records) < mark.records or end < mark.length:
        damage = f"record {len(records)} {why or 'is missing'}"
        return Reading(header.generation, tuple(records), end, damage)
    return Reading(header.generation, tuple(records), end, torn=len(data) - end)


def generation(data: bytes, owner: str, area: str) -> int:
    """The generation in a file's header; 0 if the header is unreadable."""
    parsed = _decode_header(data, FileId(owner, area))
    return 0 if parsed is None else parsed[0].generation


def frame_end_offsets(data: bytes) -> list[int]:
    """The end offset of each frame of an undamaged file, starting with the header."""
    result = []
    position = len(MAGIC)
    while position < len(data):
        position += OVERHEAD + _LENGTH.unpack_from(data, position)[0]
        result.append(position)
    return result


def decode_or_none[T](payload: bytes, decoder: msgspec.msgpack.Decoder[T]) -> T | None:
    """Decode ``payload``, or return None if it is malformed."""
    try:
        return decoder.decode(payload)
    except msgspec.DecodeError, ValueError, OverflowError, RecursionError:
        return None  # broken UTF-8 and deep nesting raise non-msgspec errors


def _decode_header(data: bytes, id_: FileId) -> tuple[FileHeader, int] | None:
    """Decode a file's header and return it with the first record's offset; None if damaged."""
    if data[: len(MAGIC)] != MAGIC:
        return None
    payload = payload_at(data, len(MAGIC), id_.header_key, 0)
    header = None if payload is None else decode_or_none(payload, _HEADERS)
    if payload is None or header is None:
        return None
    return header, len(MAGIC) + OVERHEAD + len(payload)


def _records(
    data: bytes, id_: FileId, start: int, decoder: msgspec.msgpack.Decoder[Any]
) -> tuple[list[Any], int, str]:
    """Return the records before the first invalid one, their end offset, and any error text."""
    records: list[Any] = []
    while start < len(data):
        payload = payload_at(data, start, id_.key, len(records) + 1)
        if payload is None:
            return records, start, "can't be read"
        record = decode_or_none(payload, decoder)
        if record is None:
            return records, start, "is of no kind that is known here"
        records.append(record)
        start += OVERHEAD + len(payload)
    return records, start, ""


_HEADERS: Final = msgspec.msgpack.Decoder(FileHeader)
