"""A faster ``Port`` for runs of a user's Python protocol without a ledger or clients.

A *port* receives the calls of one ``Node``, such as ``send`` and ``store``, and queues them as
effects. The base class encodes each as JSON, whereas this one keeps Python objects.

A message's *labels* are its kind, its round (also called *term*) and its log index. Faults select
messages by them. Its *mutable* fields are those that a Byzantine sender may forge, and its *signer*
fields list node ids in place of signatures.
"""

from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any, Final, TypeGuard

import msgspec

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Mutable, message_kind
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.port import (
    INDEX_FIELDS,
    TERM_FIELDS,
    Port,
    number_in,
    validated,
)
from chainsim.users_protocols.external.values import MARK, fields_of
from chainsim.users_protocols.protocol_run.messages import UNLABELLED, Message
from chainsim.users_protocols.protocol_run.programs.sharing import Packed, pack_value

_NO_DATA: Final = msgspec.Raw(b"0")
_validated: Final[set[tuple[object, ...]]] = set()
"""The cache keys of ``_validate_fields``: one for each type of message that has passed."""


class ObjectPort(Port):
    """A port that queues effects as objects, and a broadcast as one effect for all receivers."""

    def action_of(self, effect: wire.Effect, _line: bytes) -> wire.Effect:
        return effect

    def prepared(
        self,
        message: object,
        mutable: Mutable | None,
        term: int | None,
        index: int | None,
        _tokens: tuple[str, ...],
    ) -> Any:
        """Wrap a message with its labels. ``term`` and ``index`` override those in its fields."""
        payload = pack_value(message, self.codec, "message")
        kind, field_term, field_index = self._labels(message, payload)
        if term is not None or index is not None:
            # This dummy effect only checks that both arguments are valid numbers.
            validated(wire.Send("", _NO_DATA, term, 0 if index is None else index))
        term = field_term if term is None else term
        index = field_index if index is None else index
        if mutable is not None and not isinstance(mutable, str | Mapping):
            mutable = tuple(mutable)  # it may be a generator, and is read later, for a forgery
        if self._is_byzantine:
            self._validate_fields(message, kind, mutable)
        round_ = term if _is_count(term) else UNLABELLED
        return Message(payload, kind, index if _is_count(index) else 0, round_, mutable)

    def _validate_fields(self, message: object, kind: str, mutable: Mutable | None) -> None:
        """Raise ``ValueError`` if a message's signer or mutable fields are invalid. This needs the
        slow encoding as JSON, so only the first message of each type is validated."""
        key = self._fields.signer_keys, type(message), kind, mutable is None
        if key not in _validated:
            self._fields.of(self.codec.encode(message, "message"), mutable)
            _validated.add(key)

    def _labels(self, message: Any, payload: Packed) -> tuple[str, Any, Any]:
        """Return a message's kind, round and index. The last two are whatever the message's fields
        hold, which need not be a number, or None if it has no such field."""
        message_class: type = type(message)
        kind, round_field, index_field = _label_fields(message_class)
        if kind is None:  # plain data
            document = payload.value
            if not payload.is_document:
                document = self.codec.encode(message, "message")
            numbers = number_in(document, TERM_FIELDS), number_in(document, INDEX_FIELDS)
            return message_kind(document) or "", *numbers
        index = getattr(message, index_field) if index_field else None
        if round_field:
            return kind, getattr(message, round_field), index
        # A message without a round of its own may wrap a vote or a block that has one.
        for name in fields_of(message_class) or ():
            part = getattr(message, name)
            part_class: type = type(part)
            _, round_field, inner_index = _label_fields(part_class)
            if round_field:
                if inner_index and not index_field:
                    index = getattr(part, inner_index)
                return kind, getattr(part, round_field), index
        return kind, None, index

    def send(self, to: str | Iterable[str], message: Any, *, wait: bool) -> None:
        if self.congestion:
            raise Oversized(self.congestion)
        message.to = self.receivers(to)
        if message.to:
            self.enqueue(message, message.payload.size_bytes * len(message.to), wait)

    def store(self, record: object, *, replace: bool) -> None:
        data: Any = pack_value(record, self.codec, "record")
        write = wire.Replace((data,)) if replace else wire.Write(data)
        self.usage.add(write)
        self.enqueue(write, data.size_bytes, False)
        self.needs_sync = True


@cache
def _label_fields(kind: Any) -> tuple[str | None, str, str]:
    """Return (message kind, name of the round field, name of the index field) for a class. A
    missing field is "", and the kind is None for plain data such as a dict."""
    names = fields_of(kind)
    if names is None:
        return None, "", ""
    return (
        message_kind({MARK: kind.__name__}),
        next((name for name in TERM_FIELDS if name in names), ""),
        next((name for name in INDEX_FIELDS if name in names), ""),
    )


def _is_count(value: object) -> TypeGuard[int]:
    """Whether a value is a valid round or index: a natural number that is exact in JavaScript."""
    return type(value) is int and 0 <= value < 1 << 53
