"""Rounds the prices and yields that users state to the precision of the ledger.

Markets quote more digits than the ledger keeps, as in a bond at 99.515625. So a quote is rounded,
half up, whereas a term of a contract, such as a coupon or a tax rate, must be exact; see
``units.ten_thousandths``. Names that end in ``_e4`` are in ten-thousandths. All functions raise
``UnitError``.
"""

from decimal import ROUND_HALF_UP, Decimal

from scenarios.values.exact import EXACT, UnitError
from scenarios.values.units import finite_number


def rounded_e4(quote: str | int | Decimal) -> int:
    """Round a price or a yield to ten-thousandths."""
    return int(finite_number(quote).scaleb(4, EXACT).to_integral_value(ROUND_HALF_UP))


def rounded_price_e4(price: str | int | Decimal) -> int:
    """Round a price to ten-thousandths. A price above 0 must not become 0."""
    price_e4 = rounded_e4(price)
    if price_e4 == 0 and Decimal(price) > 0:
        raise UnitError(
            "the ledger keeps four decimals, so this price would be 0; "
            "give at least 0.0001, or price a larger unit"
        )
    return price_e4
