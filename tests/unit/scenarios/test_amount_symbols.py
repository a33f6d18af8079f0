"""Every character of an amount, of its number format and of a title is understood or reported."""

import sys
import unicodedata
import zipfile
from decimal import Decimal

import pytest

from scenarios.files.formats import Numbers
from scenarios.files.money_words import MoneyUnit, unit_of
from scenarios.files.number_formats import format_unit
from scenarios.files.records import Entry, Table
from scenarios.files.sheets import FileError, trimmed
from scenarios.loader import ScenarioErrors, load_text
from tests.simulation.euro_market import MARKET as EURO_MARKET
from tests.unit.scenarios.formatted_workbooks import ods, xlsx
from tests.unit.scenarios.payment_logs import OUT_THEN_IN, OWN, SCENARIO, SIGNED, payments, rows_of
from tests.unit.scenarios.registers import MARKET, bid_book, imported

DEBIT = f'{OWN}, negative = "debit"'
TABLE = Table((), {}, lambda _: Numbers((), ".", ","), None, (), {})


def characters():
    """All of Unicode but digits; unassigned code points and plain caseless letters are sampled."""
    for it in map(chr, range(1, sys.maxunicode + 1)):
        kind = unicodedata.category(it)
        is_bulk = kind in ("Cn", "Co", "Cs") or (kind == "Lo" and not unicodedata.decomposition(it))
        if kind != "Nd" and not (is_bulk and ord(it) % 499):
            yield it


def test_character_beside_an_amount_is_understood_or_refused():
    for it in characters():
        for cell in (f"{it}5.25", f"5.25{it}", f'"{it}"0.00', f'0.00"{it}"'):
            code = cell if "0.00" in cell else ""
            try:
                number, text = TABLE.figure(
                    Entry(Decimal("5.25") if code else trimmed(cell), 1, 1, code)
                )
                unit = format_unit(code, number, has_credits=False) if code else unit_of(text)
            except (FileError, ValueError):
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


def statement(folder, schema=2, options=DEBIT):
    source = SCENARIO.replace("schema = 2", f"schema = {schema}")
    scenario = load_text(f'{source}rows = {{ file = "t.xlsx", {options} }}', folder=folder)
    return [(it.from_, it.to, str(it.amount)) for it in rows_of(scenario)]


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


def cash(folder, cells, options="", note=""):
    rows = "".join(f'bank-{bank}/cash,"{cell}"\n' for bank, cell in zip("ab", cells, strict=True))
    (folder / "t.csv").write_text(f"Account,Amount\n{rows}{note}", encoding="utf-8")
    read, settings = [], ["schema=3", f'genesis.balances={{ file = "t.csv"{options} }}']
    load_text(MARKET, overrides=settings, folder=folder, report=read.append)
    return read[0]


def test_unknown_word_can_be_explained_only_if_every_amount_has_it(tmp_path):
    answer = ', units.amount = "PKR ones"'
    with pytest.raises(ScenarioErrors, match="neither a sign nor a scale"):
        cash(tmp_path, ["Rp. 5", "Rp. 7"])
    assert cash(tmp_path, ["Rp. 5", "Rp. 7"], answer).totals == {"PKR": 1200}
    with pytest.raises(ScenarioErrors, match="unknown unit"):
        cash(tmp_path, ["Soll 5", "7"], answer)


def test_note_below_the_rows_is_quoted_and_may_raise_the_question(tmp_path):
    assert (
        'the notes say: "Source: treasury"'
        in cash(tmp_path, [5, 7], "", "\nSource: treasury").notes
    )
    with pytest.raises(ScenarioErrors, match="may give a scale"):
        cash(tmp_path, [5, 7], "", "\nImporti in migliaia")


def test_arabic_separators_and_a_minus_before_the_currency_are_read(tmp_path):
    assert cash(tmp_path, ["1\u066c250\u066b50", 1]).totals == {"PKR": 125150}
    assert TABLE.figure(Entry("1,250.50- €", 1, 1)) == (Decimal("-1250.50"), "€")


def test_title_that_names_the_quantity_does_not_scale_the_cash_in_silence(tmp_path):
    rows = "Time,Seller,Buyer,Series,Nominal,Amount\n10:00,alder/a,birch/a,BOND,2,1990.00\n"
    (tmp_path / "t.csv").write_text(f"Nominal in EUR thousands\n{rows}", encoding="utf-8")
    text = f'{EURO_MARKET}[[workload]]\nkind = "log"\n[workload.rows]\nfile = "t.csv"\n'
    text += 'units.quantity = "thousand"\n'
    with pytest.raises(ScenarioErrors, match='also applied to "Amount"'):
        load_text(text, overrides=["schema=3"], folder=tmp_path)
    scenario = load_text(text + 'units.amount = "ones"', overrides=["schema=3"], folder=tmp_path)
    assert scenario.workload[1].rows[0].amount == "1990.00 EUR"


def test_total_row_is_noticed_although_all_amounts_have_an_unknown_word(tmp_path):
    with pytest.raises(ScenarioErrors, match="sum of"):
        cash(tmp_path, ["Rp 5", "Rp 7"], ', units.amount = "PKR ones"', "Jumlah,Rp 12\n")


def test_three_digits_after_the_only_point_are_a_question_in_a_currency_with_two(tmp_path):
    with pytest.raises(ScenarioErrors, match="may mark thousands"):
        cash(tmp_path, ["500.000", "1.500"])
    assert cash(tmp_path, ["500.000", "1.500"], ', decimal = ","').totals == {"PKR": 50_150_000}
    assert cash(tmp_path, ["500.000", "1.50+"]).totals == {"PKR": 50_150}


def test_reversal_in_a_column_of_debits_is_not_paid_a_second_time(tmp_path):
    rows = "Time,From,To,Out\n10:00,alder/a,birch/a,15.00\n11:00,alder/a,birch/a,-15.00\n"
    (tmp_path / "t.csv").write_text(rows, encoding="utf-8")
    options = '{ file = "t.csv", negative = "ignore", columns.paid = "Out" }'
    with pytest.raises(ScenarioErrors, match="both positive and negative"):
        load_text(f'{EURO_MARKET}[[workload]]\nkind = "log"\nrows = {options}', folder=tmp_path)
