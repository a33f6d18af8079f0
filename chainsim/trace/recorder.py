"""Receives the records of a run's events, and hashes, writes and publishes them.

The *digest* is a hash of the main records, which identifies the run. The *trace* is the file of
records, and to *publish* a record is to pass it to subscribers, such as checks. The method
``record`` does all three, ``note`` writes and publishes, and ``detail`` only publishes. ``seal``
fixes the digest at the scenario's end; the simulation may then go on until the checks reach their
verdicts.
"""

import gzip
import zlib
from collections.abc import Callable, Iterable, Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from chainsim.trace.activity import Activity
from chainsim.trace.records import (
    MILESTONES,
    NOTES,
    Accused,
    AnyRecord,
    Arrived,
    Executed,
    Inconsistent,
    Installed,
    MessageMoved,
    Reached,
    Record,
    Sent,
    Signed,
    Violation,
    Withheld,
    Worked,
)
from consensus.declaring.external import Packet

_ENCODER = msgspec.msgpack.Encoder(order="deterministic")
_JSON = msgspec.json.Encoder(order="deterministic")
_SHARED: dict[type[Record], str] = {
    Executed: "block",
    Installed: "header",
    Accused: "evidence",
    MessageMoved: "message",
}
"""For each record type, a field that refers to a large object. Only subscribers get that field."""

_PENDING_LIMIT = 512
"""The number of records buffered before they are hashed and written."""
_COMPRESSION = 3
"""The gzip level of traces: 12 % larger than level 6, in less than half the time."""

UNREADABLE: Final = (OSError, EOFError, zlib.error, msgspec.MsgspecError, UnicodeDecodeError)
"""Exceptions raised by reading a damaged or truncated trace."""

Level = Literal["off", "milestones", "messages"]
"""How much the trace file has: nothing, the main records and notes, or every message as well."""
Subscriber = Callable[[Any], object]


def untraced_field(record: Record) -> str:
    """The name of the record's field that is left out of files and digest, or an empty string."""
    return _SHARED.get(type(record), "")


def without_shared(record: Record) -> Record:
    """A trace record as it is written and hashed: without its block, header or evidence."""
    field = _SHARED.get(type(record))
    return record if field is None else msgspec.structs.replace(record, **{field: None})


class Recorder:
    """Hashes a run's main records, notifies subscribers and writes the trace file.

    Neither the level nor subscribers change the digest. The flags ``messages``, ``work`` and
    ``withheld`` say whether anything uses ``MessageMoved``, ``Worked`` and ``Withheld`` records, so
    that the simulator can skip building them.
    """

    def __init__(self, level: Level = "off", path: Path | None = None) -> None:
        self.messages = level == "messages"
        self.work = False
        self.in_order = self.messages
        """Whether anything needs such records of messages or work at the time that they state."""
        self.withheld = False
        self.inspects = False
        """Whether a subscriber wants the replicas' invariants to be evaluated."""
        self.activity: Activity | None = None
        """A log of each validator's inputs and outputs. It is filled only if set before boot."""
        self.after_seal: Callable[[Recorder], None] | None = None
        """A callback that renews the subscriptions that must continue after ``seal``."""
        self.hashes_notes = False
        """Whether to hash the notes of a protocol in another process, to match runs from 0.3.0."""
        self._subscribers: dict[type[Record], list[Subscriber]] = {}
        self._signed: dict[str, list[Subscriber]] = {}
        """Subscribers to ``Signed``, for each message type that a subscription names."""
        self._reached: dict[str, list[Subscriber]] = {}
        """Subscribers to ``Reached``, for each event that a subscription names."""
        self.arriving: list[Subscriber] = []
        """Subscribers to ``Arrived``."""
        self.sent: Final[dict[str, list[Subscriber]]] = {}
        """Subscribers to ``Sent``, by message type; other types are not emitted."""
        self._hash = sha256()
        self._unhashed: list[Record] = []
        self._file = None
        self._writes_messages = level == "messages"
        if level != "off" and path is not None:
            # No name and no time in the header: equal runs leave equal files.
            self._raw = path.open("wb")
            self._file = gzip.GzipFile("", "wb", _COMPRESSION, fileobj=self._raw, mtime=0)
        self._unwritten: list[Record] = []
        self.sealed = False

    def subscribe(
        self,
        kind: type[Record],
        subscriber: Subscriber,
        names: Iterable[str] = (),
        *,
        in_order: bool = True,
    ) -> None:
        """Calls ``subscriber`` with each record of exactly this type. Subscribe before the run.

        ``names`` filters ``Reached`` by event, and ``Signed`` and ``Sent`` (required) by type.

        Without ``in_order``, ``MessageMoved`` and ``Worked`` records may come early, though no
        delivery before its sending. The simulator then keeps its fast paths.
        """
        if in_order and kind in (MessageMoved, Worked):
            self.in_order = True
        to_all = self._subscribers.setdefault(kind, [])
        to_some = self._named(kind)
        if names and to_some is not None:
            for name in names:
                to_some.setdefault(name, [*to_all]).append(subscriber)
            return
        for subscribers in (to_all, *(to_some or {}).values()):
            subscribers.append(subscriber)
        if kind is MessageMoved:
            self.messages = True
        elif kind is Arrived:
            self.arriving = to_all
        elif kind is Worked:
            self.work = True
        elif kind is Withheld:
            self.withheld = True
        elif kind is Inconsistent:
            self.inspects = True

    def _named(self, kind: type[Record]) -> dict[str, list[Subscriber]] | None:
        """The subscribers by name for a record type; None if it can't be filtered by name."""
        return {Signed: self._signed, Reached: self._reached, Sent: self.sent}.get(kind)

    def seal(self) -> None:
        """Makes the digest and the trace final, except that violations are still written. Drops all
        subscribers but those to violations; ``after_seal`` may then subscribe again."""
        self._flush()
        self.sealed = True
        violation_subscribers = self._subscribers.get(Violation, [])
        self.forget_subscribers()
        self._subscribers[Violation] = violation_subscribers
        if self.after_seal is not None:
            self.after_seal(self)

    def has_subscribers(self, kind: type[Record]) -> bool:
        return bool(self._subscribers.get(kind))

    def forget_subscribers(self) -> None:
        for subscribers in (self._subscribers, self._signed, self._reached, self.sent):
            subscribers.clear()
        self.arriving = []

    def record(self, record: Any) -> None:
        """Adds a record to the run's digest and trace file, and passes it to subscribers."""
        kind = type(record)
        if not self.sealed:
            plain = record if kind not in _SHARED else without_shared(record)
            unhashed = self._unhashed
            unhashed.append(plain)
            if self._file is not None:
                self._unwritten.append(plain)
            if len(unhashed) >= _PENDING_LIMIT:
                self._flush()
        if kind is Signed:
            named = self._signed.get(record.type)
        else:
            named = self._reached.get(record.event) if kind is Reached else None
        for subscriber in named or self._subscribers.get(kind) or ():
            subscriber(record)

    def take(self, record: Any) -> None:
        """Dispatches a record by its type to ``record``, ``note`` or ``detail``."""
        if isinstance(record, MILESTONES):
            self.record(record)
        elif type(record) in NOTES:
            self.note(record)
        else:
            self.detail(record)

    def message(self, record: MessageMoved) -> None:
        """Writes and publishes a message record, without adding it to the digest."""
        if self._writes_messages and self._file is not None and not self.sealed:
            plain = without_shared(record)
            if isinstance(record.message, Packet):
                plain = msgspec.structs.replace(plain, data=record.message.text())
            self._write(plain)
        for subscriber in self._subscribers.get(MessageMoved, ()):
            subscriber(record)

    def messages_in_bulk(self, records: Iterable[MessageMoved]) -> None:
        """Publishes the message records of one broadcast; only for a run without ``in_order``."""
        assert not self._writes_messages, "a trace file is in order"
        subscribers = self._subscribers.get(MessageMoved, ())
        for record in records:
            for subscriber in subscribers:
                subscriber(record)

    def detail(self, record: Record) -> None:
        """Publishes a record to subscribers without hashing or writing it."""
        for subscriber in self._subscribers.get(type(record), ()):
            subscriber(record)

    def leaves(self, record: Sent) -> None:
        """Passes the record of an outgoing message to the subscribers of its message type."""
        for subscriber in self.sent[record.message.TYPE]:
            subscriber(record)

    def note(self, record: Record) -> None:
        """Writes and publishes a record, without adding it to the digest."""
        if self._file is not None and (not self.sealed or type(record) is Violation):
            self._write(record)
        for subscriber in self._subscribers.get(type(record), ()):
            subscriber(record)

    def digest(self) -> str:
        """The run's fingerprint: the hexadecimal SHA-256 of all hashed records so far."""
        self._flush()
        return self._hash.hexdigest()

    def close(self) -> None:
        """Flushes and closes the trace file, which is closed even on ``OSError``."""
        file = self._file
        if file is None:
            return
        try:
            self._write_pending()
        finally:
            self._file = None
            try:
                file.close()
            finally:
                self._raw.close()

    def abandon_file(self) -> None:
        """Stops writing, in a forked process that leaves the trace file to its parent."""
        self._abandoned = self._file  # freeing the object would flush it into the shared file
        self._file = None

    def _flush(self) -> None:
        """Hashes and writes the buffered records."""
        # Encoding one list takes half the time of encoding each item. Cut off the list's
        # MessagePack header, so that the digest doesn't depend on where the buffer was flushed.
        header = 1 if len(self._unhashed) < 16 else 3
        self._hash.update(_ENCODER.encode(self._unhashed)[header:])
        self._unhashed.clear()
        self._write_pending()

    def _write(self, record: Record) -> None:
        self._unwritten.append(record)
        if len(self._unwritten) >= _PENDING_LIMIT:
            self._write_pending()

    def _write_pending(self) -> None:
        if self._file is not None and self._unwritten:
            self._file.write(_JSON.encode_lines(self._unwritten))
            self._unwritten.clear()


def read_trace(path: Path, start_bytes: int = 0) -> Iterator[Record]:
    """The records of a ``trace.jsonl.gz``, from the line at ``start_bytes`` of its text on. Raises
    the exceptions in ``UNREADABLE``."""
    decoder = msgspec.json.Decoder(AnyRecord)
    with gzip.open(path, "rb") as file:
        file.seek(start_bytes)
        for line in file:
            yield decoder.decode(line)
