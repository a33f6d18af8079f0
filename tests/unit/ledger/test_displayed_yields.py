"""A yield that is only shown is solved with fewer digits than one that the ledger uses."""

from datetime import date
from decimal import Decimal

import pytest
from msgspec.structs import replace

from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import FOR_DISPLAY
from tests.unit.ledger.support import PIB


@pytest.mark.parametrize("years", [1, 10, 100])
@pytest.mark.parametrize("price", ["0.5", "20", "97.45", "100", "180", "250"])
def test_a_displayed_yield_has_nine_decimals_of_the_ledgers(years: int, price: str) -> None:
    series = replace(PIB, issue_date=date(2021, 3, 4), maturity_date=date(2021 + years, 3, 4))
    question = series, date(2021, 5, 17), Decimal(price)
    shown = bonds.yield_of(*question, accuracy=FOR_DISPLAY)
    assert abs(shown - bonds.yield_of(*question)) < Decimal("1e-9")
