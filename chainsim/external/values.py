"""Writes the messages and records of a ``Node`` as JSON, and restores them with their types.

The JSON describes itself, so a missing or wrong annotation changes no value:

    Vote(4, b"\\xab", Phase.COMMIT)   {"@": "Vote", "round": 4, "block": "@bytes:ab",
                                      "phase": "@Phase:COMMIT"}
    (1, 2)                           [1, 2]
    [1, 2]                           {"@list": [1, 2]}, and likewise for sets
    {1: 2}                           {"@dict": [[1, 2]]}, unless all keys are strings

An attacker looks for signers directly under their key. So there the mark joins the key, as in
``"signers@set": ["a", "b"]``.
"""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Collection
from enum import Enum, Flag
from functools import cache
from math import isfinite, isinf
from typing import Any, Final

import msgspec

MARK: Final = "@"
COLLECTIONS: Final[dict[str, type]] = {
    "@list": list,
    "@set": set,
    "@frozenset": frozenset,
    "@dict": dict,
}


class Codec:
    """Translates the values of one run, and remembers their classes."""

    def __init__(self, signers: Collection[str | int] = ()) -> None:
        self._signers: Final = signers
        self.classes: Final[dict[str, Any]] = {"": str, "bytes": bytes, "float": float}
        self._names: Final[dict[type, str]] = {}

    def encode(self, value: Any, place: str) -> Any:
        """Return ``value`` as a JSON value. Raises ``TypeError``, which names the ``place``."""
        kind: type = type(value)
        if kind is str:
            return f"@:{value}" if value.startswith(MARK) else value
        if kind is int or kind is bool or value is None:
            return value
        if (names := fields_of(kind)) is not None:
            document = {MARK: self._name_of(kind)}
            for name in names:
                document[name] = getattr(value, name)
            return self._encode_members(document, place)
        if kind is dict and all(type(key) is str and MARK not in key for key in value):
            return self._encode_members(value, place)
        if kind is tuple or kind in COLLECTIONS.values():
            return self._encode_collection(value, f"{place}[…]")
        return self._encode_scalar(value, place)

    def _encode_members(self, members: dict[str, Any], place: str) -> dict[str, Any]:
        document = {}
        for key, value in members.items():
            if type(value) is int or (type(value) is str and MARK not in value):
                document[key] = value  # most fields are plain, and a call for each is slow
                continue
            encoded = self.encode(value, f"{place}.{key}")
            if key in self._signers and (mark := mark_of(encoded)):
                document[key + mark] = encoded[mark]
            else:
                document[key] = encoded
        return document

    def _encode_collection(self, value: Any, place: str) -> Any:
        kind = type(value)
        items = [self.encode(item, place) for item in (value.items() if kind is dict else value)]
        if kind in (set, frozenset):  # their order differs between processes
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
        if MARK not in document and (mark := mark_of(document)):
            return COLLECTIONS[mark](self.decode(document[mark]))
        members = {}
        for key, part in document.items():
            if MARK not in key:
                is_plain = type(part) is int or (type(part) is str and MARK not in part)
                members[key] = part if is_plain else self.decode(part)
            elif key != MARK:
                name, _, collection = key.partition(MARK)
                members[name] = self.decode({MARK + collection: part})
        return _built(self.classes[document[MARK]], members) if MARK in document else members

    def _decode_scalar(self, document: str) -> Any:
        name, _, text = document[1:].partition(":")
        kind = self.classes[name]
        if kind is bytes:
            return bytes.fromhex(text)
        if issubclass(kind, Flag):
            return kind(int(text))
        return kind[text] if issubclass(kind, Enum) else kind(text)


def source_of(document: Any) -> str:
    """Write the result of ``Codec.encode`` as Python, but bytes in hexadecimal.

    Unlike ``repr`` of the decoded value, this runs none of the author's code, and sorts sets.
    """
    if type(document) is list:
        items = ", ".join(map(source_of, document))
        return f"({items},)" if len(document) == 1 else f"({items})"
    if type(document) is str and document.startswith(MARK):
        name, _, text = document[1:].partition(":")
        return {"": repr(text), "bytes": f"0x{text}", "float": text}.get(name, f"{name}.{text}")
    if type(document) is not dict:
        return repr(document)
    if mark := mark_of(document):
        return _source_of_collection(mark, document[mark])
    members = {}
    for key, part in document.items():
        name, is_marked, collection = key.partition(MARK)
        if key != MARK:
            members[name] = {MARK + collection: part} if is_marked else part
    if MARK not in document:
        return _source_of_collection("@dict", members.items())
    fields = ", ".join(f"{name}={source_of(part)}" for name, part in members.items())
    return f"{document[MARK]}({fields})"


def _source_of_collection(mark: str, items: Collection[Any]) -> str:
    if mark == "@dict":
        return "{" + ", ".join(": ".join(map(source_of, pair)) for pair in items) + "}"
    text = ", ".join(map(source_of, items))
    if mark == "@list":
        return f"[{text}]"
    return f"{{{text}}}" if items else "set()"


def _built(kind: Any, fields: dict[str, Any]) -> Any:
    if issubclass(kind, tuple) or not dataclasses.is_dataclass(kind):
        return kind(**fields)
    # The class may have an __init__ with other parameters than its fields.
    value: Any = object.__new__(kind)  # type: ignore[arg-type]
    for name, field in fields.items():
        object.__setattr__(value, name, field)
    # A receiver derives ids and validates fields itself, as a real parser would.
    finish = getattr(value, "__post_init__", None)
    if finish is not None and finish.__code__.co_argcount == 1:  # an InitVar is not sent
        finish()
    return value


@cache
def fields_of(kind: Any) -> tuple[str, ...] | None:
    """The field names of a dataclass, named tuple or msgspec struct; None for other types."""
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    return getattr(kind, "_fields" if issubclass(kind, tuple) else "__struct_fields__", None)


def mark_of(document: Any) -> str:
    """The key of ``COLLECTIONS`` that wraps the items of ``document``; empty if none does."""
    if type(document) is dict and len(document) == 1:
        key: str = next(iter(document))
        if key in COLLECTIONS:
            return key
    return ""


def signer_keys(fields: Collection[str | int]) -> tuple[str | int, ...]:
    """The JSON keys under which the fields with these names may stand."""
    marked = [name + mark for name in fields if isinstance(name, str) for mark in COLLECTIONS]
    return (*fields, *marked)


def comparable(value: Any) -> Any:
    """Reduce a claim's value or a block's id to strings, numbers and lists of the same order."""
    if isinstance(value, Enum):
        return comparable(value.value)
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, float) and isinf(value):  # JSON has no infinity
        return sys.float_info.max if value > 0 else -sys.float_info.max
    if isinstance(value, set | frozenset | dict):
        items = value.items() if isinstance(value, dict) else value
        return sorted(map(comparable, items), key=repr)
    if dataclasses.is_dataclass(value):
        value = [getattr(value, field.name) for field in dataclasses.fields(value) if field.compare]
    elif isinstance(value, msgspec.Struct):
        value = msgspec.structs.astuple(value)
    return [comparable(item) for item in value] if isinstance(value, tuple | list) else value
