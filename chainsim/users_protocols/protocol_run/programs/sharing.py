"""Passes a ``Node``'s values to other nodes and to its disk, so that none shares a mutable part.

A value that can't change is passed as it is, which is far quicker than a copy. Any other goes
through the codec, as in a full run.
"""

from __future__ import annotations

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
"""The usual JSON size of a field's name, its punctuation and a small number."""
ESTIMATE_ERROR: Final = 64
"""A value is measured exactly if this many times its estimated size would exceed the limit. Escapes
make a text at most six times as long, which leaves room for very long names of fields."""

_last_immutable: Final[dict[type, tuple[Any, int]]] = {}
"""The last part of each type that proved immutable, and its size. Nodes put one certificate into
many values."""


class Packed(msgspec.Struct, frozen=True):
    """A message or record in a form that its owner can't change."""

    value: Any
    size_bytes: int
    """The size as JSON; an estimate if the value is small and immutable."""
    is_document: bool
    """Whether ``value`` is a JSON document, from which each reader builds its own copy."""

    def __len__(self) -> int:
        """The size in bytes, as the JSON text of a child process has it."""
        return self.size_bytes


def packed(value: Any, codec: Codec, place: str) -> Packed:
    """Protect ``value`` against changes. Raises ``TypeError`` and ``Oversized``."""
    kind: type = type(value)
    read = _reader_of(kind)
    try:
        parts = (value,) if read is None else read(value)
        estimate = _immutable_size(parts, limits.MAX_VALUE_BYTES // ESTIMATE_ERROR)
    except RecursionError:
        estimate = None  # the codec explains it
    if estimate is not None:
        return Packed(value, estimate, False)
    document = codec.encode(value, place)
    return Packed(document, len(json_of(document, place)), True)


def unpacked(value: Packed, codec: Codec) -> Any:
    """Return the value that ``packed`` was given, or a copy of it."""
    return codec.decode(value.value) if value.is_document else value.value


def _immutable_size(parts: Iterable[Any], max_bytes: int) -> int | None:
    """Estimate the JSON size of some values. None if one can change, or if they are too large."""
    size = 0
    for part in parts:
        kind: type = type(part)
        size += PART_BYTES
        if kind is int:
            size += part.bit_length() >> 2
        elif kind is str:
            size += len(part)
        elif kind is bytes:
            size += 2 * len(part)
        elif part is not None and kind is not bool:
            last = _last_immutable.get(kind)
            if last is None or last[0] is not part:
                read = _reader_of(kind)
                # The room shrinks, since parts that a value shares could make the walk endless.
                own = None if read is None else _immutable_size(read(part), max_bytes - size)
                if own is None:
                    return None
                last = _last_immutable[kind] = part, own
            size += last[1]
            if size > max_bytes:
                return None
    return size if size <= max_bytes else None


@cache
def _reader_of(kind: Any) -> Callable[[Any], Iterable[Any]] | None:
    """A function that lists the parts of a value of an immutable type; None for other types."""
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
