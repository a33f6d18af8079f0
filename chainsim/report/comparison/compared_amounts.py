"""Gives units and separators to the raw fields of scenarios and settlements that are compared.

When two runs are compared, their stored settings and their settlement results are shown side by
side. Amounts are stored in minor units (cents) or in millions; here they become readable text.
"""

from contextlib import suppress
from typing import Any, Final

from chainsim.support.text.amounts import Units
from chainsim.support.text.quantities import grouped
from scenarios.values.money import parse_amount, parse_face, show_amount
from scenarios.values.units import UnitError

_CASH: Final = frozenset({"amount", "tax", "net", "unsold", "settled", "used"})
"""The integer fields that hold minor units, if their record names a currency."""
_BY_CURRENCY: Final = frozenset({"amounts", "unsettled_amounts", "liquidity"})
"""The fields that map currency codes to minor units."""
_MILLIONS: Final = frozenset(
    {"amount", "allotted", "target", "accepted", "non-competitive", "unsold", "lapsed", "paid"}
)
"""The decimal fields of an auction that hold millions of its currency."""


def settings(units: Units, values: dict[str, str]) -> dict[str, str]:
    """Formats the amounts among a stored scenario's ``values``, which map field paths to text.

    Amounts in the notation of an earlier release stay as they are.
    """
    formatted = dict(values)
    for path, text in values.items():
        with suppress(UnitError):
            # A face value, such as "1000.00 PHP RTB-31", is parsed to (amount, currency).
            if face := parse_face(text, units.decimals):
                formatted[path] = units.text(face[0].minor, face[0].asset)
                continue
            stated = parse_amount(text, units.decimals)
            if units.knows(stated.asset) and show_amount(stated, units.decimals) == text:
                formatted[path] = units.text(stated.minor, stated.asset)
    return formatted


def settlement(value: Any, units: Units, name: str = "", currency: str = "") -> Any:
    """Formats the numbers in a settlement's JSON, recursively.

    ``name`` is the key under which ``value`` stands, and ``currency`` that of the enclosing record.
    """
    if isinstance(value, list | tuple):
        return [settlement(item, units, name, currency) for item in value]
    if isinstance(value, dict) and name in _BY_CURRENCY:
        return {code: settlement(amount, units, "amount", code) for code, amount in value.items()}
    if isinstance(value, dict):
        currency = value.get("currency", currency)
        formatted = {key: settlement(item, units, key, currency) for key, item in value.items()}
        if value.get("unit"):
            formatted["quantity"] = units.text(value["quantity"], value["unit"])
        return formatted
    if type(value) is int:
        return units.text(value, currency) if currency and name in _CASH else f"{value:,}"
    if value and name in _MILLIONS:
        return f"{grouped(value)} m {currency}".rstrip()
    # These two fields compare a figure of the run with a published one.
    return grouped(value) if value and name in ("ours", "published") else value
