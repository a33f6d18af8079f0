"""Guesses which objects in a run of a user's own consensus protocol are blocks, and their ids.

The report of a failed run can then refer to a block by name, instead of repeating its contents.
Protocols don't declare their blocks, so this module examines every message, disk record and final
node state, each as a JSON value (a *document*). An object counts as a block in three cases:

- It has an id as a property, attribute or method, and that id occurs elsewhere in the run.
- The protocol passed the object itself to ``decide``, the call that commits a block.
- It has a field from ``ID_NAMES``, and contains *tokens*: strings that stand for client requests.
"""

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
from nodes.byzantine.forging.signed_parts import containers, json_children

ID_NAMES: Final = ("id", "hash", "digest", "block_id", "block_hash")
HASH: Final = re.compile(r"(0x)?[0-9a-fA-F]{4,}|\S{17,}")
"""Matches ids that look like a hash, unlike a readable id such as ``n1-3``."""
MIN_PREFIX: Final = 6
"""The least number of digits by which a shortened hash is recognised."""
DECIDED: Final = "decide"
"""A made-up attribute name, for the digest that ``decide`` computes when given a whole block."""


class Blocks:
    """The blocks of one finished run. ``kernel`` executed the run, and ``entries`` is its log."""

    def __init__(self, kernel: Kernel, entries: list[journal.Entry]) -> None:
        self.contents: Final[dict[str, list[Any]]] = {}
        """The documents with each id. There are several if the id doesn't cover every field."""
        self._ids: Final[dict[bytes, str]] = {}
        """A block's JSON encoding -> its id."""
        self._hashes: Final[dict[str, dict[str, str]]] = defaultdict(dict)
        """A prefix of ``MIN_PREFIX`` digits -> each hash with that prefix -> its block's id."""
        documents = list(_journal_documents(kernel, entries))
        texts = {
            _as_text(part)
            for holder in containers(documents)
            for part in json_children(holder).values()
        }
        self._seen_prefixes: Final = {text[:MIN_PREFIX] for text in texts}
        self._decided: Final = {event.digest for _, event in entries if type(event) is wire.Decide}
        # A genesis block is usually neither sent nor stored.
        documents += [
            process.instance.state() for process in kernel.processes.values() if process.instance
        ]
        objects = {
            encode(holder): holder for holder in containers(documents) if type(holder) is dict
        }
        # Smallest first: if a block and a message around it offer the same id, the block gets it.
        self._objects: Final = dict(sorted(objects.items(), key=lambda item: len(item[0])))
        if isinstance(kernel.program, NodeProgram):
            # Computing ids runs the user's code, which ``Guard`` interrupts if it never returns.
            with suppress(EndlessHandler), Guard():
                self._add_by_computed_id(kernel.program.codec.scratch())
        self._add_by_stored_id(kernel.tokens)

    def id_of(self, value: Any) -> str | None:
        """The id of a JSON value that is a block."""
        return self._ids.get(encode(value)) if self._ids and type(value) is dict else None

    def hashed_as(self, value: Any) -> str | None:
        """The id of the only block of which ``value`` is a hash, in full or shortened."""
        text = _as_text(value)
        hashes = self._hashes.get(text[:MIN_PREFIX], {})
        ids = {
            id_ for hash_, id_ in hashes.items() if hash_.startswith(text) or text.startswith(hash_)
        }
        return hashes.get(text) or (ids.pop() if len(ids) == 1 else None)

    def are_in(self, value: Any) -> bool:
        """Whether a JSON value contains a block, or refers to one."""
        inner = (part for holder in containers([value]) for part in json_children(holder).values())
        return any(self.hashed_as(part) or self.id_of(part) for part in inner)

    def _add_by_computed_id(self, codec: Codec) -> None:
        """Add the blocks whose id is computed, by their class or by ``decide``."""
        # A source is a pair (class name, attribute). Each id belongs to the first source with it.
        owners: dict[str, tuple[str, str]] = {}
        candidates: dict[tuple[str, str], dict[bytes, str]] = defaultdict(dict)
        for data, document in self._objects.items():
            for attribute, id_ in _computed_id_candidates(document, codec):
                source = document[MARK], attribute
                # A hash within the object's own data points to another block, such as its parent.
                is_reference = bool(HASH.fullmatch(id_)) and id_.encode() in data
                if not is_reference and owners.setdefault(id_, source) == source:
                    candidates[source][data] = id_
        for kind, attribute in sorted(candidates, key=lambda source: source[1] not in ID_NAMES):
            ids = candidates[kind, attribute]
            if attribute == DECIDED:
                is_block = not self._decided.isdisjoint(ids.values())
            else:
                is_block = any(id_[:MIN_PREFIX] in self._seen_prefixes for id_ in ids.values())
                is_block |= kind.endswith("Block") and attribute in ID_NAMES
            if is_block:
                for data, id_ in ids.items():
                    self._add(data, id_, is_hash=attribute == DECIDED)

    def _add_by_stored_id(self, tokens: set[str]) -> None:
        """Add the blocks that store their id in a field.

        A vote may have such a field too. So an object counts only if objects with its field names
        contain tokens, and if no other such object has the same id.
        """
        token_shapes = set()
        for document in self._objects.values():
            if not tokens.isdisjoint(map(_as_text, document.values())):
                token_shapes.add(tuple(document))
        stated = defaultdict(list)
        for data, document in self._objects.items():
            id_ = next((_as_text(document[name]) for name in ID_NAMES if name in document), "")
            if tuple(document) in token_shapes and HASH.fullmatch(id_) and id_ not in tokens:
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


def _journal_documents(kernel: Kernel, entries: list[journal.Entry]) -> Iterator[Any]:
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


def _computed_id_candidates(document: dict[str, Any], codec: Codec) -> Iterator[tuple[str, str]]:
    """Rebuild the Python object from ``document``, whose key ``MARK`` names its class. Yield (name,
    value) for each property, attribute or method that may give its id; fields are skipped."""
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
                id_ = _as_text(result() if callable(member) else result)
                is_constant = isinstance(member, str | bytes)
                if id_ and not is_constant and (name in ID_NAMES or HASH.fullmatch(id_)):
                    yield name, id_
        yield DECIDED, codec.digest(0, value)


def _as_text(value: Any) -> str:
    """A possible id as text, with bytes in hexadecimal; empty for a value that can't be one."""
    if isinstance(value, bytes):
        return value.hex()
    return value.removeprefix(f"{MARK}bytes:") if isinstance(value, str) else ""
