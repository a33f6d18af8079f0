"""Warns if release 0.2.0 of chainsim could load a scenario, but read its amounts differently.

That release knew decimals only for PKR, USD and AED, so it read "150 EUR" as 150 minor units
(cents). It also gave two decimals to every amount in a data file's column.

Its scenarios state no version, so they can't be recognised directly. The warning is therefore given
for any scenario that has such an amount and uses only features that release 0.2.0 had.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from decimal import Decimal
from functools import cache
from typing import Any, Final

from nodes.ledger.conventions.currencies import CURRENCIES
from nodes.ledger.versions import RULES_V1, RULES_V4
from scenarios.support.data_files import data_text
from scenarios.syntax.minor_units import LATER_CODES
from scenarios.syntax.raw import array_at
from scenarios.tables.meanings import Meanings
from scenarios.values.money import Amount, parse_amount, show_amount
from scenarios.values.units import UnitError

_UNIT: Final = (
    r"( (k|thousands?|000|lakhs?|lac|m|mn|mln|mio|millions?|crores?|bn|bln|billions?"
    r"|rs|rupees|\$|pkr|usd|aed|in|of))*"
)
_HEADERS: Final = {
    "account": "account( (id|name|no))?",
    "amount": f"(amount|(opening )?balance|holding|quantity|face value){_UNIT}",
}
"""Patterns of the headers that release 0.2.0 required in a file of balances, in lower case."""


class EarlierReading:
    """Finds the amounts in a scenario and its data files that release 0.2.0 read differently."""

    def __init__(self, document: Mapping[str, Any]) -> None:
        named = set(map(str, array_at(document, "genesis", "currencies")))
        self._codes: Final = LATER_CODES & named
        """The scenario's currencies for which release 0.2.0 knew no decimals."""
        self._changed = ""
        """Describes the first amount that was read differently; empty if there is none."""
        self.loaded = bool(named) and not Meanings.of(document).major_units
        """Whether the scenario may stem from release 0.2.0. It becomes false at the first thing
        that this release would have refused, and is false from the start if no currencies are
        listed."""
        if not self.loaded:
            return
        for path, value in _values(document, ""):
            known = _old_field_patterns().get(path)
            self.loaded &= known is not None and bool(re.fullmatch(known or "(?s).*", str(value)))
            if isinstance(value, str):
                self.add_text(value)

    def add_text(self, text: str) -> bool:
        """Note if release 0.2.0 read ``text`` as a different amount; return whether it is an amount
        at all. An amount with decimals, like "100.00 EUR", never meant minor units."""
        try:
            amount = parse_amount(text)
        except UnitError:
            return False
        if amount.asset in self._codes and amount.minor and CURRENCIES[amount.asset]:
            whole, rest = divmod(amount.minor, 10 ** CURRENCIES[amount.asset])
            self.loaded &= not rest
            if "." not in text and not self._changed:
                then = show_amount(Amount(whole, amount.asset))
                self._changed = (
                    f'"{text}" as {then}, in minor units; it is now {show_amount(amount)}'
                )
        return True

    def add_cell(self, text: str, number: Decimal, unit: str, asset: str, places: int) -> None:
        """Note if release 0.2.0 read a data file's amount cell differently. ``unit`` is the text
        beside the number; ``asset`` (possibly empty) now has ``places`` decimals."""
        if not asset and unit.upper() in self._codes and self.add_text(text):
            return
        self.loaded &= number % Decimal("0.01") == 0 if number < 10**20 else False
        self.loaded &= bool(re.fullmatch(_UNIT, f" {unit}".rstrip()))
        if asset and number and places != 2 and not self._changed:
            self._changed = f"{asset} in data files with two decimals; it now has {places}"

    def add_register(self, headers: Mapping[str, str], *, adds_parties: bool) -> None:
        """Note whether release 0.2.0 could have loaded a balances file with these ``headers``."""
        known = all(
            re.fullmatch(pattern, headers.get(key, "")) for key, pattern in _HEADERS.items()
        )
        self.loaded &= known and not adds_parties

    def warning(self) -> str:
        """A warning if release 0.2.0 loaded this scenario with other amounts; otherwise empty."""
        if not (self.loaded and self._changed):
            return ""
        return (
            f"release 0.2.0 read {self._changed}. Set genesis.rules_version = {RULES_V1} for the "
            f"old amounts, or {RULES_V4} to confirm the new ones"
        )


@cache
def _old_field_patterns() -> dict[str, str]:
    """Map each field of release 0.2.0 to a regex for the values that it accepted ("" for any)."""
    lines = (line.partition(" ") for line in data_text("fields-0.2.0.txt").splitlines())
    return {path: pattern for path, _, pattern in lines}


def _values(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    """Yield each scalar of a document with its path, like ``faults:crash.at``, where the kind
    replaces the index. A table with user-defined keys gives all its entries its own path."""
    if isinstance(value, list):
        for item in value:
            yield from _values(item, path)
    elif isinstance(value, Mapping):
        is_free = _old_field_patterns().get(path) == "(?s).*"
        path += f":{value['kind']}" if "kind" in value and not is_free else ""
        for key, item in value.items():
            yield from _values(item, path if is_free else f"{path}.{key}".removeprefix("."))
    else:
        yield path, value
