"""Keeps the nodes of a user's Python protocol from sharing mutable objects through their messages
and disk records, although they all run in one process.

An immutable value is passed as it is, which is far quicker than a copy. Any other is encoded as a
JSON *document* by the ``Codec``, and each reader decodes its own copy.
"""

from collections.abc import Callable, Iterable
from enum import Enum
from functools import cache
from operator import attrgetter
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external import limits
from chainsim.users_protocols.external.port import json_of
from chainsim.users_protocols.external.values import Codec, fields_of

PART_BYTES: Final = 12
"""The JSON size that an estimate assumes for each field: its name, punctuation and small number."""
ESTIMATE_ERROR: Final = 64
"""A value's true JSON size is at most this many times its estimate. So an estimate is trusted only
below ``MAX_VALUE_BYTES // ESTIMATE_ERROR``, and larger values are encoded and measured. Escapes
make a text at most six times as long; the rest of the margin is for very long field names."""

_last_immutable: Final[dict[type, tuple[Any, int]]] = {}
"""A cache with the last object of each type that proved immutable, and its size. It helps because
nodes put the same certificate into many messages."""


class Packed(msgspec.Struct, frozen=True):
    """A message or record in a form that its owner can't change."""

    value: Any
    size_bytes: int
    """The size as JSON; an estimate if the value is small and immutable."""
    is_document: bool
    """Whether ``value`` is a JSON document, from which each reader builds its own copy."""

    def __len__(self) -> int:
        """The size in bytes, so that size limits can treat this like a JSON text."""
        return self.size_bytes


def pack_value(value: Any, codec: Codec, place: str) -> Packed:
    """Protect ``value`` against changes. Raises ``TypeError`` and ``Oversized``, whose messages
    call the value ``place``, such as "message" or "record"."""
    kind: type = type(value)
    getter = _parts_getter(kind)
    try:
        parts = (value,) if getter is None else getter(value)
        estimate = _immutable_size(parts, limits.MAX_VALUE_BYTES // ESTIMATE_ERROR)
    except RecursionError:
        estimate = None  # the codec below raises a clearer error
    if estimate is not None:
        return Packed(value, estimate, False)
    document = codec.encode(value, place)
    return Packed(document, len(json_of(document, place)), True)


def unpack_value(value: Packed, codec: Codec) -> Any:
    """Return the value that ``pack_value`` was given, or a copy of it."""
    return codec.decode(value.value) if value.is_document else value.value


def _immutable_size(parts: Iterable[Any], max_bytes: int) -> int | None:
    """Estimate the JSON size of ``parts``. Returns None if one is mutable, or if they exceed
    ``max_bytes``."""
    size = 0
    for part in parts:
        kind: type = type(part)
        size += PART_BYTES
        if kind is int:
            size += part.bit_length() >> 2  # about its number of decimal digits
        elif kind is str:
            size += len(part)
        elif kind is bytes:
            size += 2 * len(part)  # in hexadecimal
        elif part is not None and kind is not bool:
            last = _last_immutable.get(kind)
            if last is None or last[0] is not part:
                getter = _parts_getter(kind)
                # Pass on only the remaining bytes. That bounds the walk even if a value refers to
                # the same part very many times.
                inner = None if getter is None else _immutable_size(getter(part), max_bytes - size)
                if inner is None:
                    return None
                last = _last_immutable[kind] = part, inner
            size += last[1]
            if size > max_bytes:
                return None
    return size if size <= max_bytes else None


@cache
def _parts_getter(kind: Any) -> Callable[[Any], Iterable[Any]] | None:
    """Return a function that lists the parts of a value of type ``kind``; None if it is mutable."""
    if kind is float or issubclass(kind, Enum):
        return lambda _value: ()
    names = fields_of(kind)
    if kind in (tuple, frozenset) or (issubclass(kind, tuple) and names is not None):
        return iter
    options = getattr(kind, "__dataclass_params__", getattr(kind, "__struct_config__", None))
    if names is None or options is None or not options.frozen:
        return None
    if len(names) < 2:  # attrgetter then returns no tuple
        return lambda value: [getattr(value, name) for name in names]
    return attrgetter(*names)
