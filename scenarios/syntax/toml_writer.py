"""Writes a scenario as TOML that loads back as an equal scenario.

Only the forms that scenarios use are supported. Defaults are written unless ``brief`` is set, so
that a recorded run doesn't depend on the defaults of later versions.
"""

import datetime
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Any

import msgspec
from msgspec import inspect

from scenarios.errors import BARE_KEY
from scenarios.syntax.conversion import struct_type
from scenarios.values.units import UNITS


class Rows(tuple[Any, ...]):
    """An array that is written with one item on each line."""

    __slots__ = ()


_Rewrite = Callable[[str], str]


def to_document(value: Any, *, brief: bool = False, money: _Rewrite | None = None) -> Any:
    """A struct as plain data in the units of a file, without the fields that are None or, if
    ``brief``, have their default. ``money`` rewrites each amount."""
    if not isinstance(value, msgspec.Struct):
        return value
    info = struct_type(type(value))
    table: dict[str, Any] = {}
    if info.tag_field is not None:
        table[info.tag_field] = info.tag
    for field in info.fields:
        given, factory = getattr(value, field.name), field.default_factory
        if brief and given == (factory() if callable(factory) else field.default):
            continue
        if given is not None:
            table[field.encode_name] = _to_plain_data(field.type, given, brief, money)
    return table


def _to_plain_data(type_: inspect.Type, value: Any, brief: bool, money: _Rewrite | None) -> Any:
    if money and isinstance(value, str) and _unit(type_, value) == "money":
        return money(value)
    if value is None or isinstance(value, (str, datetime.date)):
        return value
    unit = _unit(type_, value)
    if unit is not None:
        return UNITS[unit].show(value)
    if isinstance(value, tuple | list):
        item = _item_type(type_)
        return [_to_plain_data(item, v, brief, money) for v in value]
    if isinstance(value, dict):
        item = inspect.AnyType()
        return {k: _to_plain_data(item, v, brief, money) for k, v in value.items() if v is not None}
    return to_document(value, brief=brief, money=money)


def _unit(type_: inspect.Type, value: Any) -> str | None:
    """The name of the unit, such as "duration", in which a file writes this value, if any."""
    if isinstance(type_, inspect.UnionType) and value is not None:
        units = {_unit(t, value) for t in type_.types} - {None}
        return units.pop() if len(units) == 1 and not isinstance(value, tuple) else None
    if isinstance(type_, inspect.Metadata):
        stored_as = int if isinstance(type_.type, inspect.IntType) else str
        return (type_.extra or {}).get("unit") if isinstance(value, stored_as) else None
    return None


def _item_type(type_: inspect.Type) -> inspect.Type:
    members = type_.types if isinstance(type_, inspect.UnionType) else (type_,)
    for member in members:
        if isinstance(member, inspect.VarTupleType | inspect.ListType):
            return member.item_type
    return inspect.AnyType()


def to_toml(document: dict[str, Any]) -> str:
    """Serialise plain data as TOML. Raises ``TypeError`` for unsupported values."""
    lines: list[str] = []
    _write_table(document, "", lines)
    return "\n".join(lines).strip() + "\n"


def _write_table(table: dict[str, Any], path: str, lines: list[str]) -> None:
    below = []
    for key, value in table.items():
        if type(value) is str:
            lines.append(f"{_key(key)} = {_format_string(value)}")
        elif type(value) is Rows:
            lines += [f"{_key(key)} = [", *(f"  {to_inline_toml(item)}," for item in value), "]"]
        elif isinstance(value, dict) or _is_tables(value):
            below.append((key, value))
        else:
            lines.append(f"{_key(key)} = {to_inline_toml(value)}")
    for key, value in below:
        name = f"{path}.{_key(key)}" if path else _key(key)
        for item in value if isinstance(value, list) else [value]:
            lines += ["", f"[[{name}]]" if isinstance(value, list) else f"[{name}]"]
            _write_table(item, name, lines)


def _is_tables(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(v, dict) for v in value)


@lru_cache(maxsize=1024)
def _key(key: str) -> str:
    return key if BARE_KEY.fullmatch(key) else _format_string(key)


_ESCAPES = {"\b": "\\b", "\t": "\\t", "\n": "\\n", "\f": "\\f", "\r": "\\r"} | {
    '"': '\\"',
    "\\": "\\\\",
}


def _format_string(text: str) -> str:
    if text.isprintable() and '"' not in text and "\\" not in text:
        return f'"{text}"'
    return '"' + "".join(_escape_character(c) for c in text) + '"'


def _escape_character(c: str) -> str:
    if c in _ESCAPES:
        return _ESCAPES[c]
    if c.isprintable():
        return c
    return f"\\u{ord(c):04x}" if ord(c) <= 0xFFFF else f"\\U{ord(c):08x}"


def to_inline_toml(value: Any) -> str:
    """Serialise one value as TOML, on one line."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    if isinstance(value, Decimal):
        text = format(value, "f")
        return text if "." in text else text + ".0"
    if isinstance(value, str):
        return _format_string(value)
    if isinstance(value, datetime.datetime | datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, list | tuple):
        return "[" + ", ".join(to_inline_toml(v) for v in value) + "]"
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{_key(k)} = {to_inline_toml(v)}" for k, v in value.items()) + " }"
    raise TypeError(f"TOML can't represent a value of type {type(value).__name__}")
