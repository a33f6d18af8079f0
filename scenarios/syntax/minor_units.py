"""Amounts that are written in minor units although their asset has the name of an ISO currency.

``units.parse_amount`` gives every ISO 4217 code its decimals, so "150 EUR" is 15,000 cents. That
doesn't apply to a security (series) that is named like a currency. Nor does it apply under version
1 of the ledger's rules, where only PKR, USD and AED have decimals. The loader converts such amounts
in the parsed TOML (the *document*) before it reads them, and back when it writes them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final

from nodes.ledger.conventions.currencies import CURRENCIES, MAX_DECIMALS
from nodes.ledger.versions import RULES_V1
from scenarios.errors import ScenarioError
from scenarios.syntax.raw import array_at, table_at, tables
from scenarios.values.money import (
    NO_DECIMALS,
    Amount,
    Decimals,
    parse_amount,
    parse_major,
    show_amount,
)
from scenarios.values.units import UnitError

ALWAYS_DECIMAL: Final = frozenset(("PKR", "USD", "AED"))
LATER_CODES: Final = frozenset(CURRENCIES) - ALWAYS_DECIMAL
"""The currency codes whose amounts are in minor units under rules version 1."""


def has_first_rules(genesis: Any) -> bool:
    """Whether the ``genesis`` table of a document selects version 1 of the rules."""
    return table_at(genesis).get("rules_version") == RULES_V1


def minor_codes(genesis: Any) -> frozenset[str]:
    """The codes whose amounts are in minor units, given the ``genesis`` table of a document."""
    if has_first_rules(genesis):
        return LATER_CODES
    return LATER_CODES.intersection(str(table.get("id")) for table in tables(genesis, "series"))


def token_decimals(genesis: Any) -> dict[str, int]:
    """The decimal places of every token (a currency outside ISO 4217), given a document's
    ``genesis`` table. An invalid setting, which validation reports, counts as ``MAX_DECIMALS``, to
    avoid further errors."""
    stated = table_at(genesis).get("decimals", {})
    by_code = dict.fromkeys(map(str, array_at(genesis, "currencies")), 0)
    by_code |= stated if isinstance(stated, dict) else dict.fromkeys(by_code, MAX_DECIMALS)
    return {
        code: places if type(places) is int and 0 <= places <= MAX_DECIMALS else MAX_DECIMALS
        for code, places in by_code.items()
        if code not in CURRENCIES
    }


def from_minor(
    document: Any, codes: Collection[str], series_places: Decimals = NO_DECIMALS
) -> list[ScenarioError]:
    """Rewrite "150 EUR" as "1.50 EUR" for ``codes``, in place; report amounts with fractions. An
    amount with a decimal point is in major units if ``series_places`` has its series."""

    def convert(text: str) -> str:
        return show_amount(parse_major(text, series_places) or _as_minor(parse_amount(text)))

    return _rewrite(document, codes, convert, "")


def to_minor(document: Any, codes: Collection[str]) -> None:
    """The inverse of ``from_minor``."""
    _rewrite(document, codes, _in_minor, "")


def _in_minor(text: str) -> str:
    amount = parse_amount(text)
    return f"{amount.minor} {amount.asset}"


def _as_minor(amount: Amount) -> Amount:
    minor, rest = divmod(amount.minor, 10 ** CURRENCIES[amount.asset])
    if rest:
        why = "it is a series, or the chain began under rules version 1"
        raise UnitError(f"expected {amount.asset} in whole minor units, because {why}")
    return Amount(minor, amount.asset)


def _rewrite(
    parent: Any, codes: Collection[str], convert: Callable[[str], str], path: str
) -> list[ScenarioError]:
    errors: list[ScenarioError] = []
    if not codes or not isinstance(parent, dict | list):
        return errors
    for key, value in parent.items() if isinstance(parent, dict) else enumerate(parent):
        place = f"{path}[{key}]" if isinstance(key, int) else f"{path}.{key}".lstrip(".")
        if isinstance(value, dict) and value.get("kind") == "verbs":
            continue  # The amounts of verbs are always in major units.
        if not isinstance(value, str):
            errors += _rewrite(value, codes, convert, place)
        elif _asset(value) in codes:
            try:
                parent[key] = convert(value)
            except UnitError as error:
                errors.append(ScenarioError(place, str(error)))
    return errors


def _asset(text: str) -> str:
    try:
        return parse_amount(text).asset
    except UnitError:
        return ""
