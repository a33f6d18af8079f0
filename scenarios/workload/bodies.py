"""Converts the bodies of scripted transactions between a scenario's notation and the ledger's.

A *body* is the part of a transaction that is specific to its type. Its fields are those of the
ledger's struct, which this module walks with ``msgspec.inspect``, but they are written more
readably. Amounts look like "1000000.00 PKR", and bytes are hexadecimal. The field ``price_e4`` is
written as a decimal, ``price = 95.0711``, and ``deadline_us`` as a time, ``deadline = "30s"``. Such
a name without its suffix is the field's *short* name.
"""

import datetime
import re
from collections.abc import Callable, Iterator
from decimal import Decimal, InvalidOperation
from difflib import get_close_matches
from functools import cache
from typing import Any, Final, get_type_hints

import msgspec
from msgspec import inspect

from nodes.ledger.conventions.currencies import CURRENCIES, PKR, USD
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import (
    BODIES,
    Body,
    FxFixing,
    Money,
    Pause,
    SeriesRestrict,
    Transaction,
    body_of,
    deal_kind,
)
from nodes.ledger.values import codes
from nodes.ledger.values.exchange_rates import HIGHEST_RATE, stored_rate
from nodes.ledger.values.records import LIMITS, MAX_AMOUNT, SHARE_LIMITS
from scenarios.errors import did_you_mean, join, quoted, toml_type_name
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import date_of, struct_type
from scenarios.syntax.field_remedies import for_choice
from scenarios.syntax.type_names import wanted
from scenarios.tables.genesis_spec import PARTY_ROLES, PLAIN_ROLES
from scenarios.values.money import Amount, Decimals, parse_amount, show_amount
from scenarios.values.price_doubts import PRICE_FIELDS
from scenarios.values.quotes import rounded_e4, rounded_price_e4, rounded_rate
from scenarios.values.units import (
    LIFTED,
    UnitError,
    finite_number,
    parse_duration,
    ten_thousandths,
    without_percent_sign,
)

CODES: Final = tuple(
    sorted(name for name, value in vars(codes).items() if isinstance(value, str) and name == value)
)
"""Receipt codes that the ledger knows."""

_E4: Final = "_e4"
_US: Final = "_us"
KEY_OWNERS: Final = {"PARTY_REGISTER": "id", "KEY_RECOVER": "party"}
"""For transactions that may omit ``public_key``: the field naming the party whose key is used."""

Report = Callable[[str, str], None]
"""Receives an error: (path of the field, message)."""


def read_body(
    type_name: str, fields: dict[str, Any], keys: Keys, report: Report, *, in_range: bool = True
) -> Body | None:
    """Build a transaction body from ``fields``, or ``report`` the errors and return None.

    Without ``in_range``, values may break their fields' limits on range, length and pattern.
    """
    if type_name not in BODIES:
        report("tx", f"unknown transaction {quoted(type_name)}{did_you_mean(type_name, BODIES)}")
        return None
    error_paths: list[str] = []

    def collect(path: str, message: str) -> None:
        error_paths.append(path)
        report(path, message)

    plain = _read_struct(BODIES[type_name], fields, "body", collect)
    owner = plain.get(KEY_OWNERS.get(type_name, ""))
    if isinstance(owner, str) and "public_key" not in plain:
        plain["public_key"] = keys.party(owner).public_key
    if error_paths:
        return None
    # If a new series states no currency, take it from the unit of its denomination, unless that
    # unit is the series itself or a commodity's.
    unit = fields.get("denomination") if type_name == "SERIES_DEFINE" else None
    asset = parse_amount(unit).asset if isinstance(unit, str) else ""
    if asset in CURRENCIES or (asset not in ("", plain.get("id")) and not plain.get("metal")):
        plain.setdefault("currency", asset)
    try:
        return body_of(type_name, plain) if in_range else _unchecked(BODIES[type_name], plain)
    except msgspec.ValidationError as error:
        message, _, where = str(error).partition(" - at `$")
        report("body" + where.rstrip("`"), message[:1].lower() + message[1:])
        return None


def stated_units(type_name: str, fields: dict[str, Any], rules_version: int) -> tuple[str, ...]:
    """The units, such as "USD", in which a scripted transaction's amounts are written. They are
    sent along, so that the ledger can refuse an amount in the wrong unit.

    Older versions of the ledger's rules have no field for them, and refuse a transaction that sets
    it. So there, only currencies other than PKR are returned, for which a refusal is right.
    """
    units = sorted(set(_units(struct_type(BODIES[type_name]), "", fields)))
    if not RuleSet(rules_version).envelope_fields:
        return tuple(unit for unit in units if unit in CURRENCIES and unit != PKR)
    return tuple(units)


def _units(type_: inspect.Type, name: str, value: Any) -> Iterator[str]:
    """Yield the units of the amounts in a field's value, except in ``Money``, which has its own."""
    core = _bare_type(type_)
    if isinstance(core, inspect.StructType) and isinstance(value, dict) and core.cls is not Money:
        known, short = _fields_of(core.cls)
        for key, item in value.items():
            field = known[short.get(key) or key]
            yield from _units(field.type, field.name, item)
    elif isinstance(core, inspect.VarTupleType) and isinstance(value, list):
        for item in value:
            yield from _units(core.item_type, name, item)
    elif isinstance(core, inspect.IntType) and isinstance(value, str) and _is_amount(core, name):
        yield parse_amount(value).asset


def bare_amounts(type_name: str, fields: dict[str, Any]) -> Iterator[tuple[str, int]]:
    """Yield (path, value) for each amount of a body that is a positive integer without a unit. The
    form of exports, ``{ asset = "BOND", amount = 100 }``, is left out."""
    return _bare_amounts(struct_type(BODIES[type_name]), "", fields, "body")


def _bare_amounts(
    type_: inspect.Type, name: str, value: Any, path: str
) -> Iterator[tuple[str, int]]:
    core = _bare_type(type_)
    if isinstance(core, inspect.StructType) and isinstance(value, dict) and core.cls is not Money:
        known, short = _fields_of(core.cls)
        for key, item in value.items():
            if field := known.get(short.get(key) or key):
                yield from _bare_amounts(field.type, field.name, item, join(path, key))
    elif isinstance(core, inspect.VarTupleType) and isinstance(value, list):
        for index, item in enumerate(value):
            yield from _bare_amounts(core.item_type, name, item, f"{path}[{index}]")
    elif isinstance(core, inspect.IntType) and _is_amount(core, name) and type(value) is int:
        # A denomination of 1 allows any amount, and is the only one that a commodity may have.
        is_plain = value <= 0 or (name, value) == ("denomination", 1)
        if not is_plain:
            yield path, value


def convert_fields(
    cls: type,
    fields: dict[str, Any],
    convert: Callable[[str, str, inspect.Type, Any], Any],
    path: str = "",
) -> dict[str, Any]:
    """Return a body's fields with ``convert(key, ledger name, type, value)`` applied at any depth.

    Fields that are None are dropped, unless None removes a limit on holders. Unknown fields are
    kept, for ``read_body`` to report. If ``path`` is given, ``convert`` gets each field's path in
    place of its key.
    """

    def converted(key: str, name: str, type_: inspect.Type, value: Any) -> Any:
        core = _bare_type(type_)
        if isinstance(core, inspect.StructType) and isinstance(value, dict):
            return convert_fields(core.cls, value, convert, path and key)
        if isinstance(core, inspect.VarTupleType) and isinstance(value, list):
            return [converted(key, name, core.item_type, item) for item in value]
        return convert(key, name, core, value)

    known, short = _fields_of(cls)
    result = dict(fields)
    for key, value in fields.items():
        name = key if key in known else short.get(key)
        if name and _lifts_limit(cls, name, value):
            result[key] = LIFTED
        elif value is None:
            del result[key]
        elif name:
            result[key] = converted(join(path, key), name, known[name].type, value)
    return result


def _lifts_limit(cls: type, name: str, value: Any) -> bool:
    """Whether a value removes a limit on holders. TOML has no null, so "none" stands for it."""
    return cls is SeriesRestrict and name in LIMITS and value in (None, LIFTED)


def convert_amounts(
    type_name: str,
    fields: dict[str, Any],
    convert: Callable[[str, Decimals], str],
    decimals: Decimals,
) -> dict[str, Any]:
    """Apply ``tokens_in_minor_units`` or ``as_written`` to the amounts of a body. Raises
    ``UnitError``."""

    def converted(key: str, name: str, type_: inspect.Type, value: Any) -> Any:
        if not isinstance(value, str) or unit_of(type_, name) != "money":
            return value
        try:
            return convert(value, decimals)
        except UnitError as error:
            raise UnitError(f"{key}: {error}, got {quoted(value)}") from None

    return convert_fields(BODIES[type_name], fields, converted, "body")


def unit_of(type_: inspect.Type, name: str) -> str:
    """The unit of a field that ``convert_fields`` visits: "time", "money", or else ""."""
    if isinstance(type_, inspect.IntType):
        return "time" if name.endswith(_US) else "money" if _is_amount(type_, name) else ""
    return "money" if isinstance(type_, inspect.StructType) and type_.cls is Money else ""


def _is_amount(type_: inspect.IntType, name: str) -> bool:
    """Whether a whole-number field holds an amount, and not a count, a rate or a time."""
    is_unbounded = type_.lt is None and type_.le in (None, MAX_AMOUNT)
    return is_unbounded and not name.endswith((_E4, _US, "_days", "_investors"))


def write_body(body: Body) -> dict[str, Any]:
    """The fields of a body in scenario notation; the inverse of ``read_body``."""
    fields: dict[str, Any] = _write_value(
        "", msgspec.to_builtins(body, builtin_types=(bytes, datetime.date))
    )
    del fields["type"]
    if isinstance(body, FxFixing) and body.exact_rate:
        fields["rate_e4"] = Decimal(fields.pop("exact_rate"))
    if isinstance(body, SeriesRestrict):
        fields |= dict.fromkeys(body.lifted, LIFTED)
    return fields


def _write_value(name: str, value: Any) -> Any:
    if isinstance(value, dict):
        if value.keys() == {"asset", "amount"} and (text := _as_money(**value)):
            return text
        return {key: _write_value(key, item) for key, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [_write_value(name, item) for item in value]
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, int) and name.endswith(_E4):
        return Decimal(value).scaleb(-4)
    return value


def _as_money(asset: str, amount: int) -> str:
    """An amount like "1000.00 PKR"; empty if that notation can't express it."""
    money = Amount(amount, asset)
    try:
        return show_amount(money) if parse_amount(show_amount(money)) == money else ""
    except UnitError:
        return ""


def decode_out_of_range(operation: bytes) -> Transaction:
    """Decode an operation that is well-formed except for values outside their fields' limits."""
    fields = msgspec.msgpack.decode(operation)
    body = _unchecked(BODIES[fields["body"].pop("type")], fields["body"])
    # Any valid body will do while the rest of the transaction is converted.
    envelope = msgspec.convert(fields | {"body": Pause()}, Transaction)
    return msgspec.structs.replace(envelope, body=body)


def _unchecked(cls: type[msgspec.Struct], fields: dict[str, Any]) -> Any:
    """Like ``msgspec.convert``, but without the fields' limits on range, length and pattern."""
    unlimited = get_type_hints(cls)  # drops the ``Annotated`` constraints
    values = {}
    for field in msgspec.structs.fields(cls):
        if field.name not in fields and not field.required:
            continue
        value, core = fields.get(field.name), _bare_type(inspect.type_info(field.type))
        item = _bare_type(core.item_type) if isinstance(core, inspect.VarTupleType) else None
        if isinstance(core, inspect.StructType) and isinstance(value, dict):
            values[field.name] = _unchecked(core.cls, value)
        elif isinstance(item, inspect.StructType) and isinstance(value, list):
            values[field.name] = tuple(_unchecked(item.cls, entry) for entry in value)
        elif isinstance(value, int) and abs(value) >= 2**63:  # can't be encoded
            values[field.name] = msgspec.convert(value, field.type)
        else:
            values[field.name] = msgspec.convert(value, unlimited[field.name])
    try:
        return cls(**values)
    except ValueError as error:
        raise msgspec.ValidationError(str(error)) from error


def _read_struct(cls: type, fields: Any, path: str, report: Report) -> dict[str, Any]:
    """Convert a table to the fields of the struct ``cls``; report unknown and missing fields."""
    if not isinstance(fields, dict):
        report(path, f"expected a table, got {toml_type_name(fields)}")
        return {}
    known, short = _fields_of(cls)
    plain: dict[str, Any] = {}
    for key, value in fields.items():
        name = key if key in known else short.get(key)
        if name is None:
            report(join(path, key), f"unknown field{did_you_mean(key, short)}")
            continue
        if _lifts_limit(cls, name, value):
            plain[name] = None
            continue
        try:
            if _is_quote(cls, name) and _is_number(value):
                plain = _read_quote(cls, name, value) | plain
            else:
                plain[name] = _read_value(known[name].type, name, value, join(path, key), report)
        except UnitError as error:
            report(join(path, key), f"{error}, got {quoted(value)}")
    given = {short.get(key, key) for key in fields}
    for name, field in known.items():
        if field.required and name not in given and name != "public_key":
            report(join(path, name.removesuffix(_E4).removesuffix(_US)), "missing")
    return plain


def _is_quote(cls: type, name: str) -> bool:
    """Whether a field holds a market's quote, which is rounded. Other numbers must be exact."""
    if name == "rate_e4":  # In other types, this is the rate of a tax or of a coupon.
        return cls is FxFixing or (issubclass(cls, Body) and deal_kind(cls) == "bid")
    return name in (*PRICE_FIELDS, "usd_price_e4", "yield_e4", "cutoff_e4")


def _is_number(value: Any) -> bool:
    """Whether a value can be the number of a field with the suffix ``_e4``."""
    return isinstance(value, str | int | Decimal) and value is not True


def _read_quote(cls: type, name: str, value: str | int | Decimal) -> dict[str, Any]:
    """Round a price, a yield or an exchange rate, and return the fields that store it."""
    if cls is not FxFixing:
        return {name: rounded_price_e4(value) if "price" in name else rounded_e4(value)}
    if not 0 < finite_number(value) <= HIGHEST_RATE:
        return {name: rounded_e4(value)}  # A script may send this to see it refused.
    rate_e4, exact_rate = stored_rate(rounded_rate(value))
    return {name: rate_e4, "exact_rate": exact_rate} if exact_rate else {name: rate_e4}


@cache
def _fields_of(cls: type) -> tuple[dict[str, inspect.Field], dict[str, str]]:
    """Return a struct's fields by their ledger name, and the map from short to ledger names."""
    known = {field.encode_name: field for field in struct_type(cls).fields}
    return known, {name.removesuffix(_E4).removesuffix(_US): name for name in known}


def _read_value(type_: inspect.Type, name: str, value: Any, path: str, report: Report) -> Any:
    """Convert a field from scenario notation to the form that ``msgspec.convert`` accepts."""
    core = _bare_type(type_)
    if isinstance(core, inspect.StructType):
        if core.cls is Money and isinstance(value, str):
            amount = parse_amount(value)
            return {"asset": amount.asset, "amount": amount.minor}
        if core.cls is Money and not isinstance(value, dict):
            raise UnitError(f'expected an amount with its unit, like "{_as_dollars(value)}"')
        inner = value.get("amount") if core.cls is Money and isinstance(value, dict) else None
        if isinstance(inner, str) and parse_amount(inner).asset != value.get("asset"):
            raise UnitError("the amount's unit differs from the field asset")
        return _read_struct(core.cls, value, path, report)
    if isinstance(core, inspect.VarTupleType) and isinstance(value, list):
        items = enumerate(value)
        return [_read_value(core.item_type, name, v, f"{path}[{i}]", report) for i, v in items]
    if isinstance(core, inspect.BytesType):
        return _read_hex(value)
    if isinstance(core, inspect.IntType):
        return _read_integer(core, name, value)
    if isinstance(core, inspect.StrType) and not isinstance(value, str):
        raise UnitError("expected a string")
    if isinstance(core, inspect.BoolType) and not isinstance(value, bool):
        raise UnitError("expected true or false")
    if isinstance(core, inspect.LiteralType) and name == "role":
        return _read_role(value, path, report)
    if isinstance(core, inspect.LiteralType) and name == "frequency" and value not in core.values:
        report(
            path, f"expected {wanted(core)}, got {quoted(value)}{for_choice(core.values, value)}"
        )
    if isinstance(core, inspect.DateType) and type(value) is not datetime.date:
        raise UnitError("expected a date without a time, like 2026-01-05")
    return value


def _read_role(value: Any, path: str, report: Report) -> str:
    """Translate a role from the name that scenarios use, such as "exchange", to the ledger's."""
    if not isinstance(value, str):
        raise UnitError("expected a string")
    if value not in PARTY_ROLES:
        hint = for_choice(PARTY_ROLES, value) or f"; known: {', '.join(sorted(PLAIN_ROLES))}"
        report(path, f"unknown role {quoted(value)}{hint}")
    return PARTY_ROLES.get(value, value)


def _as_dollars(value: Any) -> str:
    """Format a bare number as an amount for an error's example; "1000.00 USD" if it can't be."""
    if type(value) in (int, Decimal) and re.fullmatch(r"\d{1,15}(\.\d\d?)?", str(value)):
        return f"{Decimal(value):.2f} {USD}"
    return f"1000.00 {USD}"


def _bare_type(type_: inspect.Type) -> inspect.Type:
    """A type without its annotations, and without ``None`` if it is optional."""
    while isinstance(type_, inspect.Metadata | inspect.UnionType):
        if isinstance(type_, inspect.Metadata):
            type_ = type_.type
        else:
            type_ = next(t for t in type_.types if not isinstance(t, inspect.NoneType))
    return type_


def _read_integer(type_: inspect.IntType, name: str, value: Any) -> Any:
    """Convert a decimal, a duration or an amount to the integer that the ledger's field holds."""
    if name in SHARE_LIMITS:
        value = without_percent_sign(value)
    if name.endswith(_E4) and _is_number(value):
        return ten_thousandths(value)
    if isinstance(value, str):
        if name.endswith(_US):
            return parse_duration(value)
        if not _is_amount(type_, name):
            raise UnitError("expected a whole number")
        return parse_amount(value).minor
    if isinstance(value, Decimal):
        raise UnitError('expected a whole number, or an amount like "1000.00 USD"')
    return value


def from_cells(type_name: str, cells: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Convert a spreadsheet row's untyped cells to the fields of a transaction body; also return
    the keys that name no field. A nested field's key joins its path: ``delivery_source``."""
    body: dict[str, Any] = {}
    unused = []
    for key, cell in cells.items():
        if type_name in BODIES and _store_cell(struct_type(BODIES[type_name]), body, key, cell):
            continue
        if get_close_matches(key, _all_fields(), n=1, cutoff=0.8):
            body[key] = cell  # probably a typo: keep it, so that validation reports it
        else:
            unused.append(key)
    return body, unused


def _store_cell(type_: inspect.StructType, table: dict[str, Any], key: str, cell: Any) -> bool:
    """Store a cell in the field, at any depth, that ``key`` names; False if there is none."""
    known, short = _fields_of(type_.cls)
    if name := key if key in known else short.get(key):
        table[key] = _from_cell(_bare_type(known[name].type), cell)
        return True
    # Otherwise the key may be a path: ``delivery_source``, or ``legs_0_source`` for a list's item.
    for name, field in known.items():
        core, rest = _bare_type(field.type), key.removeprefix(f"{name}_")
        if rest == key:
            continue
        inner = table.get(name, {})
        if isinstance(core, inspect.VarTupleType) and isinstance(table.get(name, []), list):
            number, _, rest = rest.partition("_")
            core = _bare_type(core.item_type)
            if not (isinstance(core, inspect.StructType) and re.fullmatch("[0-9]{1,3}", number)):
                continue
            items = table.setdefault(name, [])
            items += [{} for _ in range(len(items), int(number) + 1)]
            inner = items[int(number)]
        if (
            isinstance(core, inspect.StructType)
            and core.cls is not Money
            and isinstance(inner, dict)
        ):
            table.setdefault(name, inner)
            if not _store_cell(core, inner, rest, cell):
                inner[rest] = cell  # validation reports the unknown field
            return True
    return False


@cache
def _all_fields() -> tuple[str, ...]:
    """The scenario names of the fields of all transaction types."""
    return tuple(dict.fromkeys(name for cls in BODIES.values() for name in _fields_of(cls)[1]))


def _from_cell(type_: inspect.Type, cell: Any) -> Any:
    """Coerce a cell to its field's TOML type; return it unchanged if that fails."""
    if isinstance(type_, inspect.StrType | inspect.BytesType) and isinstance(cell, Decimal):
        return f"{cell:f}"
    if isinstance(type_, inspect.StructType) and type_.cls is Money:
        return str(cell)
    if isinstance(type_, inspect.VarTupleType):
        items = re.findall(r"[^\s,;|]+", str(cell))
        return [_from_cell(_bare_type(type_.item_type), item) for item in items]
    if isinstance(type_, inspect.LiteralType):
        return next((value for value in type_.values if str(value) == str(cell)), cell)
    if isinstance(type_, inspect.IntType):
        try:
            number = Decimal(cell)
        except InvalidOperation, TypeError, ValueError:
            return cell
        return int(number) if number.is_finite() and number == number // 1 else number
    if isinstance(type_, inspect.BoolType):
        return {"true": True, "yes": True, "false": False, "no": False}.get(str(cell).lower(), cell)
    if isinstance(type_, inspect.DateType) and isinstance(cell, str):
        return date_of(cell)
    return cell


def _read_hex(value: Any) -> bytes:
    try:
        return bytes.fromhex(value)
    except (TypeError, ValueError) as error:
        raise UnitError("expected bytes in hexadecimal") from error
