"""Bid books: their layouts, amounts, prices and yields."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import followed, followed_import, refused
from tests.unit.scenarios.files.samples import M
from tests.unit.scenarios.files.sovereign_market import BID_FILE, BIDS, bid_error, bids
from tests.unit.scenarios.imported_tables import loaded
from tests.unit.scenarios.registers import BILL, ISIN, bid_book, imported, proposal, remedy

EUROPEAN = BID_FILE.replace(",", ";").replace(".", ",")


@pytest.mark.parametrize(
    "content",
    [
        BID_FILE,
        "\ufeff" + BID_FILE,
        BID_FILE.encode("utf-16"),
        BID_FILE.encode("utf-16-le"),
        BID_FILE.replace("first", "prémière"),
        BID_FILE.replace("\n", "\r\n"),
        BID_FILE.replace(",", "\t"),
        BID_FILE.replace(",", " , "),
        "sep=;\n" + BID_FILE.replace(",", ";"),
        EUROPEAN,
        EUROPEAN.replace("1500,000", "1.500,000"),
        EUROPEAN.replace("1500,000", "1 500,000"),
        EUROPEAN.replace("1500,000", "1\u00a0500,000"),
        BID_FILE.replace("1500.000", '"1,500.000"'),
        BID_FILE.replace("1500.000", "1.5 bn"),
        BID_FILE.replace("1500.000", "PKR 1500 m"),
        BID_FILE.replace("1500.000", "1.5E+03"),
        BID_FILE.replace("amount_pkr_m", "Bid Amount (PKR million)").replace("bid,", "Bid No.,"),
        BID_FILE.replace("amount_pkr_m", "BidAmount").replace(".000", "")
        .replace("1500", "150 crore")
        .replace("250.500", "250.5 million").replace("3,1,", "3,1 m,"),
        "Auction 52;;;\n\n" + BID_FILE.replace("\n1,", "\n,m,%,\n1,"),
        BID_FILE.replace("\n2,", "\n,,,\n2,") + "Total,1751.500,,\nSource: our desk,,,\n",
        "```csv\n" + BID_FILE + "```\n",
    ],
    ids=range(22),
)  # fmt: skip
def test_bid_file_parses_equally_in_all_encodings_and_layouts(
    tmp_path: Path, content: str | bytes
) -> None:
    assert bids(tmp_path, content) == BIDS


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (
            BID_FILE.replace("250.500", "about 250"),
            'bids.csv, line 3, column 2: unknown unit "about"',
        ),
        (BID_FILE.replace("250.500", ""), "bids.csv, line 3: the amount is missing"),
        (BID_FILE.replace("250.500", "(250.5)"), "column 2: an amount can't be negative"),
        (BID_FILE.replace("250.500", "#REF!"), 'line 3, column 2: expected a number, got "#REF!"'),
        (
            BID_FILE.replace("250.500", "#DIV/0!"),
            'line 3, column 2: expected a number, got "#DIV/0!"',
        ),
        (BID_FILE.replace("94.1", "0.00004"), "line 3, column 3: the ledger keeps four decimals"),
        (BID_FILE.replace("94.1", '"94,1"'), '"95.6713" and "94,1" use different decimal marks'),
        (
            BID_FILE.replace("\n2,", "\n1,"),
            "line 3, column 1: duplicate bid number 1; bids[0] also has it",
        ),
        (BID_FILE.replace("price", "prise"), "line 1: no column for price"),
        (BID_FILE.replace("remarks", "Bid Price"), '"price" and "Bid Price" may both be the price'),
        ("bid;amount;price\n1;1.500.000;95.671\n", "bids.csv"),
        ("bid;amount_m;price\n1;1.500;95\n", '"1.500" may mark thousands or decimals; say which'),
        ("bid,amount,price\n", "bids.csv: the table has a header, but no rows"),
        ("", "bids.csv: is empty"),
        ("<html><table><tr><td>1</td></tr></table></html>", "bids.csv: the file is a web page"),
        (b"PK\x03\x04 broken", "bids.csv: can't be read as a workbook"),
    ],
    ids=range(16),
)
def test_invalid_bid_file_is_reported_with_its_location(
    tmp_path: Path, content: str | bytes, message: str
) -> None:
    assert message in bid_error(tmp_path, content)


@pytest.mark.parametrize(
    ("text", "cause", "expected"),
    [
        ("Tenor,Amount (m),Price\n3-Month,1,98\n6-Month,2,96", "3-Month, 6-Month", [(M, 980_000)]),
        ("Tenor,Amount (m),Price\n3M,1,98\n,1,97\n6M,2,96", "3M, 6M", [(M, 980_000), (M, 970_000)]),
        ("Amount (m),Price\n3-Month\n1,98\n6-Month\n2,96", '"section"', [(M, 980_000)]),
        ("3 Years\nAmount (m),Price\n1,98\n5 Years\nAmount (m),Price\n2,96", "5 Y", [(M, 980_000)]),
        (f"ISIN,Amount (m),Price\n{ISIN},1,98\n{BILL},2,96", "one security", [(M, 980_000)]),
        (f"Security,Amount (m),Price\n{BILL},1,98", "the auction sells", [(M, 980_000)]),
        ("Bid Amount Face Value,Bid Price Per Rs. 100\n1.00,98", "no unit", [(M, 980_000)]),
        ("Kurs in %;Betrag in Mio. PKR\n98,25;1", "no column for", [(M, 982_500)]),
        ("Amount (m),Price\n1,8.38%", "look like yields", [(M, -83_800)]),
        ("Bieter,Amount (m),Price\nBank B,1,98", "nothing accounts for", [(M, 980_000)]),
        ("Amount (m),Yield\n1,0.0838", "8.38", [(M, -83_800)]),
        ("Amount (m),Price\n1,983.8", "per 1,000", [(M, 983_800)]),
        ("Dealer,Amount (m),Price\nbank-c,1,98", "did you mean", [(M, 980_000)]),
    ],
)
def test_unclear_bid_book_is_refused_with_a_mapping_that_works(
    tmp_path: Path, text: str, cause: str, expected: list[tuple[int, int]]
) -> None:
    with pytest.raises(ScenarioErrors, match=cause) as refusal:
        imported(tmp_path, "bids", text)
    assert bid_book(imported(tmp_path, "bids", text, str(remedy(refusal.value)))[0]) == expected


def test_price_is_read_and_yield_reported_if_a_book_has_both(tmp_path: Path) -> None:
    scenario, summary = imported(tmp_path, "bids", "Amount (m),Price,Yield p.a.\n1,98,8.1%")
    assert bid_book(scenario) == [(M, 980_000)]
    assert 'ignored columns: "Yield p.a."' in summary


def test_non_competitive_bid_above_the_ceiling_is_refused_with_its_line(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match=r"line 3, column 1: .* at most 25,000,000.00 PKR"):
        imported(tmp_path, "bids", "Amount (m),Price\n100,98\n30,NC")


@pytest.mark.parametrize(("amount", "unit"), [("1.5", "PKR million"), ("1.51", "PKR")])
def test_unit_of_millions_is_suggested_only_if_it_makes_the_bids_valid(
    tmp_path: Path, amount: str, unit: str
) -> None:
    text = f"amount,price\n{amount},99\n{amount},98\n0.01,97\n"
    with pytest.raises(ScenarioErrors) as caught:
        imported(tmp_path, "bids", text)
    mapping = remedy(caught.value) or ""
    assert f'amount = "{unit}"' in mapping
    refused = 3 if unit == "PKR" else 1
    assert f"will refuse {refused} of 3 bids" in imported(tmp_path, "bids", text, mapping)[1]


def test_error_for_tiny_bids_suggests_a_unit_of_millions_and_not_rounding(tmp_path: Path) -> None:
    scenario, _ = followed_import(tmp_path, "bids", "Amount,Price\n1.125,98\n1.1,97\n1.2,96")
    assert [it[0] for it in bid_book(scenario)] == [112_500_000, 110_000_000, 120_000_000]


def test_error_for_a_bid_file_without_amounts_says_to_add_them(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match="no column for amount"):
        imported(tmp_path, "bids", "Kind,Price\nBill,98.5\n")


def test_prices_per_thousand_are_recognised_despite_low_bids(tmp_path: Path) -> None:
    text = "amount (PKR million),price\n100,1020\n100,950\n100,400\n"
    prices = [price for _, price in bid_book(followed(tmp_path, "bids", text)[0])]
    assert prices == [1_020_000, 950_000, 400_000]


def test_column_called_unit_may_hold_the_missing_amount_of_bids() -> None:
    assert 'Unit = "?"' in str(proposal(refused("bids", "Unit,Price\n10,98\n100,97")))


def test_bids_per_unit_and_their_skipped_rows(tmp_path: Path) -> None:
    text = "Amount,Price\n1000000,0.98\n1000000,0\n"
    mapping = '{ file = "t.csv", skip = [3], units = { price = "%s" } }'
    scenario, summary = imported(tmp_path, "bids", text, mapping % "per unit")
    assert bid_book(scenario) == [(100_000_000, 980_000)]
    assert "left out by the options: line 3" in summary
    with pytest.raises(ScenarioErrors, match='unknown unit "bananas"'):
        imported(tmp_path, "bids", text, mapping % "fraction bananas")


def test_error_for_bids_in_the_wrong_currency_names_both_currencies() -> None:
    with pytest.raises(ScenarioErrors, match=r"line 2, column 1: the amount is in EUR, .* in PKR"):
        loaded("bids", "Amount (EUR m),Price\n100,98")
