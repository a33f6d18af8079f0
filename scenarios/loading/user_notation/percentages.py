"""Strips the percent signs in a scenario, and finds numbers that were probably fractions.

A bare number counts as percent, so ``coupon = 0.05`` is 0.05 %, where the user may have meant 5 %.
"""

from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final

from nodes.ledger.values.records import SHARE_LIMITS
from scenarios.values.units import (
    LOWEST_YIELD_FRACTION,
    without_percent_sign,
)


class PercentNotation:
    """Reads the percentages of one scenario file, and remembers the suspiciously small ones."""

    def __init__(self, imported_rows: tuple[str, ...]) -> None:
        """``imported_rows`` are the path prefixes of values from data files, which are not
        doubted."""
        self._imported_rows: Final = imported_rows
        self._fractions: Final[dict[str, Decimal]] = {}
        """Path of a field -> its value, if that is so small that it is probably a fraction."""
        self._in_percent: Final[set[str]] = set()
        """The paths of auctions and rates that are clearly in percent, and are not doubted. A
        yield of -0.3 must mean -0.3 %, so a bid of 0.1 in the same auction means 0.1 %."""

    def plain(self, value: Any, path: str) -> Any:
        """Return the value without its percent sign, and note whether it is suspicious."""
        is_number = isinstance(value, Decimal) and value.is_finite()
        if is_number and value <= LOWEST_YIELD_FRACTION and not path.endswith(".spread"):
            self._in_percent.add(path.partition(".bids[")[0])
        elif is_number and 0 < value.copy_abs() < _smallest_usual_percent(path):
            self._fractions[path] = value
        return without_percent_sign(value)

    def doubts(self) -> Iterator[tuple[str, str]]:
        """Yield the path of each typed percentage that was probably meant as a fraction, and a
        message."""
        for path, value in self._fractions.items():
            if not path.startswith((*self._imported_rows, *self._in_percent)):
                meant = f'write "{(value * 100).normalize():f}%" if you meant a fraction'
                yield path, f'{value} means {value} %; {meant}, or "{value}%" to confirm it'


def _smallest_usual_percent(path: str) -> Decimal:
    """The percentage below which the field at ``path`` more likely contains a fraction."""
    # Taxes and limits on shares are whole percentages. Spreads and the share of non-competitive
    # bids (``ncb_share``) can be tiny. The rest are interest rates.
    if ".tax." in path or path.endswith(tuple(f".{name}" for name in SHARE_LIMITS.values())):
        return Decimal(1)
    return Decimal("0.05" if path.endswith((".spread", ".ncb_share")) else "0.25")
