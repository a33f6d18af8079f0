"""The basis of a price, such as "dirty per unit"."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.payment_logs import BOND, loaded, rows_of

TRADE = f"time,seller,buyer,isin,quantity,price\n10:00,north,south,{BOND},300,1500\n"


@pytest.mark.parametrize(
    ("units", "per_100"),
    [
        ('price = "dirty per unit"', 150_000),
        ('price = "dirty per unit", quantity = "1000"', 150),
        ('price = "dirty per 1000"', 150),
        ('price = "dirty per 100"', 1500),
    ],
)
def test_price_has_the_stated_basis(tmp_path: Path, units: str, per_100: int) -> None:
    assert rows_of(loaded(tmp_path, TRADE, f"units = {{ {units} }}"))[0].dirty_price == per_100


@pytest.mark.parametrize(
    ("unit", "message"),
    [
        ("dirty", 'price = "dirty per unit"'),
        ("dirty bananas", 'unknown unit "bananas"'),
        ("dirty per 100 fraction", "contradicts itself"),
    ],
)
def test_unclear_basis_of_a_price_is_refused(tmp_path: Path, unit: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        loaded(tmp_path, TRADE, f'units = {{ price = "{unit}" }}')
