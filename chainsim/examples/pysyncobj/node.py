"""One PySyncObj node, whose replicated state is the list of decided tokens.

The transport is the library's own extension point. It has none for time, randomness and files, so
``Instance.install`` rebinds the names under which its modules imported them.
"""

from __future__ import annotations

import gzip
import logging
import random  # noqa: TID251 (seeded by the boot event)
import zlib
from functools import partial
from types import SimpleNamespace
from typing import Any, Final

from pysyncobj import SyncObj, SyncObjConf, journal, replicated, serializer, syncobj
from pysyncobj.node import Node
from pysyncobj.transport import Transport

from chainsim.examples.pysyncobj.files import Disk, Effect, Mapping

SENDS_PER_HEARTBEAT: Final = 100
"""Sending takes time on the library's clock, as its send loop may end only by a time limit."""


class Peer(Node):
    """A PySyncObj node with a stable hash, so that sets have the same order in every process."""

    def __hash__(self) -> int:
        return zlib.crc32(self.id.encode())


class TokenLog(SyncObj):
    """The state that PySyncObj replicates: the list of decided tokens."""

    def __init__(self, boot: dict[str, Any], conf: SyncObjConf, transport: Transport) -> None:
        others = [peer for peer in boot["peers"] if peer != boot["id"]]
        super().__init__(boot["id"], others, conf, nodeClass=Peer, transport=transport)
        self.tokens: list[str] = []

    @replicated
    def append(self, token: str) -> None:
        self.tokens.append(token)


class Instance(Transport):
    """A node from boot to crash: it provides a ``TokenLog`` with transport, clock and files."""

    def __init__(self, boot: dict[str, Any], compact_after: int, power_loss: bool) -> None:
        super().__init__(None, None, None)
        timeout_s = boot["timeout_us"] / 1e6
        self._conf: Final = SyncObjConf(
            autoTick=False,
            autoTickPeriod=timeout_s / 6,
            appendEntriesPeriod=timeout_s / 7,
            raftMinTimeout=timeout_s / 2,
            raftMaxTimeout=timeout_s,
            connectionTimeout=timeout_s,
            journalFile="journal",
            fullDumpFile="dump",
            useFork=False,
            logCompactionMinEntries=compact_after,
        )
        self._disk: Final = Disk(boot["disk"], power_loss)
        self._connected: Final[set[str]] = set()
        self._last_us: int = boot["now_us"]
        self._uptime_us = 0
        """The sum of the clock's forward steps: the library reads a monotonic clock."""
        self._clock_s = 0.0
        self._leader: tuple[int, str | None] = (0, None)
        self._decided: list[str] = []
        self._names: Final = self._replacements(boot["seed"])
        self.install()
        self._log: Final = TokenLog(boot, self._conf, self)
        self._id: Final[str] = boot["id"]
        self._claim("voted", self._log.raftCurrentTerm, "at-least")

    def _replacements(self, seed: int) -> list[tuple[Any, dict[str, object]]]:
        disk, module = self._disk, SimpleNamespace
        rename = partial(disk.change, "rename")
        os = module(path=module(exists=disk.files.__contains__, isfile=disk.files.__contains__))
        mmap, shutil = module(mmap=Mapping), module(move=rename)
        undated_gzip = module(GzipFile=partial(gzip.GzipFile, mtime=0))
        return [
            (syncobj, {"os": os, "random": random.Random(seed), "monotonicTime": self._now_s}),
            (journal, {"os": os, "open": disk.open, "mmap": mmap, "shutil": shutil}),
            (serializer, {"open": disk.open, "atomicReplace": rename, "gzip": undated_gzip}),
        ]

    def install(self) -> None:
        """Patch the library to use this instance's clock, randomness, files and logging."""
        for module, names in self._names:
            vars(module).update(names)
        NOTES.disk = self._disk

    def _now_s(self) -> float:
        return self._clock_s

    def handle(self, event: dict[str, Any]) -> list[Effect]:
        """Run the library's loop once: it ticks after each event, or after ``autoTickPeriod``."""
        if event["type"] == "synced":
            self._disk.synced()
            return self._disk.take_effects()
        self.install()
        self._uptime_us += max(0, event["now_us"] - self._last_us)
        self._last_us = event["now_us"]
        self._clock_s = max(self._clock_s, self._uptime_us / 1e6)
        match event:
            case {"type": "receive", "from": peer, "data": data}:
                self._onMessageReceived(Peer(peer), from_json(data))
            case {"type": "submit", "token": token}:
                self._log.append(token)
            case {"type": "link", "peer": peer, "up": True}:
                self._connected.add(peer)
                self._onNodeConnected(Peer(peer))
            case {"type": "link", "peer": peer}:
                self._connected.discard(peer)
                self._onNodeDisconnected(Peer(peer))
        self._report()
        self._log.doTick()
        self._report()
        after_us = round(self._conf.autoTickPeriod * 1e6)
        return [*self._disk.take_effects(), {"type": "timer", "name": "tick", "after_us": after_us}]

    def _report(self) -> None:
        """Emit effects for a new leader, and for each newly applied or changed log position."""
        known = self._log._getLeader()  # noqa: SLF001 (documented, despite its name)
        leader = (self._log.raftCurrentTerm, known and known.id)
        if leader != self._leader:
            self._leader = leader
            named = {"id": known.id} if known else {}
            self._disk.emit({"type": "leader", "term": leader[0], **named})
        if self._log.tokens != self._decided:
            for position, token in enumerate(self._log.tokens):
                if self._decided[position : position + 1] != [token]:
                    self._disk.emit({"type": "decide", "index": position + 1, "token": token})
            self._decided = list(self._log.tokens)

    def _claim(self, key: str, value: object, rule: str) -> None:
        """Emit a claim for chainsim to check, once all earlier file changes are durable."""
        self._disk.emit({"type": "claim", "key": key, "value": value, "rule": rule})

    def send(self, node: Peer, message: dict[str, Any]) -> bool:
        """Implement ``Transport.send``: like TCP, it fails without a connection."""
        self._clock_s += self._conf.appendEntriesPeriod / SENDS_PER_HEARTBEAT
        if node.id not in self._connected:
            return False
        if message["type"] in ("request_vote", "response_vote"):  # a refusal isn't sent
            candidate = self._id if message["type"] == "request_vote" else node.id
            self._claim(f"vote/{message['term']}", candidate, "same")
            self._claim("voted", message["term"], "grows")
        labels = {"term": self._log.raftCurrentTerm, "index": len(self._log.tokens) + 1}
        self._disk.emit({"type": "send", "to": node.id, "data": to_json(message), **labels})
        return True


class Notes(logging.Handler):
    """Writes the library's warnings into the trace of the running instance."""

    disk: Disk

    def emit(self, record: logging.LogRecord) -> None:
        error = f": {record.exc_info[1]!r}" if record.exc_info else ""
        self.disk.emit({"type": "note", "text": (record.getMessage() + error)[:1000]})


NOTES: Final = Notes()
logging.getLogger().addHandler(NOTES)


def to_json(value: Any) -> Any:
    """Encode a message as JSON, which is readable in a trace, unlike the library's pickles."""
    if isinstance(value, bytes):
        return {"hex": value.hex()}
    if isinstance(value, dict):
        return {key: to_json(item) for key, item in value.items()}
    return [to_json(item) for item in value] if isinstance(value, list | tuple) else value


def from_json(value: Any) -> Any:
    """Reverse ``to_json``. Tuples return as lists, which the library only unpacks."""
    if isinstance(value, dict):
        if "hex" in value:
            return bytes.fromhex(value["hex"])
        return {key: from_json(item) for key, item in value.items()}
    return [from_json(item) for item in value] if isinstance(value, list) else value
