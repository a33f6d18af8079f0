"""A file loads, with the right amounts, if its user follows the advice on units."""

import re
import tomllib

import pytest

from scenarios.loader import ScenarioErrors, load
from scenarios.syntax.toml_writer import to_inline_toml

pytestmark = pytest.mark.slow

MAX_QUESTIONS = 3


def rows_after_advice(text):
    """The rows of a log, loaded with the units that its refusals advise."""
    units = {}
    for _ in range(MAX_QUESTIONS + 1):
        log = {"kind": "log", "rows": {"file": "t.csv", "text": text, "units": units}}
        try:
            return (
                load("programme", overrides=[f"workload=[{to_inline_toml(log)}]"]).workload[0].rows
            )
        except ScenarioErrors as errors:
            message = str(errors)
        advice = re.search(r"units = \{[^?}]*\}", message)
        assert advice, message
        units |= tomllib.loads(advice[0])["units"]
    pytest.fail(f"the advice goes round in a circle, at {units}")


def trades(quantity, price, *assets):
    rows = "".join(f"00:00:09,bank-a,bank-b,{asset},2000,99\n" for asset in assets)
    return f"Time,Seller,Buyer,Asset,{quantity},{price}\n{rows}"


@pytest.mark.parametrize("asset", ["WHEAT", "GOLD"])
@pytest.mark.parametrize("quantity", ["Quantity", "Quantity (tons)"])
@pytest.mark.parametrize("price", ["Price (USD per ton)", "Price (USD/ton)", "Price (USD)"])
def test_a_commodity_has_the_advised_unit_of_its_price(asset, quantity, price):
    (row,) = rows_after_advice(trades(quantity, price, asset))
    assert row.amount == "198000.00 USD"


@pytest.mark.parametrize("assets", [("BOND", "WHEAT"), ("GOLD", "BOND")])
@pytest.mark.parametrize("price", ["Price", "Price (USD per ton)"])
def test_the_advice_for_one_kind_of_asset_keeps_the_unit_of_the_other(assets, price):
    rows = dict(zip(assets, rows_after_advice(trades("Quantity", price, *assets)), strict=True))
    assert rows.pop("BOND").clean_price == 99
    assert [row.amount for row in rows.values()] == ["198000.00 USD"]
