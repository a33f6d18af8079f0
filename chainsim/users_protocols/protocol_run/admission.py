"""Decides whether a Byzantine node could really send a given forged message.

A scenario or a search for failures may spell out the content of a forgery, as a JSON value. That
content is based on a *model*: a genuine message that the attacker has sent or received. It may
differ from the model only as a real attacker could make it differ:

- The attacker may replace the signature of the model's sender with its own.
- Only *mutable* fields (those that the protocol allows to be forged) change, and numbers stay
  within the ranges that the protocol declares.
- Every signature of another validator is a copy of one that the attacker has received.

No cryptography is involved: a *signature* is simply a node's id in a field that the protocol has
declared as naming a signer. The ``Layout`` knows those fields. ``lies.py`` builds the forgeries,
and calls these functions to validate them.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from chainsim.users_protocols.external.values import MARK
from consensus.declaring.external import Path, values_in
from nodes.byzantine.forging.signed_parts import Key, Layout, containers, json_children

Ranges = Mapping[str, tuple[int, int]]


def replace_signatures(value: Any, author: str, liar: str, layout: Layout) -> Any:
    """Return a copy of ``value`` with ``author``'s signatures replaced by those of the attacker
    ``liar``. Other nodes' votes, certificates (collections of votes) and lists are unchanged."""
    if not isinstance(value, dict | list):
        return value
    signer_key = layout.signer_key(value)
    if signer_key is not None and json_children(value)[signer_key] != author:
        return value
    members = {}
    for key, part in json_children(value).items():
        if key == signer_key:
            members[key] = liar
        elif isinstance(part, dict | list) and key != "@list" and not layout.entries(key, part):
            members[key] = replace_signatures(part, author, liar, layout)
        else:
            members[key] = part
    return members if isinstance(value, dict) else list(members.values())


def keeps_fixed_fields(model: Any, forged: Any, mutable: Iterable[Path], author: str = "") -> bool:
    """Whether ``forged`` equals ``model`` outside the ``mutable`` paths.

    If the model was sent by another node, pass that node as ``author``. A fixed field that contains
    its id may be a signature that the protocol forgot to declare. To be safe, the result is then
    False.
    """
    paths = list(mutable)
    if () in paths:  # this whole value is mutable
        return True
    if not isinstance(model, dict | list):
        return type(model) is type(forged) and model == forged and (not author or model != author)
    if not paths and isinstance(model, list):
        return bool(model == forged)  # a copied certificate may contain the author's genuine vote
    if (
        type(model) is not type(forged)
        or json_children(model).keys() != json_children(forged).keys()
    ):
        return False
    for key, part in json_children(model).items():
        inner = [path[1:] for path in paths if path[0] == key]
        if not keeps_fixed_fields(part, json_children(forged)[key], inner, author):
            return False
    return True


def keeps_ranges(forged: Any, mutable: Mapping[str, Path], ranges: Ranges) -> bool:
    """Whether each number is within the range that is declared for its field's name."""
    if not ranges:
        return True
    fields: list[tuple[Key, Any]] = list(values_in(forged, mutable).items())
    for holder in containers(forged):
        fields += json_children(holder).items()
    for key, value in fields:
        name = str(key).partition(MARK)[0]  # a key may end in a type, as in "votes@set"
        if type(value) is int and name in ranges:
            low, high = ranges[name]
            if not low <= value <= high:
                return False
    return True
