"""Finds country codes that ISO 3166 lacks. The ledger compares codes as text, so a treaty rate
for ``EL`` doesn't apply to a holder from ``GR``."""

import re
from collections.abc import Iterator
from typing import Any, Final

from nodes.ledger.values.records import UNKNOWN_COUNTRY
from scenarios.errors import join
from scenarios.loading.checking.phase import Valid
from scenarios.loading.slips.slip import Slip

_FOR_PRIVATE_USE: Final = re.compile("AA|Q[M-Z]|X[A-Z]|ZZ")
"""The codes that ISO 3166 leaves to its users, as for an invented country."""


def country_code_slips(valid: Valid) -> Iterator[Slip]:
    """Find each unassigned code, at the first field that has it."""
    paths: dict[str, str] = {}
    for path, code in _codes(valid.read.document, "", ""):
        if code != UNKNOWN_COUNTRY and not _FOR_PRIVATE_USE.fullmatch(code):
            paths.setdefault(code, path)
    if not paths:
        return
    from holidays.registry import COUNTRIES

    assigned = {alias: entry[1] for entry in COUNTRIES.values() for alias in entry[1:]}
    for code, path in paths.items():
        if assigned.get(code) != code:
            remedy = f"write {assigned[code]}" if code in assigned else "correct it"
            problem = f"the country {code} is not a code of ISO 3166, and matches only itself"
            yield Slip((path,), f"{problem}; {remedy}", (code,))


def _codes(value: Any, key: str, path: str) -> Iterator[tuple[str, str]]:
    """Yield (path, code) for the country codes anywhere in ``value``, which is stored under ``key``
    at ``path``."""
    if isinstance(value, dict):
        for name, item in value.items():
            if key == "countries" and name.isupper():
                yield join(path, name), name
            yield from _codes(item, name, join(path, name))
    elif isinstance(value, list | tuple):
        # A log may have millions of rows, none of which has a country.
        if key != "rows":
            for index, item in enumerate(value):
                yield from _codes(item, key, f"{path}[{index}]")
    elif isinstance(value, str) and key in ("country", "countries"):
        yield path, value
