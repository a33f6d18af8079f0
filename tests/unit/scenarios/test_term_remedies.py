"""An error in the terms of a series names a field and a value that correct it."""

import re

import pytest

from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from tests.unit.scenarios.bill_programme import TEXT


def load(*fields):
    land = 'genesis.assets=[{ id = "land", title = "deed", value = "9000000.00 USD" }]'
    settings = [land, *(f"genesis.series[0].{field}" for field in fields)]
    return load_text(TEXT.partition("[[workload]]")[0], overrides=settings)


@pytest.mark.parametrize(
    "fields",
    [
        "instrument=sukuk underlying=land maturity_date=2027-08-02",
        "instrument=pib coupon=5 maturity_date=2087-02-02",
        "instrument=pib maturity_date=2028-02-02",
        "instrument=mtb maturity_date=2027-02-17",
        "coupon=5",
        "terms.day_count=ACT/ACT-ICMA",
        "instrument=bond coupon=5 terms.coupon_type=zero",
        "instrument=bond coupon=5 terms.yield_basis=simple terms.day_count=ACT/360",
    ],
)
def test_series_loads_with_the_values_that_its_error_names(fields):
    with pytest.raises(ScenarioErrors) as raised:
        load(*fields.split())
    advised = re.findall(r'([\w.]+) = (".*?")', str(raised.value))
    load(*fields.split(), *map("=".join, advised))
