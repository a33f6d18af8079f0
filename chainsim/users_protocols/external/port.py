"""Turns the calls of one ``Node`` (a validator of a user's Python protocol) into effects.

Calls such as ``send`` and ``store`` go to the node's ``Port``. It encodes each as an *effect* or
*action*: the JSON that a protocol in a child process would write to its pipe (see ``wire.py``).
The *host*, which runs all nodes, collects the effects when the handler returns.

After a ``store``, the port requests a *sync* of the disk, and holds back later messages and
decisions until that has finished. So a node doesn't announce what a crash could make it forget.

A wrong argument raises at once, so that the traceback ends in the user's own line.
"""

from collections import deque
from collections.abc import Iterable
from typing import Any, Final

import msgspec
from msgspec import Raw

from chainsim.support.guard import EndlessHandler
from chainsim.users_protocols.external import limits, wire
from chainsim.users_protocols.external.forging import Fields, Mutable, message_kind
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.values import Codec, oversized_error
from consensus.claims import Rule, Scope
from consensus.effects import Claim
from consensus.types import FaultBound
from nodes.byzantine.forging.signed_parts import Layout, json_children

# The names of the message fields from which a message's round and log position are read.
TERM_FIELDS: Final = ("round", "view", "term", "ballot")
INDEX_FIELDS: Final = ("height", "index", "slot", "sequence")
MAX_ACTIONS: Final = 100_000
"""More actions in one handler mean an endless loop, which would soon fill the memory."""
RECENT_MESSAGES: Final = 64
"""The number of encoded messages that are cached, since nodes broadcast and resend them."""
RECENT_MESSAGE_BYTES: Final = 1 << 18
"""Larger messages are not cached."""
_EFFECT: Final = msgspec.json.Decoder(wire.Effect)
_SYNC: Final = wire.Sync()
_SYNC_LINE: Final = wire.ENCODER.encode(_SYNC)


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
        self.usage: Final = limits.Usage(boot.disk)
        self.congestion = ""
        """If the node has too many messages in flight, the error that its next ``send`` raises.
        Raising it there gives the user a traceback into their own code."""
        self.codec: Final = codec
        self._is_byzantine: Final = greeting.fault_model == "byzantine"
        self._fields: Final = Fields(codec, Layout(greeting.signers, boot.peers), boot.id)
        self._recent: Final[dict[bytes, wire.Send]] = {}
        """The cache of encoded messages: JSON -> the result of ``_build_send``."""
        self._ready: list[Any] = []
        """The effects that the host can take."""
        self._held: Final[deque[list[Any]]] = deque()
        """For each running sync, the effects that wait for it."""
        self._held_sizes: Final[deque[int]] = deque()  # the bytes of each list in ``_held``
        self._held_bytes = 0
        self.needs_sync = False
        """Whether the node has stored something since the last sync was requested."""
        self._actions = 0
        self._unfinished_bytes = 0
        """The size of the effects in ``_ready`` and ``_held``."""
        self._leader: wire.Leader | None = None

    def emit(self, effect: wire.Effect, *, wait: bool = False) -> None:
        """Validate and queue an effect. With ``wait``, it is held until earlier writes are
        durable."""
        line = validated(effect)
        if type(effect) is not wire.Send:
            self.usage.add(effect)
        # A panic reports the handler's exception, and must get through even if that exception is
        # about the size limit. So it counts as size 0.
        size_bytes = 0 if type(effect) is wire.Panic else len(line)
        self.enqueue(self.action_of(effect, line), size_bytes, wait)

    def action_of(self, _effect: wire.Effect, line: bytes) -> Any:
        """Return the form in which an effect is queued: its JSON, unless a subclass overrides
        this."""
        return line

    def enqueue(self, action: Any, size_bytes: int, wait: bool) -> None:
        """Queue a validated action. With ``wait``, it is held until the latest sync has
        finished."""
        self._unfinished_bytes += size_bytes
        if self._unfinished_bytes > limits.MAX_TOTAL_BYTES and size_bytes:
            limit = limits.in_mib(limits.MAX_TOTAL_BYTES)
            raise Oversized(f"sends and stores more than {limit} at once. Look for a loop")
        if not self.is_handling:
            raise RuntimeError(f"the node {self.boot.id} can act only inside its own handlers")
        self._actions += 1
        if self._actions == MAX_ACTIONS:
            raise EndlessHandler(f"took {MAX_ACTIONS:,} actions")
        if wait and self.needs_sync:
            self._sync()
        if wait and self._held:
            self._held[-1].append(action)
            self._held_sizes[-1] += size_bytes
            self._held_bytes += size_bytes
            self.deferred += 1
        else:
            self._ready.append(action)

    @property
    def is_waiting(self) -> bool:
        """Whether any action waits for a sync."""
        return any(self._held)

    def on_synced(self) -> None:
        """Release the effects that waited for the oldest sync."""
        self._ready += self._held.popleft()
        self._held_bytes -= self._held_sizes.popleft()

    def take_effects(self) -> list[Any]:
        """End the handling of an event, and return the actions that need not wait."""
        if self.needs_sync:
            self._sync()
        ready, self._ready = self._ready, []
        self._actions = 0
        self._unfinished_bytes = self._held_bytes
        self.is_handling = False
        return ready

    def take_answer(self) -> bytes:
        """Call ``take_effects``, and return the effects as one JSON list."""
        return b"[%b]" % b",".join(self.take_effects())

    def _sync(self) -> None:
        self.needs_sync = False
        self.enqueue(self.action_of(_SYNC, _SYNC_LINE), 0, False)
        self._held.append([])
        self._held_sizes.append(0)

    def prepared(
        self,
        message: object,
        mutable: Mutable | None,
        term: int | None,
        index: int | None,
        tokens: tuple[str, ...],
    ) -> wire.Send:
        """Encode a message once for all its receivers. The arguments are those of ``Node.send``."""
        document = self.codec.encode(message, "message")
        data = json_of(document, "message")
        if mutable is not None or len(data) > RECENT_MESSAGE_BYTES:
            send = self._build_send(data, document, mutable)
        elif data in self._recent:
            send = self._recent[data]
        else:
            if len(self._recent) == RECENT_MESSAGES:
                self._recent.clear()
            send = self._recent[data] = self._build_send(data, document, None)
        return msgspec.structs.replace(
            send,
            term=send.term if term is None else term,
            index=send.index if index is None else index,
            tokens=tokens,
        )

    def _build_send(self, data: bytes, document: Any, mutable: Mutable | None) -> wire.Send:
        """Build a ``Send`` without a receiver. ``data`` is the message's JSON text, and
        ``document`` its parsed form. The kind, term and index, and the fields that a Byzantine
        sender may forge, are read from the message."""
        term = number_in(document, TERM_FIELDS)
        index = number_in(document, INDEX_FIELDS) or 0
        fields = self._fields.of(document, mutable) if self._is_byzantine else None
        return wire.Send("", Raw(data), term, index, (), message_kind(document), fields)

    def send(self, to: str | Iterable[str], send: wire.Send, *, wait: bool) -> None:
        if self.congestion:
            raise Oversized(self.congestion)
        for receiver in self.receivers(to):
            self.emit(msgspec.structs.replace(send, to=receiver), wait=wait)

    def receivers(self, to: str | Iterable[str]) -> tuple[str, ...]:
        """Return the validators that ``to`` names, in a fixed order. Raises ``ValueError``."""
        peers = self.boot.peers
        if to is peers:
            return peers
        if type(to) is str and to in peers:
            return (to,)
        receivers = [to] if isinstance(to, str) or not isinstance(to, Iterable) else list(to)
        if isinstance(to, set | frozenset):  # its order differs between processes
            receivers.sort()
        for receiver in receivers:
            if receiver not in peers:
                raise ValueError(f"can't send to {receiver!r}: the peers are {', '.join(peers)}")
        return tuple(receivers)

    def store(self, record: object, *, replace: bool) -> None:
        data = Raw(json_of(self.codec.encode(record, "record"), "record"))
        self.emit(wire.Replace((data,)) if replace else wire.Write(data))
        self.needs_sync = True

    def decide(self, index: int, token: str | None, block: object, parent: object) -> None:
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
        digest = None if block is None else self.codec.digest(index, block)
        parent_digest = None if parent is None else self.codec.digest(index - 1, parent)
        self.emit(wire.Decide(index, token, digest, parent_digest), wait=True)
        self.decided = max(self.decided, index)

    def set_leader(self, leader: wire.Leader) -> None:
        if leader != self._leader:  # repetitions would clutter the timeline
            self._leader = leader
            self.emit(leader)

    def adopt_snapshot(self, index: int) -> None:
        self.emit(wire.Snapshot(index), wait=True)
        self.decided = max(self.decided, index)

    def claim(self, key: str, value: Any, rule: Rule, scope: Scope, by: Any, *, wait: bool) -> None:
        """Emit a *claim*: a statement for the checks, such as the node's vote in a round."""
        valid = Claim(key, self.codec.comparable(value, "claim"), rule, scope, by=by)
        data = Raw(wire.ENCODER.encode(valid.value))
        if limits.is_claim_oversized(data, valid.value):
            limit = f"{wire.MAX_CLAIM_BYTES:,} bytes"
            raise Oversized(f"claims a value of more than {limit}. Claim a hash of it")
        signers = None if valid.by is None else tuple(valid.by)
        self.emit(wire.Claim(key, data, rule, scope, signers), wait=wait)


def validated(effect: wire.Effect) -> bytes:
    """Encode an effect. Raises ``ValueError`` if the pipe's schema forbids it."""
    if type(effect) is not wire.Send:
        _refuse_huge_text(effect)
    line = wire.ENCODER.encode(effect)
    try:
        _EFFECT.decode(line)
    except msgspec.ValidationError as error:
        raise ValueError(f"invalid argument: {error}") from None
    return line


def _refuse_huge_text(effect: wire.Effect) -> None:
    """Refuse a name or key that is too long even to be encoded for its validation."""
    for field in msgspec.structs.astuple(effect):
        if type(field) is str and len(field) > limits.MAX_VALUE_BYTES:
            raise ValueError("invalid argument: a name may have at most 256 characters")


def json_of(document: Any, place: str) -> bytes:
    """Write a result of ``Codec.encode`` as JSON. Raises ``Oversized``."""
    data = wire.ENCODER.encode(document)
    if len(data) > limits.MAX_VALUE_BYTES:  # the codec has checked only a lower bound of the size
        raise oversized_error(place)
    return data


def number_in(document: Any, names: tuple[str, ...]) -> int | None:
    """Return the first integer field with one of these ``names``. It is looked for in the message
    itself, and then one level down. It must fit ``wire.Count``, from 0 to below 2**53."""
    for holder in (document, *json_children(document).values()):
        if type(holder) is dict:
            for name in names:
                number = holder.get(name)
                if type(number) is int and 0 <= number < 1 << 53:
                    return number
    return None
