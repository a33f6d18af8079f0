"""Rules and value types for ``effects.Claim``, by which a protocol states its own invariants."""

from __future__ import annotations

from collections.abc import Iterable
from math import isnan
from typing import Final, Literal, TypeAlias, get_args

from consensus.errors import InvalidClaim

Rule = Literal["same", "grows", "at-least", "at-most", "backed", "covers"]
"""The comparison that a claimed value must pass against the value stored for its key.

``same`` forbids another value and ``grows`` a smaller one; both then store the new value.
``at-least`` forbids a smaller value and ``at-most`` a larger one; they store nothing.
``backed`` requires that a quorum has claimed this value for the key, and ``covers`` that a quorum
has claimed at most this value; they store nothing either.
"""
Scope = Literal["node", "cluster"]
"""Whether a claim's key is private to each node, or shared by all nodes."""
Value: TypeAlias = "int | float | str | bytes | tuple[Value, ...] | None"

RULES: Final = get_args(Rule)
QUORUM_RULES: Final = ("backed", "covers")
SCOPES: Final = get_args(Scope)
MAX_DEPTH: Final = 8
"""The deepest nesting of lists in a value."""


def frozen(value: object, depth: int = 0) -> Value:
    """Return a claim's value with lists as tuples. Raises ``InvalidClaim`` if it has no order."""
    if value is None or isinstance(value, (int, str, bytes)):
        return value
    if isinstance(value, float) and not isnan(value):
        return value
    if not isinstance(value, (tuple, list)):
        what = "NaN" if isinstance(value, float) else f"a value of type {type(value).__name__}"
        raise InvalidClaim(f"{what} has no order. Claim a number, a string, null or a list of them")
    if depth == MAX_DEPTH:
        raise InvalidClaim(f"the value is nested more than {MAX_DEPTH} deep. Claim a flat list")
    return tuple([frozen(item, depth + 1) for item in value])


def signers_of(by: object, rule: Rule) -> tuple[str, ...]:
    """Return a claim's signers in sorted order, repetitions included. Raises ``InvalidClaim``."""
    if rule not in QUORUM_RULES:
        raise InvalidClaim(f"the rule {rule} takes no signers. Use backed or covers, or omit `by`")
    if isinstance(by, Iterable) and not isinstance(by, str):
        signers = list(by)
        if all(isinstance(it, str) for it in signers):
            return tuple(sorted(signers))
    raise InvalidClaim('`by` is not a list of names. List the ids of the signers, as in ["n1"]')


def is_below(one: Value, other: Value) -> bool:
    """Whether ``one`` is the smaller value. Raises ``TypeError`` if their types differ.

    None is below all other values. Tuples compare by their first difference, and else by length.
    """
    if one is None or other is None:
        return other is not None
    if isinstance(one, tuple) and isinstance(other, tuple):
        for mine, theirs in zip(one, other, strict=False):
            if mine != theirs:
                return is_below(mine, theirs)
        return len(one) < len(other)
    return one < other  # type: ignore[operator]
