"""Computes the cash price of a quantity of a *series* (one issue of a bond, bill or commodity).

Scripted actions such as a sale use this to plan their payment, with the same rounding as the
ledger. Amounts are integers in minor units, such as cents.
"""

import datetime
from decimal import Decimal
from fractions import Fraction
from typing import Final

from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.metals import UNITS_PER_OUNCE
from nodes.ledger.instruments.pricing import UNIT_E4, round_half_up
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.transactions import Money
from nodes.ledger.values.records import Series

PAR: Final = Decimal(100)
"""The price per 100 of face value that applies if the scenario states none."""
MAX_DEBT_PRICE: Final = 1000
MAX_COMMODITY_PRICE: Final = 10**9
"""The highest price of a commodity that the ledger accepts, in the market's home currency."""


def cost(
    genesis: Genesis,
    closed: ClosedDays,
    series: Series,
    quantity: int,
    price_e4: Fraction | int,
    day: datetime.date,
) -> Money:
    """The cash for ``quantity`` minor units of a series that are delivered on ``day``.

    For debt, ``price_e4`` is per 100 of face value, and accrued interest is added. For a commodity,
    it is per unit, in the home currency. Both are in ten-thousandths. ``closed`` has the market's
    weekend and holidays.
    """
    if series.metal:  # set for every commodity
        minor = genesis.minor_per_unit(genesis.currency)
        cash = round_half_up(Fraction(quantity * price_e4 * minor, UNITS_PER_OUNCE * UNIT_E4))
        return Money(genesis.currency, cash)
    if series.issue_date <= day < series.maturity_date:  # No interest accrues on other days.
        price_e4 += bonds.accrued_e4(series, day, ex_coupons(series, closed, day))
    return Money(series.currency, bonds.cash_value(series, quantity, price_e4))
