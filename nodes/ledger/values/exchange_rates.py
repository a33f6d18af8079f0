"""Exchange rates: the ``Fraction`` with which code calculates, and the fields that store it.

A *rate* is the units of a currency for one US dollar. Transactions and records store it in
ten-thousandths, as ``rate_e4``. From version 14 of the ledger's rules, a rate may have nine
significant digits. If it then has more than four decimals, a second field holds it as decimal text,
and ``rate_e4`` is only its nearest value. Any other rate is stored as under all earlier versions.
"""

import re
from decimal import ROUND_HALF_UP, Decimal
from fractions import Fraction
from typing import Final

from msgspec import UNSET, UnsetType

from consensus.support.decimals import decimal_context

RATE_DIGITS: Final = 9
HIGHEST_RATE: Final = 100_000
LOWEST_RATE: Final = Fraction(1, HIGHEST_RATE)
DOLLAR_RATE: Final = Fraction(1)
"""The rate of the US dollar itself."""

_E4: Final = 10_000
_SIGNIFICANT: Final = decimal_context(RATE_DIGITS)
_SIGNIFICANT.rounding = ROUND_HALF_UP
_DECIMAL_TEXT: Final = re.compile(r"[0-9]{1,5}\.[0-9]{5,13}")


def rate_decimal(rate: Fraction) -> Decimal:
    """Round a rate half up to nine significant digits. The result has no trailing decimal zeros."""
    rounded = _SIGNIFICANT.divide(Decimal(rate.numerator), Decimal(rate.denominator))
    return Decimal(f"{_SIGNIFICANT.normalize(rounded):f}")


def needs_exact_field(rate: Fraction) -> bool:
    """Whether a rate has more than four decimals, so that rules before version 14 can't hold it."""
    return _E4 % rate.denominator != 0


def stored_rate(rate: Fraction) -> tuple[int, str | UnsetType]:
    """The two fields that store a rate of at most nine significant digits."""
    if not needs_exact_field(rate):
        return rate.numerator * _E4 // rate.denominator, UNSET
    # The field in ten-thousandths must stay above 0, which would mean that there is no rate.
    return max(1, int(rate * _E4 + Fraction(1, 2))), f"{rate_decimal(rate):f}"


def rate_from(rate_e4: int, exact: str | UnsetType) -> Fraction:
    """The rate that two fields store; the inverse of ``stored_rate``."""
    return Fraction(rate_e4, _E4) if exact is UNSET else Fraction(exact)


def exact_field_problem(rate_e4: int, exact: str | UnsetType) -> str:
    """Say why ``exact`` may not stand beside ``rate_e4``; "" if it may. Each rate has only one
    stored form, so that the two fields can't tell different readers different things."""
    if exact is UNSET:
        return ""
    if _DECIMAL_TEXT.fullmatch(exact):
        rate = Fraction(exact)
        if rate >= LOWEST_RATE and stored_rate(rate) == (rate_e4, exact):
            return ""
    return (
        "must have more than four decimals and at most nine significant digits, "
        "and round to the rate beside it"
    )
