"""Turns the calls of one ``Node`` into the pipe's effects, and lets them wait for the disk.

A wrong argument raises at once, so that the traceback ends in the author's own line.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from hashlib import sha256
from typing import Any, Final

import msgspec
from msgspec import Raw

from chainsim.external import wire
from chainsim.external.forging import Fields, Mutable, kind_of
from chainsim.external.guards import EndlessHandler
from chainsim.external.values import Codec, comparable
from consensus.claims import Rule, Scope
from consensus.effects import Claim
from consensus.types import FaultBound
from nodes.byzantine.signed_parts import Layout, parts

TERM_FIELDS: Final = ("round", "view", "term", "ballot")
INDEX_FIELDS: Final = ("height", "index", "slot", "sequence")
MAX_ACTIONS: Final = 100_000
"""More actions in one handler mean an endless loop, which would soon fill the memory."""
MAX_DIGEST: Final = 80
"""A longer id of a block is replaced by its hash."""
RECENT_MESSAGES: Final = 64
"""The number of messages whose analysis is kept, since nodes broadcast and resend them."""
_EFFECT: Final = msgspec.json.Decoder(wire.Effect)


class Port:
    """The state that chainsim keeps for one ``Node`` object."""

    def __init__(self, boot: wire.Boot, greeting: wire.Greeting, codec: Codec) -> None:
        self.boot: Final = boot
        self.fault_bound: Final = FaultBound.parse(greeting.fault_model, greeting.resilience)
        self.now_us = boot.now_us
        self.decided = boot.decided
        self.is_handling = False
        """Whether one of the node's handlers is running."""
        self.deferred = 0
        """The number of the last handler's effects that wait for a sync."""
        self._codec: Final = codec
        self._is_byzantine: Final = greeting.fault_model == "byzantine"
        self._fields: Final = Fields(codec, Layout(greeting.signers, boot.peers), boot.id)
        self._recent: Final[dict[bytes, wire.Send]] = {}
        """The last messages with their default labels and mutable fields."""
        self._ready: list[bytes] = []
        self._held: Final[deque[list[bytes]]] = deque()
        """For each running sync, the effects that wait for it."""
        self._needs_sync = False
        self._actions = 0
        self._leader: wire.Leader | None = None

    def emit(self, effect: wire.Effect, *, wait: bool = False) -> None:
        """Add an effect to the answer, or ``wait`` until the earlier writes are durable."""
        if not self.is_handling:
            raise RuntimeError(f"the node {self.boot.id} can act only inside its own handlers")
        self._actions += 1
        if self._actions == MAX_ACTIONS:
            raise EndlessHandler(f"took {MAX_ACTIONS:,} actions")
        line = wire.ENCODER.encode(effect)
        try:
            _EFFECT.decode(line)
        except msgspec.ValidationError as error:
            raise ValueError(f"invalid argument: {error}") from None
        if wait:
            self._sync()
        if wait and self._held:
            self._held[-1].append(line)
            self.deferred += 1
        else:
            self._ready.append(line)

    def on_synced(self) -> None:
        """Release the effects that waited for the oldest sync."""
        self._ready += self._held.popleft()

    def take_answer(self) -> bytes:
        """End the handling of an event, and return its effects as a line."""
        self._sync()
        answer = b"[%b]" % b",".join(self._ready)
        self._ready = []
        self._actions = 0
        self.is_handling = False
        return answer

    def _sync(self) -> None:
        if self._needs_sync:
            self._needs_sync = False
            self.emit(wire.Sync())
            self._held.append([])

    def prepared(
        self,
        message: object,
        mutable: Mutable | None,
        term: int | None,
        index: int | None,
        tokens: tuple[str, ...],
    ) -> wire.Send:
        """Encode and label a message once for all its receivers."""
        document = self._codec.encode(message, "message")
        data = wire.ENCODER.encode(document)
        if mutable is not None:
            send = self._labelled(data, document, mutable)
        elif data in self._recent:
            send = self._recent[data]
        else:
            if len(self._recent) == RECENT_MESSAGES:
                self._recent.clear()
            send = self._recent[data] = self._labelled(data, document, None)
        return msgspec.structs.replace(
            send,
            term=send.term if term is None else term,
            index=send.index if index is None else index,
            tokens=tokens,
        )

    def _labelled(self, data: bytes, document: Any, mutable: Mutable | None) -> wire.Send:
        term = _number_in(document, TERM_FIELDS)
        index = _number_in(document, INDEX_FIELDS) or 0
        fields = self._fields.of(document, mutable) if self._is_byzantine else None
        return wire.Send("", Raw(data), term, index, (), kind_of(document), fields)

    def send(self, to: str | Iterable[str], send: wire.Send, *, wait: bool) -> None:
        receivers = [to] if isinstance(to, str) or not isinstance(to, Iterable) else list(to)
        if isinstance(to, set | frozenset):  # its order differs between processes
            receivers.sort()
        for receiver in receivers:
            if receiver not in self.boot.peers:
                peers = ", ".join(self.boot.peers)
                raise ValueError(f"can't send to {receiver!r}: the peers are {peers}")
            self.emit(msgspec.structs.replace(send, to=receiver), wait=wait)

    def store(self, record: object, *, replace: bool) -> None:
        data = _raw(self._codec.encode(record, "record"))
        self.emit(wire.Replace((data,)) if replace else wire.Write(data))
        self._needs_sync = True

    def decide(self, index: int, token: str | None, block: object) -> None:
        if type(index) is not int or not 1 <= index <= self.decided + 1:
            raise ValueError(
                f"can't decide index {index!r}: indexes count from 1 without gaps, and the next "
                f"is {self.decided + 1} (self.last_decided + 1)"
            )
        if not isinstance(token, str | None):
            raise TypeError(
                f"can't decide {token!r:.80}: pass a token from on_submit or None, and your own "
                "id as block=…"
            )
        digest = None
        if block is not None:
            self._codec.encode(block, "block")  # refuses a type whose text might be its address
            digest = str(comparable(block))
            if len(digest) > MAX_DIGEST:
                digest = sha256(digest.encode()).hexdigest()
        self.emit(wire.Decide(index, token, digest), wait=True)
        self.decided = max(self.decided, index)

    def set_leader(self, leader: wire.Leader) -> None:
        if leader != self._leader:  # repetitions would clutter the timeline
            self._leader = leader
            self.emit(leader)

    def adopt_snapshot(self, index: int) -> None:
        self.emit(wire.Snapshot(index), wait=True)
        self.decided = max(self.decided, index)

    def claim(self, key: str, value: Any, rule: Rule, scope: Scope, by: Any, *, wait: bool) -> None:
        valid = Claim(key, comparable(value), rule, scope, by=by)
        signers = None if valid.by is None else tuple(valid.by)
        self.emit(wire.Claim(key, _raw(valid.value), rule, scope, signers), wait=wait)


def _raw(document: Any) -> Raw:
    return Raw(wire.ENCODER.encode(document))


def _number_in(document: Any, names: tuple[str, ...]) -> int | None:
    """The first count under one of ``names`` in a message, or else in one of its direct parts."""
    for holder in (document, *parts(document).values()):
        for name in names if type(holder) is dict else ():
            number = holder.get(name)
            if type(number) is int and 0 <= number < 1 << 53:
                return number
    return None
