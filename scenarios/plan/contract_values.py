"""Reads a setting or an argument of a contract by its annotation.

``Money`` is written as the amount of a verb, ``timedelta`` as a duration, and ``PartyId`` as a
party's name, also within a collection or a record. msgspec reads and validates everything else.
"""

import dataclasses
import datetime
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from decimal import Decimal
from enum import Enum
from types import NoneType
from typing import Any, Final, Literal, Union, get_args, get_origin, get_type_hints, is_typeddict

import msgspec

from nodes.ledger.contracts.hints import type_behind
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.reading import PartyId
from nodes.ledger.conventions.currencies import decimal_places_of
from scenarios.errors import quoted
from scenarios.files.quantities.market_amounts import amounts_of, plain_amount
from scenarios.values.money import resolve_amount, unknown_asset_hint
from scenarios.values.units import parse_duration
from scenarios.verbs.names import Names


def read_value(value: object, hint: Any, names: Names) -> object:
    """Convert a value as a user has written it to the type ``hint``. Raises ``ValueError`` or
    ``VerbError``, and ``TypeError`` for a type that nothing can be converted to."""
    return msgspec.convert(_read_parts(value, hint, names), hint, str_keys=True)


def _read_parts(value: Any, hint: Any, names: Names) -> object:
    """Convert those parts of a value that have a notation of their own. A value of a wrong shape
    stays as it is, for msgspec to report."""
    hint = type_behind(hint, keep=[PartyId])
    kind, inner = get_origin(hint) or hint, get_args(hint)
    if kind is Union:
        others = [member for member in inner if member is not NoneType]
        if value is None or len(others) > 1:
            return value
        return _read_parts(value, others[0], names)
    if kind is Money and isinstance(value, dict):  # as a result shows it
        return value
    if kind is Literal or is_subclass(kind, Enum):
        return _choice(value, hint, inner or [member.value for member in kind])
    if reader := _READERS.get(kind):
        return reader(value, names)
    if isinstance(value, dict):
        return _read_dict(value, kind, inner, names)
    if isinstance(value, list | tuple | set):
        hints = _item_types(kind, inner, len(value))
        if len(hints) == len(value):
            return [_read_parts(*pair, names) for pair in zip(value, hints, strict=True)]
    # The text of a call gives a Decimal for each number with a point, and JSON would quote that.
    return float(value) if kind in (Any, object) and isinstance(value, Decimal) else value


def _choice(value: object, hint: Any, choices: Iterable[object]) -> object:
    """Validate the value of a ``Literal`` or an ``Enum``. msgspec's error lists no choices."""
    try:
        # The key of a table in TOML is text, even if it stands for a number.
        msgspec.convert(value, hint, strict=False)
    except msgspec.ValidationError:
        listed = ", ".join(map(repr, choices))
        raise ValueError(f"expected one of {listed}, got {value!r}") from None
    return value


def _read_dict(value: dict[Any, Any], kind: Any, inner: tuple[Any, ...], names: Names) -> object:
    if fields := field_types(kind):
        return {key: _read_parts(item, fields.get(key, Any), names) for key, item in value.items()}
    key_type, item_type = inner if is_subclass(kind, Mapping) and inner else (Any, Any)
    return {
        _read_parts(key, key_type, names): _read_parts(item, item_type, names)
        for key, item in value.items()
    }


def _item_types(kind: Any, inner: tuple[Any, ...], count: int) -> Collection[Any]:
    """The type of each item of a collection, of which ``count`` were written."""
    if fields := field_types(kind):
        return list(fields.values())[:count]
    if kind is tuple and inner and inner[-1] is not Ellipsis:
        return inner
    return [inner[0] if is_subclass(kind, Iterable) and inner else Any] * count


def field_types(kind: Any) -> dict[str, Any]:
    """The types of a record's fields; none for another type."""
    is_record = dataclasses.is_dataclass(kind) or is_typeddict(kind)
    return get_type_hints(kind) if is_record or is_subclass(kind, tuple | msgspec.Struct) else {}


def is_subclass(kind: object, base: Any) -> bool:
    """Like ``issubclass``, but ``kind`` may be any annotation."""
    return isinstance(kind, type) and issubclass(kind, base)


def read_money(value: object, names: Names) -> Money:
    """Read an amount as a verb does. Raises ``ValueError`` or ``VerbError``."""
    if not isinstance(value, str):
        raise ValueError(f'expected an amount with its asset, like "5 USD", got {value!r}')
    plain = plain_amount(amounts_of(names), value, "")
    amount = resolve_amount(plain, names.tokens, names.units)
    if amount.asset not in names.currencies and amount.asset not in names.series:
        hint = unknown_asset_hint(amount.asset, [*names.currencies, *names.series])
        raise ValueError(f"unknown currency or series {quoted(amount.asset)}{hint}")
    places = decimal_places_of(names.units.get(amount.asset, amount.asset), names.tokens)
    return Money(Decimal(amount.minor).scaleb(-places), amount.asset)


def _decimal(value: object, _names: Names) -> Decimal:
    # The shortest text of a float is what the user wrote.
    with suppress(ArithmeticError):
        if not isinstance(value, bool) and (number := Decimal(str(value))).is_finite():
            return number
    raise ValueError(f"expected a number, got {value!r}")


def _duration(value: object, _names: Names) -> datetime.timedelta:
    try:
        return datetime.timedelta(microseconds=parse_duration(value))
    except OverflowError:
        raise ValueError(f"expected at most {datetime.timedelta.max.days:,} days") from None


def _party(value: object, names: Names) -> str:
    party = names.id_of(str(value))
    if (owner := names.owner(party, "")) != party:
        raise ValueError(f"{quoted(party)} is an account; name its owner, {owner}")
    return party


_READERS: Final[dict[object, Callable[[object, Names], object]]] = {
    Money: read_money,
    Decimal: _decimal,
    datetime.timedelta: _duration,
    PartyId: _party,
}
