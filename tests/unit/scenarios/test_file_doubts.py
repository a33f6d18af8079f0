"""Rows, columns and titles that may change a file's meaning get a warning with a working remedy."""

from __future__ import annotations

import re
from datetime import date, timedelta

import pytest
import xlsxwriter

from scenarios.files import sheets, table
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.registers import AUCTION, BOND, MARKET, holdings

NEW = 'defaults = { role = "dealer" }'
FIELDS = {
    "balances": ("genesis.balances", ""),
    "calendar": ("genesis.calendar", ""),
    "latency": ("network.latency", ""),
    "bids": ("workload[1].bids", AUCTION),
    "log": ("workload[1].rows", '[[workload]]\nkind = "log"\n'),
    "steps": ("workload[1].steps", '[[workload]]\nkind = "script"\n'),
}


def write(path, content):
    """Write a text file, or a workbook from rows whose cells may be pairs of value and style."""
    if isinstance(content, str | bytes):
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return
    with xlsxwriter.Workbook(path) as book:
        sheet = book.add_worksheet()
        for line, row in enumerate(content):
            for column, cell in enumerate(row):
                value, style = cell if isinstance(cell, tuple) else (cell, {})
                sheet.write(line, column, value, book.add_format(style))


@pytest.fixture
def load(tmp_path):
    def loaded(kind, content, *options, settings=(), report=None):
        write(tmp_path / "t.dat", content)
        field, workload = FIELDS[kind]
        mapping = ", ".join(filter(None, ('file = "t.dat"', *options)))
        overrides = [f"{field}={{ {mapping} }}", "schema=3", *settings]
        return load_text(MARKET + workload, overrides=overrides, folder=tmp_path, report=report)

    return loaded


def days(count, row="{}\n"):
    dates = (date(2021, 6, 7) + timedelta(n) for n in range(count))
    return "".join(row.format(it) for it in dates if it.weekday() < 5)


HOLDERS = "Holder,Amount\nBanken,420\nFonds,310\n"
HEADER = ["Holder", "Amount"]
PAY = "Time,From,To,Amount\n09:00,bank-a,bank-b,5\n"
STEPS = "at,from,tx,source,target,amount\n1s,{0},TRANSFER,{0}/cash,bank-b/cash,5\n"
EVENTS = days(12, "BEGIN:VEVENT\nDTSTART:{:%Y%m%d}\nSUMMARY:Werktag\nEND:VEVENT\n")
PARTS = [
    (HOLDERS + "Gesamt,730\ndavon Ausland,60", 5),
    (HOLDERS + "Total,730\nInland,700\nAusland,30", 5),
    ("Holder,Amount\nBanken,420\n  davon Ausland,60\nFonds,310", 3),
    ('No;Holder;Amount\n1;"Banques; caisses";420\n2;"\xa0dont Paris";60\n3;Fonds;310', 3),
    ("No, Holder, Amount\n1, Bancos, 420\n2,   Cajas, 60\n3, Fondos, 310", 3),
    ("Holder\tAmount\n銀行\t420\n\u3000うち海外\t60\n保険\t310", 3),
    (HOLDERS + "Of which: foreign,60", 4),
    (HOLDERS + "dont étrangers,60\ndont publics,70", 4),
    (HOLDERS + "(うち海外),60", 4),
    ("No,Holder,Amount\n1,銀行,420\n,うち海外,60\n2,保険,310", 3),
    (HOLDERS + "- di cui esteri,60", 4),
    (HOLDERS + "".join(f" Fonds {n},1\n" for n in range(12)), 4),
    ([HEADER, ["Banks", 420], [("Foreign", {"indent": 1}), 60], ["Funds", 310]], 3),
    ([HEADER, ["Banks", 420], ["  Foreign", 60], ["Funds", 310]], 3),
]
DOUBTS = [
    ("calendar", "Date,Holiday\n2021-06-01,Nein\n2021-06-02,Ja\n2021-06-03,Nein", "", 2),
    ("calendar", [["Date", "Note"], ["2021-06-01"], ["2021-06-02", "休"], ["2021-06-03"]], "", 2),
    ("calendar", days(12), "", 1),
    ("calendar", "From,To\n2021-05-03,\n2021-06-01,2021-06-20", "", 3),
    ("calendar", f"BEGIN:VCALENDAR\n{EVENTS}END:VCALENDAR", "", 2),
    ("balances", "Dalam jutaan Rupiah\n" + HOLDERS, NEW, 1),
    ("balances", [HEADER, ["Benki", 5], ["Kiasi kwa mamilioni"]], NEW, 3),
    ("balances", HOLDERS + "Total,730\nKasy,15\nSkarb,26\nRazem,41", NEW, 7),
    ("bids", "Tuhansina euroina\nAmount,Price\n500000000,99", "", 1),
    ("bids", "Dealer,Amount,Price\nbank-a,500000000,99\n Kunden,100000000,99", "", 3),
    ("log", "Em milhares\n" + PAY, "", 1),
    ("log", PAY + "09:01,bank-a,bank-b,7\nTotal,,,12\n09:02,bank-a,bank-b,3", "", 5),
    ("steps", "Belopp i tusental\n" + STEPS.format("bank-a"), "", 1),
    ("latency", "Dalam detik\nfrom,to,rtt\nIslamabad,Lahore,2", "", 1),
]


def advised(scenario, line):
    """The option at the end of a scenario's only warning, which must name ``line``."""
    (warning,) = scenario.warnings
    return re.fullmatch(rf"t\.dat: line {line}: .*, add (.*) beside the file", warning)[1]


@pytest.mark.parametrize(("kind", "content", "option", "line"), DOUBTS, ids=range(len(DOUBTS)))
def test_doubt_names_its_line_and_an_option_that_settles_it(load, kind, content, option, line):
    remedy = advised(load(kind, content, option), line)
    assert not load(kind, content, option, remedy).warnings


@pytest.mark.parametrize(("content", "line"), PARTS, ids=range(len(PARTS)))
def test_part_of_another_row_can_be_left_out_or_confirmed(load, content, line):
    doubted = load("balances", content, NEW)
    without = load("balances", content, NEW, advised(doubted, line))
    kept = load("balances", content, NEW, re.search(r"lines = \{.*?\}", doubted.warnings[0])[0])
    assert sum(holdings(without).values()) == 730_00
    assert holdings(kept) == holdings(doubted)
    assert (without.warnings, kept.warnings) == (None, None)


def test_total_in_an_unknown_language_and_the_row_below_it_are_doubted(load):
    content = HOLDERS + "Jumlah,730\nAsing,60"
    total = advised(load("balances", content, NEW), 4)
    part = advised(load("balances", content, NEW, total), 5)
    assert sum(holdings(load("balances", content, NEW, total, part)).values()) == 730_00


SUBTOTALS = [
    ("A,40 B,20 小計,60 A,15 C,25 小計,40", 100),
    ("A,40 B,20 Jumlah-I,60 C,15 D,25 Jumlah-II,40 Semua,100", 100),
    ("A,7 Razem,7 B,40 C,20 Razem,60 D,9 Razem,9", 76),
    ("A,20 B,20 Razem,40 C,3 D,3 E,5 Razem,11", 51),
    ("A,1 B,2 C,3 Razem,6 C,15 D,25 Razem,40", 46),
    ("A,4000 B,2000 Razem,6001 C,1500 D,2500 Razem,3999", 10_000),
]


def register(rows):
    return "\n".join(["Holder,Amount", *rows.split()])


@pytest.mark.parametrize(("rows", "total"), SUBTOTALS)
def test_subtotals_in_any_language_can_be_left_out_or_confirmed(load, rows, total):
    doubted = load("balances", register(rows), NEW)
    remedy = advised(doubted, r"\d")
    without = load("balances", register(rows), NEW, remedy)
    kept = load("balances", register(rows), NEW, remedy.replace("total", "record"))
    assert sum(holdings(without).values()) == total * 100
    assert holdings(kept) == holdings(doubted)
    assert (without.warnings, kept.warnings) == (None, None)


def test_group_of_a_subtotal_may_begin_with_a_new_asset(load):
    rows = "".join(f"\n{it}00000,{BOND}" for it in ("B,4", "C,2", "Razem,6"))
    content = f"Holder,Amount,Asset\nA,70000,PKR{rows}"
    assert not load("balances", content, NEW, advised(load("balances", content, NEW), 5)).warnings


def test_question_about_a_grand_total_names_the_subtotals(load):
    with pytest.raises(ScenarioErrors, match='4 = "total", 6 = "total", 7 = "total"'):
        load("balances", register("A,4 B,2 Razem,6 C,9 Razem,9 Total,15"), NEW)


def test_total_that_an_option_names_is_still_compared_with_its_rows(load):
    content, answer = register("A,400 B,150 C,200 Total,600"), 'lines.5 = "total"'
    doubted = load("balances", content, NEW, answer)
    assert "is 600 where its rows add up to 750" in doubted.warnings[0]
    assert not load("balances", content, NEW, advised(doubted, 5)).warnings
    assert not load("balances", content, NEW, answer, "skip = [3]").warnings


@pytest.mark.parametrize(
    ("top", "scale"),
    [
        ("(Unit: 100 million rupees)\nHolder;Amount", 10**8),
        ("in 10 thousand\nHolder;Amount", 10**4),
        ("in 100s of millions\nHolder;Amount", 10**8),
        ("in 100s of millions of rupees\nHolder;Amount", 10**8),
        ("(1,000 million)\nHolder;Amount", 10**9),
        ("In units of 100 PKR\nHolder;Amount", 100),
        ("Stocks, billions\nHolder;Amount", 10**9),
        ("Holder;Amount (100 million PKR)", 10**8),
    ],
)
def test_suggested_scale_keeps_its_factor(load, top, scale):
    content, column = f"{top}\nbank-a;5", "columns.amount = 2"
    try:
        (message,) = load("balances", content, column).warnings
    except ScenarioErrors as error:
        message = str(error)
    scenario = load("balances", content, column, re.search(r"units = \{.*?\}", message)[0])
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 5_00 * scale}
    assert not scenario.warnings


@pytest.mark.parametrize("title", ["Unit: hundred million rupees", "Tens of millions of rupees"])
def test_no_scale_is_suggested_if_its_factor_is_unknown(load, title):
    assert advised(load("balances", f"{title}\n{HOLDERS}", NEW), 1) == 'units = { amount = "?" }'


def test_ambiguous_encoding_is_shown_with_both_spellings(load):
    content = "Holder;Amount\nCaisse de Trois-Rivières;4\nHélène Côté;5".encode("cp1252")
    (warning,) = load("balances", content, NEW).warnings
    assert all(it in warning for it in ("line 2", "Rivières", "Rivičres", 'encoding = "cp1252"'))
    stated = load("balances", content, NEW, 'encoding = "cp1252"')
    assert ("helene-cote/cash", "PKR") in holdings(stated)
    assert not stated.warnings


def test_calendar_offers_and_selects_its_sections(load):
    content = "Holiday,Date\nCanada 2021,\nA,2021-09-06\n,6 Oct 2021\nU.S.,\nB,2021-11-25"
    where, read = 'where = { section = "Canada 2021" }', []
    with pytest.raises(ScenarioErrors, match=where):
        load("calendar", content)
    load("calendar", content, where, report=read.append)
    assert "closed days: 2, from 2021-09-06 to 2021-10-06" in read[0].notes
    with pytest.raises(ScenarioErrors, match='2021"; the lines that are read include no heading'):
        load("calendar", content, where, "skip = [2, 5]")


@pytest.mark.parametrize("value", ["007|008", "7|8", "007|8"])
def test_where_matches_an_id_as_shown_or_as_stored(load, value):
    rows = [[*HEADER, "Branch"], *(["bank-a", n, (n, {"num_format": "000"})] for n in (7, 8, 9))]
    assert sum(holdings(load("balances", rows, f'where.Branch = "{value}"')).values()) == 15_00


PLAIN = [
    ("balances", register("A,5 B,5 C,5 D,5 E,5"), NEW),
    ("balances", register("A,9 B,1 C,2 D,3 E,8"), NEW),
    ("balances", register("A,1 B,2 C,3 D:E,2 Total,8"), NEW),
    ("balances", register("A,1 B,2 C,4 Razem,7"), f'{NEW}, skip = [2], lines.5 = "total"'),
    ("balances", register("A,1 B,3 Average,2"), f'{NEW}, lines.4 = "total"'),
    ("balances", register("Fund:A,9 Fund:B,2"), NEW),
    ("balances", HOLDERS + "de Volksbank,500", NEW),
    ("balances", "Holder,Amount\nMüller,5".encode("cp1252"), NEW),
    ("calendar", "Date,Name\n2021-06-01,A\n2021-06-02,B", ""),
    ("calendar", "Date,Year\n2021-06-01,2021\n2021-06-02,2021\n2022-06-01,2022", ""),
    ("calendar", "Date,Holiday\n2021-05-03,Yes\n" + days(20, "{},No\n"), 'where.Holiday = "yes"'),
    ("calendar", days(11), ""),
    ("balances", "Holder,Amount\nTotal,730\n  Banken,420\n  Fonds,310", NEW),
    ("balances", HOLDERS + "Subtotal,730\nKassen,5\nStaat,6\nTotal,741", NEW),
    ("balances", HOLDERS + "  Inland,300\n  Ausland,10", f"{NEW}, skip = [3]"),
    ("balances", "Holder,Amount\nBanken,4\nFonds,4\nKassen,7", f"{NEW}, skip = [3]"),
    ("balances", "Holder,Amount\nBanken,420\nFonds,  3", NEW),
    ("balances", "Register\nin millions\n" + HOLDERS, NEW),
]


@pytest.mark.parametrize(("kind", "content", "option"), PLAIN, ids=range(len(PLAIN)))
def test_ordinary_file_has_no_warning(load, kind, content, option):
    assert not load(kind, content, option).warnings


def numbered(*codes):
    return [HEADER, *([(123, {"num_format": it}), 9] for it in codes)]


@pytest.mark.parametrize(
    ("code", "id_"),
    [("000000", "000123"), ("00\\-000", "00-123"), ('"k"0000', "k0123"), ("0.00", "123")],
)
def test_id_is_what_the_workbook_shows(load, code, id_):
    assert holdings(load("balances", numbered(code), NEW)) == {(f"{id_}/cash", "PKR"): 900}


@pytest.mark.parametrize("name", ["123", "000123"])
def test_later_files_may_spell_an_id_with_or_without_zeros(load, tmp_path, name):
    write(tmp_path / "r.xlsx", numbered("000000"))
    register = [f'genesis.balances={{ file = "r.xlsx", {NEW} }}']
    log = load("log", PAY.replace("bank-a", name), settings=register).workload[1]
    script = load("steps", STEPS.format(name), settings=register).workload[1]
    assert log.rows[0].from_ == script.steps[0].from_ == "000123"


def test_id_without_zeros_is_refused_if_it_fits_two_holders(load, tmp_path):
    write(tmp_path / "r.xlsx", numbered("000000", "0000"))
    register = [f'genesis.balances={{ file = "r.xlsx", {NEW} }}']
    with pytest.raises(ScenarioErrors, match='"123"'):
        load("log", PAY.replace("bank-a", "123"), settings=register)


def test_scenario_that_spells_an_id_without_zeros_keeps_that_id(load):
    row = '{ time = "09:00", from = "123/cash", to = "bank-a", amount = "1.00 PKR" }'
    log = f'workload=[{{ kind = "log", rows = [{row}] }}]'
    assert ("123/cash", "PKR") in holdings(load("balances", numbered("0000"), NEW, settings=[log]))
    renamed = load("balances", numbered("0000"), 'names.123 = "bank-a"')
    assert ("bank-a/cash", "PKR") in holdings(renamed)


@pytest.mark.parametrize("code", ["# ?/?", "# ??/32", "#\\ ?/10", "?/?", "000000.00"])
def test_amount_shown_as_a_fraction_or_padded_is_the_stored_number(load, code):
    scenario = load("balances", [HEADER, ["bank-a", (5000.5, {"num_format": code})]])
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 5000_50}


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


@pytest.mark.parametrize("header", ["Date", "Value date"])
def test_dates_stand_for_times_unless_an_unknown_column_may_have_them(load, header):
    content = f"{header},From,To,Amount,Memo\n2021-03-04,bank-a,bank-b,5,0930"
    (row,) = load("log", content).workload[1].rows
    assert (row.date, row.time) == (date(2021, 3, 4), "00:00:00")
    with pytest.raises(ScenarioErrors, match="no column for time"):
        load("log", content.replace("Memo", "Uhrzeit"))


def test_log_with_a_mapped_column_and_neither_time_nor_date_is_refused(load):
    with pytest.raises(ScenarioErrors, match="time"):
        load("log", "From,To,Betrag\nbank-a,bank-b,5", 'columns.amount = "Betrag"')


@pytest.mark.parametrize(
    ("unit", "note"), [("100000", "count bonds of 100,000"), ("million", "are in millions")]
)
def test_summary_names_the_scaled_column(load, unit, note):
    read = []
    content = f"Time,Seller,Buyer,Security,Quantity,Amount\n9:00,bank-a,bank-b,{BOND},5,7"
    load("log", content, f'units.quantity = "{unit}"', report=read.append)
    assert f"quantities {note}" in read[0].notes
    assert "default: amounts without a scale are in major units" in read[0].notes


def test_titles_and_header_of_a_workbook_do_not_count_towards_its_limit(load, monkeypatch):
    for module in (sheets, table):
        monkeypatch.setattr(module, "MAX_ROWS", 2)
    header, row = (it.split(",") for it in PAY.splitlines())
    assert len(load("log", [["in PKR"], header, *[row] * 4]).workload[1].rows) == 4
    with pytest.raises(ScenarioErrors, match="more than 4 rows"):
        load("log", [header, *[row] * 5])


def test_confirming_indented_rows_casts_doubt_on_the_sum_above_them(load):
    content = "Holder,Amount\nBankalar,730\n  Ege,420\n  Marmara,310\nFonlar,55"
    confirmed = 'lines = { 3 = "record", 4 = "record" }'
    assert advised(load("balances", content, NEW, confirmed), 2) == "skip = [2]"
    assert not load("balances", content, NEW, confirmed, "skip = [2]").warnings


@pytest.mark.parametrize(("one", "other"), [("TATİL", "Tatil"), ("KAPALI", "Kapal\u0131")])
def test_where_ignores_the_case_of_turkish_letters(one, other):
    assert sheets.folded(one) == sheets.folded(other)
