"""Prices per unit, holders whose rows disagree, and headers below a preamble."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.files.sheets import decoded
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.payment_logs import BOND, loaded, rows_of
from tests.unit.scenarios.registers import bid_book, holdings, imported

TRADE = f"time,seller,buyer,isin,quantity,price\n10:00,north,south,{BOND},300,1500\n"
PREAMBLE = "Beginn;2026-03-27\nEnde;2026-03-30\nWann;Wer;Wem;Wieviel\n"
PAYMENTS = "10:00;north;south;4,50\n11:00;south;north;3,80\n"


@pytest.mark.parametrize(
    ("units", "per_100"),
    [
        ('price = "dirty per unit"', 150_000),
        ('price = "dirty per unit", quantity = "1000"', 150),
        ('price = "dirty per 1000"', 150),
        ('price = "dirty per 100"', 1500),
    ],
)
def test_price_has_the_stated_basis(tmp_path: Path, units: str, per_100: int) -> None:
    assert rows_of(loaded(tmp_path, TRADE, f"units = {{ {units} }}"))[0].dirty_price == per_100


@pytest.mark.parametrize(
    ("unit", "message"),
    [
        ("dirty", 'price = "dirty per unit"'),
        ("dirty bananas", 'unknown unit "bananas"'),
        ("dirty per 100 fraction", "contradicts itself"),
    ],
)
def test_unclear_basis_of_a_price_is_refused(tmp_path: Path, unit: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        loaded(tmp_path, TRADE, f'units = {{ price = "{unit}" }}')


def test_bids_per_unit_and_their_skipped_rows(tmp_path: Path) -> None:
    text = "Amount,Price\n1000000,0.98\n1000000,0\n"
    mapping = '{ file = "t.csv", skip = [3], units = { price = "%s" } }'
    scenario, summary = imported(tmp_path, "bids", text, mapping % "per unit")
    assert bid_book(scenario) == [(100_000_000, 980_000)]
    assert "left out by the options: line 3" in summary
    with pytest.raises(ScenarioErrors, match='unknown unit "bananas"'):
        imported(tmp_path, "bids", text, mapping % "fraction bananas")


def test_rows_of_one_account_at_two_custodians_are_refused(tmp_path: Path) -> None:
    text = "owner,custodian,amount,asset\nAnn,One Bank,5,PKR\nAnn,Two Bank,7,PKR\n"
    with pytest.raises(ScenarioErrors, match=r'(?s)has the custodian "two-bank".*skip = \[3\]'):
        imported(tmp_path, "balances", text)
    text = "account,owner,custodian,amount,asset\na,Ann,One Bank,5,PKR\nb,Ann,Two Bank,7,PKR\n"
    assert sorted(holdings(imported(tmp_path, "balances", text)[0]).values()) == [500, 700]


def test_header_below_a_preamble_is_asked_about(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r'Wieviel = "\?"'):
        loaded(tmp_path, PREAMBLE + PAYMENTS)


def test_given_header_selects_the_separator(tmp_path: Path) -> None:
    scenario = loaded(tmp_path, PAYMENTS, 'header = ["time", "from", "to", "amount"]')
    assert [it.from_ for it in rows_of(scenario)] == ["north", "south"]


def test_column_beyond_the_header_can_be_mapped(tmp_path: Path) -> None:
    scenario = loaded(tmp_path, f"time;from;to\n{PAYMENTS}", 'columns = { amount = "column 4" }')
    assert len(rows_of(scenario)) == 2


@pytest.mark.parametrize("encoding", ["cp1252", "mac_roman"])
def test_german_text_in_a_legacy_encoding(encoding: str) -> None:
    text = "Verständigung;Änderungsmitteilung gemäß Paragraph 29;Datenträger-Umsatz\n" * 3
    assert decoded(text.encode(encoding)) == text
