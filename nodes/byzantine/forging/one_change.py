"""Corrupts one field of a message, for a Byzantine validator that tests its peers' validation.

A *change* is written ``type.field=value``. For example, ``commit.epoch=next`` adds one to the epoch
of a COMMIT, and ``view-change.checkpoints.sequence=older`` reaches into a nested message.
``changes_of`` lists all possible changes from a message type's declared fields, so new message
types and protocols need no code here. ``changed`` applies one of them.

A random search enables up to a sixteenth of all changes at once. After a failure, it shrinks them
to those that the failure needs.
"""

from collections.abc import Callable
from functools import cache
from typing import Any, Final

import msgspec
from msgspec import inspect

from consensus.declaration import Declaration
from consensus.encoding import digest_of
from consensus.messages import CertifiedBatch, Message
from consensus.types import NodeId
from nodes.byzantine.attacker import Attacker

ANOTHER: Final = "another"
OLDER: Final = "older"
SIGNATURE: Final = "signature"
"""The name of the signature field; a message is not re-signed after this field is altered."""
VALUES: Final[dict[type[inspect.Type], tuple[str, ...]]] = {
    inspect.IntType: ("next", "previous", "far", "empty", ANOTHER, OLDER),
    inspect.BoolType: ("next",),
    inspect.StrType: ("next", "empty", ANOTHER, OLDER),
    inspect.BytesType: ("next", "empty", ANOTHER, OLDER),
    inspect.VarTupleType: ("next", "previous", "reversed", "repeated", "empty", ANOTHER, OLDER),
    inspect.UnionType: ("empty", ANOTHER, OLDER),
    inspect.StructType: (ANOTHER, OLDER),
}
"""A change is written ``type.field=value``, as in ``commit.epoch=next``. It may name any field of
any message, inside lists, certificates and batches too. A re-signed copy with that one change
precedes each real message. The values that a field can take depend on its type:

- ``next``: A number becomes one more, a Boolean its opposite, a name that of the next validator,
  and bytes an unknown digest. A list has its last item twice.
- ``previous``: A number becomes one less, and a list loses its last item.
- ``far``: A number grows by the number of validators, so that a view keeps its primary. A time
  moves beyond the bound on clock drift.
- ``reversed``: A list is in the other order.
- ``repeated``: A list has its first item in all places.
- ``empty``: A number becomes 0, and any other value empty or absent.
- ``another``: The value in the latest such message of another validator.
- ``older``: The value in an earlier such message of the attacker.
"""


@cache
def changes_of(kind: Any) -> tuple[str, ...]:
    """The names of all single-field corruptions that apply to the message type ``kind``."""
    tag = kind.TYPE
    names: dict[str, None] = {}

    def visit(declared: inspect.Type, name: str) -> None:
        # Skip an optional tuple of fixed length: "empty" would make it (), which can't be encoded.
        options = getattr(declared, "types", ())
        has_pair = any(isinstance(option, inspect.TupleType) for option in options)
        if name != tag and not has_pair:
            names.update(dict.fromkeys(f"{name}={v}" for v in VALUES.get(type(declared), ())))
        match declared:
            case inspect.StructType(fields=fields):
                for field in fields:
                    if field.name != "padding":  # no receiver reads it
                        visit(field.type, f"{name}.{field.name}")
            case inspect.VarTupleType(item_type=inspect.StructType() | inspect.TupleType() as item):
                visit(item, name)
            case inspect.TupleType(item_types=items):
                for place, part in enumerate(items):
                    visit(part, f"{name}.{place}")
            case inspect.UnionType(types=types):
                for option in types:
                    if isinstance(option, inspect.StructType | inspect.IntType):
                        visit(option, name)

    visit(inspect.type_info(kind), tag)
    return tuple(names)


def protocol_corruptions(protocol: Declaration) -> tuple[str, ...]:
    """The names of all single-field corruptions of any message type of ``protocol``."""
    certified: Any = CertifiedBatch[protocol.certificate]  # type: ignore[name-defined]
    kinds = (certified if kind is CertifiedBatch else kind for kind in protocol.types.values())
    return sum(map(changes_of, kinds), ())


def changed(
    message: Message, change: str, attacker: Attacker, others: Message | None, own: Message | None
) -> Message | None:
    """Apply one change and re-sign the parts that the attacker had signed; None if inapplicable.

    The value ``another`` comes from ``others``, a peer's latest message of this type. ``older``
    comes from ``own``, an earlier message of the attacker.
    """
    name, _, value = change.partition("=")
    path = tuple(name.split(".")[1:])
    far = attacker.committee.n  # the offset for "far"; view + n has the same primary
    if path[-1].endswith("_us"):
        far = attacker.parameters.clock_drift_us + 3 * attacker.parameters.request_timeout_us

    def corrupt(before: Any) -> Any:
        if value in (ANOTHER, OLDER):
            return _read_field(others if value == ANOTHER else own, path)
        return _corrupted_value(before, value, attacker.committee.ids, far)

    try:
        forged: Message = _alter(message, path, corrupt, attacker)
    except LookupError, AttributeError:  # an empty list, an absent field, or no message to copy
        return None
    return None if forged == message else forged


def _corrupted_value(value: Any, how: str, ids: tuple[NodeId, ...], far: int) -> Any:
    """A corrupted ``value`` of the same type; ``how`` is "next", "previous", "empty" or such."""
    match value:
        case bool():
            return not value
        case int():
            return {"next": value + 1, "previous": value - 1, "far": value + far}.get(how, 0)
        case str() if how == "next":  # any string becomes a validator's name
            return ids[(ids.index(value) + 1) % len(ids)] if value in ids else ids[0]
        case bytes() if how == "next":
            return digest_of("nobody's", value)
        case tuple() if how != "empty":
            variants = {
                "next": (*value, value[-1]),
                "previous": value[:-1],
                "reversed": value[::-1],
            }
            return variants.get(how, value[:1] * len(value))
        case str() | bytes() | tuple():
            return type(value)()
    return None


def _alter(
    value: Any, path: tuple[str, ...], corrupt: Callable[[Any], Any], attacker: Attacker
) -> Any:
    """A copy of ``value`` whose field at ``path`` is replaced by ``corrupt(old value)``."""
    if not path:
        return corrupt(value)
    if isinstance(value, tuple):
        place, rest = _pick_item(value, path, attacker)
        return (*value[:place], _alter(value[place], rest, corrupt, attacker), *value[place + 1 :])
    name = path[0]
    before = getattr(value, name)
    after = _alter(before, path[1:], corrupt, attacker)
    fields = {name: after}
    if "digest" in value.__struct_fields__ and getattr(before, "digest", None) == value.digest:
        fields["digest"] = getattr(after, "digest", value.digest)  # match the new batch
    copy = msgspec.structs.replace(value, **fields)
    is_own = isinstance(value, Message) and value.sender == attacker.id
    return attacker.sign(copy) if is_own and path != (SIGNATURE,) else copy


def _pick_item(
    items: tuple[Any, ...], path: tuple[str, ...], attacker: Attacker
) -> tuple[int, tuple[str, ...]]:
    """Return the index of the item to alter in ``items``, and the rest of ``path``. In a list,
    prefer an item that the attacker can re-sign, else the last."""
    # Plain values form a tuple of fixed length, and the path names a position in it.
    if not isinstance(items[-1], msgspec.Struct | tuple):
        return int(path[0]), path[1:]
    own_indexes = [i for i, item in enumerate(items) if getattr(item, "sender", "") == attacker.id]
    return (own_indexes[0] if own_indexes else len(items) - 1), path


def _read_field(value: Any, path: tuple[str, ...]) -> Any:
    """Read the field of ``value`` at ``path``, taking the last item of each list."""
    while path:
        if not isinstance(value, tuple):
            value, path = getattr(value, path[0]), path[1:]
        elif isinstance(value[-1], msgspec.Struct | tuple):
            value = value[-1]
        else:
            value, path = value[int(path[0])], path[1:]
    return value
