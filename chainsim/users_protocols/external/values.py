"""Encodes the messages and disk records of a user's Python protocol (a ``Node``) as JSON, and
restores them with their types.

A *document* is an encoded value. It carries its own types, so decoding doesn't rely on the user's
annotations. The *mark* "@" introduces the name of a type:

    Vote(4, b"\\xab", Phase.COMMIT)   {"@": "Vote", "round": 4, "block": "@bytes:ab",
                                      "phase": "@Phase:COMMIT"}
    (1, 2)                           [1, 2]
    [1, 2]                           {"@list": [1, 2]}, and likewise for sets
    {1: 2}                           {"@dict": [[1, 2]]}, unless all keys are strings

*Signers* are fields that list node ids in place of signatures. The simulated attacker reads and
edits such a field as a plain JSON list, so its mark moves to the key: ``"signers@set": ["a",
"b"]``.
"""

import copy
import dataclasses
import sys
from collections.abc import Callable, Collection
from enum import Enum, Flag
from functools import cache
from hashlib import sha256
from math import isfinite, isinf
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external.limits import MAX_NESTING, MAX_VALUE_BYTES, Oversized, in_mib
from consensus.claims import Typed, is_same, without_classes

MARK: Final = "@"
MAX_DIGEST: Final = 80
"""The maximum length of a block's id as text. A longer one is replaced by its hash."""
COLLECTIONS: Final[dict[str, type]] = {
    "@list": list,
    "@set": set,
    "@frozenset": frozenset,
    "@dict": dict,
}
_SIZED: Final = (str, bytes, tuple, list, set, frozenset, dict)


class Codec:
    """Translates the values of one run, and remembers their classes."""

    def __init__(self, signers: Collection[str | int] = ()) -> None:
        self._signers: Final = signers
        self.classes: Final[dict[str, Any]] = {"": str, "bytes": bytes, "float": float}
        """The class for each name that follows a mark. "" is for strings that begin with "@"."""
        self._names: Final[dict[type, str]] = {}
        self._first_ids: Final[dict[tuple[int, str], Any]] = {}
        """For ``digest``: (log index, text without class names) -> the first block id seen
        there."""
        self._room = 0
        """The bytes that the current value may still take. The size is checked during encoding,
        because a small value that refers to the same part many times can expand enormously."""

    def scratch(self) -> Codec:
        """Return a throwaway copy, for look-ahead or display. It shares this codec's classes, but
        the block ids that it sees don't affect this codec's digests."""
        other = copy.copy(self)
        vars(other)["_first_ids"] = {}
        return other

    def encode(self, value: Any, place: str) -> Any:
        """Return ``value`` as a JSON value. Raises ``TypeError`` and ``Oversized``, whose messages
        call the value ``place``, such as "message" or "record"."""
        return self._within_limits(place, self._encode, value, place)

    def comparable(self, value: Any, place: str) -> Any:
        """Convert a value that the checks must compare, such as a block's id, to strings, numbers
        and lists that sort as the original does. An object becomes a ``Typed``, which keeps its
        class beside its fields. Raises ``Oversized``."""
        return self._within_limits(place, self._to_comparable, value)

    def digest(self, index: int, block: Any) -> str:
        """Return a short text for the block id ``block``. Two ids at the same log index get the
        same text only if they are equal."""
        self.encode(block, "block")  # refuses other types, whose text might be a memory address
        typed = self.comparable(block, "block")
        digest = _shortened(without_classes(typed))
        # ``A(1, 2)`` and ``B(1, 2)`` must each match the plain tuple ``(1, 2)``, but not each
        # other. So a digest normally omits class names. It adds them only if an earlier id at this
        # index had the same content and other classes.
        if is_same(self._first_ids.setdefault((index, digest), typed), typed):
            return digest
        return _shortened(typed) if typed != without_classes(typed) else f"{digest} without a class"

    def _within_limits(self, place: str, translate: Callable[..., Any], *arguments: Any) -> Any:
        self._room = MAX_VALUE_BYTES
        try:
            result = translate(*arguments, 0)  # at depth 0
        except RecursionError:
            raise Oversized(
                f"has a {place} that contains itself, or is nested too deeply for Python's "
                f"recursion limit (at most {MAX_NESTING:,} levels). Refer to other values by id"
            ) from None
        if self._room < 0:
            raise oversized_error(place)
        return result

    def _has_room(self, value: Any, depth: int) -> bool:
        """Subtract a lower bound of the size of ``value``, without its parts, and return whether
        room is left. If not, the translation returns at once, and its result is discarded."""
        if depth > MAX_NESTING:
            raise RecursionError
        if isinstance(value, _SIZED):
            self._room -= len(value) + 2  # with quotes or brackets
        elif type(value) is int:
            self._room -= value.bit_length() >> 2  # fewer than its decimal digits
        return self._room >= 0

    def _encode(self, value: Any, place: str, depth: int) -> Any:
        if not self._has_room(value, depth):
            return None
        kind: type = type(value)
        if kind is str:
            return f"@:{value}" if value.startswith(MARK) else value
        if kind is int or kind is bool or value is None:
            return value
        if (names := fields_of(kind)) is not None:
            document = {MARK: self._name_of(kind)}
            for name in names:
                document[name] = getattr(value, name)
            return self._encode_members(document, place, depth + 1)
        if kind is dict and all(type(key) is str and MARK not in key for key in value):
            return self._encode_members(value, place, depth + 1)
        if kind is tuple or kind in COLLECTIONS.values():
            return self._encode_collection(value, f"{place}[…]", depth + 1)
        return self._encode_scalar(value, place)

    def _encode_members(self, members: dict[str, Any], place: str, depth: int) -> dict[str, Any]:
        document: dict[str, Any] = {}
        size = 0
        for key, value in members.items():
            size += len(key) + 3  # with quotes and a colon
            # Handle numbers and plain strings inline: they are common, and a call for each is slow.
            if type(value) is int:
                size += value.bit_length() >> 2
                document[key] = value
            elif type(value) is str and MARK not in value:
                size += len(value)
                document[key] = value
            else:
                encoded = self._encode(value, f"{place}.{key}", depth)
                if key in self._signers and (mark := collection_mark(encoded)):
                    document[key + mark] = encoded[mark]
                else:
                    document[key] = encoded
        self._room -= size
        return document

    def _encode_collection(self, value: Any, place: str, depth: int) -> Any:
        kind = type(value)
        parts = value.items() if kind is dict else value
        items = [self._encode(item, place, depth) for item in parts]
        if kind in (set, frozenset) and self._room >= 0:  # their order differs between processes
            items.sort(key=msgspec.json.encode)
        return items if kind is tuple else {MARK + kind.__name__: items}

    def _encode_scalar(self, value: Any, place: str) -> Any:
        kind = type(value)
        if kind is bytes:
            return f"@bytes:{value.hex()}"
        if kind is float:
            return value if isfinite(value) else f"@float:{value}"
        if isinstance(value, Enum):
            return (
                f"@{self._name_of(kind)}:{value.value if isinstance(value, Flag) else value.name}"
            )
        remedy = "Use a dataclass, enum, tuple, list, set, dict, str, bytes, number or None"
        for plain in (*COLLECTIONS.values(), tuple, str, bytes, int, float):
            if isinstance(value, plain):
                remedy = f"Convert it with {plain.__name__}(…)"
        raise TypeError(f"{place} has the type {kind.__name__}, which can't be copied. {remedy}")

    def _to_comparable(self, value: Any, depth: int) -> Any:
        if not self._has_room(value, depth):
            return None
        kind: type = type(value)
        if isinstance(value, Enum):
            return Typed.of(kind, self._name_of(kind), self._to_comparable(value.value, depth + 1))
        if isinstance(value, bytes):
            return value.hex()
        if isinstance(value, float) and isinf(value):  # JSON has no infinity
            return sys.float_info.max if value > 0 else -sys.float_info.max
        if (names := _compared_fields(kind)) is not None:
            self._room -= 3 * len(names)
            fields = [self._to_comparable(getattr(value, name), depth + 1) for name in names]
            return Typed.of(kind, self._name_of(kind), fields)
        if not isinstance(value, tuple | list | set | frozenset | dict):
            return value
        parts = value.items() if isinstance(value, dict) else value
        items = [self._to_comparable(item, depth + 1) for item in parts]
        if not isinstance(value, tuple | list) and self._room >= 0:
            # Classes only break ties, so that named and plain tuples sort alike.
            items.sort(key=lambda item: (repr(without_classes(item)), repr(item)))
        return items

    def _name_of(self, kind: type) -> str:
        if kind not in self._names:
            name = kind.__name__
            while name in self.classes:  # two classes may have one name
                name += "+"
            self.classes[name] = kind
            self._names[kind] = name
        return self._names[kind]

    def decode(self, document: Any) -> Any:
        """Build a new value from the result of ``encode``."""
        kind = type(document)
        if kind is list:
            return tuple([self.decode(item) for item in document])
        if kind is str and document.startswith(MARK):
            return self._decode_scalar(document)
        if kind is not dict:
            return document
        if MARK not in document and (mark := collection_mark(document)):
            return COLLECTIONS[mark](self.decode(document[mark]))
        members = {}
        for key, part in document.items():
            if MARK not in key:
                is_plain = type(part) is int or (type(part) is str and MARK not in part)
                members[key] = part if is_plain else self.decode(part)
            elif key != MARK:
                name, _, collection = key.partition(MARK)
                members[name] = self.decode({MARK + collection: part})
        return _build_object(self.classes[document[MARK]], members) if MARK in document else members

    def _decode_scalar(self, document: str) -> Any:
        name, _, text = document[1:].partition(":")
        kind = self.classes[name]
        if kind is bytes:
            return bytes.fromhex(text)
        if issubclass(kind, Flag):
            return kind(int(text))
        return kind[text] if issubclass(kind, Enum) else kind(text)


def oversized_error(place: str) -> Oversized:
    """The error for a value whose JSON is too long."""
    return Oversized(f"has a {place} of more than {in_mib(MAX_VALUE_BYTES)} as JSON. Split it")


def _shortened(block_id: Any) -> str:
    text = str(block_id)
    return text if len(text) <= MAX_DIGEST else sha256(text.encode()).hexdigest()


def as_python_source(document: Any) -> str:
    """Write a document as Python source for people to read, with bytes in hexadecimal.

    Unlike ``repr`` of the decoded value, this runs none of the user's code, and sorts sets.
    """
    if type(document) is list:
        items = ", ".join(map(as_python_source, document))
        return f"({items},)" if len(document) == 1 else f"({items})"
    if type(document) is str and document.startswith(MARK):
        name, _, text = document[1:].partition(":")
        return {"": repr(text), "bytes": f"0x{text}", "float": text}.get(name, f"{name}.{text}")
    if type(document) is not dict:
        return repr(document)
    if mark := collection_mark(document):
        return _source_of_collection(mark, document[mark])
    members = {}
    for key, part in document.items():
        name, is_marked, collection = key.partition(MARK)
        if key != MARK:
            members[name] = {MARK + collection: part} if is_marked else part
    if MARK not in document:
        return _source_of_collection("@dict", members.items())
    fields = ", ".join(f"{name}={as_python_source(part)}" for name, part in members.items())
    return f"{document[MARK]}({fields})"


def _source_of_collection(mark: str, items: Collection[Any]) -> str:
    if mark == "@dict":
        return "{" + ", ".join(": ".join(map(as_python_source, pair)) for pair in items) + "}"
    text = ", ".join(map(as_python_source, items))
    if mark == "@list":
        return f"[{text}]"
    return f"{{{text}}}" if items else "set()"


def _build_object(kind: Any, fields: dict[str, Any]) -> Any:
    """Create an object of the class ``kind`` from its decoded fields."""
    if not _is_dataclass(kind):
        return kind(**fields)
    # The class may have an __init__ with other parameters than its fields.
    value: Any = object.__new__(kind)
    for name, field in fields.items():
        object.__setattr__(value, name, field)
    # A receiver derives ids and validates fields itself, as a real parser would.
    finish = getattr(value, "__post_init__", None)
    # A ``__post_init__`` with ``InitVar`` parameters can't be called, since they are not sent.
    if finish is not None and finish.__code__.co_argcount == 1:
        finish()
    return value


@cache
def _is_dataclass(kind: Any) -> bool:
    return not issubclass(kind, tuple) and dataclasses.is_dataclass(kind)


@cache
def fields_of(kind: Any) -> tuple[str, ...] | None:
    """The field names of a dataclass, named tuple or msgspec struct; None for other types."""
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    return getattr(kind, "_fields" if issubclass(kind, tuple) else "__struct_fields__", None)


@cache
def _compared_fields(kind: Any) -> tuple[str, ...] | None:
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind) if field.compare)
    return fields_of(kind)


def collection_mark(document: Any) -> str:
    """Return the mark, such as "@set", if ``document`` is a wrapped collection; otherwise ""."""
    if type(document) is dict and len(document) == 1:
        key: str = next(iter(document))
        if key in COLLECTIONS:
            return key
    return ""


def signer_keys(fields: Collection[str | int]) -> tuple[str | int, ...]:
    """Return all JSON keys that these signer fields can have, such as "votes" and "votes@set"."""
    marked = [name + mark for name in fields if isinstance(name, str) for mark in COLLECTIONS]
    return (*fields, *marked)
