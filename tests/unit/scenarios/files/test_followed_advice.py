"""Lists of participants, logs and bids load with the right values if one follows the advice."""

import re

import pytest

from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.answers import followed
from tests.unit.scenarios.registers import bid_book, remedy

pytestmark = pytest.mark.slow

BASE = 'schema = 6\nname = "a"\nextends = "%s"\nreplace = ["workload", "steps"]\n'
PARTIES = BASE % "sandbox" + "genesis.parties = %s\n"
LOG = BASE % "programme" + '[[workload]]\nkind = "log"\nrows = %s\n'
BANKS = '{ file = "t.csv", defaults = { role = "bank" } }'
INVESTORS = BANKS.replace("bank", "investor")


@pytest.fixture
def load(tmp_path):
    def load(source, mapping, text):
        (tmp_path / "t.csv").write_text(text)
        return load_text(source % mapping, folder=tmp_path)

    return load


def refusal(load, *arguments):
    with pytest.raises(ScenarioErrors) as caught:
        load(*arguments)
    return caught.value


def amounts(scenario):
    return [row.amount for row in scenario.genesis.balances]


@pytest.mark.parametrize("cell", ["10000", "10000.00 USD BOND"])
def test_a_column_of_a_series_holds_face_values(load, cell):
    scenario = load(PARTIES, BANKS, f"Holder,Country,BOND\nAlice,UK,{cell}\n")
    assert amounts(scenario) == ["1000000 BOND"]


def test_both_spellings_that_are_advised_for_a_cell_load(load):
    table = "Name,BOND\nAlice,%s\n"
    message = str(refusal(load, PARTIES, BANKS, table % "1000000 BOND"))
    spellings = re.findall(r'"([\d.]+ USD BOND)"', message)
    loaded = [amounts(load(PARTIES, BANKS, table % cell)) for cell in spellings]
    assert loaded == [["1000000 BOND"], ["100000000 BOND"]]


def test_a_series_in_a_column_of_cash_is_refused(load):
    errors = refusal(load, PARTIES, BANKS, "Name,USD\nAlice,10000.00 USD BOND\n")
    assert "its column holds USD" in str(errors)


def test_only_the_typed_balance_beside_a_list_is_refused_for_its_notation(load):
    source = PARTIES + 'genesis.balances = [{ account = "bob/bonds", amount = "AMOUNT" }]'
    table = "Name,BOND\nAlice,10000\nBob,0\n"
    (error,) = refusal(load, source.replace("AMOUNT", "2000000 BOND"), BANKS, table).errors
    assert error.path == "genesis.balances[0].amount"
    scenario = load(source.replace("AMOUNT", "20000.00 USD BOND"), BANKS, table)
    assert amounts(scenario) == ["2000000 BOND", "1000000 BOND"]


@pytest.mark.parametrize(
    "table",
    [
        "Name,USD\nAlice,10\nBob,20\n",
        "Name,Role,USD\nAlice,investor,10\nBob,investor,20\nElm,bank,\n",
        "Name,Custodian,USD\nAlice,,10\nBob,Elm,20\n",
    ],
)
def test_one_answer_gives_all_investors_a_custodian(load, table):
    mapping = remedy(refusal(load, PARTIES, INVESTORS, table))
    assert amounts(load(PARTIES, mapping, table)) == ["10.00 USD", "20.00 USD"]


def test_one_answer_skips_all_rows_without_a_name(load):
    table = "Name,City,USD\nAl,,1\nBo,,2\nCy,,4\n,London,50\n,London,70\n"
    mapping = remedy(refusal(load, PARTIES, BANKS, table))
    assert amounts(load(PARTIES, mapping, table)) == ["1.00 USD", "2.00 USD", "4.00 USD"]


@pytest.mark.parametrize(
    ("headers", "quantity"),
    [
        ("Quantity (tonnes),Price (USD/tonne)", "2000000 WHEAT"),
        ("Quantity (t),Price (USD/t)", "2000000 WHEAT"),
        ("Quantity (oz),Price (USD/oz)", "2000000 GOLD"),
        ("Quantity,Clean price", "200000 BILL"),
    ],
)
def test_the_advised_asset_fits_the_units_of_a_log(load, headers, quantity):
    table = f"Time,Seller,Buyer,{headers}\n00:00:09,bank-a,bank-b,2000,99\n"
    mapping = remedy(refusal(load, LOG, '{ file = "t.csv" }', table))
    assert "units" not in mapping
    assert load(LOG, mapping, table).workload[0].rows[0].quantity == quantity


def test_no_scale_is_suggested_for_what_may_be_tonnes(load):
    table = (
        "Time,Seller,Buyer,Asset,Quantity (t),Clean price\n00:00:09,bank-a,bank-b,BOND,2000,99\n"
    )
    assert "trillion" not in str(refusal(load, LOG, '{ file = "t.csv" }', table))
    scenario = load(LOG, '{ file = "t.csv", units = { quantity = "ones" } }', table)
    assert scenario.workload[0].rows[0].quantity == "200000 BOND"


@pytest.mark.parametrize(
    ("table", "quote"),
    [
        ("Amount,Price\n500,98.5\n", 985_000),
        ("Amount (PKR million),Price\n500,0.985\n", 985_000),
        ("Amount (PKR million),Price\n500,985\n", 985_000),
        ("Amount,Yield\n500,0.085\n", -85_000),
    ],
)
def test_bids_have_the_advised_units(tmp_path, table, quote):
    scenario, _, answers = followed(tmp_path, "bids", table)
    assert answers == 1
    assert bid_book(scenario) == [(500 * 10**8, quote)]
