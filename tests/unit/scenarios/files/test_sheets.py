"""Encodings, worksheets and size limits of data files."""

from pathlib import Path

import pytest

from scenarios.files import table
from scenarios.files.decoding import sheets
from scenarios.files.decoding import sheets as reading
from scenarios.files.decoding.sheets import decoded
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.samples import NEW, PAY
from tests.unit.scenarios.files.sovereign_market import (
    AUCTION,
    BID_FILE,
    BIDS,
    bid_error,
    bids,
    sovereign,
)
from tests.unit.scenarios.registers import imported
from tests.unit.scenarios.workbook import write_workbook


@pytest.mark.slow
def test_bids_are_read_from_the_matching_or_named_worksheet(tmp_path: Path) -> None:
    rows = [
        ["Our auction"],
        ["No", "Face value (PKR m)", "Price", "Dealer"],
        [1, 1500, 95.6713, "pd-2"],
    ]
    write_workbook(tmp_path / "bids.csv", notes=[["hello"]], bids=rows)
    content = (tmp_path / "bids.csv").read_bytes()
    assert bids(tmp_path, content) == BIDS[:1]
    write_workbook(tmp_path / "bids.csv", one=rows, two=rows)
    content = (tmp_path / "bids.csv").read_bytes()
    assert 'the sheets "one" and "two" both have such a table' in bid_error(tmp_path, content)
    assert bids(tmp_path, content, '{ file = "bids.csv", sheet = "two" }') == BIDS[:1]


@pytest.mark.slow
def test_oversized_missing_or_special_file_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading, "MAX_BYTES", 50)
    assert "but the limit is 50" in bid_error(tmp_path, BID_FILE)
    monkeypatch.undo()
    monkeypatch.setattr(reading, "MAX_ROWS", 1)
    assert "more than 1 rows" in bid_error(tmp_path, BID_FILE)
    monkeypatch.undo()
    monkeypatch.setattr(reading, "MAX_CELLS", 12)
    assert "line 4: the table has more than 12 cells" in bid_error(tmp_path, BID_FILE)
    write_workbook(tmp_path / "bids.csv", far=[*([[1] * 6] * 3), [7] * 6])
    assert "4 rows and 6 columns" in bid_error(tmp_path, (tmp_path / "bids.csv").read_bytes())
    for name in ("nothing.csv", "../", "/dev/zero"):
        with pytest.raises(ScenarioErrors, match=r"not a regular file|no such file"):
            sovereign(AUCTION.replace("FILE", f'"{name}"'), tmp_path)


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(
    ("encoding", "name"),
    [("cp1252", "Côté"), ("mac_roman", "Noël"), ("cp1251", "Банк"), ("cp932", "銀行")],
)
def test_code_page_is_refused_at_its_line_until_it_is_stated(load, encoding, name, end):
    content = f"Holder;Amount{end}Elm;4{end}{name};5{end}".encode(encoding)
    with pytest.raises(ScenarioErrors, match=r'line 3: .* not UTF-8 .* encoding = "cp1252"'):
        load("balances", content, NEW)
    scenario = load("balances", content, NEW, f'encoding = "{encoding}"')
    assert name in {party.name for party in scenario.genesis.parties}


@pytest.mark.parametrize(
    "encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]
)
def test_unicode_needs_no_option(encoding: str) -> None:
    text = "Holder;Amount\nCôté;5\n"
    assert decoded(text.encode(encoding)) == text


def test_byte_order_mark_overrides_the_stated_encoding() -> None:
    assert decoded("Côté".encode("utf-8-sig"), "cp1252") == "Côté"


@pytest.mark.parametrize("encoding", ["cp0", "hex", "undefined"])
def test_unknown_encoding_is_refused(encoding: str) -> None:
    with pytest.raises(sheets.FileError, match="unknown encoding"):
        decoded(b"a,b", encoding)


@pytest.mark.slow
def test_titles_and_header_of_a_workbook_do_not_count_towards_its_limit(load, monkeypatch):
    for module in (sheets, table):
        monkeypatch.setattr(module, "MAX_ROWS", 2)
    header, row = (it.split(",") for it in PAY.splitlines())
    assert len(load("log", [["in PKR"], header, *[row] * 4]).workload[1].rows) == 4
    with pytest.raises(ScenarioErrors, match="more than 4 rows"):
        load("log", [header, *[row] * 5])


@pytest.mark.parametrize(("one", "other"), [("TATİL", "Tatil"), ("KAPALI", "Kapal\u0131")])
def test_where_ignores_the_case_of_turkish_letters(one, other):
    assert sheets.filter_key(one) == sheets.filter_key(other)


@pytest.mark.slow
def test_a_calendar_in_an_old_workbook_is_not_decoded_as_text(load) -> None:
    with pytest.raises(ScenarioErrors, match="as a workbook"):
        load("calendar", b"\xd0\xcf\x11\xe0" + b"\0\0\xdc\xdc" * 200)


@pytest.mark.slow
def test_one_very_long_row_among_many_short_ones_is_refused(tmp_path):
    text = "Holder;Amount\nbank-a;1" + ";x" * 1900 + "\nbank-a;1" * 5300
    with pytest.raises(ScenarioErrors, match="cells, counting empty ones"):
        imported(tmp_path, "balances", text)
