"""Parses and writes the text of a contract's call, such as ``escrow.confirm(deal=7)``."""

import ast
import dataclasses
import datetime
import re
from collections.abc import Mapping
from contextlib import suppress
from decimal import Decimal
from enum import Enum

import msgspec

from scenarios.errors import quoted
from scenarios.verbs.spec import VerbError


def parse_call(text: str) -> tuple[str, str, dict[str, object]]:
    """The contract, the method and the arguments of a call. Raises ``VerbError``."""
    text = text.strip()
    try:
        match ast.parse(text, mode="eval").body:
            case ast.Call(ast.Attribute(ast.Name(id_), method), [], keywords):
                stated = {str(word.arg): _value(word.value, text) for word in keywords}
                if len(stated) == len(keywords):
                    return id_, method, stated
    except SyntaxError, ValueError, TypeError, MemoryError, RecursionError:
        pass
    example = "escrow.lock(amount='5 USD', days=3)"
    problem = f"expected a call with named arguments and quoted texts, like {example}"
    raise VerbError("call", f"{problem}, got {quoted(text)}")


def call_length(text: str) -> int:
    """The length of the valid call with which a text begins; 0 if it begins with none."""
    for bracket in re.finditer(r"\)", text):
        with suppress(VerbError):
            parse_call(text[: bracket.end()])
            return bracket.end()
    return 0


def call_text(name: str, arguments: Mapping[str, object]) -> str:
    """The text of a call of ``name``, such as "escrow.confirm", with the values of a program."""
    stated = (f"{key}={literal(value)!r}" for key, value in arguments.items())
    return f"{name}({', '.join(stated)})"


def literal(value: object) -> object:
    """A program's value in the notation of a contract's arguments and settings."""
    match value:
        case Enum():
            return literal(value.value)
        case list() | tuple():
            return list(map(literal, value))
        case set() | frozenset():
            return sorted(map(literal, value), key=repr)
        case dict():
            return {literal(key): literal(item) for key, item in value.items()}
        case datetime.timedelta():
            return f"{value // datetime.timedelta(microseconds=1)}us"
        case None | int() | float() | str():
            return value
        case object(amount=Decimal() as amount, asset=str(asset)):  # a contract's ``Money``
            # Beside a series, a number without a decimal point would count minor units.
            return f"{amount:.1f} {asset}" if amount == int(amount) else f"{amount:f} {asset}"
        case msgspec.Struct():  # such as a ``Hold`` that an earlier call has returned
            return literal(msgspec.structs.asdict(value))
    if dataclasses.is_dataclass(value):
        names = (field.name for field in dataclasses.fields(value))
        return {name: literal(getattr(value, name)) for name in names}
    return str(value)


def _value(node: ast.expr, text: str) -> object:
    match node:
        case ast.Name("true" | "false" as word):  # as in the rest of the file
            return word == "true"
        case ast.List(items) | ast.Tuple(items) | ast.Set(items):
            return [_value(item, text) for item in items]
        case ast.Dict(keys, items):
            # ``**`` has None as its key, so that ``strict`` refuses it.
            pairs = zip(filter(None, keys), items, strict=True)
            return {_value(key, text): _value(item, text) for key, item in pairs}
    value = ast.literal_eval(node)
    if isinstance(value, float):  # A float may have lost digits of what was written.
        written = ast.get_source_segment(text, node) or ""
        return Decimal(re.sub(r"[\s()]", "", written))
    return value
