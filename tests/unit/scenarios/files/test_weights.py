"""Weights and prices of metal in logs and scripts, and metal in registers."""

import re
from pathlib import Path
from typing import Any

import pytest
import xlsxwriter

from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.payment_logs import SCENARIO, rows_of

METALS = "".join(
    f'[[genesis.series]]\nid = "{id_}"\ninstrument = "commodity"\nmetal = "{id_.lower()}"\n'
    f'issue_date = 2026-01-01\nissuer_account = "treasury/cash"\n'
    for id_ in ("GOLD", "SILVER")
)


def read(header: str, *rows: str, options: str = "", schema: int = 6, title: str = "") -> Any:
    """The rows and the summary of a log, given from its column Security onwards."""
    lines = [title, f"Time,Seller,Buyer,Security,{header}"]
    lines += [f"10:00,north,south,{row}" for row in rows]
    content = "\n".join(lines)
    text = SCENARIO.replace("schema = 6", f"schema = {schema}")
    text += f"[workload.rows]\nfile = 'log.csv'\ntext = '''{content}'''\n{options}\n{METALS}"
    reports: list[Any] = []
    return rows_of(load_text(text, report=reports.append)), "\n".join(map(str, reports))


@pytest.mark.parametrize(
    ("header", "cells", "options", "minor"),
    [
        ("Grams", "100", "meanings.Grams = 'quantity'", 3215),
        ("Grams", "100", "meanings.Grams = 'quantity'\nunits.quantity = 'ones'", 3215),
        ("Quantity (kg)", "1", "", 32151),
        ("Quantity (kg)", "1", "rounding = 'down'", 32150),
        ("Quantity (000 oz)", "2", "", 2_000_000),
        ("Quantity", "10 tolas", "", 3750),
        ("Quantity (oz),Unit", "2,EUR", "", 2000),
        ("Quantity", "100g", "", 3215),
        ("Quantity (g)", "1.5 troy ounces", "", 1500),
        ("Quantity,Unit", "1,KG", "", 32151),
        ("Quantity,UoM", "1,oz t", "meanings.UoM = 'unit'", 1000),
        ("Quantity", "2", "units.quantity = '12.5 kg'", 803769),
    ],
)
def test_weight_is_converted_to_ounces(header: str, cells: str, options: str, minor: int) -> None:
    (row,), summary = read(f"{header},Amount", f"GOLD,{cells},8200.00", options=options)
    assert (row.quantity, row.amount) == (f"{minor} GOLD", "8200.00 EUR")
    assert f"total {minor / 1000:,.3f} fine ounces of GOLD" in summary
    assert "warning" not in summary


@pytest.mark.parametrize(
    ("header", "cells", "options", "cash"),
    [
        ("Price per gram", "82", "", "164000.00 EUR"),
        ("Price (JPY/kg)", "900", "", "1800 JPY"),
        ("Price per 10 g", "820", "", "164000.00 EUR"),
        ("Price", "82.50 EUR/g", "", "165000.00 EUR"),
        ("Price", "30", "units.price = 'per oz'", "1929.04 EUR"),
        ("Price (cents/g)", "82", "columns.price = 6", "1640.00 EUR"),
        ("Price", "82", "units.price = 'per thousand g'", "164.00 EUR"),
        ("Price per unit,Ccy", "7,KWD", "", "14.000 KWD"),
    ],
)
def test_price_is_per_unit_of_weight(header: str, cells: str, options: str, cash: str) -> None:
    (row,), summary = read(f"Quantity,{header}", f"SILVER,2 kg,{cells}", options=options)
    assert (row.quantity, row.amount) == ("64301 SILVER", cash)
    assert "ignored" not in summary


@pytest.mark.parametrize(
    ("header", "row", "options", "message"),
    [
        ("Quantity,Amount", "GOLD,1,9", "", 'quantity = "?"'),
        ("Quantity (t),Amount", "GOLD,1,9", "", 'quantity = "?"'),
        ("100 g bars,Amount", "GOLD,1,9", "columns.quantity = 5", "is unclear"),
        ("Quantity (g),Price", "GOLD,1,9", "", 'price = "?"'),
        ("Quantity (g),Amount", "GOLD,1,9", "units.quantity = 'kg'", "contradicts"),
        ("Quantity (g),Amount", "GOLD,1 lb,9", "", "not a unit of weight"),
        ("Quantity (g),Unit,Price per g", "GOLD,1,lb,9", "columns.unit = 6", '"lb"'),
        ("Quantity,Unit,Amount", "GOLD,1 g,kg,9", "", "not one unit"),
        ("Quantity,Amount", "GOLD,1 mg,9", "", "a weight from 0.001"),
        ("Quantity,Amount", "GOLD,1.0004 oz,9", "", 'rounding = "?"'),
        ("Quantity,Amount", "BUND,100 g,99", "", 'unknown unit "g"'),
        ("Quantity,Amount", "BUND,1,99", "units.quantity = 'million g'", "securities too"),
    ],
)
def test_unclear_weight_is_refused(header: str, row: str, options: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=re.escape(message)):
        read(header, row, options=options)


# Old version: files of earlier schemas must keep their ounces.
def test_earlier_schemas_keep_ounces_with_a_warning_unless_a_title_objects() -> None:
    (row,), summary = read("Quantity,Amount", "GOLD,1.5,9", schema=3)
    assert row.quantity == "1500 GOLD"
    assert "total 1.500 fine ounces of GOLD" in summary
    assert "warning: line 2: weights without a clear unit" in summary
    with pytest.raises(ScenarioErrors, match="may give the unit"):
        read("Quantity,Amount", "GOLD,1.5,9", schema=1, title="Weights in grams")


def test_scale_of_cash_in_a_title_leaves_weights_alone() -> None:
    (row,), _ = read("Quantity (kg),Amount", "GOLD,1,82", title="In EUR thousand")
    assert (row.quantity, row.amount) == ("32151 GOLD", "82000.00 EUR")


def test_mixed_log_has_units_for_bonds_and_for_metal() -> None:
    units = "units = { quantity = 'thousand, g', price = 'clean per 100, per g' }"
    (bond, gold), _ = read("Quantity,Price", "BUND,2,99", "GOLD,100,82", options=units)
    assert (bond.quantity, bond.clean_price) == ("200000 BUND", 99)
    assert (gold.quantity, gold.amount) == ("3215 GOLD", "8200.00 EUR")
    rows, _ = read("Quantity,Unit,Amount", "BUND,200,nominal,199", "GOLD,100,g,8200")
    assert [row.quantity for row in rows] == ["20000 BUND", "3215 GOLD"]


def test_number_format_gives_the_unit(tmp_path: Path) -> None:
    with xlsxwriter.Workbook(tmp_path / "log.xlsx") as book:
        sheet = book.add_worksheet()
        sheet.write_row(0, 0, ["Time", "Seller", "Buyer", "Security", "Price/g", "Quantity"])
        sheet.write_row(1, 0, ["10:00", "north", "south", "GOLD", 82])
        sheet.write(1, 5, 1, book.add_format({"num_format": '0.00" kg"'}))
    (row,) = rows_of(load_text(f'{SCENARIO}rows = "log.xlsx"\n{METALS}', folder=tmp_path))
    assert (row.quantity, row.amount) == ("32151 GOLD", "82000.00 EUR")


def register(content: str, options: str = "") -> None:
    text = SCENARIO.partition("[[workload]]")[0] + METALS
    load_text(f"{text}[genesis.balances]\nfile = 'held.csv'\ntext = '''{content}'''\n{options}")


@pytest.mark.parametrize(
    "content",
    [
        "Holder,Security,Amount\nnorth,GOLD,1200.5",
        "Who;What;Weight;Vault\nstranger;SILVER;12;A",
        "Holder,Holding (kg)\nnorth,12",
    ],
)
def test_register_of_metal_is_refused_before_any_question(content: str) -> None:
    with pytest.raises(ScenarioErrors, match='kind = "commodity"') as refusal:
        register(content)
    assert '"?"' not in str(refusal.value)


@pytest.mark.parametrize("options", ["skip = [2]", "where.Asset = 'EUR'"])
def test_register_without_its_metal_is_read_as_usual(options: str) -> None:
    content = "Holder,Asset,Amount\nnorth,GOLD,12\nsouth,EUR,5"
    register(content, options)
    with pytest.raises(ScenarioErrors, match="unknown party"):
        register(f"{content}\nMeier KG,EUR,7\nGOLD FUND LTD,EUR,9", options)


@pytest.mark.parametrize(
    ("header", "cells", "options", "minor"),
    [
        ("grams", "100", "columns.amount = 'grams'", 3215),
        ("amount (kg)", "1", "", 32151),
        ("amount", "100 g", "", 3215),
        ("amount", "100", "units.amount = 'g'", 3215),
        ("amount,unit", "10,tola", "", 3750),
        ("amount", "1.5", "", 1500),
    ],
)
def test_script_converts_weights_to_ounces(
    header: str, cells: str, options: str, minor: int
) -> None:
    content = f"at,from,tx,source,target,asset,{header}\n"
    content += f"1s,north,TRANSFER,north/bonds,south/bonds,GOLD,{cells}"
    text = SCENARIO.replace('kind = "log"', 'kind = "script"')
    text += f"[workload.steps]\nfile = 'steps.csv'\ntext = '''{content}'''\n{options}\n{METALS}"
    script: Any = load_text(text).workload[0]
    assert script.steps[0].body["amount"] == f"{minor} GOLD"


def test_weight_with_its_own_unit_in_a_scaled_column_must_be_confirmed() -> None:
    table = "Quantity (000 oz),Amount", "GOLD,5 oz,9", "GOLD,7 oz,9"
    with pytest.raises(ScenarioErrors, match=r'lines = \{ 2 = "record" \}'):
        read(*table, schema=6)
    rows, _ = read(*table, schema=6, options="lines.2 = 'record'")
    assert [row.quantity for row in rows] == ["5000 GOLD", "7000 GOLD"]
