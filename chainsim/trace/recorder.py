"""Takes the records of a run: computes the digest, writes the trace, and informs subscribers."""

from __future__ import annotations

import gzip
from collections.abc import Callable, Iterable, Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from chainsim.trace.records import (
    MILESTONES,
    NOTES,
    Accused,
    AnyRecord,
    Arrived,
    Executed,
    Installed,
    MessageMoved,
    Offered,
    Reached,
    Record,
    Refused,
    Sent,
    Signed,
    Violation,
    Withheld,
    Worked,
)

_ENCODER = msgspec.msgpack.Encoder(order="deterministic")
_JSON = msgspec.json.Encoder(order="deterministic")
_SHARED: dict[type[Record], str] = {
    Executed: "block",
    Installed: "header",
    Accused: "evidence",
    MessageMoved: "message",
}
"""The field that is an object shared in memory: neither in files nor in the digest."""

_PENDING_LIMIT = 512
"""Records that are not hashed or written yet: they never change, so it can wait."""
_COMPRESSION = 3
"""Of trace files, out of 9: 12 % longer than 6 makes them, in less than half the time."""

Level = Literal["off", "milestones", "messages"]
Subscriber = Callable[[Any], object]


def shared_field(record: Record) -> str:
    """The name of its field that is neither in files nor in the digest; empty if all are."""
    return _SHARED.get(type(record), "")


def without_shared(record: Record) -> Record:
    """The record as it goes into files and digest."""
    field = _SHARED.get(type(record))
    return record if field is None else msgspec.structs.replace(record, **{field: None})


class Recorder:
    """Takes the records of a run in order: hashes milestones, tells subscribers, writes a file.

    Neither the level nor who listens changes the digest (laws 3 and 4). ``messages`` is true if
    message records are wanted by the file or by anybody, ``work`` if somebody wants to know what
    CPUs do, ``withheld`` if when things happened that are told later: else nobody builds them.
    """

    def __init__(self, level: Level = "off", path: Path | None = None) -> None:
        self.messages = level == "messages"
        self.work = False
        self.withheld = False
        self._subscribers: dict[type[Record], list[Subscriber]] = {}
        self._signed: dict[str, list[Subscriber]] = {}
        """By type of message, of those that somebody asks for by name: all who want it."""
        self._reached: dict[str, list[Subscriber]] = {}
        """By event, likewise."""
        self.arriving: list[Subscriber] = []
        """Who wants to know what arrives."""
        self.sent: Final[dict[str, list[Subscriber]]] = {}
        """By type of message: who wants to know when one leaves. Of other types nobody is told."""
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
        self, kind: type[Record], subscriber: Subscriber, names: Iterable[str] = ()
    ) -> None:
        """Calls ``subscriber`` with each later record of exactly this type; before the run, as
        message records are built only if somebody wants them when it starts.

        ``names``: of ``Signed`` records only these types, of ``Reached`` only these events; of
        ``Sent`` the types must be named.
        """
        to_all = self._subscribers.setdefault(kind, [])
        to_some = {Signed: self._signed, Reached: self._reached, Sent: self.sent}.get(kind)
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

    def seal(self) -> None:
        """The recorded part of the run is over: what comes adds nothing to digest and file, and
        only those hear of it who subscribe anew. (Findings are still written and told.)"""
        self._settle()
        self.sealed = True
        found = self._subscribers.get(Violation, [])
        self.forget_subscribers()
        self._subscribers[Violation] = found

    def forget_subscribers(self) -> None:
        """Nobody listens any more."""
        for subscribers in (self._subscribers, self._signed, self._reached, self.sent):
            subscribers.clear()
        self.arriving = []

    def record(self, record: Record) -> None:
        """Takes a milestone."""
        kind = type(record)
        if not self.sealed:
            plain = record if kind not in _SHARED else without_shared(record)
            unhashed = self._unhashed
            unhashed.append(plain)
            if self._file is not None:
                self._unwritten.append(plain)
            if len(unhashed) >= _PENDING_LIMIT:
                self._settle()
        subscribers = self._subscribers.get(kind, ())
        if type(record) is Signed:
            subscribers = self._signed.get(record.type, subscribers)
        elif type(record) is Reached:
            subscribers = self._reached.get(record.event, subscribers)
        for subscriber in subscribers:
            subscriber(record)

    def take(self, record: Any) -> None:
        """Takes a milestone, a note or a detail of whatever type."""
        if isinstance(record, MILESTONES):
            self.record(record)
        elif type(record) in NOTES:
            self.note(record)
        else:
            self.detail(record)

    def message(self, record: MessageMoved) -> None:
        """Takes a message record, which no digest covers."""
        if self._writes_messages and self._file is not None and not self.sealed:
            self._write(without_shared(record))
        for subscriber in self._subscribers.get(MessageMoved, ()):
            subscriber(record)

    def detail(self, record: Record) -> None:
        """Takes what the milestones around it don't say: for subscribers alone."""
        for subscriber in self._subscribers.get(type(record), ()):
            subscriber(record)

    def leaves(self, record: Sent) -> None:
        """Takes what left a node, of the types in ``sent``."""
        for subscriber in self.sent[record.message.TYPE]:
            subscriber(record)

    def note(self, record: Offered | Refused | Violation) -> None:
        """Takes a record for the file and for subscribers, not for the digest."""
        if self._file is not None and (not self.sealed or type(record) is Violation):
            self._write(record)
        for subscriber in self._subscribers.get(type(record), ()):
            subscriber(record)

    def digest(self) -> str:
        """SHA-256 over all milestones so far, in hexadecimal."""
        self._settle()
        return self._hash.hexdigest()

    def close(self) -> None:
        """Writes what is left to the file and closes it. Raises ``OSError`` if there is no room
        for it; nothing more is written then."""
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

    def _settle(self) -> None:
        """Hashes and writes what waits for it."""
        # One list is encoded in half the time of its items; the list's own header isn't hashed.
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
            self._file.write(b"\n".join(map(_JSON.encode, self._unwritten)) + b"\n")
            self._unwritten.clear()


def read_trace(path: Path) -> Iterator[Record]:
    """The records of a ``trace.jsonl.gz``. Raises ``OSError`` or ``msgspec.DecodeError``."""
    decoder = msgspec.json.Decoder(AnyRecord)
    with gzip.open(path, "rb") as file:
        for line in file:
            yield decoder.decode(line)
