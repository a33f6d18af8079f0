"""Edits a message as generic JSON, so that ``forgeries`` can forge messages of any protocol.

A ``Place`` is a part of a message that its sender could change without breaking another validator's
signature; ``Layout`` tells which parts are signed, and by whom. A ``Draft`` is a message under
edit. If it changes a value such as a block's hash, a *substitution* makes the same change wherever
else that value occurs, so that the forgery stays consistent.

A *path* is the keys that lead to a part. An object's class is under the key ``MARK``, and a list or
set is wrapped, as in {"@list": [...]}. Edits copy only what they change, and share the rest.
"""

from collections.abc import Hashable, Iterator, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.users_protocols.external.forging import KIND_FIELDS
from chainsim.users_protocols.external.values import COLLECTIONS, MARK
from consensus.declaring.external import Path, field_at
from nodes.byzantine.forging.signed_parts import Key, Layout, json_children

MAX_DEPTH: Final = 5
"""Maximum length of a path. Without it, a message with nested blocks would have too many places."""

Substitutions = dict[Hashable, Any]
"""Maps ``key_of`` an old value to the new value."""


class Place(NamedTuple):
    """A part of a message that its sender can change."""

    path: Path
    field_id: Hashable
    """The class and the field that contain the part, such as ``("Vote", "round")``."""
    value: Any
    is_certified: bool = False
    """Whether the part is next to votes of other validators, which probably certify it."""


def field_id_of(outer: Hashable, holder: Any, key: Key) -> Hashable:
    """An identifier of the field ``key`` of ``holder``, such as ``("Vote", "round")``. If the
    holder has no class, the identifier ``outer`` of the enclosing field takes the place of the
    class."""
    if type(holder) is dict:
        return holder.get(MARK, outer), key
    # Positions in a top-level tuple count as fields, but all items of a nested list share one id.
    return outer, key if outer == () else "item"


def places_in(
    document: Any, mutable: Mapping[str, Path], layout: Layout, sender: str
) -> list[Place]:
    """List the parts of a message that the validator ``sender`` can change: the ``mutable`` fields,
    and everything inside them that no other validator has signed."""
    places: list[Place] = []
    # The path of a list or set leads into its wrapper, such as {"@list": …}.
    paths = dict.fromkeys(
        path[:-1] if path[-1] in COLLECTIONS else path for path in mutable.values()
    )
    for path in paths:
        # A path inside another mutable field is reached through that field.
        if any(path[:length] in paths for length in range(1, len(path))):
            continue
        field_id: Hashable = ()
        try:
            for length in range(len(path)):
                field_id = field_id_of(field_id, field_at(document, path[:length]), path[length])
            value = field_at(document, path)
        except LookupError:  # only some messages of this kind may have the field
            continue
        places += places_from(Place(path, field_id, value), layout, sender)
    return places


def places_from(place: Place, layout: Layout, sender: str) -> Iterator[Place]:
    """Yield ``place`` and, recursively, the places inside it that ``sender`` can change."""
    yield place
    members = json_children(place.value)
    signer_key = layout.signer_key(place.value)
    is_foreign = signer_key is not None and members[signer_key] != sender
    if not members or is_foreign or len(place.path) >= MAX_DEPTH:
        return
    is_certified = any(signer != sender for signer, _ in layout.signatures(place.value))
    for key, part in members.items():
        voter = json_children(part).get(layout.signer_key(part), sender)  # type: ignore[arg-type]
        is_foreign_item = type(place.value) is list and voter != sender
        if key not in (MARK, signer_key, *KIND_FIELDS) and not is_foreign_item:
            field_id = field_id_of(place.field_id, place.value, key)
            inner = Place((*place.path, key), field_id, part, is_certified)
            yield from places_from(inner, layout, sender)


class Draft:
    """A forgery that is being edited."""

    def __init__(self, document: Any, places: list[Place]) -> None:
        self.document = document
        self.places = list(places)
        """The places that can still change."""

    def put(self, place: Place, new: Any) -> None:
        """Replace a part, and remove it and its own parts from the places that can change."""
        self.document = _replace_at(self.document, place.path, new)
        length = len(place.path)
        self.places = [other for other in self.places if other.path[:length] != place.path]

    def substitute(self, substitutions: Substitutions, origin: Path = ()) -> None:
        """Apply ``substitutions`` throughout the message. A value that others' votes certify is
        left alone, unless the edit that began this, at the path ``origin``, is in that
        certificate."""
        if not substitutions:
            return
        for place in list(self.places):
            key = key_of(place.path[-1], place.value)
            is_free = not place.is_certified or origin[: len(place.path) - 1] == place.path[:-1]
            if key in substitutions and is_free and place in self.places:
                self.put(place, substitutions[key])
                if not json_children(place.value):
                    self.places.append(place._replace(value=substitutions[key]))


def _replace_at(document: Any, path: Path, new: Any) -> Any:
    if not path:
        return new
    copy = document.copy()
    copy[path[0]] = _replace_at(document[path[0]], path[1:], new)
    return copy


def key_of(field: Key, value: Any) -> Hashable:
    """The key of a value in ``Substitutions``. Numbers match only in fields of the same name."""
    if type(value) is int:
        return field, value
    return value if type(value) is str else msgspec.json.encode(value)


def substitutions_of(field: Key, old: Any, new: Any) -> Substitutions:
    """The substitutions that turn ``old`` into ``new``: of the whole, and of each changed part."""
    if old == new or type(old) is not type(new):
        return {}
    substitutions: Substitutions = {}
    for key, part in json_children(old).items():
        if key in json_children(new):
            substitutions = substitutions_of(key, part, new[key]) | substitutions
    if type(old) is not list:
        substitutions[key_of(field, old)] = new
    return substitutions


def items_of(value: Any) -> list[Any]:
    """The items of a tuple, list or set; empty for any other value."""
    if type(value) is dict and len(value) == 1:
        key, inner = next(iter(value.items()))
        return inner if key.startswith(MARK) and type(inner) is list else []
    return value if type(value) is list else []


def with_items(like: Any, items: list[Any]) -> Any:
    """A collection of the same type as ``like``."""
    return {next(iter(like)): items} if type(like) is dict else items
