"""Data files that are easy to misread must give the right values or an error."""

from __future__ import annotations

from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from scenarios.files import expand
from scenarios.files.directory import Directory
from scenarios.files.kinds import KINDS
from scenarios.files.options import Reading
from scenarios.files.sheets import FileError, sheets


def read(use: str, text: str) -> Any:
    directory = Directory({"genesis": {"accounts": [{"id": "a"}], "currencies": ["PKR", "USD"]}})
    currencies = {"": "PKR", "PKR": "PKR", "USD": "USD"}
    options = Reading(file="x", measured="one-way", currencies=currencies, directory=directory)
    return KINDS[use](sheets(text.encode()), options).value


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
    assert read("balances", text) == [{"account": "a", "amount": amount}]


@pytest.mark.parametrize(
    "text",
    [
        "seconds,x,y\nx,,0.02\ny,0.02,",
        "Latency (µs)\n,x,y\nx,,20000\ny,20000,",
        "Latency in seconds\nfrom,to,latency\nx,y,0.02",
        "Measured for 60 seconds (US)\nfrom,to,latency\nx,y,20",
        "from,to,ms\nNanping,y,20",
        ",x,y\nx,-,20\ny,20,-\nSource: our operator",
    ],
)
def test_latency_units_come_from_titles_but_not_from_unrelated_text(text: str) -> None:
    assert {pair["ms"] for pair in read("latency", text)["pairs"]} == {Decimal(20)}


@pytest.mark.parametrize(
    "text", ["Holidays 2021\n2021-03-23", "date,name\n2021-03-23,x\n* subject to the moon"]
)
def test_holiday_list_skips_titles_and_footnotes(text: str) -> None:
    assert [str(day) for day in read("calendar", text)] == ["2021-03-23"]


@pytest.mark.parametrize(
    ("use", "text", "message"),
    [
        ("balances", "account,amount\na,1,000,000", "line 2, column 2: .* more cells"),
        ("latency", "from,to,ms\nx,y,24,8", "line 2, column 3: .* more cells"),
        ("latency", ",x,y\nx,0,2,5\ny,2,5,0", "line 2, .* more cells"),
        ("balances", 'account,amount,note\na,5,"big\nb,6,x\n', "line 2, column 3: .* closed"),
        ("balances", "account,amount,currency\na,5 USD,PKR", "line 2, column 2: .* USD, .* PKR"),
        ("balances", "in millions\naccount,amount\na,5\nin billions", "line 4: .* unit"),
        ("calendar", "2021-05-13,2021-05-15,Eid", "line 1, column 2: .* header"),
        ("calendar", "2021-02-30\n2021-03-23", "line 1"),
    ],
)
def test_ambiguous_table_is_refused_with_its_line(use: str, text: str, message: str) -> None:
    with pytest.raises(FileError, match=message):
        read(use, text)


def test_a_calendar_in_an_old_workbook_is_not_decoded_as_text(tmp_path: Path) -> None:
    (tmp_path / "days.xls").write_bytes(b"\xd0\xcf\x11\xe0" + b"\0\0\xdc\xdc" * 200)
    [error], _ = expand({"genesis": {"calendar": "days.xls"}}, tmp_path)
    assert "as a workbook" in error.message
