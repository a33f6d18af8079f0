"""Writes the rows of a contract's table as JSON, and refuses those that would not read back.

JSON has no types, so a row is read by the type that its table declares. A subclass, or a tuple
where a list is declared, would come back as something else. So each row is read back before it is
stored, and compared with the original. A *path* such as ``row.bids[0].price`` names a part of it.
"""

import dataclasses
import re
from collections.abc import Callable, Iterator
from copy import copy
from datetime import datetime, time
from decimal import Decimal
from functools import cache
from typing import Any, Final, NamedTuple, get_type_hints

import msgspec
from msgspec import inspect as types
from msgspec.structs import force_setattr

ENCODING_ERRORS: Final = (TypeError, ValueError, OverflowError, RecursionError)
"""The exceptions that msgspec raises for a value that it can't encode as JSON."""
_SETS: Final = (types.SetType, types.FrozenSetType)
_CHANGEABLE: Final = (
    types.ListType,
    types.SetType,
    types.DictType,
    types.TypedDictType,
    types.ByteArrayType,
    types.AnyType,
    types.CustomType,
)


class Difference(NamedTuple):
    """The first part of a row that differs from the same part of its stored form."""

    path: str
    written: object
    read: object


class RowFormat[Row]:
    """The JSON of the rows of one type. Raises ``TypeError`` for a type that has none."""

    def __init__(self, row: type[Row]) -> None:
        try:
            self.decode: Final = msgspec.json.Decoder(row).decode
        except TypeError as error:
            raise TypeError(f"a table can't store {_unsupported_field(row)}: {error}") from None
        parts = list(_types_in(types.type_info(row), set()))
        self._has_sets: Final = any(isinstance(part, _SETS) for part in parts)
        self.is_changeable: Final = any(map(_is_changeable, parts))
        """Whether a row may contain something that can change in place, such as a list."""

    def encode(self, row: Row) -> str:
        """The JSON of a row. Raises ``ValueError`` unless it reads back equal and with the same
        types, except that an ``int`` may become a ``Decimal``."""
        try:
            text = msgspec.json.encode(with_sorted_sets(row) if self._has_sets else row).decode()
        except RecursionError:
            raise ValueError("it contains itself") from None
        except ENCODING_ERRORS as error:
            raise ValueError(f"row{_path_without_json(row)} has no JSON: {error}") from None
        try:
            read = self.decode(text)
        except msgspec.ValidationError as error:
            raise ValueError(_with_named_path(str(error), row)) from None
        if difference := _difference(row, read):
            raise ValueError(_describe(difference))
        return text

    def has_int_for_decimal(self, row: Row, text: str) -> bool:
        """Whether a row that ``encode`` has turned into ``text`` reads back with other types."""
        return _difference(self.decode(text), row) is not None

    def changed_path(self, row: Row, text: str) -> str | None:
        """The path of a part in which ``row`` differs from the stored ``text``; None if in none."""
        difference = _difference(row, self.decode(text))
        return f"row{difference.path}" if difference else None


def with_sorted_sets(value: Any) -> object:
    """A copy of a value for msgspec to encode, with a sorted list for each set, whose own order
    differs between processes. msgspec could sort sets too, but only together with dicts. That loses
    the order of a dict, and fails unless its keys are strings."""
    if isinstance(value, (set, frozenset)):
        return sorted(map(with_sorted_sets, value), key=msgspec.json.encode)
    if isinstance(value, (list, tuple)):
        return list(map(with_sorted_sets, value))
    if isinstance(value, dict):
        return {key: with_sorted_sets(item) for key, item in value.items()}
    if names := _field_names(type(value)):
        value = copy(value)
        assign = force_setattr if isinstance(value, msgspec.Struct) else object.__setattr__
        for name in names:
            assign(value, name, with_sorted_sets(getattr(value, name)))
    return value


def _difference(written: Any, read: Any) -> Difference | None:
    """Compares two values with all their parts and types."""
    kind = type(written)
    if kind is not type(read):
        is_same = kind is int and type(read) is Decimal and written == read
    elif names := _field_names(kind):
        for name in names:
            if inner := _difference(getattr(written, name), getattr(read, name)):
                return inner._replace(path=f".{name}{inner.path}")
        return None
    elif kind in (list, tuple, dict, set, frozenset):
        return _difference_of_items(written, read)
    elif kind is Decimal:
        is_same = not (written.is_nan() or read.is_nan()) and written == read
    elif kind in (datetime, time):  # JSON keeps only the offset of a time zone.
        is_same = written == read and written.tzinfo == read.tzinfo
    else:
        is_same = written == read
    return None if is_same else Difference("", written, read)


def _difference_of_items(written: Any, read: Any) -> Difference | None:
    """Like ``_difference``, for two collections of one type."""
    is_set = isinstance(written, set | frozenset)
    if len(written) != len(read) or (is_set and written != read):
        return Difference("", written, read)
    if is_set:
        equals = {item: item for item in read}
        return next(filter(None, (_difference(item, equals[item]) for item in written)), None)
    if isinstance(written, dict):
        if keys := next(filter(None, map(_difference, written, read)), None):
            return keys._replace(path=".keys()")
        items = zip(written, written.values(), read.values(), strict=True)
    else:
        items = zip(range(len(written)), written, read, strict=True)
    for index, ours, theirs in items:
        if inner := _difference(ours, theirs):
            return inner._replace(path=f"[{index!r}]{inner.path}")
    return None


def _find_field_names(kind: type) -> tuple[str, ...]:
    """The fields of a dataclass, a struct or a ``NamedTuple``; none for another type."""
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    return getattr(kind, "__struct_fields__" if issubclass(kind, msgspec.Struct) else "_fields", ())


_field_names: Final[Callable[[type], tuple[str, ...]]] = cache(_find_field_names)


def _types_in(info: types.Type, seen: set[type]) -> Iterator[types.Type]:
    """Yields a type and all types within it. A class may contain itself, so each is ``seen``."""
    if kind := getattr(info, "cls", None):
        if kind in seen:
            return
        seen.add(kind)
    yield info
    for attribute in msgspec.structs.astuple(info):
        for member in attribute if isinstance(attribute, tuple) else (attribute,):
            inner = member.type if isinstance(member, types.Field) else member
            if isinstance(inner, types.Type):
                yield from _types_in(inner, seen)


def _is_changeable(info: types.Type) -> bool:
    if isinstance(info, types.StructType):
        return not info.cls.__struct_config__.frozen
    if isinstance(info, types.DataclassType):
        return not is_frozen(info.cls)
    return isinstance(info, _CHANGEABLE)


def is_frozen(kind: object) -> bool:
    """Whether a class is a frozen dataclass."""
    return getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)


# The rest finds the field to name in an error.


def _describe(difference: Difference) -> str:
    path, written, read = difference
    ours, theirs = type(written), type(read)
    if ours is theirs:
        return f"row{path} is {written!r:.80}, but would read back as {read!r:.80}"
    lost = [name for name in _field_names(ours) if name not in _field_names(theirs)]
    without = f" without {', '.join(lost)}" if lost else ""
    return (
        f"row{path} has the type {ours.__name__}, but would read back as {theirs.__name__}"
        f"{without}; store the type that is declared, or declare this one"
    )


def _unsupported_field(row: object) -> str:
    """Names the field of a row's type for which msgspec has no decoder, or else the type."""
    if not isinstance(row, type):
        return str(row)
    for name, hint in get_type_hints(row).items():
        try:
            msgspec.json.Decoder(hint)
        except TypeError:
            return f"{row.__name__}.{name}"
    return row.__name__


def _path_without_json(value: Any) -> str:
    """The path to the innermost part of a value that msgspec can't encode."""
    parts = {f".{name}": getattr(value, name) for name in _field_names(type(value))}
    if not parts and isinstance(value, list | tuple | dict):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        parts = {f"[{index!r}]": item for index, item in items}
    for step, part in parts.items():
        try:
            msgspec.json.encode(part)
        except ENCODING_ERRORS:
            return step + _path_without_json(part)
    return ""


def _with_named_path(message: str, row: object) -> str:
    """Rewrites the path in an error of msgspec, which has positions for a tuple's named fields."""
    problem, found, steps = message.rpartition("`$")
    if not found:
        return message
    path, part = "row", row
    for step, name, position in re.findall(r"(\.(\w+)|\[(\d*)\.*\])", steps):
        names = _field_names(type(part))
        field = names[int(position)] if position and int(position) < len(names) else name
        path += f".{field}" if field else step
        if field:
            part = getattr(part, field, None)
        else:
            part = part[int(position)] if position and isinstance(part, list | tuple) else None
    return f"{problem}`{path}`"
