"""Published series of prices, yields and rates, in the shapes that publishers use."""

import tomllib
from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest

from scenarios.files import table
from scenarios.files.decoding import sheets
from scenarios.loader import ScenarioErrors, load_text
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.workload.prices import Prices
from tests.unit.scenarios.formatted_workbooks import xlsx

MARKET = """
schema = 6
name = "series"
duration = "2d"
calendar.start = 2027-03-01
workload = [{{ kind = "days", per_usd = {{ EUR = 0.9 }} }}, {prices}]
[genesis]
include = "none"
currencies = {currencies}
parties = [{{ id = "cb", role = "central-bank" }}, {{ id = "dmo", role = "ministry" }}]
series = [
  {{ id = "GOLD", instrument = "commodity", price = 2000 }},
  {{ id = "SILVER", instrument = "commodity", unit = "gram", price = 1 }},
  {{ id = "BOND", instrument = "bond", coupon = 5, issue_date = 2027-03-01, maturity_date = 2032-03-01 }},
]
"""  # noqa: E501
DAILY = {"2021-01-01": "1943.2", "2021-01-13": "1858.85"}
MONTHLY = {"2021-01-01": "1943.2", "2021-02-01": "1858.85"}
QUARTERLY = {"2021-01-01": "1943.2", "2021-04-01": "1858.85"}
YEARLY = {"2021-01-01": "1943.2", "2022-01-01": "1858.85"}


def read(folder: Path, text: str, home: str = "USD", **fields) -> Prices:
    (folder / "series.csv").write_text(text, encoding="utf-8")
    prices = {"kind": "prices", "series": "GOLD", "file": "series.csv", "from": date(2021, 1, 1)}
    prices |= {key.rstrip("_"): value for key, value in fields.items()}
    currencies = ["USD", "EUR"] if home == "USD" else ["EUR", "USD"]
    text = MARKET.format(prices=to_inline_toml(prices), currencies=currencies)
    scenario = load_text(text, folder=folder)
    workload = scenario.workload[1]
    assert isinstance(workload, Prices)
    return workload


def asked(folder: Path, text: str, **fields) -> set[str]:
    """The fields that the refusal of a file leaves open in the line that it offers."""
    with pytest.raises(ScenarioErrors) as refusal:
        read(folder, text, **fields)
    (error,) = refusal.value.errors
    offered = tomllib.loads(f"line = {error.message.splitlines()[-1]}")["line"]
    return {key for key, value in offered.items() if "?" in str(value)}


SHAPES = {
    "gaps": (
        (
            "day,XAU1\n2020-12-31,.\n2021-01-01,1943.2\n2021-01-04,\n2021-01-05,N/A\n"
            "2021-01-13,1858.85"
        ),
        DAILY,
    ),
    "newest first": (
        'Date,Price,Open,Vol.\n01/13/2021,"1,858.85","1,900.00",0.2K\n01/01/2021,"1,943.20",1.5,1K',
        DAILY,
    ),
    "german": ("Datum;Kurs\n01.01.2021;1.943,20\n13.01.2021;1.858,85", DAILY),
    "close": ("Date,Open,Close,Adj Close\n2021-01-01,1,1943.2,2\n2021-01-13,1,1858.85,2", DAILY),
    "three headers": (
        "Price,Close,High\nTicker,GC=F,GC=F\nDate,,\n2021-01-01,1943.2,2\n2021-01-13,1858.85,2",
        DAILY,
    ),
    "times": (
        "Date,Close\n2021-01-01 00:00:00-05:00,1943.2\n2021-01-13 00:00:00-05:00,1858.85",
        DAILY,
    ),
    "no header": ("2021-01-01,1943.2\n2021-01-13,1858.85", DAILY),
    "compact dates": ("<TICKER>,<DATE>,<CLOSE>\nXAU,20210101,1943.2\nXAU,20210113,1858.85", DAILY),
    "repeated row": ("Date,Gold\n2021-01-01,1943.2\n2021-01-01,1943.20\n2021-01-13,1858.85", DAILY),
    "signs": ('Date,Close/Last\n"Jan 13, 2021",$1858.85\n"Jan 01, 2021","$1,943.20"', DAILY),
    "notes": (
        (
            "Gold\nUpdated,2021-03-01\n\nDate,Gold\n1 Jan 21,1943.2\n13 Jan 21,1858.85\n\n"
            'Source: a bank\n"1) Fixed at 3 pm, London time, on each day"'
        ),
        DAILY,
    ),
    "notes below the header": (
        (
            '"",M.XAU,M.XAU_FLAGS\nunit,USD,\nDecimals,2,\nlast update,2021-04-01 09:00:00,\n'
            "2021-01,1943.2,\n2021-02,1858.85,provisional"
        ),
        MONTHLY,
    ),
    "coded columns": (
        (
            "KEY,FREQ,TIME_PERIOD,OBS_VALUE,DECIMALS\nSP00,M,2021-01,1943.2,4\n"
            "SP00,M,2021-02,1858.85,4"
        ),
        MONTHLY,
    ),
    "months with M": (
        "Monthly prices\n,Gold\n,($/troy oz)\n2021M01,1943.2\n2021M02,1858.85",
        MONTHLY,
    ),
    "named months": ("Month,Price,Change\nJan 2021,1943.2,-\nFeb 2021,1858.85,-4.34%", MONTHLY),
    "short years": ("Month,Price\nJan-21,1943.2\nFeb-21,1858.85", MONTHLY),
    "split dates": ("Year,Month,Gold\n2021,1,1943.2\n2021,2,1858.85", MONTHLY),
    "quarters": ("Period,Gold\n2021-Q1,1943.2\n2021-Q2,1858.85", QUARTERLY),
    "years": ("Year,Gold\n2021,1943.2\n2022,1858.85", YEARLY),
    "years along a row": (
        "Source,A bank\nName,Code,2020,2021,2022\nGold,XAU,,1943.2,1858.85",
        YEARLY,
    ),
    "values like years": (
        "Date,Open,High,Low,Close\n2021-01-01,1940,1950,1930,1943\n2021-01-13,1850,1860,1840,1858",
        {"2021-01-01": "1943", "2021-01-13": "1858"},
    ),
    "last century": (
        "Date,Gold\n02 Jan 75,175\n04 Jan 21,1943.2",
        {"1975-01-02": "175", "2021-01-04": "1943.2"},
    ),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_a_publishers_shape_gives_its_dates_and_values(tmp_path, shape):
    text, expected = SHAPES[shape]
    assert read(tmp_path, text).values == {day: Decimal(value) for day, value in expected.items()}


@pytest.mark.parametrize(
    ("header", "cell", "fields", "expected"),
    [
        ("Gold", "10", {"unit": "USD per gram"}, ("price", "USD", "311.034768")),
        ("EUR per 10 g", "100", {"home": "EUR"}, ("price", "EUR", "311.034768")),
        ("US cents per ounce", "2500", {"home": "EUR"}, ("price", "USD", "25")),
        ("XAUEUR", "25", {"home": "EUR"}, ("price", "EUR", "25")),
        ("USD/kg", "800", {"series": "SILVER"}, ("price", "USD", "0.8")),
        ("Yield", "-0.25%", {"series": "BOND"}, ("yield", None, "-0.25")),
        ("Price", "99-16+", {"series": "BOND"}, ("price", None, "99.515625")),
        ("10 Yr", "375", {"series": "BOND", "as_": "yield", "unit": "bp"}, ("yield", None, "3.75")),
        (
            "USD",
            "108",
            {"series": "EUR", "as_": "inverse", "unit": "per 100"},
            ("inverse", None, "1.08"),
        ),
    ],
)
def test_values_are_converted_to_the_series_unit(tmp_path, header, cell, fields, expected):
    prices = read(tmp_path, f"Date,{header}\n2021-01-01,{cell}", **fields)
    as_, currency, value = expected
    assert (prices.as_, prices.unit) == (as_, currency)
    assert prices.values == {"2021-01-01": pytest.approx(Decimal(value), abs=Decimal("1e-20"))}


@pytest.mark.parametrize(
    ("text", "fields", "questions"),
    [
        ("Date,USD,JPY,\n2021-01-01,1.07,167.06,", {"series": "EUR"}, {"column", "as"}),
        ("Date,1 Yr,5 Yr\n2021-01-01,4.8,4.1", {"series": "BOND", "column": "5 Yr"}, {"as"}),
        ("Date,Price\n2021-01-01,3.75", {"series": "BOND"}, {"as"}),
        ("Date,Price\n2021-01-01,1943.2", {"home": "EUR"}, {"unit"}),
        ("Date,Price\n2021-01-01,1943.2", {"home": "EUR", "unit": "?"}, {"unit"}),
        ("Date,Price\n2021-01-01,0.995", {"series": "BOND", "as_": "price"}, {"unit"}),
        ("Date,USD\n2021-01-01,25.5", {"series": "SILVER"}, {"unit"}),
        ("Date,Price\n01/01/2021,1943.2\n01/02/2021,1950.5", {}, {"dates"}),
        ("Date,Metal,Price\n2021-01-01,Gold,1943.2\n2021-01-01,Silver,25.5", {}, {"where"}),
    ],
)
def test_an_ambiguous_file_gets_one_message_with_its_questions(tmp_path, text, fields, questions):
    assert asked(tmp_path, text, **fields) == questions


@pytest.mark.parametrize(
    ("header", "cell", "fields", "expected"),
    [
        ("Yield", (0.0481, "0.00%"), {"series": "BOND", "unit": "fraction"}, (None, "4.81")),
        ("Gold", (1943.2, "EUR"), {"home": "EUR"}, ("EUR", "1943.2")),
    ],
)
def test_a_workbooks_values_are_read_as_they_are_shown(tmp_path, header, cell, fields, expected):
    xlsx(tmp_path / "book.xlsx", [["Date", header], [(date(2021, 1, 1), "yyyy-mm-dd"), cell]])
    prices = read(tmp_path, "", file="book.xlsx", **fields)
    assert (prices.unit, prices.values) == (expected[0], {"2021-01-01": Decimal(expected[1])})


def test_a_workbooks_yields_that_may_be_fractions_get_a_question(tmp_path):
    xlsx(tmp_path / "book.xlsx", [["Date", "Yield"], ["2021-01-01", (0.0481, "0.00%")]])
    assert asked(tmp_path, "", file="book.xlsx", series="BOND") == {"unit"}


def test_options_beside_the_file_select_one_of_several_series(tmp_path):
    text = "Date,Metal,Price\n01/02/2020,Gold,1943.2\n01/02/2020,Silver,25.5"
    fields = {"where": {"Metal": "Gold"}, "dates": "day-first", "from_": date(2020, 2, 1)}
    assert read(tmp_path, text, **fields).values == {"2020-02-01": Decimal("1943.2")}


def test_prices_in_a_third_currency_apply_only_as_changes(tmp_path):
    text = "Date,GBP\n2021-01-01,1400.5"
    with pytest.raises(ScenarioErrors, match="the prices are in GBP, but GOLD is priced in USD"):
        read(tmp_path, text)
    assert read(tmp_path, text, relative=True).values == {"2021-01-01": Decimal("1400.5")}


@pytest.mark.parametrize(
    ("header", "cells", "as_", "words"),
    [
        ("USD,EUR", "1.25,1.125", "per_usd", "0.9 EUR per USD"),
        ("GBP/USD,GBP/EUR", "1.25,1.125", "per_usd", "0.9 EUR per USD"),
        ("US Dollar,Euro", "80.0,88.0", "inverse", "1.1 USD per EUR"),
        ("JPY,EUR", "110.5,0.9", "per_usd", "0.9 EUR per USD"),
    ],
)
def test_rates_beside_the_dollars_are_crossed_and_worded(tmp_path, header, cells, as_, words):
    (tmp_path / "r.csv").write_text(f"Date,{header}\n2027-03-01,{cells}\n2027-03-09,{cells}")
    prices = {"kind": "prices", "series": "EUR", "file": "r.csv", "column": 3, "as": as_}
    text, reports = MARKET.format(prices=to_inline_toml(prices), currencies=["USD", "EUR"]), []
    scenario = load_text(text, folder=tmp_path, report=reports.append)
    assert scenario.workload[1].values["2027-03-01"] == Decimal(words.split()[0])
    assert f"read as {words} on 2027-03-01" in reports[0].notes


@pytest.mark.parametrize("row", ["2021-01-04,-3.5", "2021-01-01,1950.5"])
def test_a_bad_row_is_refused_with_its_line_only_if_it_is_replayed(tmp_path, row):
    text = f"Date,Price\n2021-01-13,1858.85\n{row}\n2021-01-01,1943.2"
    line = 3 if "-3.5" in row else 4
    with pytest.raises(ScenarioErrors, match=rf"line {line}: .* add skip = \[{line}\]"):
        read(tmp_path, text)
    assert len(read(tmp_path, text, skip=[line]).values) == 2
    assert read(tmp_path, text, from_=date(2021, 1, 13)).values["2021-01-13"] == Decimal("1858.85")


def test_only_the_selected_rows_count_towards_the_limit(tmp_path, monkeypatch):
    for module in (sheets, table):
        monkeypatch.setattr(module, "MAX_ROWS", 2)
    rows = [f"2021-01-0{day},Silver,25.5" for day in range(1, 8)]
    text = "\n".join(["Date,Metal,Price", "2021-01-01,Gold,1943.2", *rows])
    assert len(read(tmp_path, text, where={"Metal": "Gold"}).values) == 1
    for fields in ({}, {"where": {"Metal": "Silver"}}):
        with pytest.raises(ScenarioErrors, match=r"more than 2 rows.*like where"):
            read(tmp_path, text, **fields)


def test_a_refused_file_of_rates_causes_no_errors_where_they_are_needed(tmp_path):
    rates = '{ kind = "prices", series = "EUR", file = "absent.csv", as = "per_usd" }'
    gold = '{ kind = "prices", series = "GOLD", unit = "USD", values = { 2027-03-01 = 2000 } }'
    text = MARKET.format(prices=f"{rates}, {gold}", currencies=["EUR", "USD"])
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(text.replace(", per_usd = { EUR = 0.9 }", ""), folder=tmp_path)
    (error,) = refusal.value.errors
    assert error.path == "workload[1].file"
    assert "no such file" in error.message
