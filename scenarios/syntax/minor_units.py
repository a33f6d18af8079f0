"""Handles the exceptions in which "150 EUR" in a scenario file means 150 minor units, not 15,000.

``units.parse_amount`` gives every ISO 4217 code its decimals. That is wrong in two cases: for a
security (series) whose id happens to be a currency code, and under version 1 of the ledger's rules,
where only PKR, USD and AED have decimals. So the loader rewrites "150 EUR" as "1.50 EUR" in the
parsed TOML (the *document*) before it parses amounts, and reverses this when it saves a scenario.
"""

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


def has_rules_version_1(genesis: Any) -> bool:
    """Whether the ``genesis`` table of a document selects version 1 of the rules."""
    return table_at(genesis).get("rules_version") == RULES_V1


def minor_codes(genesis: Any) -> frozenset[str]:
    """The codes whose amounts are in minor units, given the ``genesis`` table of a document."""
    if has_rules_version_1(genesis):
        return LATER_CODES
    return LATER_CODES.intersection(str(table.get("id")) for table in tables(genesis, "series"))


def token_decimals(genesis: Any) -> dict[str, int]:
    """The decimal places of each token (a currency outside ISO 4217) in a ``genesis`` table."""
    stated = table_at(genesis).get("decimals", {})
    by_code = dict.fromkeys(map(str, array_at(genesis, "currencies")), 0)
    by_code |= stated if isinstance(stated, dict) else dict.fromkeys(by_code, MAX_DECIMALS)
    # Validation reports an invalid setting. Here it counts as the maximum, so that the token's
    # amounts don't cause further errors.
    return {
        code: places if type(places) is int and 0 <= places <= MAX_DECIMALS else MAX_DECIMALS
        for code, places in by_code.items()
        if code not in CURRENCIES
    }


def from_minor(
    document: Any, codes: Collection[str], series_places: Decimals = NO_DECIMALS
) -> list[ScenarioError]:
    """Rewrite "150 EUR" as "1.50 EUR" in place, for the assets in ``codes``. Returns an error for
    each amount with a fraction, unless ``series_places`` gives that series decimal places."""

    def convert(text: str) -> str:
        return show_amount(parse_major(text, series_places) or _unscaled(parse_amount(text)))

    return _rewrite_amounts(document, codes, convert, "")


def rewrite_to_minor_units(document: Any, codes: Collection[str]) -> None:
    """The inverse of ``from_minor``."""
    _rewrite_amounts(document, codes, _minor_text, "")


def _minor_text(text: str) -> str:
    amount = parse_amount(text)
    return f"{amount.minor} {amount.asset}"


def _unscaled(amount: Amount) -> Amount:
    """Undo the scaling by ``parse_amount``: "150 EUR", parsed as 15,000, becomes 150."""
    minor, rest = divmod(amount.minor, 10 ** CURRENCIES[amount.asset])
    if rest:
        why = "it is a series, or the chain began under rules version 1"
        raise UnitError(f"expected {amount.asset} in whole minor units, because {why}")
    return Amount(minor, amount.asset)


def _rewrite_amounts(
    parent: Any, codes: Collection[str], convert: Callable[[str], str], path: str
) -> list[ScenarioError]:
    """Apply ``convert`` in place to each amount in ``codes`` below the table or array
    ``parent``."""
    errors: list[ScenarioError] = []
    if not codes or not isinstance(parent, dict | list):
        return errors
    for key, value in parent.items() if isinstance(parent, dict) else enumerate(parent):
        place = f"{path}[{key}]" if isinstance(key, int) else f"{path}.{key}".lstrip(".")
        if isinstance(value, dict) and value.get("kind") == "verbs":
            continue  # a workload of this kind always states its amounts in major units
        if not isinstance(value, str):
            errors += _rewrite_amounts(value, codes, convert, place)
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
