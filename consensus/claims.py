"""Rules and value types for ``effects.Claim``, by which a protocol states its own invariants.

A node *claims* a value for a key, such as "b4" for ``vote/4``, and a rule compares it with earlier
claims. The rule ``same``, for example, fails the run if that node later claims another vote.
docs/reference/checks-and-claims.md expresses the usual lemmas of a BFT protocol as claims, in which
H is the height and R the round. The following advice continues that page.

Adapt the lemmas to your protocol as follows:

- If rounds don't restart at each height, omit H from the values. If each round also has only one
  slot, omit H from the keys too.
- If several slots can be in progress at once, as in PBFT's window, use one key ``lock/H`` per slot.
  In a round change, claim ``report/H/R`` for every slot of the window. Make a ``covers`` claim for
  a slot only if every round-change message in the quorum reports on that slot.
- If one leader decides many slots, one at a time, nodes may be at different heights during a view
  change. Replace the key ``report/H/R`` with ``report/R``, whose value is ``[H, the lock's
  round]``. Keep H in the value of ``lock`` too.
- If a proposal counts as its leader's vote, claim that vote too. Make no ``backed`` claim for the
  genesis block, which has no votes.

These habits avoid false alarms:

- Claim a vote before any node counts it, the voter included. Compute a message's claims when you
  sign it, and emit them when you send it. In an external protocol, a claim that precedes the sync
  of its write may outlive the vote in a crash.
- Claim every stored vote again at boot, since the node may have crashed between storing and
  claiming it.
- Resend a round-change message with its original content, because only a node's first vote for
  each key counts.
- Don't claim the number of decided blocks, because a disk fault may destroy some of an honest
  node's blocks.
- Avoid ``grows`` with the scope ``cluster``, unless only one node claims the key: a slow node may
  correctly claim a smaller value than a fast one.
"""

from collections.abc import Iterable
from enum import Enum
from math import isnan
from typing import Any, Final, Literal, get_args

from consensus.errors import InvalidClaim

Rule = Literal["same", "grows", "at-least", "at-most", "backed", "covers"]
"""The comparison that a claimed value must pass against the value stored for its key.

- ``same``: The default. Forbids another value, and remembers the claim. Use it for one vote per
  term, or one proposal per ballot and slot.
- ``grows``: Forbids a smaller value, and remembers the claim. Use it for the term, the promised
  ballot or the acknowledged index.
- ``at-least``: Forbids a smaller value, and remembers nothing. Use it at boot: the restored term or
  ballot is not below one that the node has announced.
- ``at-most``: Forbids a larger value, and remembers nothing. For example, a leader counts only
  entries that its follower has acknowledged.
- ``backed``: Forbids a value that no quorum has claimed, and remembers nothing. It states that a
  certificate is real.
- ``covers``: Forbids a value V unless a quorum has claimed values of at most V, and remembers
  nothing. For example, a proposal builds on round V, so a quorum must have reported no prepared
  block from a later round.
"""
Scope = Literal["node", "cluster"]
"""Whether a claim's key is private to each node, or shared by all nodes."""
type Value = int | float | str | bytes | tuple[Value, ...] | Typed | None
"""``same`` and ``backed`` accept values of any types. Under the other rules, values without an
order, such as a number and a string, end the run with exit code 70. In an external protocol, a key
has up to 256 characters, and a value up to 4,096 bytes of JSON.

- ``null``, or None, is below every other value.
- Numbers compare by size; ``false`` and ``true`` count as 0 and 1.
- Strings and bytes compare by code point, so ``"10"`` is below ``"9"``.
- Lists and tuples compare element by element: ``[1] < [1, 9] < [2]``.
- Dataclasses, structs, named tuples and enums compare by content, as block ids do. Objects of
  different classes are never equal, except that a named tuple may equal a tuple, and an ``IntEnum``
  an int.
"""

RULES: Final = get_args(Rule)
QUORUM_RULES: Final = ("backed", "covers")
"""For ``backed`` and ``covers``, a node *votes* by making a ``same`` or ``grows`` claim with the
scope ``node``. Only its first vote for each key counts. ``by`` lists the supposed voters, as in
``self.claim("vote/4", "b4", "backed", by=("n1", "n2", "n4"))``. A listed voter counts if its vote
matches, or if it is Byzantine and so could have signed anything. Omit ``by`` if the voters are
unknown, as with a threshold signature; any quorum will then do.

Weighted votes, and thresholds other than a quorum, are not supported. A vote still counts after its
node has lost its disk. Claims outlast a change of the validator set, and a quorum of any set so far
backs a claim.
"""
SCOPES: Final = get_args(Scope)
MAX_DEPTH: Final = 8
"""The deepest nesting of lists in a value."""


class Typed(dict[str, Any]):
    """A value with the name of its class. It is its own JSON, as in ``{"@Skip": [4]}``.

    Python lets a named tuple equal a tuple, and an ``IntEnum`` an int. The name of such a class
    ends with its plain base, as in ``{"@Phase(int)": 1}``.
    """

    def __hash__(self) -> int:  # type: ignore[override]
        return tuple(self.items()).__hash__()

    @classmethod
    def of(cls, kind: type, name: str, content: object) -> Typed:
        """Mark ``content`` as a value of the class ``kind``, which has the unique ``name``."""
        for base in (int, float, str, bytes, tuple):
            if issubclass(kind, base):
                return cls({f"@{name}({base.__name__})": content})
        return cls({f"@{name}": content})

    @property
    def name(self) -> str:
        return next(iter(self))

    @property
    def content(self) -> Any:
        return self[self.name]

    @property
    def equals_plain(self) -> bool:
        """Whether it equals the same content without a class."""
        return self.name.endswith(")")


def frozen(value: object, depth: int = 0) -> Value:
    """Return a claim's value with lists as tuples. Raises ``InvalidClaim`` if it has no order."""
    kind = type(value)
    if value is None or kind is int or kind is str:
        return value  # type: ignore[return-value]
    if isinstance(value, dict) and len(value) == 1:  # a ``Typed``, perhaps read from JSON
        [(name, content)] = value.items()
        if isinstance(name, str) and name.startswith("@"):
            return Typed({name: frozen(content, depth)})
    if isinstance(value, Enum) and isinstance(value, (int, float, str, bytes)):
        return Typed.of(kind, _full_name(kind), frozen(value.value, depth))
    if isinstance(value, tuple) and hasattr(kind, "_fields"):
        return Typed.of(kind, _full_name(kind), frozen(tuple(value), depth))
    if isinstance(value, (int, str, bytes)) or (isinstance(value, float) and not isnan(value)):
        return value
    if not isinstance(value, (tuple, list)):
        what = "NaN" if isinstance(value, float) else f"a value of type {type(value).__name__}"
        raise InvalidClaim(f"{what} has no order. Claim a number, a string, null or a list of them")
    if depth == MAX_DEPTH:
        raise InvalidClaim(f"the value is nested more than {MAX_DEPTH} deep. Claim a flat list")
    return tuple([frozen(item, depth + 1) for item in value])


def _full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def without_classes(value: Any) -> Any:
    """Replace each ``Typed`` in a value by its content."""
    if type(value) is Typed:
        return without_classes(value.content)
    if type(value) is tuple or type(value) is list:
        return type(value)(map(without_classes, value))
    return value


def signers_of(by: object, rule: Rule) -> tuple[str, ...]:
    """Return a claim's signers in sorted order, repetitions included. Raises ``InvalidClaim``."""
    if rule not in QUORUM_RULES:
        raise InvalidClaim(f"the rule {rule} takes no signers. Use backed or covers, or omit `by`")
    if isinstance(by, Iterable) and not isinstance(by, str):
        signers = list(by)
        if all(isinstance(name, str) for name in signers):
            return tuple(sorted(signers))
    raise InvalidClaim('`by` is not a list of names. List the ids of the signers, as in ["n1"]')


def is_same(one: Any, other: Any) -> bool:
    """Whether two values are equal. Values of different classes are not, at any depth."""
    if one == other:
        return True
    if type(one) is Typed and type(other) is Typed:
        return one.name == other.name and is_same(one.content, other.content)
    if type(one) is Typed:
        return one.equals_plain and is_same(one.content, other)
    if type(other) is Typed:
        return is_same(other, one)
    if isinstance(one, tuple | list) and isinstance(other, tuple | list):
        return len(one) == len(other) and all(map(is_same, one, other))
    return False


def is_below(one: Value, other: Value) -> bool:
    """Whether ``one`` is the smaller value. Raises ``TypeError`` if their types differ, or if
    nothing but a class tells them apart.

    None is below all other values. Tuples compare by their first difference, and else by length.
    """
    mine, theirs = without_classes(one), without_classes(other)
    if mine == theirs and not is_same(one, other):
        raise TypeError("classes have no order")
    return _is_plain_below(mine, theirs)


def _is_plain_below(one: Value, other: Value) -> bool:
    if one is None or other is None:
        return other is not None
    if isinstance(one, tuple) and isinstance(other, tuple):
        for mine, theirs in zip(one, other, strict=False):
            if mine != theirs:
                return _is_plain_below(mine, theirs)
        return len(one) < len(other)
    return one < other  # type: ignore[operator]
