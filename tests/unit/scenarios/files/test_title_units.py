"""Scales and currencies in the titles and notes of a table."""

import re

import pytest

from scenarios.loader import ScenarioErrors, load_text
from tests.simulation.markets.euro_market import MARKET as EURO_MARKET
from tests.unit.scenarios.files.answers import advised
from tests.unit.scenarios.files.readings import cash_summary, values_of
from tests.unit.scenarios.files.samples import HOLDERS, NEW
from tests.unit.scenarios.registers import MARKET, holdings


@pytest.mark.parametrize(
    ("text", "amount"),
    [
        ("Balances\n(Rs. in millions)\naccount,amount\na,5", "5000000.00 PKR"),
        ("account,amount (PKR)\na,5\nAll amounts in thousands", "5000.00 PKR"),
        ("USD '000\naccount,amount\na,5", "5000.00 USD"),
        ("Balances in USD\naccount,amount\na,5", "5.00 USD"),
        ("Rs million\naccount,amount (m)\na,5", "5000000.00 PKR"),
        ("A programme of USD 2 billion\naccount,amount\na,5", "5.00 PKR"),
        ("Target (Rs million),500\naccount,amount\na,5", "5.00 PKR"),
        ("account,amount\na,$5", "5.00 USD"),
        ("account,amount\na,5\nTotal balance,5", "5.00 PKR"),
        ("account,amount\na,5,a remark\nSource: report 2021", "5.00 PKR"),
    ],
)
def test_amount_units_come_from_titles_but_not_from_unrelated_figures(
    text: str, amount: str
) -> None:
    assert values_of("balances", text) == [{"account": "a", "amount": amount}]


def register(folder, title, schema, options=""):
    (folder / "t.csv").write_text(f"{title}\nAccount,Amount\nbank-a/cash,500\n", encoding="utf-8")
    read, settings = [], [f"schema={schema}", f'genesis.balances={{ file = "t.csv"{options} }}']
    load_text(MARKET, overrides=settings, folder=folder, report=read.append)
    return read[0]


@pytest.mark.parametrize("title", ["(روپے ملین میں)", "百万円", "(dalam jutaan)", "milyon PKR"])
def test_unreadable_title_raises_the_question_about_units(tmp_path, title):
    assert title in register(tmp_path, title, 2).warnings[0]
    with pytest.raises(ScenarioErrors, match="may give a scale"):
        register(tmp_path, title, 3)
    summary = register(tmp_path, title, 3, ', units.amount = "million"')
    assert summary.totals == {"PKR": 500 * 10**8}


@pytest.mark.parametrize("title", ["Crédit Nord (Pvt) Ltd", "Cash (as at 1.3.2021)", "Cash in PKR"])
def test_ordinary_title_is_only_quoted(tmp_path, title):
    assert f'skipped as titles: "{title}"' in register(tmp_path, title, 3).notes


def test_note_below_the_rows_is_quoted_and_may_raise_the_question(tmp_path):
    assert (
        'the notes say: "Source: treasury"'
        in cash_summary(tmp_path, [5, 7], "", "\nSource: treasury").notes
    )
    with pytest.raises(ScenarioErrors, match="may give a scale"):
        cash_summary(tmp_path, [5, 7], "", "\nImporti in migliaia")


def test_title_that_names_the_quantity_does_not_scale_the_cash_in_silence(tmp_path):
    rows = "Time,Seller,Buyer,Series,Nominal,Amount\n10:00,alder/a,birch/a,BOND,2,1990.00\n"
    (tmp_path / "t.csv").write_text(f"Nominal in EUR thousands\n{rows}", encoding="utf-8")
    text = f'{EURO_MARKET}[[workload]]\nkind = "log"\n[workload.rows]\nfile = "t.csv"\n'
    text += 'units.quantity = "thousand"\n'
    with pytest.raises(ScenarioErrors, match='also applied to "Amount"'):
        load_text(text, folder=tmp_path)
    scenario = load_text(text + 'units.amount = "ones"', folder=tmp_path)
    assert scenario.workload[1].rows[0].amount == "1990.00 EUR"


@pytest.mark.parametrize(
    ("top", "scale"),
    [
        ("(Unit: 100 million rupees)\nHolder;Amount", 10**8),
        ("in 10 thousand\nHolder;Amount", 10**4),
        ("in 100s of millions\nHolder;Amount", 10**8),
        ("in 100s of millions of rupees\nHolder;Amount", 10**8),
        ("(1,000 million)\nHolder;Amount", 10**9),
        ("In units of 100 PKR\nHolder;Amount", 100),
        ("Stocks, billions\nHolder;Amount", 10**9),
        ("Holder;Amount (100 million PKR)", 10**8),
    ],
)
def test_suggested_scale_keeps_its_factor(load, top, scale):
    content, column = f"{top}\nbank-a;5", "columns.amount = 2"
    try:
        (message,) = load("balances", content, column).warnings
    except ScenarioErrors as error:
        message = str(error)
    scenario = load("balances", content, column, re.search(r"units = \{.*?\}", message)[0])
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 5_00 * scale}
    assert not scenario.warnings


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("title", ["Unit: hundred million rupees", "Tens of millions of rupees"])
def test_no_scale_is_suggested_if_its_factor_is_unknown(load, title):
    assert advised(load("balances", f"{title}\n{HOLDERS}", NEW), 1) == 'units = { amount = "?" }'
