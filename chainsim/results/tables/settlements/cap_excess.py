"""Finds the tokens that have lifted the market value above the *cap*, the limit on all of them.

The ledger counts a token at the price and exchange rate of its issue, and keeps that count within
the cap. So the market value can exceed the cap only through tokens that are worth more than the
ledger counts. That difference is a token's *excess*. A *part* is a tiny fraction of a US cent.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Final

from chainsim.checks.money.books import Books
from nodes.ledger.compliance.programme import changes_of_use
from nodes.ledger.values.cap_parts import PARTS_PER_CENT
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import Receipt

MIN_PERCENT: Final = 1
"""An excess below this share of the largest is no cause worth naming."""


class CapExcess:
    """Tracks the highest excess of each token while the market value is above the cap."""

    def __init__(self, books: Books) -> None:
        """``books`` is the checks' own copy of the ledger's state, before the first block."""
        self._cap_cents: Final = books.policies.programme_cap_cents
        self._books: Final = books
        self._parts: Final = Counter[str]()
        """Each token's use of the cap."""
        for (_, series), cents in books.cents.items():
            self._parts[series] += int(cents * PARTS_PER_CENT)
        self._highest = Counter[str]()

    def on_supply_change(self, receipt: Receipt) -> None:
        """Follows the ledger's count through an issue or a redemption."""
        series = next((id_ for id_, _ in receipt.minted if id_ in self._books.securities), None)
        if series is not None:
            data = data_by_name(receipt.data)
            self._parts.update(changes_of_use(data, series, self._parts.total()))

    def on_values(self, values: Mapping[str, int]) -> None:
        """Takes account of the tokens' market values after a whole change, in US cents."""
        self._highest |= self._excesses(values)

    def causes(self, latest_values: Mapping[str, int]) -> dict[str, int]:
        """The highest excesses in US cents, the largest first. ``latest_values`` are not kept,
        because further fixings may belong to their change."""
        ranked = (self._highest | self._excesses(latest_values)).most_common()
        return {id_: cents for id_, cents in ranked if 100 * cents >= MIN_PERCENT * ranked[0][1]}

    def _excesses(self, values: Mapping[str, int]) -> Counter[str]:
        """The excess of each token; empty while the ``values`` are within the cap."""
        if self._cap_cents is None or sum(values.values()) <= self._cap_cents:
            return Counter()
        # Rounding the count down leaves an excess even if the cap is exceeded by a single cent.
        counted = {id_: self._parts[id_] // PARTS_PER_CENT for id_ in values}
        return Counter({id_: values[id_] - counted[id_] for id_ in sorted(values)})
