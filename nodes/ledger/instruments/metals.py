"""The value of tokenised metal, which comes in units of 0.001 fine ounce."""

from fractions import Fraction
from math import ceil
from typing import Final

UNITS_PER_OUNCE: Final = 1_000


def value_cents(units: int, price_e4: int, rate_e4: int) -> int:
    """The value of ``units`` of metal in US cents, rounded up. ``price_e4`` is the price of an
    ounce in a currency, and ``rate_e4`` that currency's rate per USD, both scaled by 10,000."""
    return ceil(Fraction(100 * units * price_e4, UNITS_PER_OUNCE * rate_e4))
