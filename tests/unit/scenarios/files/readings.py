"""Reads a data file once, and returns its values, its summary or its refusal."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.files.decoding.sheets import sheets
from scenarios.files.directory import Directory
from scenarios.files.kinds import KINDS
from scenarios.files.options import Reading
from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.registers import MARKET


def values_of(use: str, text: str) -> Any:
    directory = Directory({"genesis": {"accounts": [{"id": "a"}], "currencies": ["PKR", "USD"]}})
    currencies = {"": "PKR", "PKR": "PKR", "USD": "USD"}
    options = Reading(file="x", measured="one-way", currencies=currencies, directory=directory)
    return KINDS[use](sheets(text.encode()), options).value


BASE = 'schema = 6\nname = "t"\nduration = "24h"\nvalidators = 4\ngenesis.include = "market"\n'
WITH_LATENCY = 'cities = ["Oslo", "Rome"]\nnetwork.latency = %s\n'
MATRIX = "| RTT | Oslo | Rome |\n| --- | --- | --- |\n| Oslo | 1 | 40 |\n| Rome | 40 | 2 |\n"


def file_summary(folder: Path, text: str, fields: str) -> str:
    (folder / "t.markdown").write_text(text, encoding="utf-8")
    read: list[FileSummary | str] = []
    load_text(BASE + fields, folder=folder, report=read.append)
    return str(read[0])


def file_refusal(folder: Path, text: str, fields: str) -> ScenarioErrors:
    with pytest.raises(ScenarioErrors) as caught:
        file_summary(folder, text, fields)
    return caught.value


def cash_summary(folder, cells, options="", note=""):
    rows = "".join(f'bank-{bank}/cash,"{cell}"\n' for bank, cell in zip("ab", cells, strict=True))
    (folder / "t.csv").write_text(f"Account,Amount\n{rows}{note}", encoding="utf-8")
    read, settings = [], [f'genesis.balances={{ file = "t.csv"{options} }}']
    load_text(MARKET, overrides=settings, folder=folder, report=read.append)
    return read[0]
