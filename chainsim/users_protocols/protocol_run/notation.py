"""Formats the JSON messages of a user's protocol briefly, as a paper would, for a run's report.

*Tokens* (short strings that stand for batches of requests) become A, B and C. Hashes become h1, h2
and h3, in the order in which the reader meets them. A certificate is shown as its signers, without
the fields that the object around it also has. Empty lists are left out. A block is written in full
where it first appears, as ``Block h1(round=1, …)``, and later by its name.

Python objects arrive encoded as JSON with a ``MARK``: the key "@" holds an object's class, and a
key such as "@set" wraps a collection. ``Layout`` knows which keys name signers.
"""

import re
from collections.abc import Container
from string import ascii_uppercase
from typing import Any, Final

from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external.values import MARK, collection_mark
from chainsim.users_protocols.protocol_run.blocks import ID_NAMES, Blocks
from nodes.byzantine.forging.signed_parts import Key, Layout, containers, json_children

HEX: Final = re.compile(r"(?<![0-9A-Za-z])[0-9a-f]{4,}(?![0-9A-Za-z])")
HASH_PREFIX: Final = 8
"""Hashes that agree in this many digits get one name, since protocols often shorten them."""
MAX_ITEMS: Final = 3
"""A longer list shows only its last items, unless that would hide a block."""
MAX_DEPTH: Final = 5
MAX_TEXT: Final = 60


class Notation:
    """The names of one run's tokens and hashes."""

    def __init__(self, layout: Layout, tokens: Container[str], blocks: Blocks) -> None:
        self._layout: Final = layout
        self._tokens: Final = tokens
        self._letters: Final[dict[str, str]] = {}
        self._hashes: Final[dict[str, str]] = {}
        self._blocks: Final = blocks
        self._mentioned: Final[list[str]] = []
        """The ids of the blocks that were named since the last call of ``definitions``."""
        self._written: Final[set[str]] = set()
        """The ids of the blocks that were written in full."""

    def scratch(self) -> Notation:
        """A copy for formatting texts that are only compared. It has its own short names, and never
        writes a block in full."""
        other = Notation(self._layout, self._tokens, self._blocks)
        other._written.update(self._blocks.contents)
        return other

    def text(self, text: str) -> str:
        """A string with its tokens and hashes shortened. A long one is cut, unless it names a
        block."""
        mentioned = len(self._mentioned)
        named = sanitise_text(self.named(text))
        is_whole = len(named) <= MAX_TEXT or len(self._mentioned) > mentioned
        return named if is_whole else named[:MAX_TEXT] + "…"

    def named(self, text: str) -> str:
        """A string with the short names of its tokens and hashes."""
        if self._blocks.hashed_as(text):
            return self._name(text)
        return HEX.sub(lambda match: self._name(match[0]), text)

    def blocks_in(self, document: Any) -> tuple[str, ...]:
        """The names of the blocks that a message carries."""
        ids = filter(None, map(self._blocks.id_of, containers(document)))
        return tuple(dict.fromkeys(map(self.text, reversed(list(ids)))))

    def definitions(self) -> tuple[str, ...]:
        """Write out the blocks that have so far only been named, and those that they name."""
        texts = []
        while self._mentioned:
            if (id_ := self._mentioned.pop(0)) not in self._written:
                texts.append(self._format_block(id_, self._blocks.contents[id_][0]))
        return tuple(texts)

    def _format_block(self, id_: str, block: Any, kind: str = "") -> str:
        """A block; ``kind`` is that of the message if the block is a whole message."""
        name = self.text(id_)
        if id_ in self._written and len(self._blocks.contents[id_]) == 1:
            return f"{kind} {name}".strip()
        self._written.add(id_)
        own_id = {
            key: block[key] for key in ID_NAMES if self._blocks.hashed_as(block.get(key)) == id_
        }
        fields = self._fields(block, {"kind": kind, "type": kind, **own_id}, 1)
        return f"{kind or block.get(MARK, 'block')} {name}({fields})"

    def _name(self, digits: str) -> str:
        """The short name of a token or hash. Other short strings of digits stay unchanged."""
        if digits not in self._tokens:
            if id_ := self._blocks.hashed_as(digits):
                self._mentioned.append(id_)
            elif len(digits) < HASH_PREFIX:
                return digits
            return self._hashes.setdefault(id_ or digits[:HASH_PREFIX], f"h{len(self._hashes) + 1}")
        lap, letter = divmod(len(self._letters), len(ascii_uppercase))
        return self._letters.setdefault(digits, ascii_uppercase[letter] + (str(lap) if lap else ""))

    def message(self, kind: str, document: Any, known: dict[str, Any], sender: str) -> str:
        """A message, without its sender's signatures and the fields whose values are ``known``."""
        if type(document) is not dict or collection_mark(document):
            return f"{kind} {self.value(document)}".strip()
        if id_ := self._blocks.id_of(document):
            return self._format_block(id_, document, kind)
        left_out = known | {key: sender for key in self._layout.keys if isinstance(key, str)}
        trimmed = {}
        for key, part in document.items():
            is_own_vote = type(part) is dict and part.get(self._layout.signer_key(part)) == sender
            is_trimmed = is_own_vote and not self._blocks.id_of(part)
            trimmed[key] = _without_members(part, left_out) if is_trimmed else part
        fields = self._fields(trimmed, {"kind": kind, "type": kind, **left_out}, 0)
        return f"{kind or 'message'}({fields})" if fields else kind or "message"

    def value(self, value: Any, key: Key = "", holder: Any = None, depth: int = 0) -> str:
        """Format any JSON value. ``holder`` is the object that contains it under ``key``."""
        if type(value) is str:
            return self.text(value.partition(":")[2] if value.startswith(MARK) else value) or "''"
        if not isinstance(value, dict | list):
            return str(value)
        if id_ := self._blocks.id_of(value):
            return self._format_block(id_, value)
        if depth >= MAX_DEPTH and not self._blocks.are_in(value):
            return "…"
        if type(value) is dict and (mark := collection_mark(value)):
            return self.value(value[mark], key, holder, depth)
        # A list of signed blocks looks like a certificate, but must not be shown as one.
        entries = self._layout.entries(key, value)
        if entries and not any(self._blocks.id_of(item) for _, item in entries):
            return self._format_certificate(entries, holder, depth + 1)
        if type(value) is dict:
            fields = self._fields(value, {}, depth + 1)
            return f"{value[MARK]}({fields})" if MARK in value else f"{{{fields}}}"
        is_cut = len(value) > MAX_ITEMS and all(isinstance(item, dict | list) for item in value)
        is_cut = is_cut and not self._blocks.are_in(value[:-2])
        items = [self.value(item, depth=depth + 1) for item in value[-2 if is_cut else 0 :]]
        omitted = f"{len(value) - 2} more, " if is_cut else ""
        return f"[{omitted}{', '.join(items)}]"

    def _fields(self, members: dict[Key, Any], left_out: dict[Any, Any], depth: int) -> str:
        texts = []
        for key, part in _without_members(members, left_out).items():
            if key != MARK and part != []:
                name = self.text(str(key).partition(MARK)[0])
                texts.append(f"{name}={self.value(part, key, members, depth)}")
        return ", ".join(texts)

    def _format_certificate(self, entries: list[tuple[str, Any]], holder: Any, depth: int) -> str:
        signers: dict[str, list[str]] = {}
        for signer, item in sorted(entries, key=lambda entry: self._layout.ids.index(entry[0])):
            signers.setdefault(self._signed(signer, item, holder, depth), []).append(signer)
        groups = []
        for vote, voters in signers.items():
            names = " ".join(voters)
            groups.append(f"{vote} by {names}" if vote else names)
        return f"[{'; '.join(groups)}]"

    def _signed(self, signer: str, item: Any, holder: Any, depth: int) -> str:
        """Format one vote of a certificate, without its signer and the fields that it shares with
        ``holder``, the object that contains the certificate."""
        if item == signer:
            return ""
        key = self._layout.signer_key(item)
        if type(item) is list:
            return self.value(
                [part for place, part in enumerate(item) if place != key], depth=depth
            )
        if type(item) is not dict:
            return self.value(item, depth=depth)
        left_out: dict[Any, Any] = {**json_children(holder), key: signer}
        fields = self._fields(item, left_out, depth)
        return str(item.get(MARK, "")) + (f"({fields})" if fields else "")


def _without_members(members: dict[Any, Any], left_out: dict[Any, Any]) -> dict[Any, Any]:
    """The members that don't have the value that ``left_out`` gives for their key."""
    return {key: part for key, part in members.items() if (key, part) not in left_out.items()}
