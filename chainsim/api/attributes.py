"""The error for an unknown attribute of a cluster or a party."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from scenarios.errors import by_group, typing_hint
from scenarios.verbs.table import BUSINESS, GOVERNANCE

PARTY_GROUPS: Final = {
    "business": BUSINESS,
    "governance": GOVERNANCE,
    "transactions": ("submit", "submit_all", "send", "wait"),
    "queries": ("balance", "receipt", "statement"),
}


def refuse_unknown(owner: object, name: str, groups: Mapping[str, Sequence[str]]) -> object:
    """Implements ``__getattr__``: raises an ``AttributeError`` that lists the public attributes
    of ``owner``, in ``groups`` as far as those have them."""
    if name.startswith("_") or hasattr(type(owner), name):
        # Python also comes here when a property fails, whose own error must not be hidden.
        return object.__getattribute__(owner, name)
    public = [word for word in dir(owner) if not word.startswith("_")]
    own = {title: [word for word in group if word in public] for title, group in groups.items()}
    own["other"] = sorted(set(public).difference(*groups.values()))
    problem = f"{type(owner).__name__!r} object has no attribute {name!r}"
    lines = [problem + typing_hint(name, public), *by_group(own)]
    # Given the object, Python would add its own guess, such as `revoke` for `revive`.
    raise AttributeError("\n  ".join(lines), name=name, obj=None)
