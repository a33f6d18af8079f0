"""Rounds the prices, yields and exchange rates that users state to the ledger's precision.

Markets quote more digits than the ledger keeps, as in a bond at 99.515625. So a quote is rounded,
half up, whereas a term of a contract, such as a coupon or a tax rate, must be exact; see
``units.ten_thousandths``. Names that end in ``_e4`` are in ten-thousandths. Invalid values raise
``UnitError``.
"""

from collections.abc import Iterable
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction

from nodes.ledger.instruments.pricing import to_e4
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.exchange_rates import (
    HIGHEST_RATE,
    LOWEST_RATE,
    needs_exact_field,
    rate_decimal,
)
from scenarios.values.exact import UnitError
from scenarios.values.units import finite_number


def rounded_e4(quote: str | int | Decimal) -> int:
    """Round a price or a yield to ten-thousandths."""
    return to_e4(finite_number(quote))


def rounded_price_e4(price: str | int | Decimal) -> int:
    """Round a price to ten-thousandths. A price above 0 must not become 0."""
    price_e4 = rounded_e4(price)
    if price_e4 == 0 and Decimal(price) > 0:
        raise UnitError(
            "the ledger keeps four decimals, so this price would be 0; "
            "give at least 0.0001, or price a larger unit"
        )
    return price_e4


def rounded_rate(per_usd: str | int | Decimal) -> Fraction:
    """Round an exchange rate, in units for a US dollar, to nine significant digits."""
    number = finite_number(per_usd)
    if not LOWEST_RATE <= number <= HIGHEST_RATE:
        raise UnitError(f"expected a rate from {rate_decimal(LOWEST_RATE):f} to {HIGHEST_RATE:,}")
    return Fraction(rate_decimal(Fraction(number)))


def has_fine_rate(rates: Iterable[object]) -> bool:
    """Whether one of the rates keeps more than four decimals, and so needs ledger rules 14. An
    item may also be a table of rates by currency. Invalid values are ignored."""
    for rate in rates:
        if isinstance(rate, dict) and has_fine_rate(rate.values()):
            return True
        with suppress(UnitError):
            if isinstance(rate, Decimal) and needs_exact_field(rounded_rate(rate)):
                return True
    return False


def require_rate_fits(per_usd: Fraction, rules: RuleSet) -> None:
    """Refuse a rate with more than four decimals under older rules. Rounding it would silently
    change what the cap counts."""
    if needs_exact_field(per_usd) and not rules.exact_rates:
        raise UnitError(
            f"ledger rules {rules.version} keep four decimals of a rate; round it, or set "
            f"genesis.rules_version = {RuleSet.exact_rates.since}"
        )
