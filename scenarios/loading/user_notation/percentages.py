"""Rewrites a scenario's percentages, and warns of those that were probably meant as fractions.

A bare number counts as percent, so ``coupon = 0.05`` is 0.05 %, where the user may have meant 5 %.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final

from nodes.ledger.values.records import SHARE_LIMITS
from scenarios.values.units import (
    LOWEST_YIELD_FRACTION,
    without_percent_sign,
)


class PercentNotation:
    """Rewrites the percentages of one document, and remembers the suspiciously small ones."""

    def __init__(self, imported_rows: tuple[str, ...]) -> None:
        """The paths of values from data files begin with one of ``imported_rows``."""
        self._imported_rows: Final = imported_rows
        self._fractions: Final[dict[str, Decimal]] = {}
        """Path -> a number of percent so small that it was probably meant as a fraction."""
        self._in_percent: Final[set[str]] = set()
        """The paths of the auctions, or single rates, that get no warning: they have a yield so
        negative that it can't be a fraction."""

    def plain(self, value: Any, path: str) -> Any:
        """The number of percent, without its percent sign."""
        is_number = isinstance(value, Decimal) and value.is_finite()
        if is_number and value <= LOWEST_YIELD_FRACTION and not path.endswith(".spread"):
            self._in_percent.add(path.partition(".bids[")[0])
        elif is_number and 0 < value.copy_abs() < _smallest_usual_percent(path):
            self._fractions[path] = value
        return without_percent_sign(value)

    def warnings(self) -> Iterator[str]:
        """Describe the typed percentages that were probably meant as fractions."""
        for path, value in self._fractions.items():
            if not path.startswith((*self._imported_rows, *self._in_percent)):
                yield (
                    f'{path} = {value} means {value} %; write "{(value * 100).normalize():f}%" if '
                    f'you meant a fraction, or "{value}%" to confirm it'
                )


def _smallest_usual_percent(path: str) -> Decimal:
    """The percentage below which the field at ``path`` more likely contains a fraction."""
    if ".tax." in path or path.endswith(tuple(f".{name}" for name in SHARE_LIMITS.values())):
        return Decimal(1)
    return Decimal("0.05" if path.endswith((".spread", ".ncb_share")) else "0.25")
