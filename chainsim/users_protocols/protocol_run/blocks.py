"""Finds the blocks of a finished run, with their ids, so that an account can name them.

A protocol doesn't declare its blocks. A block is an object that computes an id to which the run
refers, that was itself passed to ``decide``, or that holds tokens and has a field for its own id.
The id must be a property or an attribute, or else a field or method with one of ``ID_NAMES``.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

from msgspec.json import encode

from chainsim.support.guard import EndlessHandler, Guard
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.values import MARK, Codec
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.programs.node_program import NodeProgram
from nodes.byzantine.forging.signed_parts import containers, parts

ID_NAMES: Final = ("id", "hash", "digest", "block_id", "block_hash")
HASH: Final = re.compile(r"(0x)?[0-9a-fA-F]{4,}|\S{17,}")
"""An id that tells a reader nothing, unlike ``n1-3``."""
MIN_PREFIX: Final = 6
"""The least number of digits by which a shortened hash is recognised."""
DECIDED: Final = "decide"
"""Stands for the attribute of an id that ``decide`` has made from the whole block."""


class Blocks:
    """The blocks in the journal of a kernel, and in the last state of its nodes."""

    def __init__(self, kernel: Kernel, entries: list[journal.Entry]) -> None:
        self.contents: Final[dict[str, list[Any]]] = {}
        """The documents with each id. There are several if the id doesn't cover every field."""
        self._ids: Final[dict[bytes, str]] = {}
        self._hashes: Final[dict[str, dict[str, str]]] = defaultdict(dict)
        """For the first digits of a hash: each hash that begins so, and the id of its block."""
        documents = list(_documents(kernel, entries))
        words = {_word(part) for holder in containers(documents) for part in parts(holder).values()}
        self._referred: Final = {word[:MIN_PREFIX] for word in words}
        self._decided: Final = {event.digest for _, event in entries if type(event) is wire.Decide}
        # A genesis block is usually neither sent nor stored.
        documents += [
            process.instance.state() for process in kernel.processes.values() if process.instance
        ]
        objects = {
            encode(holder): holder for holder in containers(documents) if type(holder) is dict
        }
        # The smallest object with an id owns it. A message may pass on the id of its block.
        self._objects: Final = dict(sorted(objects.items(), key=lambda item: len(item[0])))
        if isinstance(kernel.program, NodeProgram):
            with suppress(EndlessHandler), Guard():
                self._add_computed(kernel.program.codec.scratch())
        self._add_stated(kernel.tokens)

    def id_of(self, value: Any) -> str | None:
        """The id of a JSON value that is a block."""
        return self._ids.get(encode(value)) if self._ids and type(value) is dict else None

    def hashed_as(self, value: Any) -> str | None:
        """The id of the only block of which ``value`` is a hash, in full or shortened."""
        word = _word(value)
        hashes = self._hashes.get(word[:MIN_PREFIX], {})
        ids = {
            id_ for hash_, id_ in hashes.items() if hash_.startswith(word) or word.startswith(hash_)
        }
        return hashes.get(word) or (ids.pop() if len(ids) == 1 else None)

    def are_in(self, value: Any) -> bool:
        """Whether a JSON value contains a block, or refers to one."""
        inner = (part for holder in containers([value]) for part in parts(holder).values())
        return any(self.hashed_as(part) or self.id_of(part) for part in inner)

    def _add_computed(self, codec: Codec) -> None:
        owners: dict[str, tuple[str, str]] = {}
        candidates: dict[tuple[str, str], dict[bytes, str]] = defaultdict(dict)
        for data, document in self._objects.items():
            for attribute, id_ in _computed(document, codec):
                source = document[MARK], attribute
                is_reference = bool(HASH.fullmatch(id_)) and id_.encode() in data
                if not is_reference and owners.setdefault(id_, source) == source:
                    candidates[source][data] = id_
        for kind, attribute in sorted(candidates, key=lambda source: source[1] not in ID_NAMES):
            ids = candidates[kind, attribute]
            if attribute == DECIDED:
                is_block = not self._decided.isdisjoint(ids.values())
            else:
                is_block = any(id_[:MIN_PREFIX] in self._referred for id_ in ids.values())
                is_block |= kind.endswith("Block") and attribute in ID_NAMES
            if is_block:
                for data, id_ in ids.items():
                    self._add(data, id_, is_hash=attribute == DECIDED)

    def _add_stated(self, tokens: set[str]) -> None:
        """Add the objects with their id in a field. A vote may have such a field too, so the id
        must belong to a single object, of a kind that holds tokens."""
        holders = set()
        for document in self._objects.values():
            if not tokens.isdisjoint(map(_word, document.values())):
                holders.add(tuple(document))
        stated = defaultdict(list)
        for data, document in self._objects.items():
            id_ = next((_word(document[name]) for name in ID_NAMES if name in document), "")
            if tuple(document) in holders and HASH.fullmatch(id_) and id_ not in tokens:
                stated[id_].append(data)
        for id_, owners in stated.items():
            if len(owners) == 1 and not self.hashed_as(id_):
                self._add(owners[0], id_)

    def _add(self, data: bytes, id_: str, *, is_hash: bool = False) -> None:
        if data not in self._ids:  # further ids of a block are aliases of its first
            self._ids[data] = id_
            self.contents.setdefault(id_, []).append(self._objects[data])
        if is_hash or HASH.fullmatch(id_):
            self._hashes[id_[:MIN_PREFIX]][id_] = self._ids[data]


def _documents(kernel: Kernel, entries: list[journal.Entry]) -> Iterator[Any]:
    """The messages, records and ids of decided blocks in a journal, as JSON values."""
    for _, event in entries:
        if isinstance(event, Message):
            yield kernel.program.document(event.payload)
        elif isinstance(event, journal.Lied):
            yield kernel.program.document(event.false.payload)
        elif isinstance(event, wire.Write):
            yield kernel.program.document(event.data)
        elif isinstance(event, wire.Replace):
            yield from map(kernel.program.document, event.records)
        elif isinstance(event, wire.Decide):
            yield [event.digest, event.parent]


def _computed(document: dict[str, Any], codec: Codec) -> Iterator[tuple[str, str]]:
    """Yield each attribute of an object that is no field and may be its id, with its value."""
    if MARK not in document:
        return
    with suppress(Exception):  # the author's code may raise anything
        value = codec.decode(document)
        for name in dir(value):
            member = getattr(type(value), name, None)
            is_derived = isinstance(member, property | cached_property) or not callable(member)
            if name in document or name.startswith("__") or not (is_derived or name in ID_NAMES):
                continue
            with suppress(Exception):
                result = getattr(value, name)
                id_ = _word(result() if callable(member) else result)
                is_constant = isinstance(member, str | bytes)
                if id_ and not is_constant and (name in ID_NAMES or HASH.fullmatch(id_)):
                    yield name, id_
        yield DECIDED, codec.digest(0, value)


def _word(value: Any) -> str:
    """A possible id as text, with bytes in hexadecimal; empty for a value that can't be one."""
    if isinstance(value, bytes):
        return value.hex()
    return value.removeprefix(f"{MARK}bytes:") if isinstance(value, str) else ""
