"""Finds the votes and certificates in the JSON messages of a user's external protocol.

An attacker needs this to know which parts it can't change without forging a signature. The protocol
declares the keys that name signers. The object that has such a key is what they signed:

    {"round": 3, "by": "v1"}            a vote
    {"round": 3, "by": ["v1", "v2"]}    a certificate: both signed round 3

The signers may also be a map by name, or a list of votes. A list or map of votes under any other
key is a certificate too, but its signers have signed only their own votes.
"""

from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

import msgspec

from consensus.types import NodeId

Key = str | int
Entry = tuple[NodeId, Any]
"""A signer, and its item in a certificate: its name, its vote, or its value in a map."""


class Layout(NamedTuple):
    """The keys and list indexes under which a protocol names signers, and the possible names."""

    keys: Collection[Key]
    ids: tuple[NodeId, ...]

    def signer_key(self, value: Any) -> Key | None:
        """The key or index at which a vote names its signer; None if ``value`` is not a vote."""
        for key, part in json_children(value).items():
            if key in self.keys and part in self.ids:
                return key
        return None

    def entries(self, key: Key, value: Any) -> list[Entry]:
        """The (signer, item) pairs of ``value``, found under ``key``, if it is a certificate.
        Otherwise the list is empty."""
        entries = []
        for item_key, item in json_children(value).items():
            if (signer_key := self.signer_key(item)) is not None:
                signer = item[signer_key]
            elif key in self.keys:
                signer = item if isinstance(value, list) else item_key
            else:
                return []
            if signer not in self.ids or (isinstance(value, dict) and item_key != signer):
                return []
            entries.append((signer, item))
        return entries

    def certificates(self, value: Any) -> dict[Key, list[Entry]]:
        """The certificates among the direct parts of ``value``."""
        return {
            key: entries
            for key, part in json_children(value).items()
            if (entries := self.entries(key, part))
        }

    def signatures(self, document: Any) -> Iterator[tuple[NodeId, bytes]]:
        """Yield each signer in a document, with an encoding of what it has signed."""
        for value in containers(document):
            for key, part in json_children(value).items():
                if key in self.keys:
                    rest = {str(k): field for k, field in json_children(value).items() if k != key}
                    entries = [(part, part)] if part in self.ids else self.entries(key, part)
                    for signer, item in entries:
                        yield signer, msgspec.json.encode((rest, item), order="sorted")


def json_children(value: Any) -> dict[Key, Any]:
    """The members of an object by key, or of a list by index; empty for any other value."""
    if isinstance(value, dict):
        return value
    return dict(enumerate(value)) if isinstance(value, list) else {}


def containers(value: Any) -> Iterator[Any]:
    """Yield every object and list in a JSON value, itself included."""
    waiting = [value]
    while waiting:
        if isinstance(value := waiting.pop(), dict | list):
            yield value
            waiting += json_children(value).values()


def changed_scalars(old: Any, new: Any) -> dict[Any, Any]:
    """Compare two JSON documents, and map each scalar of ``old`` that changed to its new value.

    ``{"round": 3}`` and ``{"round": 4}`` give ``{3: 4}``. Changes of type are left out.
    """
    if not isinstance(old, dict | list):
        return {old: new} if type(old) is type(new) and old != new else {}
    replacements: dict[Any, Any] = {}
    for key, part in json_children(old).items():
        replacements = changed_scalars(part, json_children(new).get(key)) | replacements
    return replacements
