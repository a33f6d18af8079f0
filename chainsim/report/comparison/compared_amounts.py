"""Gives units and separators to the raw fields of scenarios and settlements that are compared."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final

from chainsim.support.text.amounts import Units
from chainsim.support.text.quantities import grouped
from scenarios.values.money import parse_amount, parse_face, show_amount
from scenarios.values.units import UnitError

_CASH: Final = frozenset({"amount", "tax", "net", "unsold", "settled", "used"})
"""The whole numbers of a settlement that are minor units, where their record has a currency."""
_BY_CURRENCY: Final = frozenset({"amounts", "unsettled_amounts", "liquidity"})
_MILLIONS: Final = frozenset(
    {"amount", "allotted", "target", "accepted", "non-competitive", "unsold", "lapsed", "paid"}
)
"""The decimal numbers of an auction that are millions of its currency."""


def settings(units: Units, values: dict[str, str]) -> dict[str, str]:
    """The ``values`` of a stored scenario, with its amounts formatted. Amounts in the notation of
    an earlier release stay as they are."""
    found = dict(values)
    for path, text in values.items():
        with suppress(UnitError):
            if face := parse_face(text, units.decimals):
                found[path] = units.text(face[0].minor, face[0].asset)
                continue
            stated = parse_amount(text, units.decimals)
            if units.knows(stated.asset) and show_amount(stated, units.decimals) == text:
                found[path] = units.text(stated.minor, stated.asset)
    return found


def settlement(value: Any, units: Units, name: str = "", currency: str = "") -> Any:
    """A settlement's JSON, or its field ``name`` in ``currency``, with its numbers formatted."""
    if isinstance(value, list | tuple):
        return [settlement(it, units, name, currency) for it in value]
    if isinstance(value, dict) and name in _BY_CURRENCY:
        return {code: settlement(it, units, "amount", code) for code, it in value.items()}
    if isinstance(value, dict):
        currency = value.get("currency", currency)
        found = {key: settlement(it, units, key, currency) for key, it in value.items()}
        if value.get("unit"):
            found["quantity"] = units.text(value["quantity"], value["unit"])
        return found
    if type(value) is int:
        return units.text(value, currency) if currency and name in _CASH else f"{value:,}"
    if value and name in _MILLIONS:
        return f"{grouped(value)} m {currency}".rstrip()
    return grouped(value) if value and name in ("ours", "published") else value
