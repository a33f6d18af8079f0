"""Each character of an amount and of its number format is understood or reported."""

import sys
import unicodedata
import zipfile
from decimal import Decimal
from pathlib import Path

import pytest

from scenarios.files.decoding.sheets import FileError, trimmed
from scenarios.files.formats import Numbers
from scenarios.files.number_formats import unit_in_format
from scenarios.files.quantities.money_words import MoneyUnit, unit_of
from scenarios.files.records import CellEntry, Table
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.answers import followed_import
from tests.unit.scenarios.files.readings import cash_summary
from tests.unit.scenarios.files.samples import X
from tests.unit.scenarios.formatted_workbooks import ods, xlsx
from tests.unit.scenarios.payment_logs import OUT_THEN_IN, OWN, SCENARIO, SIGNED, payments, rows_of
from tests.unit.scenarios.registers import bid_book, holdings, imported

DEBIT = f'{OWN}, negative = "debit"'
TABLE = Table((), {}, lambda _: Numbers((), ".", ","), None, (), {})


def characters():
    """All of Unicode but digits; unassigned code points and plain caseless letters are sampled."""
    for it in map(chr, range(1, sys.maxunicode + 1)):
        kind = unicodedata.category(it)
        is_bulk = kind in ("Cn", "Co", "Cs") or (kind == "Lo" and not unicodedata.decomposition(it))
        if kind != "Nd" and not (is_bulk and ord(it) % 499):
            yield it


@pytest.mark.slow
def test_character_beside_an_amount_is_understood_or_refused():
    for it in characters():
        for cell in (f"{it}5.25", f"5.25{it}", f'"{it}"0.00', f'0.00"{it}"'):
            code = cell if "0.00" in cell else ""
            try:
                number, text = TABLE.figure(
                    CellEntry(Decimal("5.25") if code else trimmed(cell), 1, 1, code)
                )
                unit = unit_in_format(code, number, has_credits=False) if code else unit_of(text)
            except FileError, ValueError:
                continue
            assert abs(number) == Decimal("5.25"), cell
            if number < 0:
                assert unicodedata.category(it) == "Pd" or "MINUS" in unicodedata.name(it), cell
            elif unit == MoneyUnit():
                is_blank = it.isspace() or unicodedata.category(it) == "Cf"
                assert is_blank or unicodedata.normalize("NFKC", it) in "+'", cell


@pytest.mark.parametrize(
    "cell", ["€ \u22125", "5.00\u2212", "EUR (5)", "- EUR.5", "\u200e-\u200e5 €", "'-5", "-5/="]
)
def test_sign_is_read_wherever_it_stands(tmp_path, cell):
    text = SIGNED.format(cell).replace("7.00", "+ € 7.00")
    assert payments(tmp_path, text, DEBIT) == OUT_THEN_IN


@pytest.mark.parametrize("cell", ["<5.00>", "▲5", "5¹", "5ᵇ", "(1)5", "K5", "฿5", "+5 Dr", "-(5)"])
def test_amount_with_an_unknown_mark_is_refused(tmp_path, cell):
    with pytest.raises(ScenarioErrors, match="line 2"):
        payments(tmp_path, SIGNED.format(cell), DEBIT)


def test_symbol_beside_a_price_is_refused(tmp_path):
    text = "Amount,Price\n1000000,{}\n"
    assert bid_book(imported(tmp_path, "bids", text.format("98%"))[0])[0][1] == 980_000
    with pytest.raises(ScenarioErrors, match='unknown symbol ">"'):
        imported(tmp_path, "bids", text.format(">98"))


def sheet(first, second):
    return [
        ["Time", "Counterparty", "Amount (EUR)"],
        ["09:00", "south", first],
        ["10:00", "east", second],
    ]


def statement(folder, schema=6, options=DEBIT):
    source = SCENARIO.replace("schema = 6", f"schema = {schema}")
    scenario = load_text(f'{source}rows = {{ file = "t.xlsx", {options} }}', folder=folder)
    return [(it.from_, it.to, str(it.amount)) for it in rows_of(scenario)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "cells",
    [
        [(5, '""0.00" Dr"'), (7, '""0.00" Cr"')],
        [(-5, '0;0" Cr"'), (7, '0;0" Cr"')],
        [(-5, "#,##0.-"), (0.007, '0",000"')],
        [(5, "-0.00"), (7, "+0.00")],
        [(5, "(#,##0)"), (7, r"[>=100000]##\,##\,##0;##,##0")],
        [(5, '0" Dr";0" Cr"'), (-7, '0" Dr";0" Cr"')],
        [(-5, '[<0]0" Dr";0" Cr"'), (7, '[<0]0" Dr";0" Cr"')],
        [(-5, "0;[Red]0"), (7, '_(* #,##0.00_);_(* (#,##0.00);_(* "-"??_);_(@_)')],
        [(-5, '0;"▲"0'), (7, r'#\ ##0"/-"')],
        [(-5, "0.00;0.00-"), (7, "[$د.إ.\u200f-3801] 0.00;[Red]0")],
    ],
)
def test_amount_has_the_sign_that_its_format_shows(tmp_path, cells):
    xlsx(tmp_path / "t.xlsx", sheet(*cells))
    assert statement(tmp_path, 1) == statement(tmp_path, 3) == OUT_THEN_IN


@pytest.mark.parametrize("code", ["<0.00>", '0" Soll"', "0.000%", r"0\.00", '"▲"0', '"Dr "0'])
def test_format_that_may_show_a_sign_is_refused_under_schema_1(tmp_path, code):
    xlsx(tmp_path / "t.xlsx", sheet((5, code), 7))
    with pytest.raises(ScenarioErrors, match="the number format has an unknown"):
        statement(tmp_path, 1)


@pytest.mark.slow
def test_unknown_word_in_all_formats_is_a_question_under_schema_3(tmp_path):
    xlsx(tmp_path / "t.xlsx", sheet((-5, '0" ευρώ"'), (7, '0" ευρώ"')))
    answer = f'{DEBIT}, units.amount = "EUR units"'
    assert statement(tmp_path, 2) == statement(tmp_path, 3, answer) == OUT_THEN_IN
    with pytest.raises(ScenarioErrors, match="EUR units"):
        statement(tmp_path, 3)


@pytest.mark.parametrize(("stored", "shown"), [(5, "5.00<text:s/>Dr"), (-5, "-5,00"), (-5, "(5)")])
def test_text_of_an_open_document_cell_gives_its_sign(tmp_path, stored, shown):
    ods(tmp_path / "bare", sheet(stored, 7))
    with (
        zipfile.ZipFile(tmp_path / "bare") as bare,
        zipfile.ZipFile(tmp_path / "t.xlsx", "w") as out,
    ):
        for name in bare.namelist():
            out.writestr(
                name, bare.read(name).decode().replace('5"><text:p>', f'5"><text:p>{shown}')
            )
    assert statement(tmp_path) == OUT_THEN_IN


def test_unknown_word_can_be_explained_only_if_every_amount_has_it(tmp_path):
    answer = ', units.amount = "PKR ones"'
    with pytest.raises(ScenarioErrors, match="neither a sign nor a scale"):
        cash_summary(tmp_path, ["Rp. 5", "Rp. 7"])
    assert cash_summary(tmp_path, ["Rp. 5", "Rp. 7"], answer).totals == {"PKR": 1200}
    with pytest.raises(ScenarioErrors, match="unknown unit"):
        cash_summary(tmp_path, ["Soll 5", "7"], answer)


def test_arabic_separators_and_a_minus_before_the_currency_are_read(tmp_path):
    assert cash_summary(tmp_path, ["1\u066c250\u066b50", 1]).totals == {"PKR": 125150}
    assert TABLE.figure(CellEntry("1,250.50- €", 1, 1)) == (Decimal("-1250.50"), "€")


def test_three_digits_after_the_only_point_are_a_question_in_a_currency_with_two(tmp_path):
    with pytest.raises(ScenarioErrors, match="may mark thousands"):
        cash_summary(tmp_path, ["500.000", "1.500"])
    assert cash_summary(tmp_path, ["500.000", "1.500"], ', decimal = ","').totals == {
        "PKR": 50_150_000
    }
    assert cash_summary(tmp_path, ["500.000", "1.50+"]).totals == {"PKR": 50_150}


FINE = "account,amount\nbank-a/cash,1.125\nbank-b/cash,2.123456789\n"


def test_error_for_too_many_decimals_suggests_rounding_and_not_a_unit_of_millions(
    tmp_path: Path,
) -> None:
    with pytest.raises(ScenarioErrors) as raised:
        imported(tmp_path, "balances", FINE)
    assert "million" not in str(raised.value)
    scenario, summary = followed_import(tmp_path, "balances", FINE)
    assert sorted(holdings(scenario).values()) == [112, 212]
    assert "rounded amounts of PKR: 2; the total changes by -0.008456789 PKR" in summary
    scenario, _ = imported(tmp_path, "balances", FINE, '{ file = "t.csv", rounding = "half-up" }')
    assert sorted(holdings(scenario).values()) == [113, 212]


# Old version: up to schema 2, an ambiguous number has a default reading.
def test_schema_2_reads_an_ambiguous_point_as_a_decimal_mark_and_reports_it(tmp_path: Path) -> None:
    scenario, summary = imported(tmp_path, "balances", f"Account,Amount\n{X},5.500", schema=2)
    assert holdings(scenario) == {(X, "PKR"): 550}
    assert 'default: the point in "5.500" is a decimal mark' in summary


@pytest.mark.parametrize(
    "cells", [("R2.00 Cr", "R5.00 Dr"), ("Ksh 2CR", "Ksh 5DR"), ("2 zł Cr.", "-5 zł")]
)
def test_unknown_currency_sign_beside_credits_and_debits_is_read(load, cells):
    content = "Time,Party,Counterparty,Amount" + "".join(
        f"\n9:00,bank-a,bank-b,{it}" for it in cells
    )
    rows = load("log", content, 'negative = "debit", units.amount = "PKR ones"').workload[1].rows
    assert [(it.from_, it.amount) for it in rows] == [
        ("bank-b", "2.00 PKR"),
        ("bank-a", "5.00 PKR"),
    ]
