"""The durable files of a node, and their validation at boot (PBFT rule 25).

    superblock   whose disk it is, whether a process ever ran on it, and each file's synced length
    log          the vote log: what the validator has signed
    blocks       the chain of blocks, with snapshots of the state between them

The meaning of damage depends on the file. If any of the vote log is lost, the validator has
*amnesia*: it might contradict a vote that it has forgotten, so its key may never vote again. All
other files are cut off before the damage and completed from peers, and the key stays valid. Data
beyond a file's synced length (its *mark*) may be torn by a crash, which is no damage.

An operator creates the superblock once, together with the key. The host notes the first start in it
before the process does anything. So a disk without a superblock is blank, and a node that boots
from it has amnesia, unless an operator declares that it never signed anything.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
from msgspec.msgpack import Decoder

from consensus.declaration import Declaration
from consensus.effects import Area
from consensus.encoding import encode
from nodes import wal
from nodes.block import Block
from nodes.client_log import ClientRecord
from nodes.store_file import SnapshotRecord
from nodes.wal import FileId, Mark, Reading

SUPERBLOCK: Final = "superblock"
NEW_SUFFIX: Final = ".new"
"""Suffix of a replacement file while it is being written; leftovers are removed at boot."""


class Format(msgspec.Struct, frozen=True):
    """A disk file's record decoder, and whether damage to it makes a validator forget its votes."""

    decoder: Decoder[Any]
    holds: str = ""
    """A description of the file's content, for the documentation."""
    binds: bool = False
    """Whether the file records what the key signed, so that damage means amnesia."""


def formats(protocol: Declaration) -> dict[Area, Format]:
    """The format of each of a validator's files, by file name."""
    block = Block[protocol.certificate]  # type: ignore[name-defined]
    return {
        "log": Format(Decoder(protocol.log_record), "the vote log: what it promised", binds=True),
        "blocks": Format(Decoder(block | SnapshotRecord), "the chain of blocks, with snapshots"),
    }


FORMATS: Final = formats(Declaration())
"""The file formats of a PBFT validator."""

CLIENT_FORMATS: Final[dict[Area, Format]] = {
    "log": Format(Decoder(ClientRecord), "the numbers used, and requests that are open", binds=True)
}


class Superblock(msgspec.Struct, frozen=True):
    """Disk metadata: the owner, whether it has ever booted, and each file's synced length."""

    owner: str
    booted: bool
    """Whether a process has ever run on this disk."""
    marks: dict[str, Mark]


class Found(msgspec.Struct, frozen=True):
    """The result of reading a node's disk at boot."""

    files: dict[Area, Reading]
    forgotten: str = ""
    """The reason why the vote log is unreliable (amnesia); empty if it is intact."""
    repaired: str = ""
    """A description of the damage that is truncated; empty if there is none."""

    @property
    def log(self) -> tuple[Any, ...]:
        """The records of the vote log, oldest first."""
        return self.files["log"].records if "log" in self.files else ()

    @property
    def blocks(self) -> tuple[Any, ...]:
        """The records of the block file, oldest first."""
        return self.files["blocks"].records if "blocks" in self.files else ()


def encode_superblock(superblock: Superblock) -> bytes:
    """Encode a superblock. It fits one sector, which a disk writes atomically."""
    key = FileId(superblock.owner, SUPERBLOCK).header_key
    return wal.MAGIC + wal.frame(key, 0, encode(superblock))


def read_superblock(data: bytes, owner: str) -> Superblock | None:
    """Decode ``owner``'s superblock; None if it is damaged or another node's. Never raises."""
    if data[: len(wal.MAGIC)] != wal.MAGIC:
        return None
    payload = wal.payload_at(data, len(wal.MAGIC), FileId(owner, SUPERBLOCK).header_key, 0)
    if payload is None or len(wal.MAGIC) + wal.OVERHEAD + len(payload) != len(data):
        return None
    superblock: Superblock | None = wal.decode_or_none(payload, _SUPERBLOCKS)
    return superblock if superblock is not None and superblock.owner == owner else None


def find(image: Mapping[str, bytes], owner: str, known: Mapping[Area, Format]) -> Found:
    """Read and validate ``owner``'s files in ``image``. Never raises.

    Before acting on the result, the caller must truncate each file to its valid ``length``, sync it
    and update the superblock, so that the next crash cannot lose that data.
    """
    if not any(image.values()):
        return Found({}, "its disk is empty, and it isn't new here")
    superblock = read_superblock(image.get(SUPERBLOCK, b""), owner)
    if superblock is None:
        return Found({}, "its superblock is damaged, and nobody knows what it forgot")
    files: dict[Area, Reading] = {}
    repaired = []
    torn = any(image.get(area + NEW_SUFFIX) for area in known)
    for area, format_ in known.items():
        files[area] = reading = _read_area(image.get(area, b""), superblock, area, format_)
        if reading.damage and format_.binds:
            return Found({}, f"its vote {area} is damaged: {reading.damage}")
        if format_.binds and reading.records and not superblock.booted:
            return Found({}, "its disk is said to be new, and holds votes")
        if reading.damage:
            first = len(reading.records) + 1
            repaired.append(f"{area} from {first} on are damaged, and fetched again")
        torn = torn or reading.torn > 0
    if torn:
        repaired.insert(0, "a torn tail beyond the durable mark is cut off")
    return Found(files, repaired="; ".join(repaired))


def _read_area(data: bytes, superblock: Superblock, area: Area, format_: Format) -> Reading:
    mark = superblock.marks.get(area)
    if mark is None:  # a disk from before there was such a file
        return Reading(0, (), 0, torn=len(data))
    return wal.read(data, superblock.owner, area, mark, format_.decoder)


_SUPERBLOCKS: Final = Decoder(Superblock)
