"""Encodings, worksheets and size limits of data files."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.files import expand, table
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
from tests.unit.scenarios.registers import holdings, imported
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


@pytest.mark.parametrize(
    ("encoding", "text"),
    [
        ("cp1252", "Jour férié;Date\nFête;2021-03-04\nNoël;25 December 2021\n"),
        ("cp1252", "Fecha;Día\n2021-03-04;Año nuevo\n"),
        ("cp1252", "Datum;Grund\n2021-10-03;Tag der Einheit\n2021-03-04;Übung\n"),
        ("cp1252", "amount €;price\n100;99.5\n"),
        ("cp1250", "Data;Święto\n2021-03-04;Wielkanoc\n2021-05-03;Święto Konstytucji\n"),
        ("mac_roman", "Date;Férié\n2021-03-04;Fête\n2021-12-25;Noël\n"),
        ("cp1251", "Дата;Праздник\n2021-03-08;Женский день\n"),
        ("cp932", "日付;祝日\n2021-05-03;憲法記念日\n"),
        ("cp949", "날짜;공휴일\n2021-10-03;개천절\n"),
    ],
)
def test_code_page_of_a_short_file_is_detected(encoding: str, text: str) -> None:
    assert reading.decoded(text.encode(encoding)) == text


@pytest.mark.parametrize("encoding", ["cp1252", "mac_roman"])
def test_german_text_in_a_legacy_encoding(encoding: str) -> None:
    text = "Verständigung;Änderungsmitteilung gemäß Paragraph 29;Datenträger-Umsatz\n" * 3
    assert decoded(text.encode(encoding)) == text


def test_ambiguous_encoding_is_shown_with_both_spellings(load):
    content = "Holder;Amount\nCaisse de Trois-Rivières;4\nHélène Côté;5".encode("cp1252")
    (warning,) = load("balances", content, NEW).warnings
    assert all(it in warning for it in ("line 2", "Rivières", "Rivičres", 'encoding = "cp1252"'))
    stated = load("balances", content, NEW, 'encoding = "cp1252"')
    assert ("helene-cote/cash", "PKR") in holdings(stated)
    assert not stated.warnings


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
def test_a_calendar_in_an_old_workbook_is_not_decoded_as_text(tmp_path: Path) -> None:
    (tmp_path / "days.xls").write_bytes(b"\xd0\xcf\x11\xe0" + b"\0\0\xdc\xdc" * 200)
    [error], _ = expand({"genesis": {"calendar": "days.xls"}}, tmp_path)
    assert "as a workbook" in error.message


@pytest.mark.slow
def test_one_very_long_row_among_many_short_ones_is_refused(tmp_path):
    text = "Holder;Amount\nbank-a;1" + ";x" * 1900 + "\nbank-a;1" * 5300
    with pytest.raises(ScenarioErrors, match="cells, counting empty ones"):
        imported(tmp_path, "balances", text)
