"""Chooses the fields of a ``Node``'s messages that an attacker may forge, and keeps their types.

The attacker (the behaviour ``alter-messages``) sees only JSON, and swaps values among fields
of one name. A real receiver's parser would reject a value of the wrong type, so ``Grammar`` does.
It learns the types from the run's true messages, because annotations may be missing or wrong, and
don't tell a token from a hash.
"""

from __future__ import annotations

import dataclasses
import re
from collections import deque
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.hints import exact_fields
from chainsim.users_protocols.external.values import MARK, Codec, mark_of
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Key, Layout, containers, parts

Mutable = Iterable[Key] | Mapping[str, Key | Sequence[Key]]
"""The fields that an attacker may forge: their keys, or a name and a path for each."""

KIND_FIELDS: Final = ("kind", "type")
MAX_FIELDS: Final = 24
"""The number of a message's fields, outermost first, after which nested ones aren't listed."""
SHORT_TUPLE: Final = 4
"""Up to this length, each item of a tuple is a field. Of other collections, the last item is."""
MAX_UNREAD_BYTES: Final = 1 << 25
"""The total size up to which true messages are kept until a forgery needs their types."""
_NOT_IN_LABEL: Final = re.compile(r"[^A-Za-z0-9_./+-]")


def kind_of(document: Any) -> str | None:
    """The name of a message's class, or the word that says what plain data is."""
    if mark := mark_of(document):
        document = document[mark]
    members = parts(document)
    for key in (MARK, *KIND_FIELDS, 0):
        if isinstance(word := members.get(key), str):
            return _label(word.rpartition(":")[2])
    return None


def _label(text: str) -> str:
    return _NOT_IN_LABEL.sub("_", text)[-wire.MAX_KIND :]


def _field_name(key: Key) -> str:
    return str(key).partition(MARK)[0]


class Fields:
    """Lists the mutable fields of one sender's messages."""

    def __init__(self, codec: Codec, layout: Layout, sender: str) -> None:
        self._codec: Final = codec
        self._layout: Final = layout
        self._sender: Final = sender
        self.signer_keys: Final = tuple(layout.keys)

    def of(self, document: Any, listed: Mutable | None) -> dict[str, Path]:
        """The name and path of each mutable field. Raises ``ValueError``."""
        self._check_signers(document)
        waiting = deque(self._outermost(document, listed))
        found: dict[str, Path] = {}
        while waiting:
            name, path, value = waiting.popleft()
            if mark := mark_of(value):
                path += (mark,)
                value = value[mark]
            # Equal names change alike in all messages, so a name is as short as possible.
            if name in found:
                name = ".".join(
                    filter(None, (_field_name(key) for key in path if type(key) is str))
                )
            found.setdefault(_label(name), path)
            if len(found) < MAX_FIELDS and self._is_own(path[-1], value):
                waiting += self._inside(name, path, value)
        return found

    def _outermost(self, document: Any, listed: Mutable | None) -> list[tuple[str, Path, Any]]:
        if isinstance(listed, Mapping):
            return [(name, *_located(document, path)) for name, path in listed.items()]
        if listed is not None:
            keys = [listed] if isinstance(listed, str) else listed
            return [(str(key), *_located(document, key)) for key in keys]
        if parts(document) and MARK not in parts(document):
            raise ValueError(
                "a Byzantine protocol must list the fields of plain data that an attacker may "
                'forge, as in send(to, message, mutable=["round"]). Or send a dataclass'
            )
        return list(self._inside("", (), document))

    def _inside(self, name: str, path: Path, value: Any) -> Iterator[tuple[str, Path, Any]]:
        members = parts(value)
        if MARK in members:
            derived = _derived_fields(self._codec.classes[value[MARK]])
            fixed = (MARK, *KIND_FIELDS, *derived, self._layout.signer_key(value))
            for key, part in members.items():
                if key not in fixed:
                    yield _field_name(key), (*path, key), part
        elif type(value) is list and len(value) <= SHORT_TUPLE and not _is_uniform(path, value):
            for key, part in members.items():
                yield f"{name}.{key}", (*path, key), part
        elif members:
            key = next(reversed(members))
            yield f"{name}.last", (*path, key), members[key]

    def _is_own(self, key: Key, value: Any) -> bool:
        """Whether the sender can change parts of ``value`` without breaking a signature."""
        members = parts(value)
        if not members or self._layout.entries(key, value):
            return False
        named = (key for key in self._layout.keys if type(key) is str and key in members)
        return all(members[key] == self._sender for key in named)

    def _check_signers(self, document: Any) -> None:
        """Refuse signers that the attacker wouldn't recognise, and so would forge."""
        layout = self._layout
        for holder in containers(document) if layout.keys else ():
            for key, value in holder.items() if type(holder) is dict else ():
                if key not in layout.keys or value in layout.ids or layout.entries(key, value):
                    continue
                # Any other string is harmless, such as the author of a genesis block.
                if value not in (None, [], {}) and (type(value) is not str or MARK in value):
                    raise ValueError(
                        f'the field "{_field_name(key)}" is listed in signers, but holds '
                        f"{self._codec.decode(value)!r:.80}. Give it an id from self.peers, a "
                        "collection of ids, or a dict by id"
                    )


def _is_uniform(path: Path, items: list[Any]) -> bool:
    """Whether a JSON list is a sequence of like things, and not a tuple such as (round, id)."""
    if path and MARK in str(path[-1]):
        return True
    classes = {parts(item).get(MARK) for item in items}
    return len(classes) == 1 and None not in classes


def _located(document: Any, keys: Key | Sequence[Key]) -> tuple[Path, Any]:
    """Translate a path in a message to the path in its JSON, and the value there."""
    path: list[Key] = []
    for key in [keys] if isinstance(keys, str | int) else keys:
        if mark := mark_of(document):
            path.append(mark)
            document = document[mark]
        known = {_field_name(member): member for member in parts(document) if member != MARK}
        if str(key) not in known:
            has = ", ".join(known) or "no fields"
            raise ValueError(f"mutable lists {key!r}, but the message has {has} there")
        path.append(known[str(key)])
        document = document[path[-1]]
    return tuple(path), document


class Grammar:
    """The types that a run's true messages have had in each place."""

    def __init__(self, codec: Codec, layout: Layout, tokens: Container[str]) -> None:
        self._codec: Final = codec
        self._layout: Final = layout
        self._tokens: Final = tokens
        self._known: Final[set[tuple[Hashable, Hashable]]] = set()
        self._unread: Final[set[bytes]] = set()
        self._unread_bytes = 0
        self._admitted: Final[deque[bytes]] = deque(maxlen=MAX_FIELDS)
        """The last forgeries that passed, since an attacker repeats each for several peers."""

    def learn(self, data: bytes) -> None:
        """Remember the types in a true message. They are read later, as the attack may be over."""
        if data not in self._unread:
            self._unread.add(data)
            self._unread_bytes += len(data)
        if self._unread_bytes > MAX_UNREAD_BYTES:
            self._read_types()

    def _read_types(self) -> None:
        self._unread_bytes = 0
        while self._unread:
            document = msgspec.json.decode(self._unread.pop())
            for place, sort in self._types(kind_of(document), "", document):
                self._known.add((place, sort))
                if sort in ("list", "map"):  # a certificate may be emptied
                    self._known.add((place, 0 if sort == "list" else ()))

    def admits(self, document: Any) -> bool:
        """Whether a forged message has only known types, and its classes accept its values."""
        data = msgspec.json.encode(document)
        if data in self._admitted:
            return True
        self._read_types()
        try:
            if not self._known.issuperset(self._types(kind_of(document), "", document)):
                return False
            self._codec.decode(document)
        except Exception:  # a __post_init__ may raise anything
            return False
        self._admitted.append(data)
        return True

    def _types(
        self, place: Hashable, key: Key, value: Any, *, is_exact: bool = False
    ) -> Iterator[tuple[Hashable, Hashable]]:
        """Yield each place in a value with its type. A tuple's type is its length, and a dict's
        is its keys; only certificates, lists, sets and marked dicts may have any size."""
        members = parts(value)
        if not isinstance(value, dict | list):
            yield place, repr(value) if is_exact else self._scalar_type(value)
            return
        # One class or set of keys may serve several kinds of messages, with other types in each.
        kind = tuple(str(members[name]) for name in (MARK, *KIND_FIELDS) if name in members)
        if MARK in members:
            yield place, members[MARK]
            exact = exact_fields(self._codec.classes[members[MARK]])
            for name, part in members.items():
                yield from self._types((kind, name), name, part, is_exact=name in exact)
        elif MARK in str(key) or (not is_exact and self._layout.entries(key, value)):
            yield place, "list" if type(value) is list else "map"
            for part in members.values():
                yield from self._types((place, "item"), "", part)
        else:
            shape = len(value) if type(value) is list else tuple(value)
            yield place, shape
            for name, part in members.items():
                inner = (place, kind, shape, name)
                yield from self._types(inner, "" if _is_row(value, part) else name, part)

    def _scalar_type(self, value: Any) -> Hashable:
        if type(value) is not str:
            return type(value).__name__
        if value.startswith(MARK):
            return value.partition(":")[0]
        if value in self._tokens:
            return "token"
        return "id" if value in self._layout.ids else "str"


def _is_row(wrapper: Any, items: Any) -> bool:
    """Whether a list is used like a tuple, as in ["vote", 4], and so must keep its length."""
    if mark_of(wrapper) != "@list":
        return False
    return len({type(item) for item in items if item is not None}) > 1


@cache
def _derived_fields(kind: Any) -> tuple[str, ...]:
    fields = dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ()
    return tuple(field.name for field in fields if not field.init)
