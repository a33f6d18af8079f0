"""Warns of country codes that ISO 3166 lacks. The ledger compares codes as text, so a treaty rate
for ``EL`` doesn't apply to a holder from ``GR``."""

from collections.abc import Iterator
from typing import Any

from nodes.ledger.values.records import UNKNOWN_COUNTRY


def country_code_warnings(document: dict[str, Any]) -> Iterator[str]:
    """Describe each unassigned code in the document of a valid scenario."""
    codes = set(_codes(document)) - {UNKNOWN_COUNTRY}
    if not codes:
        return
    from holidays.registry import COUNTRIES

    assigned = {alias: entry[1] for entry in COUNTRIES.values() for alias in entry[1:]}
    for code in sorted(codes - set(assigned.values())):
        remedy = f"write {assigned[code]}" if code in assigned else "check it"
        yield f"the country {code} is not a code of ISO 3166, and matches only itself; {remedy}"


def _codes(value: Any, key: str = "") -> Iterator[str]:
    """Yield the country codes anywhere in ``value``, which is stored under ``key``."""
    if isinstance(value, dict):
        for name, item in value.items():
            if key == "countries" and name.isupper():
                yield name
            yield from _codes(item, name)
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _codes(item, key)
    elif isinstance(value, str) and key in ("country", "countries"):
        yield value
