"""Every field of every transaction, with its type, unit and default, for the reference page."""

import datetime
from collections.abc import Iterator
from decimal import Decimal
from itertools import groupby
from typing import Any

import msgspec
from msgspec import inspect

from nodes.ledger.conventions.terms import Terms
from nodes.ledger.request_checks import access
from nodes.ledger.transactions import BODIES, Money
from nodes.ledger.values.records import OPEN_ENDED
from scenarios.syntax.descriptions import as_text, descriptions
from scenarios.tables.genesis_spec import plain_role
from scenarios.workload.bodies import KEY_OWNERS, _bare_type, _fields_of, _is_amount

E4_UNITS = {
    "coupon": "percent a year",
    "rate": "percent",
    "price": "per 100 of face value",
    "OFFER_OPEN.price": "per 100 of face value, or per unit of a commodity",
    "value": "per 100 of face value",
    "haircut": "percent",
    "max_abroad": "percent",
    "max_share": "percent",
    "cutoff": "per 100 of face value, or percent if bids are rates",
    "FX_FIX.rate": "units per US dollar",
    "PRICE_FIX.price": "per 100 of face value, or per unit of a commodity",
    "usd_price": "US dollars per unit of a commodity",
    "yield": "percent",
}
"""The unit of each field with four decimals. A new such field needs an entry."""
SHORT_LIST = 3
"""Up to this many required fields without remarks get a sentence instead of a table."""
LONG_TABLE = 6
"""A table with this many rows is not repeated for the sake of one further field."""


def sections() -> Iterator[tuple[str, str, list[tuple[str, ...]]]]:
    """Each transaction's name, description and rows of (field, type, default, remark).

    A transaction with the same rows as an earlier one links to that one instead.
    """
    first_with: dict[tuple[tuple[str, ...], ...], str] = {}
    for name, body in BODIES.items():
        summary = _remark(as_text((body.__doc__ or "").split("\n\n")[0]))
        since = f" Needs rules version {body.SINCE}." if body.SINCE > 1 else ""
        description = f"{summary}{since} Sent by {senders(name)}."
        rows = list(_rows(name, body, ""))
        first = first_with.setdefault(tuple(rows), name)
        if not rows:
            yield name, f"{description} It has no fields.", []
        elif len(rows) <= SHORT_LIST and all(row[2:] == ("required", "") for row in rows):
            *others, last = (f"{field} ({kind})" for field, kind, *_ in rows)
            fields = f"{', '.join(others)} and {last}" if others else last
            yield name, f"{description} It requires {fields}.", []
        elif first != name:
            yield name, f"{description} Its fields are those of [{first}](#{first.lower()}).", []
        elif len(rows) >= LONG_TABLE and (base := first_with.get(tuple(rows[:-1]))):
            shared = f"It has the fields of [{base}](#{base.lower()}), and one more:"
            yield name, f"{description} {shared}", rows[-1:]
        else:
            yield name, description, list(_merged(rows))


def _merged(rows: list[tuple[str, ...]]) -> Iterator[tuple[str, ...]]:
    """Lets adjacent fields share a row if their type, default and remark are equal."""
    for shared, group in groupby(rows, key=lambda row: row[1:]):
        yield ", ".join(row[0] for row in group), *shared


def senders(transaction: str) -> str:
    """The roles that may send a transaction, grouped by the co-signers that they need."""
    groups: dict[str, list[str]] = {}
    for row in access.ROWS:
        if row.transaction == transaction:
            co_signers = f" + {_role(row.co_signers)}" if row.co_signers else ""
            groups.setdefault(co_signers, []).extend(map(_role, row.initiators))
    return ", or by ".join(", ".join(roles) + co_signers for co_signers, roles in groups.items())


def _role(role: str) -> str:
    """A role as scenarios write it. As a sender, "validator" means a member of the set."""
    return role if role == "validator" else plain_role(role)


def _rows(transaction: str, cls: type, prefix: str) -> Iterator[tuple[str, ...]]:
    known, short = _fields_of(cls)
    remarks = descriptions(cls)
    for name, ledger_name in short.items():
        field = known[ledger_name]
        core = _bare_type(field.type)
        item = _bare_type(core.item_type) if isinstance(core, inspect.VarTupleType) else core
        kind = _kind(item, transaction, name, ledger_name)
        kind = kind if item is core else f"list, each: {kind}"
        remark = _remark(remarks.get(ledger_name) or remarks.get(name, ""))
        yield f"`{prefix}{name}`", kind, _default(transaction, name, field), remark
        if isinstance(item, inspect.StructType) and item.cls not in (Money, Terms):
            yield from _rows(
                transaction, item.cls, f"{prefix}{name}{'.' if item is core else '[].'}"
            )


def _remark(text: str) -> str:
    """A docstring without the units and values that only the ledger's encoding has."""
    for encoded in (", 10^-4", "; in 10^-4", ", in minor units", ", minor units"):
        text = text.replace(encoded, "")
    return text.replace("None:", "left out:")


def _kind(type_: inspect.Type, transaction: str, name: str, ledger_name: str) -> str:
    match type_:
        case inspect.StructType():
            return "money" if type_.cls is Money else "table"
        case inspect.IntType() if ledger_name.endswith("_e4"):
            return f"decimal, {E4_UNITS.get(f'{transaction}.{name}') or E4_UNITS[name]}"
        case inspect.IntType() if ledger_name.endswith("_us"):
            return "time"
        case inspect.IntType() if _is_amount(type_, ledger_name):
            return "amount"
        case inspect.IntType():
            low = type_.gt + 1 if type_.gt is not None else type_.ge or 0
            high = type_.lt - 1 if type_.lt is not None else type_.le
            return f"integer from {low}" + (f" to {high:,}" if high and high < 10**9 else "")
        case inspect.LiteralType() if name == "role":
            return ", ".join(sorted(f"`{_role(role)}`" for role in type_.values))
        case inspect.LiteralType():
            return ", ".join(f"`{value}`" for value in type_.values)
        case inspect.BytesType():
            low, high = type_.min_length, type_.max_length
            size = f"{low}" if low == high else f"{low or 0} to {high:,}"
            return f"hexadecimal, {size} bytes"
        case inspect.StrType():
            if type_.max_length is None:
                return "two capital letters" if type_.pattern else "text"
            return "new id" if type_.pattern else "id" if type_.max_length == 64 else "text"
    return {inspect.BoolType: "boolean", inspect.DateType: "date"}[type(type_)]


def _default(transaction: str, name: str, field: inspect.Field) -> str:
    if name.endswith("public_key") and (transaction in KEY_OWNERS or transaction == "KEY_ROTATE"):
        return "a key derived from the seed"
    if (transaction, name) == ("SERIES_DEFINE", "currency"):
        return "that of `denomination`, else `PKR`"
    if field.required:
        return "required"
    if transaction == "SERIES_RESTRICT":
        return "unchanged"
    value: Any = field.default
    if value in (None, msgspec.NODEFAULT, "", (), OPEN_ENDED) or isinstance(value, msgspec.Struct):
        return "none"
    if field.name.endswith("_e4"):
        value = f"{Decimal(value).scaleb(-4).normalize():f}"
    assert isinstance(value, str | int | Decimal | datetime.date), value
    return f"`{str(value).lower() if isinstance(value, bool) else value}`"
