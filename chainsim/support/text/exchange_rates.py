"""Words an exchange rate for every screen and page, the way round in which it is at least 1."""

from fractions import Fraction
from typing import Final

from consensus.support.decimals import decimal_context
from nodes.ledger.values.exchange_rates import RATE_DIGITS, rate_decimal

_INVERSE: Final = decimal_context(RATE_DIGITS - 1)
"""An inverse has one digit fewer. The rate may itself be the rounded inverse of a quote such as
1.1252, and the last digit would show only that rounding."""


def rate_text(rate: Fraction, currency: str, base: str) -> str:
    """Words ``rate``, in units of ``currency`` for one of ``base``, as ``157.1 PKR per USD``. A
    rate of 0.8 EUR per USD becomes ``1.25 USD per EUR``."""
    if not 0 < rate < 1:  # A refused transaction may have a rate of 0, which has no inverse.
        return f"{rate_decimal(rate):,f} {currency} per {base}"
    inverse = _INVERSE.normalize(_INVERSE.divide(rate.denominator, rate.numerator))
    return f"{inverse:,f} {base} per {currency}"
