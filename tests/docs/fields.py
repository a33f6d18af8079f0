"""Makes the tables of docs/fields/ from declarations, and refuses a field without a description."""

import json
import re
from collections.abc import Iterable, Iterator
from enum import Enum
from itertools import chain

import msgspec
from msgspec import inspect

from scenarios.syntax.conversion import struct_type
from scenarios.syntax.descriptions import as_text, descriptions
from scenarios.values.units import UNITS

PLAIN = {
    inspect.BoolType: "boolean",
    inspect.DateType: "date",
    inspect.DecimalType: "decimal",
    inspect.DictType: "table",
    inspect.StrType: "text",
    inspect.StructType: "table",
}
"""The page's word for each type without a unit or bounds. A new kind of type needs an entry."""
FIELD_COLUMNS = ("field", "type", "default", "meaning")
UNIT_WORDS = {
    "price-or-change": "price or change",
    "price-or-dollars": "price or dollars",
    "rate-or-zero": "rate or zero",
    "share-limit": "percent or `none`",
    "signed-duration": "signed duration",
}
"""The page's words for the units whose names are internal."""
LATEST_DEFAULT = re.compile(r" From schema 6, the default is `(.+)`\.$")
"""Matches the end of the description of a field whose struct keeps the default of older schemas."""
STATED_DEFAULT = re.compile(r" (?:Left out|Default): (.+?)\.(?= |$)")
"""Matches the sentence that gives the default of a field whose struct has None in its place."""
MAX_DEFAULT = 45
"""The length of the longest stated default that fits into the column ``default``."""
SEE_MEANING = "see meaning"
OLDER_RELEASES = re.compile(r" Up to release ([0-9.]+), it is (.+)\.$")
"""Matches the end of the description of a field that older run folders lack or use differently."""
MAX_CELL = 400
"""The length from which a meaning continues in a paragraph below its table."""
SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z`])")


def table(heading: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """A Markdown table."""
    heading = tuple(heading)
    lines = [heading, ("---",) * len(heading), *rows]
    return "".join(f"| {' | '.join(map(_escaped, line))} |\n" for line in lines)


def table_with_notes(heading: Iterable[str], rows: Iterable[tuple[str, ...]]) -> str:
    """A table whose rows begin with a name and end with a meaning.

    A long meaning keeps only its first sentence in the cell. The rest follows the table.
    """
    short_rows, notes = [], []
    for name, *cells, text in rows:
        first, *rest = SENTENCE_END.split(text, maxsplit=1)
        if len(text) > MAX_CELL and rest:
            short_rows.append((name, *cells, f"{first} See the note below."))
            notes.append(f"\n**Note on {name}.** {rest[0]}\n")
        else:
            short_rows.append((name, *cells, text))
    return table(heading, short_rows) + "".join(notes)


def _escaped(cell: str) -> str:
    return cell.replace("|", "\\|")


def meaning(cls: type, name: str) -> str:
    """The docstring of a field, which every field that a page lists must have."""
    text = descriptions(cls).get(name)
    assert text, f"{cls.__module__}.{cls.__name__}.{name} needs a docstring below its declaration"
    return text


def field_row(cls: type, field: inspect.Field, prefix: str = "") -> tuple[str, ...]:
    """The name, type, default and meaning of a field, as a scenario file writes them."""
    default, text = _default(field), meaning(cls, field.name)
    if latest := LATEST_DEFAULT.search(text):
        default, text = f"`{latest[1]}`", text[: latest.start()]
    elif not default or (field.required and STATED_DEFAULT.search(text)):  # the loader implies it
        default, text = _stated_default(text)
    return f"`{prefix}{field.encode_name}`", _kind(field.type), default, _worded_plainly(text)


def _stated_default(text: str) -> tuple[str, str]:
    """Splits a description into the cells ``default`` and ``meaning``."""
    stated = STATED_DEFAULT.search(text)
    if stated is None:
        return (SEE_MEANING if "Left out, " in text else ""), text
    default = stated[1]
    if re.fullmatch(r"true|false|[0-9]+", default):
        default = f"`{default}`"
    # A later sentence may refer to a default that is given in words.
    is_referred_to = stated.end() < len(text) and not re.fullmatch(r"`[^`]+`", default)
    if is_referred_to or len(default) > MAX_DEFAULT:
        return SEE_MEANING, text
    return default, text.replace(stated[0], "")


def _worded_plainly(text: str) -> str:
    """A description in which the docstrings' "Left out" is called a default."""
    text = text.replace("Left out, or ", "If it is left out, or ")
    return text.replace("Left out:", "Default:").replace("Left out, for ", "Default for ")


def section(heading: str, cls: type, inherited: Iterable[str] = ()) -> str:
    """A heading, the docstring of a struct, and a table of its fields but the ``inherited``."""
    assert cls.__doc__, f"{cls.__module__}.{cls.__name__} needs a docstring"
    fields = [field for field in struct_type(cls).fields if field.name not in inherited]
    text = f"\n{heading}\n\n{as_text(cls.__doc__)}\n"
    if fields:
        rows = [field_row(cls, field) for field in fields]
        text += "\n" + table_with_notes(FIELD_COLUMNS, rows)
    return text


def output_section(heading: str, cls: type) -> str:
    """Like ``section``, for a struct that chainsim prints as JSON, and that no user writes."""
    rows = []
    for field in msgspec.structs.fields(cls):
        # The page of the run folder gathers the notes on older releases in one table.
        text = OLDER_RELEASES.sub("", meaning(cls, field.name))
        rows.append((f"`{field.encode_name}`", text))
    listed = table_with_notes(("field", "meaning"), rows)
    return f"\n{heading}\n\n{as_text(cls.__doc__ or '')}\n\n{listed}"


def members(heading: str, kind: type[Enum]) -> str:
    """A table of the values of an enum, with their meanings."""
    rows = [(f"`{member.value}`", meaning(kind, member.name)) for member in kind]
    return table((heading, "meaning"), rows)


def inner_tables(type_: inspect.Type, suffix: str = "") -> Iterator[tuple[str, type]]:
    """The structs that a value may be or list, each with ``[]`` if it is listed."""
    match type_:
        case inspect.Metadata():
            yield from inner_tables(type_.type, suffix)
        case inspect.UnionType():
            for member in type_.types:
                yield from inner_tables(member, suffix)
        case inspect.VarTupleType():
            yield from inner_tables(type_.item_type, suffix + "[]")
        case inspect.DictType():
            yield from inner_tables(type_.value_type, suffix + ".*")
        case inspect.StructType():
            yield suffix, type_.cls


def _kind(type_: inspect.Type) -> str:
    """The words for a type. A list comes last, so that no other form reads as one of its items."""
    forms = sorted(_forms(type_), key=lambda form: form.startswith("list of "))
    return _either(forms)


def _forms(type_: inspect.Type) -> list[str]:
    """The words for each form that a value of this type can have."""
    match type_:
        case inspect.Metadata():
            unit = _unit(type_)
            forms = [UNIT_WORDS.get(unit, unit)] if unit else _forms(type_.type)
            is_file = "x-file" in (type_.extra_json_schema or {})
            return [*forms, "file"] if is_file else forms
        case inspect.UnionType():
            return list(dict.fromkeys(chain.from_iterable(map(_forms, type_.types))))
        case inspect.NoneType():
            return []
        case inspect.VarTupleType():
            items = (form.replace("money", "amount") for form in _forms(type_.item_type))
            return ["list of " + _either([re.sub(r"^\w+", r"\g<0>s", item) for item in items])]
        case inspect.LiteralType():
            return [f"`{json.dumps(value)}`" for value in type_.values]
        case inspect.IntType():
            low = "" if type_.ge is None else f" from {type_.ge}"
            return [f"integer{low}" + (f" to {type_.le:,}" if type_.le else "")]
    return [PLAIN[type(type_)]]


def _either(forms: list[str]) -> str:
    *others, last = forms
    return f"{', '.join(others)} or {last}" if others else last


def _unit(type_: inspect.Type) -> str | None:
    return (getattr(type_, "extra", None) or {}).get("unit")


def _default(field: inspect.Field) -> str:
    if field.required:
        return "required"
    # The defaults of a nested table are in its own list.
    is_table = isinstance(field.default, msgspec.Struct)
    if is_table or field.default in (None, msgspec.NODEFAULT, "", ()):
        return ""
    return f"`{_written(field.default, field.type)}`"


def _written(value: object, type_: inspect.Type) -> str:
    """A value as a scenario file writes it."""
    if isinstance(type_, inspect.VarTupleType) and isinstance(value, tuple):
        return f"[{', '.join(_written(item, type_.item_type) for item in value)}]"
    if unit := _unit(type_):
        value = UNITS[unit].show(value)
    return json.dumps(value) if isinstance(value, str | bool) else str(value)
