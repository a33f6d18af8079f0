"""Commodities that state their unit: in a genesis, in typed amounts, and in logs."""

import pytest

from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.loader import ScenarioErrors, load_text
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from scenarios.values.money import Amount, parse_amount
from scenarios.values.units import UnitError
from tests.unit.scenarios.payment_logs import SCENARIO, rows_of

AMOUNTS = TypedAmounts(
    ["USD"], {}, {"WHEAT": "tonnes", "OIL": "barrels", "GAS": "cubic metres", "RICE": "units"}
)


def series(id_: str, unit: str, metal: str = "") -> str:
    return (
        f'[[genesis.series]]\nid = "{id_}"\ninstrument = "commodity"\nunit = "{unit}"\n'
        f'metal = "{metal or id_.lower()}"\nissuer_account = "treasury/cash"\n'
    )


def market(*tables: str) -> str:
    return SCENARIO.partition("[[workload]]")[0] + "".join(tables)


@pytest.mark.parametrize("word", ["tonne", "Tonnes", "t", "metric ton"])
def test_a_stated_unit_reaches_the_ledger(word: str) -> None:
    genesis = make_genesis(load_text(market(series("WHEAT", word))), Keys(0, "fast"))
    assert genesis.series[-1].unit == "tonne"


def test_a_stated_unit_brings_rules_version_9_under_schema_5() -> None:
    scenario = load_text(market(series("WHEAT", "t")), overrides=["schema=5"])
    assert scenario.genesis.rules_version == 9


def test_a_commodity_without_a_metal_is_named_by_its_id() -> None:
    text = market(series("WHEAT", "t").replace('metal = "wheat"\n', ""))
    assert make_genesis(load_text(text), Keys(0, "fast")).series[-1].metal == "wheat"


# Old version: rules 8 must refuse a unit, and schema 5 must choose later rules for one.
@pytest.mark.parametrize(
    ("tables", "settings", "error"),
    [
        ([series("WHEAT", "ton")], [], "unit: expected one of ounce, carat"),
        ([series("A", "t", "wheat"), series("B", "kg", "wheat")], [], "must be as in A"),
        ([series("WHEAT", "t")], ["genesis.rules_version=8"], "this needs rules version 9"),
    ],
)
def test_a_genesis_with_a_wrong_unit_is_refused(tables, settings, error) -> None:
    with pytest.raises(ScenarioErrors, match=error):
        load_text(market(*tables), overrides=settings)


@pytest.mark.parametrize(
    ("typed", "plain"),
    [
        ("400000 tonnes WHEAT", "400000.0 WHEAT"),
        ("1 tonne of WHEAT", "1.0 WHEAT"),
        ("1.5 million t WHEAT", "1500000.0 WHEAT"),
        ("1,234.500 tonnes of WHEAT", "1234.5 WHEAT"),
        ("500kg WHEAT", "0.500 WHEAT"),
        ("10000 lb WHEAT", "4.536 WHEAT"),
        ("2m bbl OIL", "2000000.0 OIL"),
        ("7 cubic metres GAS", "7.0 GAS"),
    ],
)
def test_a_typed_amount_is_in_the_unit_of_its_series(typed: str, plain: str) -> None:
    assert AMOUNTS.plain(typed) == plain


@pytest.mark.parametrize(
    ("typed", "error"),
    [
        ("5 tonnes OIL", "expected OIL in barrels"),
        ("5 bushels WHEAT", "expected WHEAT in tonnes"),
        ("1 g WHEAT", "expected at least 0.001 tonnes"),
        ("5 tonnes RICE", "RICE has no unit"),
        ("5 tons WHEAT", "tons"),
    ],
)
def test_a_typed_amount_in_an_unfit_unit_is_refused(typed: str, error: str) -> None:
    with pytest.raises(UnitError, match=error):
        AMOUNTS.plain(typed)


def test_a_series_that_is_named_like_a_unit_still_counts_minor_units() -> None:
    assert parse_amount("100 barrels") == Amount(100, "barrels")


def read(header: str, row: str, options: str = ""):
    """The row and the summary of a log, given from its column Security onwards."""
    content = f"Time,Seller,Buyer,Security,{header}\n10:00,north,south,{row}"
    text = SCENARIO
    text += f"[workload.rows]\nfile = 'log.csv'\ntext = '''{content}'''\n{options}\n"
    reports = []
    scenario = load_text(text + series("WHEAT", "t") + series("OIL", "bbl"), report=reports.append)
    return rows_of(scenario)[0], "\n".join(map(str, reports))


@pytest.mark.parametrize(
    ("header", "row", "options"),
    [
        ("Quantity,Price", "WHEAT,2,250", ""),
        ("Quantity (tonnes),Price (EUR/t)", "WHEAT,2,250", ""),
        ("Quantity (kg),Price per tonne", "WHEAT,2000,250", ""),
        ("Quantity,Price per kg", "WHEAT,2 t,0.25", ""),
        ("Quantity (barrels),Price (EUR/bbl)", "OIL,2,250", ""),
        ("Quantity (thousand bbl),Price", "OIL,0.002,250", ""),
        ("Quantity,Price", "OIL,2 barrels,250 EUR/barrel", ""),
        ("Quantity,Unit,Amount", "OIL,2,bbl,500", ""),
        ("Quantity,Price", "OIL,2,250", "units = { quantity = 'bbl', price = 'per barrel' }"),
    ],
)
def test_a_log_gives_quantities_and_prices_in_a_stated_unit(header, row, options) -> None:
    trade, summary = read(header, row, options)
    assert (trade.quantity, trade.amount) == (f"2000 {row.partition(',')[0]}", "500.00 EUR")
    assert "2.000 tonnes of WHEAT" in summary or "2.000 barrels of OIL" in summary
    assert not any(word in summary for word in ("metal", "ounce", "oz", "warning"))


@pytest.mark.parametrize(
    ("header", "row", "error"),
    [
        ("Quantity (kg),Amount", "OIL,2,500", "expected OIL in barrels"),
        ("Quantity,Amount", "WHEAT,2 bushels,500", "expected WHEAT in tonnes"),
        ("Quantity,Price per bushel", "WHEAT,2,7", "expected WHEAT in tonnes"),
        ("Quantity (kg),Price", "WHEAT,2000,250", "the price of WHEAT needs a unit"),
        ("Quantity (tons),Amount", "WHEAT,2,500", "the unit in the header is unclear"),
    ],
)
def test_a_log_in_an_unfit_unit_is_refused(header: str, row: str, error: str) -> None:
    with pytest.raises(ScenarioErrors, match=error):
        read(header, row)
