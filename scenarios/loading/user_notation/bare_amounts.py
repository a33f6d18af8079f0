"""Reads and writes the amounts of a transaction's body that the ledger holds as a bare number.

Such a field, like the ``amount`` of a COMMODITY_MINT, counts *minor units* of a bond or commodity:
cents, or thousandths. Nobody would guess that from ``amount = 100``, so a user either states a
unit, or writes ``amount_minor = 100``. A loaded body has only the ledger's name of the field.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from scenarios.errors import ScenarioError
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.workload.bodies import MINOR, bare_amount_fields


def bare_amount_errors(
    type_name: str, body: dict[str, Any], path: str, amounts: TypedAmounts
) -> Iterator[ScenarioError]:
    """Yield an error for each number in a body that doesn't say that it counts minor units."""
    series = (
        body.get("id") if type_name == "SERIES_DEFINE" else body.get("series", body.get("scope"))
    )
    for place, table, name in bare_amount_fields(type_name, body, path):
        if is_bare(number := table.get(name)):
            remedy = amounts.spellings(f"{number} {series}") or (
                f"write {name}{MINOR} = {number} for that, or state the unit and the series, "
                f'like "{number} USD BOND" or "{number} oz GOLD"'
            )
            yield ScenarioError(f"{place}.{name}", f"a bare number counts minor units; {remedy}")


def drop_minor_suffixes(type_name: str, body: dict[str, Any], path: str) -> list[ScenarioError]:
    """Rename, in place, each field such as ``amount_minor`` to ``amount``. Return the errors."""
    errors = []
    for place, table, name in bare_amount_fields(type_name, body, path):
        if (key := name + MINOR) in table:
            number = table.pop(key)
            if name in table or type(number) is not int:
                problem = f"expected a whole number here, or else `{name}`, but not both"
                errors.append(ScenarioError(f"{place}.{key}", problem))
            table.setdefault(name, number)
    return errors


def add_minor_suffixes(type_name: str, body: dict[str, Any]) -> None:
    """The inverse of ``drop_minor_suffixes``, so that a saved body loads again."""
    for _, table, name in bare_amount_fields(type_name, body, ""):
        if is_bare(table.get(name)):
            table[name + MINOR] = table.pop(name)


def is_bare(value: object) -> bool:
    """Whether a value is a whole number whose unit matters. Zero is the same in every unit."""
    return type(value) is int and value > 0
