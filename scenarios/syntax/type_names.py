"""Describes a field's msgspec type in English, for error messages such as "expected a number".

The fields are those of a scenario file, so the words are TOML's: "table" and "array".
"""

import re
from typing import Final

from msgspec import inspect

from scenarios.errors import quoted
from scenarios.values.units import UNITS

CHOICES: Final = re.compile(r"\^\(([a-z0-9-]+(?:\|[a-z0-9-]+)+)\)\$")
"""Matches a regex of plain alternatives, which errors display as a list of choices."""

_SIMPLE: Final[dict[type, str]] = {
    inspect.BoolType: "true or false",
    inspect.DateType: "a date, like 2026-01-05",
    inspect.DecimalType: "a number",
    inspect.DictType: "a table",
    inspect.AnyType: "a value",
}


def wanted(type_: inspect.Type) -> str:
    """Describe a type in English, such as "a whole number from 1 to 10"."""
    if isinstance(type_, inspect.Metadata):
        unit = (type_.extra or {}).get("unit")
        if unit is not None:
            return UNITS[unit].wanted
        described = (type_.extra_json_schema or {}).get("description")
        return described or wanted(type_.type)
    if isinstance(type_, inspect.UnionType):
        members = [member for member in type_.types if not isinstance(member, inspect.NoneType)]
        kinds = [
            str(member.tag)
            for member in members
            if isinstance(member, inspect.StructType) and member.tag
        ]
        words = [
            _describe_member(member)
            for member in members
            if not isinstance(member, inspect.StructType) or not member.tag
        ]
        words += [f"a table with a kind ({', '.join(kinds)})"] if kinds else []
        forms = list(dict.fromkeys(words))
        has_lists = any("," in form for form in forms)
        return (", or " if has_lists else " or ").join(forms)
    if isinstance(type_, inspect.LiteralType):
        names = [str(value) for value in type_.values]
        return f"one of {', '.join(names)}" if len(names) > 1 else names[0]
    if isinstance(type_, inspect.StructType):
        return "a table"
    if isinstance(type_, inspect.VarTupleType | inspect.ListType):
        return "an array"
    if isinstance(type_, inspect.IntType):
        return _describe_integer_range(*bounds(type_))
    if isinstance(type_, inspect.StrType):
        choices = CHOICES.fullmatch(type_.pattern or "")
        if choices:
            return "one of " + choices[1].replace("|", ", ")
        return f"a string like {type_.pattern}" if type_.pattern else "a string"
    return _SIMPLE[type(type_)]


def _describe_member(member: inspect.Type) -> str:
    """Describe one member of a union. A single word is quoted, or "or none" would read as prose."""
    if isinstance(member, inspect.LiteralType) and len(member.values) == 1:
        return quoted(member.values[0])
    return wanted(member)


def bounds(type_: inspect.IntType) -> tuple[int | None, int | None]:
    """The inclusive (minimum, maximum) of an integer type; None for an open end."""
    low = type_.ge if type_.ge is not None else (None if type_.gt is None else type_.gt + 1)
    high = type_.le if type_.le is not None else (None if type_.lt is None else type_.lt - 1)
    return low, high


def _describe_integer_range(low: int | None, high: int | None) -> str:
    if low is not None and high is not None:
        return f"a whole number from {low} to {high}"
    if low is not None:
        return f"a whole number of {low} or more"
    return "a whole number"
