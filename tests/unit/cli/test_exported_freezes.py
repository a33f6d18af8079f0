"""Every export of balances shows the freezes that are in force at the end."""

import csv
import re
import sqlite3
from contextlib import closing

import pytest
import python_calamine as calamine

import chainsim as api
from tests.properties.moving_markets import moving_market

pytestmark = pytest.mark.slow

FROZEN = {
    ("saver0/north", "USD", "free"): "party",
    ("saver0/north", "BOND", "free"): "party",
    ("saver1/cash", "USD", "free"): "account",
    ("saver1/cash", "BOND", "free"): "account",
    ("saver2/cash", "USD", "frozen"): "amount",
}


@pytest.fixture
def run(tmp_path):
    in_part = {"account": "saver2/cash", "amount": "5 USD", "order": "writ"}
    steps = [
        {"move": "saver0", "to": "north"},
        {"freeze": "saver0"},
        {"freeze": "saver1/cash"},
        {"freeze": "saver3"},
        {"unfreeze": "saver3"},
        {"at": "5s", "from": "cb", "tx": "FREEZE", "body": in_part},
    ]
    market = moving_market(2) | {"steps": steps, "faults": [], "workload": [], "duration": "10s"}
    return api.run(api.load(market), out=tmp_path)


def frozen(rows):
    return {tuple(row[:3]): row[-2] for row in rows if row[-2] and int(row[3])}


def test_all_formats_show_freezes_of_parties_accounts_and_amounts(run, chainsim):
    for name in ("csv", "xlsx", "beancount"):
        chainsim("export", str(run.folder), "--format", name)
    [table], [book], [journal] = map(run.folder.rglob, ("balances.csv", "*.xlsx", "*.beancount"))
    sheet = calamine.CalamineWorkbook.from_path(book).get_sheet_by_name(
        "balances", load_merged_cells=False
    )
    for header, *rows in (csv.reader(table.read_text().splitlines()), sheet.to_python()):
        assert header == ["account", "asset", "partition", "amount", "freeze", "country"]
        assert frozen(rows) == FROZEN
    assert frozen(zip(*run.balances.values(), strict=True)) == FROZEN
    marked = re.findall(r'balance Assets:(\S+)  [1-9].*\n  freeze: "(.*)"', journal.read_text())
    assert dict(marked) == {
        "Saver0:North:Free": "party",
        "Saver1:Cash:Free": "account",
        "Saver2:Cash:Frozen": "amount",
    }


def test_exported_balances_with_freezes_can_open_another_run(run, chainsim):
    chainsim("export", str(run.folder), "--format", "csv")
    market = moving_market(2) | {"steps": [], "faults": [], "workload": [], "duration": "1s"}
    for party in market["genesis"]["parties"]:
        party.pop("balance", None)
    market["genesis"]["balances"] = str(run.folder / "export" / "balances.csv")
    again = api.run(api.load(market)).balances
    assert sum(again["amount_minor"]) == sum(run.balances["amount_minor"])
    assert set(again["freeze"]) == {"amount", ""}


def test_freezes_are_unknown_without_the_ledgers_state(run):
    with closing(sqlite3.connect(run.folder / "chain.sqlite")) as chain:
        chain.execute("DROP TABLE origin")
    assert set(run.balances["freeze"]) == {"unknown", "amount"}
