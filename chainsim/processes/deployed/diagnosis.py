"""Tells why a validator's stored data doesn't fit its folder: an edited file, or a damaged disk.

If an operator changes the protocol in ``scenario.toml``, or edits ``genesis.json``, the data no
longer decodes or verifies. That must not be mistaken for a lost disk, whose remedy is a new key.

The data is in two *areas*, each a file of checksummed records (``wal``): the vote log and the block
store. The *superblock* records how much of each is durable.
"""

import datetime
import tomllib
from collections.abc import Iterator
from typing import Any, Final

import msgspec

from chainsim.processes.deployed.archive import Archive
from chainsim.processes.deployed.folder import DATA, Folder, Unusable, later_release_hint
from chainsim.results.storage.run_folder import GENESIS, SCENARIO
from consensus.declaring.lookup import declaration_of
from consensus.effects import Area
from nodes import wal
from nodes.block import Block
from nodes.durable import SUPERBLOCK, formats, read_superblock
from scenarios.loader import resolved_toml

WITHOUT_QUORUM: Final = (
    "A new key needs a quorum of other validators that still vote. If too many are lost for good, "
    "start a successor network instead: chainsim deploy --recover"
)
_BUILT_IN: Final = ("pbft", "qbft")
_ANYTHING: Final = msgspec.msgpack.Decoder(msgspec.Raw)
_RESTORE: Final = (
    "Undo the change, or copy the file from another member; the data was left as it is"
)


class OtherGenesis(Unusable):
    """A folder's data belongs to another genesis than its ``genesis.json``."""


def checked_records(folder: Folder) -> tuple[tuple[Any, ...], tuple[Any, ...]]:
    """Reads a validator's (vote log, block store), each up to its first damage. Raises
    ``Unusable`` if they were written under another protocol or genesis, and ``OSError``."""
    if problems := folder.spec.genesis.problems():
        raise Unusable(f"{folder.path / GENESIS} is invalid: {problems[0]}. {_RESTORE}")
    areas = []
    for area, format_ in formats(folder.spec.declared).items():
        path = folder.path / DATA / folder.id / area
        data = path.read_bytes() if path.is_file() else b""
        payloads = wal.read(data, folder.id, area, wal.Mark(0, 0, 0), _ANYTHING).records
        records = tuple(wal.decode_or_none(payload, format_.decoder) for payload in payloads)
        if None in records:  # the checksums are right, so this is another format and not damage
            raise _wrong_protocol_error(folder, _writing_protocol(area, payloads))
        areas.append(records)
    log, blocks = areas
    # If the vote log was compacted, all records may decode under both protocols. The blocks still
    # tell them apart.
    writers = {_writer_of(record, folder) for record in blocks if isinstance(record, Block)} - {""}
    if folder.spec.protocol in _BUILT_IN and writers and folder.spec.protocol not in writers:
        raise _wrong_protocol_error(folder, f'"{writers.pop()}"')
    _check_chain(folder, log, blocks)
    return log, blocks


def _writer_of(block: Block, folder: Folder) -> str:
    """The protocol that made a block; "" if both could have. QBFT names the proposer in each batch,
    and PBFT at most in the last slot of its window, which may end an epoch."""
    if not block.batch.proposer:
        return "pbft"
    interval, window = folder.spec.genesis.checkpoint_interval, folder.spec.genesis.window
    return "" if block.header.height % interval in (0, window % interval) else "qbft"


def disk_damage(folder: Folder, area: Area, *, may_run: bool = False) -> str:
    """Describes any damage to a validator's vote log or block store; "" if there is none. Pass
    ``may_run`` if the validator may be running, so that an incomplete last write is tolerated."""
    data = folder.path / DATA / folder.id
    for name in (SUPERBLOCK, area):
        if not (data / name).is_file():
            return f"{data / name} is missing"
    # The superblock is read first, since a running validator updates it last.
    superblock = read_superblock((data / SUPERBLOCK).read_bytes(), folder.id)
    if superblock is None or area not in superblock.marks:
        return f"{data / SUPERBLOCK} is damaged"
    path = data / area
    reading = wal.read(path.read_bytes(), folder.id, area, superblock.marks[area], _ANYTHING)
    if reading.torn and not may_run:
        return f"the end of {path} is damaged, or its writing was interrupted"
    return f"{path} is damaged from byte {reading.length:,} on" if reading.damage else ""


def check_archive(folder: Folder, archive: Archive) -> None:
    """Raises ``Unusable`` if the archive belongs to another genesis."""
    _check_chain(folder, tuple(archive.get(height) for height in archive.heights[:1]))


def _wrong_protocol_error(folder: Folder, writer: str) -> Unusable:
    return Unusable(
        f'{folder.path / SCENARIO}: consensus.protocol is "{folder.spec.protocol}", but '
        f"{folder.path / DATA} was written by {writer}. {_RESTORE}"
    )


def _writing_protocol(area: Any, payloads: tuple[Any, ...]) -> str:
    """Names, for a message, the protocol under which all of a file's records decode."""
    for name in _BUILT_IN:
        decoder = formats(declaration_of(name))[area].decoder
        if all(wal.decode_or_none(payload, decoder) is not None for payload in payloads):
            return f'"{name}"'
    return "another protocol or a later release"


def _check_chain(folder: Folder, *files: tuple[Any, ...]) -> None:
    """Raises ``OtherGenesis`` if the first signed message in a file names another chain."""
    own_chain = folder.spec.genesis.hash
    for records in files:
        # Only consensus messages, which have a `sequence`, count. A Byzantine client's request may
        # name any chain.
        signed = (struct for struct in structs_in(records) if hasattr(struct, "sequence"))
        chain = next((struct.chain for struct in signed if hasattr(struct, "chain")), own_chain)
        if chain != own_chain:
            mismatch = (
                f"describes the network {own_chain[:8].hex()}, "
                f"but the folder has the data of {chain[:8].hex()}"
            )
            if hint := later_release_hint(folder):
                raise OtherGenesis(f"the genesis {mismatch}{hint}")
            raise OtherGenesis(f"{folder.path / GENESIS} was changed: it {mismatch}. {_RESTORE}")


def structs_in(value: object) -> Iterator[Any]:
    """Yields all structs in a stored record, at any depth."""
    if isinstance(value, msgspec.Struct):
        yield value
        value = msgspec.structs.astuple(value)
    if isinstance(value, tuple):
        for item in value:
            yield from structs_in(item)


def shared_settings(folder: Folder) -> dict[str, str]:
    """The settings that must be equal on all validators, named and written as in their files."""
    tables = tomllib.loads(resolved_toml(folder.scenario))
    settings = {"began": folder.settings.began.astimezone(datetime.UTC).isoformat()}
    for name in ("consensus", "clients"):
        settings.update(_flatten_setting(name, tables.get(name, {})))
    return settings


def _flatten_setting(name: str, value: object) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _flatten_setting(f"{name}.{key}", inner)
    else:
        yield name, str(value)
