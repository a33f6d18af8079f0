"""The value of tokenised metal, which comes in units of 0.001 fine ounce."""

from typing import Final

from nodes.ledger.rules import RuleSet
from nodes.ledger.values.cap_parts import parts_of

UNITS_PER_OUNCE: Final = 1_000


def metal_cap_parts(units: int, price_e4: int, rate_e4: int, rules: RuleSet) -> int:
    """The parts of a US cent that ``units`` of metal count against the cap on total issuance.
    ``price_e4`` is the price of an ounce in a currency, and ``rate_e4`` that currency's rate per
    USD, both scaled by 10,000."""
    return parts_of(100 * units * price_e4, UNITS_PER_OUNCE * rate_e4, rules)
