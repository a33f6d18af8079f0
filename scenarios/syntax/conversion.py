"""Converts TOML data to structs, collecting every error.

``msgspec.convert`` stops at the first error, so this module walks the types from
``msgspec.inspect`` itself and converts each field separately. A value that fails becomes the
placeholder ``FAILED``, so that later validation can still examine the rest of the scenario.

A *unit*, such as "duration", selects the parser of a field (``scenarios.values.units``). A *family*
is a set of table classes, such as all faults, among which the key ``kind`` chooses.
"""

import datetime
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from decimal import Decimal
from functools import cache
from typing import Any, Final

import msgspec
from msgspec import inspect

from scenarios.errors import ScenarioError, join, quoted, toml_type_name, typo_hint
from scenarios.syntax import field_remedies as remedies
from scenarios.syntax.type_names import CHOICES, bounds, wanted
from scenarios.values.units import NUMERIC_UNITS, UNITS, UnitError

Families = Mapping[type, Mapping[str, type]]
"""Base class of tagged tables -> its members by the value of the tag field."""
Plain = Callable[[str, Any, str], Any]
"""(unit, value, path) -> the value in the notation that the unit parses. Raises ``UnitError``."""
UsableKeys = Mapping[type, Callable[[Mapping[str, Any]], set[str]]]
"""Class whose tables can use only some of its fields -> a function that finds those for a table."""


class _Failed:
    """Stands for a value that could not be converted (its errors are reported)."""

    def __repr__(self) -> str:
        return "FAILED"


FAILED: Final = _Failed()
_UNQUOTE: Final = "; write it without quotes"
_SCALARS: Final = frozenset((str, int, bool, float, type(None), datetime.date))


def is_fully_converted(value: Any) -> bool:
    """Whether ``value`` was converted completely, with no ``FAILED`` placeholder inside."""
    if type(value) in _SCALARS:
        return True
    if isinstance(value, msgspec.Struct):
        value = msgspec.structs.astuple(value)
    if isinstance(value, (tuple, list)):
        return _SCALARS.issuperset(map(type, value)) or all(map(is_fully_converted, value))
    if isinstance(value, dict):
        return all(map(is_fully_converted, value.values()))
    return value is not FAILED


def entries[T](path: str, items: Any, cls: type[T]) -> Iterator[tuple[str, T]]:
    """Yield (field path, item) for the array items that are instances of ``cls``."""
    for index, item in enumerate(items if isinstance(items, tuple) else ()):
        if isinstance(item, cls):
            yield f"{path}[{index}]", item


class Converter:
    """Converts one TOML document to structs and collects the errors in ``errors``.

    After an error, results may contain ``FAILED`` and serve only to find further errors.
    """

    def __init__(
        self,
        families: Families,
        plain: Plain = lambda _unit, value, _path: value,
        homes: remedies.Homes | None = None,
        removed_fields: tuple[str, ...] = (),
        usable_keys: UsableKeys | None = None,
    ) -> None:
        """``plain`` rewrites a value before its unit parses it. ``homes`` lists the tables that
        have each field, for advice on a key in the wrong table. ``removed_fields`` are valid at the
        top level, although the caller has removed them, so that a misspelt key may mean one."""
        self.errors: list[ScenarioError] = []
        self._families = families
        self._plain = plain
        self._homes = homes or {}
        self._removed_fields = removed_fields
        self._usable_keys = usable_keys or {}

    def reject(self, path: str, message: str) -> Any:
        """Record an error and return the ``FAILED`` placeholder."""
        self.errors.append(ScenarioError(path, message))
        return FAILED

    def struct(self, cls: type, value: Any, path: str = "") -> Any:
        """An instance of ``cls`` from a table, or ``FAILED``."""
        family = self._families.get(cls)
        if family is not None:
            return self._convert_tagged(family, value, path)
        if not isinstance(value, dict):
            remedy = remedies.for_table(_fields_by_name(cls), value, path)
            return self.reject(path, f"expected a table, got {toml_type_name(value)}{remedy}")
        return self._fields(cls, value, path, skip="")

    def _convert_tagged(self, family: Mapping[str, type], value: Any, path: str) -> Any:
        """Convert a tagged table to the class of ``family`` that its ``kind`` selects."""
        if not isinstance(value, dict):
            word = next((word for word in str(value).split() if word in family), "KIND")
            return self.reject(path, f'expected a table, like {{ kind = "{word}", KEY = "VALUE" }}')
        kind = value.get("kind")
        if kind is None:
            return self.reject(join(path, "kind"), f"missing; one of {', '.join(sorted(family))}")
        if not isinstance(kind, str) or kind not in family:
            hint = remedies.for_kind(str(kind), family) or typo_hint(str(kind), family)
            names = ", ".join(sorted(family))
            known = f" (known: {names})" if hint else f"; known: {names}"
            return self.reject(
                join(path, "kind"), f"unknown kind {quoted(kind)}{hint.rstrip('.')}{known}"
            )
        return self._fields(family[kind], value, path, skip="kind")

    def _fields(self, cls: type, table: dict[str, Any], path: str, skip: str) -> Any:
        """Build a struct field by field. An invalid field takes its default or ``FAILED``, so that
        validation can continue."""
        errors_before = len(self.errors)
        known = _fields_by_name(cls)
        unknown = {key: given for key, given in table.items() if key not in known and key != skip}
        if unknown:
            valid = {*known, *(() if path else self._removed_fields)}
            if cls in self._usable_keys:
                valid = self._usable_keys[cls](table)
            for key, remedy in remedies.for_unknown_keys(unknown, valid, self._homes):
                is_of_prices = key == "file" and table.keys() & remedies.QUOTE_FIELDS
                advice = remedies.FOR_FILE_OF_PRICES if is_of_prices else remedy
                advice = remedies.for_balance(join(path, key), table[key]) or advice
                self.reject(join(path, key), f"unknown field{advice}")
        values: dict[str, Any] = {}
        prefix = f"{path}." if path else ""
        for key, field in known.items():
            if key in table:
                values[field.name] = self.value(field.type, table[key], prefix + key)
                if values[field.name] is FAILED and remedies.names_price_file(key, table[key]):
                    message = f"expected a value, got a file{remedies.FOR_FILE_OF_PRICES}"
                    self.errors[-1] = ScenarioError(prefix + key, message)
                if values[field.name] is FAILED and not field.required:
                    del values[field.name]
            elif field.required:
                self.reject(join(path, key), f"missing; expected {wanted(field.type)}")
                values[field.name] = FAILED
        try:
            return cls(**values)
        except (ValueError, TypeError, ArithmeticError) as error:
            if choices := getattr(cls, "required_choices", None):
                self._require_choices(choices(), table, path)
            if len(self.errors) == errors_before:
                self.reject(path, str(error))
            return _unvalidated_subclass(cls)(**values)

    def _require_choices(
        self, choices: Iterable[tuple[str, str]], table: dict[str, Any], path: str
    ) -> None:
        """Report the pairs of fields of which a table needs one, but has neither."""
        missing = [pair for pair in choices if table.keys().isdisjoint(pair)]
        if missing:
            pairs = ", and one of ".join(f"`{first}` and `{second}`" for first, second in missing)
            self.reject(path, f"expected exactly one of the fields {pairs}")

    def value(self, type_: inspect.Type, value: Any, path: str) -> Any:
        """Convert ``value`` to ``type_``, or record an error and return ``FAILED``."""
        if isinstance(type_, inspect.Metadata):
            unit = _unit_of(type_)
            if unit is None:
                return self._convert_annotated(type_, value, path)
            try:
                return UNITS[unit].parse(self._plain(unit, value, path))
            except UnitError as error:
                is_number = unit in NUMERIC_UNITS and remedies.number_or_bool_in(value) is not None
                hint = _UNQUOTE if is_number else remedies.for_changing_rate(path, value)
                return self.reject(path, f"{error}, got {quoted(value)}{hint}")
        if isinstance(type_, inspect.UnionType):
            return self._convert_union(type_, value, path)
        if isinstance(type_, inspect.StructType):
            return self.struct(type_.cls, value, path)
        if isinstance(type_, inspect.VarTupleType | inspect.ListType):
            return self._convert_array(type_.item_type, value, path)
        if isinstance(type_, inspect.DictType):
            return self._convert_mapping(type_.value_type, value, path)
        if isinstance(type_, inspect.DateType) and isinstance(value, str):
            value = date_of(value)
        if isinstance(type_, inspect.StrType) and (hint := remedies.for_bare_value(path, value)):
            return self.reject(path, f"expected a string, got {toml_type_name(value)}{hint}")
        problem = _scalar_problem(type_, value)
        if problem:
            return self.reject(path, problem)
        return value

    def _convert_annotated(self, type_: inspect.Metadata, value: Any, path: str) -> Any:
        """Convert an annotated value; errors quote the type's description instead of its regex."""
        schema = type_.extra_json_schema or {}
        # "x-file" marks a field whose value may be the name of a data file.
        if "x-file" in schema and isinstance(value, dict) and not _fits(type_.type, value):
            header = f"start each entry with [[{remedies.header(path)}]]"
            return self.reject(
                path, f'the table names no data file; add file = "NAME", or {header}'
            )
        if "x-file" in schema and type(value) in (int, bool, Decimal):
            forms = f"{wanted(type_.type)}, or the name of a data file"
            remedy = remedies.for_bare_value(path, value)
            return self.reject(path, f"expected {forms}, got {toml_type_name(value)}{remedy}")
        words = schema.get("description")
        if words is None or not isinstance(value, str):
            return self.value(type_.type, value, path)
        if _scalar_problem(type_.type, value):
            return self.reject(path, f"expected {words}, got {quoted(value)}")
        return value

    def _convert_array(self, item: inspect.Type, value: Any, path: str) -> Any:
        if not isinstance(value, list):
            remedy = remedies.for_array(item, value, path)
            return self.reject(path, f"expected an array, got {toml_type_name(value)}{remedy}")
        return tuple(self.value(item, v, f"{path}[{i}]") for i, v in enumerate(value))

    def _convert_mapping(self, item: inspect.Type, value: Any, path: str) -> Any:
        if not isinstance(value, dict):
            return self.reject(path, f"expected a table, got {toml_type_name(value)}")
        return {key: self.value(item, v, join(path, key)) for key, v in value.items()}

    def _convert_union(self, type_: inspect.UnionType, value: Any, path: str) -> Any:
        members = [t for t in type_.types if not isinstance(t, inspect.NoneType)]
        # A form of text such as "T+2" is known by its beginning. Choosing the member first gives
        # the user that member's own error.
        begun = [t for t in members if (start := _beginning(t)) and re.match(start, str(value))]
        members = begun or [t for t in members if not _beginning(t)]
        if len(members) == 1:
            return self.value(members[0], value, path)
        tables = [t for t in members if isinstance(t, inspect.StructType)]
        if isinstance(value, dict) and len(tables) > 1:
            return self._convert_tagged({str(t.tag): t.cls for t in tables}, value, path)
        for member in (t for t in members if _fits(t, value)):
            if isinstance(value, dict | list) and not _unit_of(member):
                return self.value(member, value, path)  # its errors are those of its parts
            attempt = Converter(self._families, self._plain)
            converted = attempt.value(member, value, path)
            if not attempt.errors:
                return converted
        got = quoted(value) if type(value) in (str, int, Decimal) else toml_type_name(value)
        remedy = _union_remedy(members, value, path)
        return self.reject(path, f"expected {wanted(type_)}, got {got}{remedy}")


def _union_remedy(members: list[inspect.Type], value: Any, path: str) -> str:
    """Advice for a string that fits no member of a union, based on the one it resembles most."""
    if not isinstance(value, str):
        return ""
    bare = remedies.number_or_bool_in(value)
    for member in members:
        if isinstance(member, inspect.LiteralType):
            if hint := remedies.for_choice(member.values, value):
                return hint
        elif bare is not None and not isinstance(member, inspect.StrType):
            attempt = Converter({})
            attempt.value(member, bare, path)
            if not attempt.errors:
                return _UNQUOTE
    usual, *others = members
    if not all(isinstance(other, inspect.LiteralType) for other in others):
        return ""
    # The field takes a table or array, or else a fixed word. The string resembles no such word, so
    # it was meant as the table or array.
    if isinstance(usual, inspect.VarTupleType):
        return remedies.for_array(usual.item_type, value, path)
    if isinstance(usual, inspect.StructType):
        return remedies.for_table(_fields_by_name(usual.cls), value, path)
    return ""


def _unit_of(type_: inspect.Type) -> str | None:
    """The name of the unit that parses a type's values, if it has one."""
    return (type_.extra or {}).get("unit") if isinstance(type_, inspect.Metadata) else None


def _beginning(type_: inspect.Type) -> str | None:
    """The pattern of the texts that can only be meant as this type, if it states one."""
    return (type_.extra or {}).get("begins") if isinstance(type_, inspect.Metadata) else None


def date_of(text: str) -> datetime.date | str:
    """Parse a string as an ISO date; return it unchanged if it isn't one."""
    try:
        return datetime.date.fromisoformat(text.strip())
    except ValueError:
        return text


@cache
def _unvalidated_subclass(cls: type) -> type:
    """A subclass that skips ``__post_init__``, so that an invalid struct can be checked further."""
    return msgspec.defstruct(
        cls.__name__,
        [],
        bases=(cls,),
        namespace={"__post_init__": lambda self: None},
        frozen=True,
        kw_only=True,
    )


@cache
def struct_type(cls: type) -> inspect.StructType:
    """The msgspec type information of a struct, cached because inspection is slow."""
    info = inspect.type_info(cls)
    assert isinstance(info, inspect.StructType)
    return info


@cache
def _fields_by_name(cls: type) -> dict[str, inspect.Field]:
    return {field.encode_name: field for field in struct_type(cls).fields}


def _fits(type_: inspect.Type, value: Any) -> bool:
    """Whether a value has the right shape for a type, such as a table for a struct."""
    if isinstance(type_, inspect.Metadata):
        return _fits(type_.type, value) or _unit_of(type_) is not None
    if isinstance(type_, inspect.UnionType):
        return any(
            _fits(member, value)
            for member in type_.types
            if not isinstance(member, inspect.NoneType)
        )
    if isinstance(type_, inspect.StructType | inspect.DictType):
        return isinstance(value, dict)
    if isinstance(type_, inspect.VarTupleType | inspect.ListType):
        return isinstance(value, list)
    if isinstance(type_, inspect.StrType):
        return isinstance(value, str)
    if isinstance(type_, inspect.LiteralType):
        return isinstance(value, tuple({type(v) for v in type_.values}))
    return not _scalar_problem(type_, value)


def _scalar_problem(type_: inspect.Type, value: Any) -> str:
    """An error message if ``value`` isn't a valid ``type_``, otherwise ""."""
    if isinstance(type_, inspect.StrType):
        return _string_problem(type_, value)
    if _is_scalar(type_, value):
        return ""
    hint = ""
    if _is_scalar(type_, remedies.number_or_bool_in(value)):
        hint = _UNQUOTE
    elif isinstance(type_, inspect.LiteralType):
        hint = remedies.for_choice(type_.values, value)
    elif isinstance(type_, inspect.IntType):
        hint = remedies.for_size(value)
    return f"expected {wanted(type_)}, got {quoted(value)}{hint}"


def _is_scalar(type_: inspect.Type, value: Any) -> bool:
    """Whether ``value`` fits a scalar type exactly: a bool is not an int, nor a datetime a date."""
    match type_:
        case inspect.LiteralType():
            return value in type_.values and type(value) is not bool
        case inspect.IntType():
            low, high = bounds(type_)
            return (
                type(value) is int
                and (low is None or low <= value)
                and (high is None or value <= high)
            )
        case inspect.BoolType():
            return type(value) is bool
        case inspect.DateType():
            return type(value) is datetime.date
        case inspect.DecimalType():
            return type(value) in (int, Decimal) and Decimal(value).is_finite()
    assert isinstance(type_, inspect.AnyType), f"no scenario field has type {type_}"
    return True


def _string_problem(type_: inspect.StrType, value: Any) -> str:
    if not isinstance(value, str):
        return f"expected a string, got {toml_type_name(value)}{remedies.for_string(value)}"
    if type_.max_length is not None and len(value) > type_.max_length:
        return f"expected at most {type_.max_length} characters, got {len(value)}"
    if type_.min_length is not None and len(value) < type_.min_length:
        return f"expected at least {type_.min_length} characters"
    # fullmatch on the pattern between its anchors: "$" alone would let a newline through.
    if type_.pattern is not None and not re.fullmatch(type_.pattern.strip("^$"), value):
        choices = CHOICES.fullmatch(type_.pattern)
        hint = typo_hint(value, choices[1].split("|")) if choices else ""
        return f"expected {wanted(type_)}, got {quoted(value)}{hint}"
    return ""
