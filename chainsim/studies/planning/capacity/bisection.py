"""Bisects a range of values with a unit, such as "100/s..4000/s". It knows nothing of runs."""

import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Final

from consensus.support.decimals import decimal_context

MAX_RUNS: Final = 16
"""Maximum number of values that a search tries, besides the two ends of the range."""
TOLERANCE: Final = Decimal("0.02")
"""A search ends when its interval is this small, relative to the upper bound."""
_QUANTITY: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*([^0-9.\s].*)?")


class Bisection:
    """Bisects a range for the highest value that meets a limit, assuming that lower values do.

    >>> search = Bisection("100/s", "1600/s")
    >>> next(search.open()), search.record("400/s", True)
    ('400/s', None)
    """

    def __init__(self, low: str, high: str) -> None:
        """Raises ``ValueError`` unless ``low`` < ``high`` and both have the same unit."""
        low_parts, high_parts = _QUANTITY.fullmatch(low), _QUANTITY.fullmatch(high)
        if low_parts is None or high_parts is None or low_parts[2] != high_parts[2]:
            raise ValueError(
                f'expected two numbers of one unit, like "100/s..4000/s", got "{low}..{high}"'
            )
        self._low, self._high = Decimal(low_parts[1]), Decimal(high_parts[1])
        if self._low >= self._high:
            raise ValueError(f'expected the lower value first, got "{low}..{high}"')
        self._unit = low_parts[2] or ""
        is_share = (low, high) == ("0", "1")
        is_time = self._unit in ("s", "m", "h", "d")
        # Try only whole numbers, unless the ends have decimals, or are times or the shares 0 and 1.
        self._integral = not (is_share or is_time or "." in low_parts[1] + high_parts[1])
        self.tolerance = TOLERANCE
        self._runs = 0
        self._held = False
        """Whether the limit held for the value that was recorded last."""

    def open(self) -> Iterator[str]:
        """Yields the values to try; call ``record`` with each result before taking the next."""
        while self._runs < MAX_RUNS and self._high - self._low > self.tolerance * self._high:
            middle = self._midpoint()
            if not self._low < middle < self._high:
                return
            self._runs += 1
            yield self._format_value(middle)

    def descend(self, lowest: str, step: Decimal = TOLERANCE) -> Iterator[str]:
        """Yields values to retest more strictly: the best so far, then lower ones in doubling steps
        down to ``lowest``, until one passes. ``open`` can then continue the bisection."""
        floor, self._runs = self.number(lowest), 0
        while True:
            value = self._low
            yield self._format_value(value)
            if self._held or value <= floor:
                return
            while self._low >= value:
                self._low = max(floor, self._round_value(value * (1 - step)))
                step *= 2

    def reopen(self, value: str) -> None:
        """Makes ``descend`` start again from ``value``, which failed although a higher value had
        passed."""
        self._low = self._high = self.number(value)

    def below(self, value: str, share: Decimal = TOLERANCE) -> str:
        """``value`` reduced by the fraction ``share``, and rounded."""
        return self._format_value(self._round_value(self.number(value) * (1 - share)))

    def record(self, value: str, holds: bool) -> None:
        """Narrows the range, given whether the limit holds at ``value``."""
        number, self._held = self.number(value), holds
        if holds:
            self._low = number
        else:
            self._high = number

    def number(self, value: str) -> Decimal:
        """The numeric part of ``value``, without its unit."""
        match = _QUANTITY.fullmatch(value)
        assert match is not None
        return Decimal(match[1])

    @property
    def answer(self) -> tuple[str, str]:
        """The highest value that met the limit, and the lowest that didn't."""
        return self._format_value(self._low), self._format_value(self._high)

    def text(self, number: Decimal) -> str:
        """The value with this numeric part, rounded like those that the search tries."""
        return self._format_value(self._round_value(number))

    def _format_value(self, number: Decimal) -> str:
        return f"{number.normalize():f}{self._unit}"

    def _midpoint(self) -> Decimal:
        """The range's midpoint to three significant digits; geometric if the range is wide."""
        is_wide = self._low > 0 and self._high > 4 * self._low
        middle = (self._low * self._high).sqrt() if is_wide else (self._low + self._high) / 2
        return self._round_value(middle)

    def _round_value(self, number: Decimal) -> Decimal:
        number = decimal_context(3).plus(number)
        if self._unit == "/s" and number < 1 / TOLERANCE:  # whole numbers would be too coarse
            return round(number, 2)
        return number.to_integral_value() if self._integral else number
