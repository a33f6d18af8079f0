"""Every field of every workload, with its type, default and meaning, for the reference page."""

from __future__ import annotations

import json
from collections.abc import Iterator

import msgspec
from msgspec import inspect

from scenarios.syntax.conversion import struct_type
from scenarios.syntax.descriptions import as_text, descriptions
from scenarios.values.units import UNITS
from scenarios.workload import WORKLOADS
from scenarios.workload.steady import Steady

PLAIN = {
    inspect.BoolType: "boolean",
    inspect.DateType: "date",
    inspect.DecimalType: "decimal",
    inspect.DictType: "table",
    inspect.StrType: "text",
    inspect.StructType: "table",
}
"""The page's word for each type without a unit or bounds. A new kind of type needs an entry."""
STARTS_AT_ZERO = " From schema 6, the default is 0."
"""Ends the description of a field whose struct keeps the default of older schemas."""


def sections() -> Iterator[tuple[str, str, list[tuple[str, ...]]]]:
    """Each workload's kind, description and rows of (field, type, default, meaning).

    The fields that all steady workloads share come last, in a section of their own.
    """
    shared = list(field_rows(Steady, ""))
    for kind, workload in WORKLOADS.items():
        if kind == "verbs":  # They have a page of their own.
            continue
        description = as_text(workload.__doc__ or "")
        rows = list(field_rows(workload, ""))
        if issubclass(workload, Steady):
            description += " It also has the [rate fields](#rate-fields)."
            rows = [row for row in rows if row not in shared]
        yield kind, description, rows
    yield "rate-fields", "The workloads with a steady rate share these fields.", shared


def field_rows(cls: type, prefix: str) -> Iterator[tuple[str, ...]]:
    """The name, type, default and meaning of each field of a table, nested ones included."""
    meanings = descriptions(cls)
    for field in struct_type(cls).fields:
        name = prefix + field.encode_name
        default, meaning = _default(field), meanings[field.name]
        if meaning.endswith(STARTS_AT_ZERO):
            default, meaning = '`"0s"`', meaning.removesuffix(STARTS_AT_ZERO)
        yield f"`{name}`", _kind(field.type), default, meaning
        for suffix, nested in _tables(field.type):
            yield from field_rows(nested, f"{name}{suffix}.")


def _tables(type_: inspect.Type, suffix: str = "") -> Iterator[tuple[str, type]]:
    """The structs that a value may be or list, each with ``[]`` if it is listed."""
    match type_:
        case inspect.Metadata():
            yield from _tables(type_.type, suffix)
        case inspect.UnionType():
            for member in type_.types:
                yield from _tables(member, suffix)
        case inspect.VarTupleType():
            yield from _tables(type_.item_type, suffix + "[]")
        case inspect.StructType():
            yield suffix, type_.cls


def _kind(type_: inspect.Type) -> str:
    match type_:
        case inspect.Metadata():
            is_file = "x-file" in (type_.extra_json_schema or {})
            return (_unit(type_) or _kind(type_.type)) + (" or file" if is_file else "")
        case inspect.UnionType():
            return " or ".join(_kind(it) for it in type_.types if type(it) is not inspect.NoneType)
        case inspect.VarTupleType():
            return f"list of {_kind(type_.item_type).replace('text', 'name')}s"
        case inspect.LiteralType():
            return " or ".join(f'`"{value}"`' for value in type_.values)
        case inspect.IntType():
            low = "" if type_.ge is None else f" from {type_.ge}"
            return f"integer{low}" + (f" to {type_.le:,}" if type_.le else "")
    return PLAIN[type(type_)]


def _unit(type_: inspect.Type) -> str | None:
    return (getattr(type_, "extra", None) or {}).get("unit")


def _default(field: inspect.Field) -> str:
    if field.required:
        return "required"
    if field.default in (None, msgspec.NODEFAULT, "", ()):
        return ""
    value = UNITS[unit].show(field.default) if (unit := _unit(field.type)) else field.default
    return f"`{json.dumps(value) if isinstance(value, str | bool) else value}`"
