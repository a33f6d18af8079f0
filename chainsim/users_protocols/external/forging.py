"""Chooses the fields of a user's messages that a simulated attacker may forge, and rejects
forgeries of the wrong type. The user's protocol is a Python subclass of ``Node``.

The attacker (the behaviour ``alter-messages``) sees a message only as a *document*, its JSON form,
such as ``{"@": "Vote", "round": 4, "signer": "v1"}``. The *mark* "@" introduces the name of a class
or of a collection, as in ``{"@set": [1, 2]}`` (see ``values.py``).

The attacker swaps values among fields of the same name. ``Fields`` lists the *mutable* fields that
it may change. It can't forge signatures, so two things are left out: *signer* fields, whose node
ids stand for signatures, and the inside of *certificates*, which are collections of signed votes.
A ``Layout`` recognises both.

A real receiver's parser would reject a value of the wrong type, so ``Grammar`` does. It learns the
types from the run's genuine messages, because annotations may be missing or wrong. Nor can an
annotation tell a hash from a *token*, the string that stands for a batch of requests.
"""

import dataclasses
import re
from collections import deque
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

import msgspec

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.hints import exact_fields
from chainsim.users_protocols.external.values import MARK, Codec, collection_mark
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Key, Layout, containers, json_children

Mutable = Iterable[Key] | Mapping[str, Key | Sequence[Key]]
"""The fields that an attacker may forge: their keys, or a name and a path for each."""

KIND_FIELDS: Final = ("kind", "type")
"""The fields that name a message's type, if it is plain data."""
MAX_FIELDS: Final = 24
"""Once this many of a message's fields are listed, no further nested ones are added."""
SHORT_TUPLE: Final = 4
"""In a tuple up to this length, the attacker may forge each item. In any other collection, it may
forge only the last item."""
MAX_UNREAD_BYTES: Final = 1 << 25
"""``Grammar`` postpones the analysis of genuine messages until they take up this many bytes."""
_NOT_IN_LABEL: Final = re.compile(r"[^A-Za-z0-9_./+-]")


def message_kind(document: Any) -> str | None:
    """Return the name of a message's class. For plain data, return its ``kind``, its ``type`` or
    its first item, if that is a string."""
    if mark := collection_mark(document):
        document = document[mark]
    members = json_children(document)
    for key in (MARK, *KIND_FIELDS, 0):
        if isinstance(word := members.get(key), str):
            return _sanitise_kind(word.rpartition(":")[2])
    return None


def _sanitise_kind(text: str) -> str:
    """Make a name fit the characters and length that ``wire.Kind`` allows."""
    return _NOT_IN_LABEL.sub("_", text)[-wire.MAX_KIND :]


def _field_name(key: Key) -> str:
    """Remove the mark of a collection from a key: "voters@set" becomes "voters"."""
    return str(key).partition(MARK)[0]


class Fields:
    """Lists the mutable fields of one sender's messages."""

    def __init__(self, codec: Codec, layout: Layout, sender: str) -> None:
        self._codec: Final = codec
        self._layout: Final = layout
        self._sender: Final = sender
        self.signer_keys: Final = tuple(layout.keys)

    def of(self, document: Any, declared: Mutable | None) -> dict[str, Path]:
        """Return the name and path of each mutable field, breadth first. ``declared`` has those
        that the protocol has named, if any. Raises ``ValueError``."""
        self._check_signers(document)
        waiting = deque(self._outermost(document, declared))
        paths: dict[str, Path] = {}
        while waiting:
            name, path, value = waiting.popleft()
            if mark := collection_mark(value):
                path += (mark,)
                value = value[mark]
            # The attacker swaps values among equal names, so short names give it more choice. The
            # full path is used only if the short name is taken.
            if name in paths:
                name = ".".join(
                    filter(None, (_field_name(key) for key in path if type(key) is str))
                )
            paths.setdefault(_sanitise_kind(name), path)
            if len(paths) < MAX_FIELDS and self._may_alter_parts(path[-1], value):
                waiting += self._inside(name, path, value)
        return paths

    def _outermost(self, document: Any, declared: Mutable | None) -> list[tuple[str, Path, Any]]:
        """Return (name, path, value) for the declared fields, or else for the top-level ones."""
        if isinstance(declared, Mapping):
            return [(name, *_locate_in_json(document, path)) for name, path in declared.items()]
        if declared is not None:
            keys = [declared] if isinstance(declared, str) else declared
            return [(str(key), *_locate_in_json(document, key)) for key in keys]
        if json_children(document) and MARK not in json_children(document):
            raise ValueError(
                "a Byzantine protocol must list the fields of plain data that an attacker may "
                'forge, as in send(to, message, mutable=["round"]). Or send a dataclass'
            )
        return list(self._inside("", (), document))

    def _inside(self, name: str, path: Path, value: Any) -> Iterator[tuple[str, Path, Any]]:
        """Yield (name, path, value) for the direct parts of ``value`` that may be forged."""
        members = json_children(value)
        if MARK in members:  # an object of a class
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

    def _may_alter_parts(self, key: Key, value: Any) -> bool:
        """Whether the sender can change parts of ``value`` without breaking a signature. It can't
        if ``value`` is a certificate, or is signed by another node."""
        members = json_children(value)
        if not members or self._layout.entries(key, value):
            return False
        named = (key for key in self._layout.keys if type(key) is str and key in members)
        return all(members[key] == self._sender for key in named)

    def _check_signers(self, document: Any) -> None:
        """Raise ``ValueError`` if a signer field holds anything but node ids. The attacker wouldn't
        recognise such a value as a signature, and would forge it, which no real attacker can."""
        layout = self._layout
        if not layout.keys:
            return
        for holder in containers(document):
            if type(holder) is not dict:
                continue
            for key, value in holder.items():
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
    """Whether a JSON list is a collection of similar items, and not a tuple such as (round, id)."""
    if path and MARK in str(path[-1]):  # it was a Python list or set
        return True
    classes = {json_children(item).get(MARK) for item in items}
    return len(classes) == 1 and None not in classes


def _locate_in_json(document: Any, keys: Key | Sequence[Key]) -> tuple[Path, Any]:
    """Translate a path in a message to the path in its JSON. Returns that path and its value."""
    path: list[Key] = []
    for key in [keys] if isinstance(keys, str | int) else keys:
        if mark := collection_mark(document):
            path.append(mark)
            document = document[mark]
        known = {
            _field_name(member): member for member in json_children(document) if member != MARK
        }
        if str(key) not in known:
            has = ", ".join(known) or "no fields"
            raise ValueError(f"mutable lists {key!r}, but the message has {has} there")
        path.append(known[str(key)])
        document = document[path[-1]]
    return tuple(path), document


class Grammar:
    """Learns the types that genuine messages have in each *place*, and admits only forgeries that
    have those types. A place is a field of a class, such as ``Vote.round``, or a position in plain
    data."""

    def __init__(self, codec: Codec, layout: Layout, tokens: Container[str]) -> None:
        self._codec: Final = codec
        self._layout: Final = layout
        self._tokens: Final = tokens
        self._known: Final[set[tuple[Hashable, Hashable]]] = set()
        """The pairs of place and type that have occurred."""
        self._unread: Final[set[bytes]] = set()
        self._unread_bytes = 0
        self._admitted: Final[deque[bytes]] = deque(maxlen=MAX_FIELDS)
        """The last forgeries that passed, since an attacker repeats each for several peers."""

    def learn(self, data: bytes) -> None:
        """Remember a genuine message. Its types are analysed only when a forgery needs them, which
        may never happen."""
        if data not in self._unread:
            self._unread.add(data)
            self._unread_bytes += len(data)
        if self._unread_bytes > MAX_UNREAD_BYTES:
            self._read_types()

    def _read_types(self) -> None:
        self._unread_bytes = 0
        while self._unread:
            document = msgspec.json.decode(self._unread.pop())
            for place, shape in self._types(message_kind(document), "", document):
                self._known.add((place, shape))
                # An attacker may empty a certificate. ``_types`` gives an empty list the type 0,
                # and an empty dict the type (), so allow those too.
                if shape in ("list", "map"):
                    self._known.add((place, 0 if shape == "list" else ()))

    def admits(self, document: Any) -> bool:
        """Whether a forged message has only known types, and its classes accept its values."""
        data = msgspec.json.encode(document)
        if data in self._admitted:
            return True
        self._read_types()
        try:
            if not self._known.issuperset(self._types(message_kind(document), "", document)):
                return False
            self._codec.decode(document)
        except Exception:  # a __post_init__ may raise anything
            return False
        self._admitted.append(data)
        return True

    def _types(
        self, place: Hashable, key: Key, value: Any, *, is_exact: bool = False
    ) -> Iterator[tuple[Hashable, Hashable]]:
        """Yield (place, type) for ``value``, which stands under ``key``, and for all its parts.

        A "type" is any hashable description of a value's shape:

        - A scalar has a name such as "int", "token" or "id", and an object has its class's name.
        - A certificate, or a Python list, set or marked dict, has "list" or "map", at any size.
        - A tuple has its length, and a plain dict has its keys.

        ``is_exact`` says that the field is annotated as a ``Literal`` or a tuple of fixed length.
        A scalar must then keep its value, and a tuple its length.
        """
        members = json_children(value)
        if not isinstance(value, dict | list):
            yield place, repr(value) if is_exact else self._scalar_type(value)
            return
        # ``kind`` becomes part of the inner places, because one class may serve several kinds of
        # messages, with different field types in each.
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
                yield from self._types(inner, "" if _is_tuple_like(value, part) else name, part)

    def _scalar_type(self, value: Any) -> Hashable:
        if type(value) is not str:
            return type(value).__name__
        if value.startswith(MARK):
            return value.partition(":")[0]
        if value in self._tokens:
            return "token"
        return "id" if value in self._layout.ids else "str"


def _is_tuple_like(wrapper: Any, items: Any) -> bool:
    """Whether a list is used like a tuple, as in ["vote", 4], and so must keep its length."""
    if collection_mark(wrapper) != "@list":
        return False
    return len({type(item) for item in items if item is not None}) > 1


@cache
def _derived_fields(kind: Any) -> tuple[str, ...]:
    """Return the fields that a dataclass computes itself, because they have ``init=False``."""
    fields = dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ()
    return tuple(field.name for field in fields if not field.init)
