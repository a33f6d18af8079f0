"""The value of tokenised metal, which comes in units of 0.001 fine ounce."""

from fractions import Fraction
from typing import Final

from nodes.ledger.rules import RuleSet
from nodes.ledger.values.cap_parts import parts_of

UNITS_PER_OUNCE: Final = 1_000


def metal_cap_parts(units: int, price_e4: int, per_usd: Fraction, rules: RuleSet) -> int:
    """The parts of a US cent that ``units`` of metal count against the cap on total issuance.
    ``price_e4`` is the price of an ounce in a currency, times 10,000, and ``per_usd`` is that
    currency's rate."""
    return parts_of(Fraction(100 * units * price_e4, UNITS_PER_OUNCE * 10_000 * per_usd), rules)
