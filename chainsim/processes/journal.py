"""Writes and reads the trace file of a real process: a log of everything that its nodes did.

The checks and the summary are computed from these files. An entry is either a ``Record`` of an
event, as in a simulation, or a ``Note`` on the process itself. Each is a length-prefixed frame with
a CRC-32, so the file can be read while it grows.

Entries reach the operating system before the messages that they describe are sent. After a SIGKILL,
the file therefore covers everything that another node may have received.
"""

import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.checks.context import LedgerStatus, NodeStatus
from chainsim.processes.frames import Frames, InvalidFrame, frame
from chainsim.simulation.status import MessageCounts
from chainsim.trace.recorder import untraced_field
from chainsim.trace.records import (
    Accused,
    AnyRecord,
    CertificatesShown,
    Certified,
    Claimed,
    EpochRestored,
    Executed,
    Installed,
    Proposed,
    Record,
)
from consensus.declaration import Declaration
from consensus.misbehaviour import Misbehaviour
from consensus.settings import UNCHANGED, EpochSettings
from consensus.types import Member, NodeId
from nodes.block import Block, Header
from nodes.touched import Deeds
from nodes.wal import Mark, decode_or_none

MAX_ENTRY_BYTES: Final = 1 << 30
_READ_BYTES: Final = 1 << 16
_encode: Final = msgspec.msgpack.Encoder().encode


class Traffic(msgspec.Struct):
    """Counts messages by type, and dropped messages also by cause."""

    sent: dict[str, int] = {}
    delivered: dict[str, int] = {}
    dropped: dict[str, int] = {}
    causes: dict[str, int] = {}

    def drop(self, kind: str, cause: str, count: int = 1) -> None:
        add(self.dropped, kind, count)
        add(self.causes, cause, count)

    def __add__(self, other: Traffic) -> Traffic:
        total = Traffic()
        for field in self.__struct_fields__:
            for name, count in (*getattr(self, field).items(), *getattr(other, field).items()):
                add(getattr(total, field), name, count)
        return total

    def counts(self) -> MessageCounts:
        """Totals for the summary. Messages lost with a process or connection count as in flight."""
        in_flight = (
            sum(self.sent.values()) - sum(self.delivered.values()) - sum(self.dropped.values())
        )
        # A negative balance means that some messages were delivered twice: it counts as duplicates.
        return MessageCounts(
            self.sent,
            self.delivered,
            self.dropped,
            self.causes,
            max(0, -in_flight),
            max(0, in_flight),
        )


def add(counts: dict[str, int], name: str, more: int = 1) -> None:
    """Increments ``counts[name]``, starting from zero."""
    counts[name] = counts.get(name, 0) + more


class NodeReport(msgspec.Struct, frozen=True, omit_defaults=True):
    """The reported state of a validator or an observer."""

    status: NodeStatus
    members: tuple[Member, ...] = ()
    changing: bool = False
    """Whether a change of the committee is ordered and not in force yet."""
    halted: str = ""
    """The reason why the node has stopped for good, if it has."""
    events: int = 0
    """Number of events that wait to be handled."""
    writes: int = 0
    """Number of writes that wait for an fsync."""
    settings: EpochSettings = UNCHANGED
    """The changed consensus settings in the node's epoch."""


class Report(msgspec.Struct, frozen=True, tag="report"):
    """Periodic status entry of a process. No later record has a time before ``at_us``."""

    at_us: int
    """Monotonic time, as in all records."""
    clock_us: int
    """Wall-clock time of the report."""
    cpu_us: int
    nodes: dict[NodeId, NodeReport] = {}
    traffic: Traffic | None = None
    """None if traffic and ``nodes`` are omitted because no node's state changed."""


class Snapshot(msgspec.Struct, frozen=True, tag="reading"):
    """Ledger balances and pending client requests, written on request and at shutdown."""

    ledgers: dict[NodeId, LedgerStatus]
    clients: dict[NodeId, str]


class Access(msgspec.Struct, frozen=True, tag="access"):
    """Trace entry: the public keys of a deployed node and of the observers that it serves. It is
    written before the node boots, and whenever the keys change."""

    keys: tuple[bytes, ...]
    observers: dict[NodeId, bytes]
    release: str = ""
    """The release that wrote the trace file; empty for 0.4.0 and earlier."""


class Connected(msgspec.Struct, frozen=True, tag="connected"):
    """Trace entry: the process has established all its outbound connections."""


class Synced(msgspec.Struct, frozen=True, tag="synced"):
    """Trace entry: the durable length of each of a node's files."""

    node: NodeId
    marks: dict[str, Mark]


class DiskFaultTriggered(msgspec.Struct, frozen=True, tag="struck"):
    """Trace entry: a disk fault has triggered, and the process is about to kill itself."""

    node: NodeId
    boundary: str
    """The point at which the fault triggered: ``full``, ``written`` or ``synced``."""


class FaultEffects(msgspec.Struct, frozen=True, tag="effects"):
    """Trace entry: what an injected fault did in this process since the fault's last entry.

    The fields repeat the counters in ``nodes.touched``, which documents them.
    """

    window: tuple[int, int]
    counts: dict[str, int]
    chances: int
    covered: int
    why: str
    matches: int = 0
    unchanged: tuple[str, ...] = ()
    deeds: tuple[Deeds, ...] = ()


Note = Report | Snapshot | Access | Connected | Synced | DiskFaultTriggered | FaultEffects
Entry = Record | Note


class _Packed(msgspec.Struct, tag="record"):
    """A ``Record`` as it is stored. The type of one field, such as a block, may depend on the
    consensus protocol. That field is encoded in ``shared``, and all others in ``plain``."""

    plain: msgspec.Raw
    shared: msgspec.Raw


class _Proposed(Record, frozen=True, tag="proposed"):
    """The trace record of a block proposal, without the proposal, which is encoded separately."""


class Journal:
    """Appends a process's trace records and status reports to a new file, with checksums."""

    def __init__(self, path: Path) -> None:
        self._file: Final = path.open("ab", buffering=0)
        self._unwritten: Final = bytearray()

    def add(self, entry: Entry) -> None:
        payload = _encode(_pack(entry) if isinstance(entry, Record) else entry)
        self._unwritten.extend(frame(_checksum(payload) + payload))

    def flush(self) -> None:
        """Writes buffered entries. Raises ``OSError``; the next call resumes the write."""
        while self._unwritten:
            del self._unwritten[: self._file.write(self._unwritten)]

    def close(self) -> None:
        """Closes the file, without writing anything more."""
        self._file.close()


def _checksum(payload: bytes) -> bytes:
    """CRC-32 of an entry, so that file damage isn't blamed on a validator."""
    return zlib.crc32(payload).to_bytes(4)


def _pack(record: Record) -> _Packed:
    shared = None
    # The type of this field depends on the protocol, so the reader needs another decoder for it.
    if field := "proposal" if type(record) is Proposed else untraced_field(record):
        shared = getattr(record, field)
        record = msgspec.structs.replace(record, **{field: None})
    return _Packed(msgspec.Raw(_encode(record)), msgspec.Raw(_encode(shared)))


class Reader:
    """Reads a trace file that may still grow; an incomplete last entry is read by a later call."""

    def __init__(self, path: Path, protocol: Declaration) -> None:
        self._path: Final = path
        self._offset = 0
        self._is_torn = False
        """Whether an entry had a wrong checksum, which is tolerated only at the end."""
        self._frames: Final = Frames(MAX_ENTRY_BYTES)
        self._entries: Final = msgspec.msgpack.Decoder(_Packed | Note)
        self._records: Final = msgspec.msgpack.Decoder(
            AnyRecord | CertificatesShown | Certified | Claimed | EpochRestored | _Proposed
        )
        certificate: Any = protocol.certificate
        message: Any = protocol.message
        self._shared: Final[dict[type[Record], msgspec.msgpack.Decoder[Any]]] = {
            Executed: msgspec.msgpack.Decoder(Block[certificate]),
            Installed: msgspec.msgpack.Decoder(Header),
            Accused: msgspec.msgpack.Decoder(Misbehaviour[message]),
            _Proposed: protocol.decoder,
        }

    def more(self, size: int | None = None) -> Iterator[Entry]:
        """Yields the unread entries within the file's first ``size`` bytes (default: all). Raises
        ``OSError``, or ``InvalidFrame`` at a damaged entry."""
        if size is None:
            size = self._path.stat().st_size
        if size <= self._offset:
            return
        with self._path.open("rb") as file:
            file.seek(self._offset)
            while data := file.read(min(_READ_BYTES, size - self._offset)):
                self._offset += len(data)
                for payload in filter(None, self._frames.feed(data)):  # a power cut leaves zeros
                    if self._is_torn:
                        # A wrong checksum is only an interrupted write if no entry follows.
                        raise InvalidFrame("a journal entry has a wrong checksum")
                    if payload[:4] != _checksum(payload[4:]):
                        self._is_torn = True
                        continue
                    entry = _decode_entry(payload[4:], self._entries)
                    yield self._unpack(entry) if type(entry) is _Packed else entry

    def _unpack(self, packed: _Packed) -> Record:
        record: Record = _decode_entry(packed.plain, self._records)
        if type(record) not in self._shared:
            return record
        shared = _decode_entry(packed.shared, self._shared[type(record)])
        if type(record) is _Proposed:
            return Proposed(record.at_us, record.node, shared)
        return msgspec.structs.replace(record, **{untraced_field(record): shared})


def _decode_entry(payload: Any, decoder: msgspec.msgpack.Decoder[Any]) -> Any:
    value = decode_or_none(payload, decoder)
    if value is None:
        raise InvalidFrame("a journal entry can't be decoded")
    return value
