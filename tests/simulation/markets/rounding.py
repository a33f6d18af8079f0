"""Exact rounding, for amounts that tests calculate without the ledger."""

from fractions import Fraction
from math import floor


def half_up(amount: Fraction) -> Fraction:
    return Fraction(floor(amount * 100 + Fraction(1, 2)), 100)
