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
from nodes.ledger.instruments.quotes import cost_of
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
    """The cash for ``quantity`` minor units that are delivered on ``day``; see ``cost_of``."""
    return Money(*cost_of(genesis, closed, series, quantity, price_e4, day))
