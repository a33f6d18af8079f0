"""Totals, subtotals and parts of other rows are not counted twice."""

import re

import pytest

from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import CUSTODIAN, advised, refused, total_held
from tests.unit.scenarios.files.readings import cash_summary
from tests.unit.scenarios.files.samples import HEADER, HOLDERS, HOLDERS_AND_SUM, NEW, register
from tests.unit.scenarios.imported_tables import loaded
from tests.unit.scenarios.registers import BOND, holdings, proposal


# Old version: schema 1 only warns of what later schemas refuse.
@pytest.mark.parametrize(
    ("text", "line", "as_total", "as_record"),
    [
        (HOLDERS_AND_SUM, 4, 105, 210),
        ("Holder,Amount\nMarket,7001\nAsh,4000\nElm,2000\nOak,1000", 2, 7000, 14001),
    ],
)
def test_row_that_equals_the_sum_of_the_others_is_a_question_with_two_answers(
    text: str, line: int, as_total: int, as_record: int
) -> None:
    assert f'lines = {{ {line} = "?" }}' in str(proposal(refused("balances", text, CUSTODIAN)))
    assert total_held(text, f'FILE.lines={{ {line} = "total" }}') == as_total
    assert total_held(text, f'FILE.lines={{ {line} = "record" }}') == as_record
    [warning] = loaded("balances", text, CUSTODIAN, "schema=1").warnings
    assert "equals the sum of the other rows" in warning


def test_totals_outside_the_selected_section_are_no_question() -> None:
    text = "Issued\nHolder,Note,Amount\nAsh,a,3\nElm,b,2\nTotal issued,,5\n"
    text += "Options\nTotal reserved,c,70\nGranted,,20"
    assert total_held(text, 'FILE.where.section="Issued"') == 5


BOOKS = "Book,Holder,Amount\nNorth,Ash,11.50\nNorth,Elm,22.50\nSouth,Oak,47\n{}\nSouth,Fir,3"
NORTH, SOUTH = 'FILE.where.Book="North"', 'FILE.where.Book="South"'


@pytest.mark.parametrize(
    "row",
    [
        "South,Total Harbour Holdings,9",
        "South,Total,51",
        "South,Average,25",
        "South,Yew,1,200",
        'South,Yew,"1.200,50"\nSouth,Box,0.25',
    ],
)
def test_a_doubtful_row_blocks_a_file_only_if_where_selects_it(row: str) -> None:
    text = BOOKS.format(row)
    assert total_held(text, NORTH) == 34
    assert not loaded("balances", text, CUSTODIAN, NORTH).warnings
    assert "line 5" in str(refused("balances", text, CUSTODIAN, SOUTH))


def test_another_decimal_mark_in_a_row_that_is_left_out_hides_no_selected_total() -> None:
    text = "Book,Holder,Amount\nNorth,Ash,11.25\nNorth,Elm,22.50\nNorth,North total,33.75\n"
    text += 'South,Oak,"47,50"'
    assert '"North total"' in str(refused("balances", text, CUSTODIAN, NORTH))


def test_a_doubtful_row_that_is_left_out_still_begins_its_group() -> None:
    text = "Book,Holder,Amount\nNorth,Ash,11\n,Elm,23\nSouth,Total Harbour Holdings,9\n,Fir,3"
    assert total_held(text, NORTH, 'FILE.blanks="repeat"') == 34
    assert 'blanks = "' in str(refused("balances", text, CUSTODIAN, NORTH))


@pytest.mark.usefixtures("under_schema_5")
def test_a_wrong_total_of_all_groups_is_a_warning_under_where() -> None:
    text = BOOKS.format("South,Yew,1") + "\n,Total,99"
    assert total_held(text, NORTH) == 34
    (warning,) = loaded("balances", text, CUSTODIAN, NORTH).warnings
    assert "a difference of +14.00" in warning
    assert "skip = [7]" in warning
    assert not loaded("balances", text, CUSTODIAN, NORTH, "FILE.skip=[7]").warnings


def test_a_split_number_before_the_column_of_where_is_refused() -> None:
    text = "Holder,Amount,Book\nAsh,11,North\nElm,1,200,North"
    assert "if 1,200 is one number" in str(refused("balances", text, CUSTODIAN, NORTH))


def test_the_names_in_a_list_of_participants_may_repeat_in_rows_that_are_left_out() -> None:
    rows = "{0},Ash,bank,{1}\n{0},Elm,bank,{1}0\n"
    text = "Book,Bank,Role,Cash\n" + rows.format("South", 7) + rows.format("North", 5)
    assert sorted(holdings(loaded("balances", text, NORTH)).values()) == [5_00, 50_00]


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


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize(("content", "line"), PARTS, ids=range(len(PARTS)))
def test_part_of_another_row_can_be_left_out_or_confirmed(load, content, line):
    doubted = load("balances", content, NEW)
    without = load("balances", content, NEW, advised(doubted, line))
    kept = load("balances", content, NEW, re.search(r"lines = \{.*?\}", doubted.warnings[0])[0])
    assert sum(holdings(without).values()) == 730_00
    assert holdings(kept) == holdings(doubted)
    assert (without.warnings, kept.warnings) == (None, None)


@pytest.mark.usefixtures("under_schema_5")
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


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize(("rows", "total"), SUBTOTALS)
def test_subtotals_in_any_language_can_be_left_out_or_confirmed(load, rows, total):
    doubted = load("balances", register(rows), NEW)
    remedy = advised(doubted, r"\d")
    without = load("balances", register(rows), NEW, remedy)
    kept = load("balances", register(rows), NEW, remedy.replace("total", "record"))
    assert sum(holdings(without).values()) == total * 100
    assert holdings(kept) == holdings(doubted)
    assert (without.warnings, kept.warnings) == (None, None)


@pytest.mark.usefixtures("under_schema_5")
def test_group_of_a_subtotal_may_begin_with_a_new_asset(load):
    rows = "".join(f"\n{it}00000,{BOND}" for it in ("B,4", "C,2", "Razem,6"))
    content = f"Holder,Amount,Asset\nA,70000,PKR{rows}"
    assert not load("balances", content, NEW, advised(load("balances", content, NEW), 5)).warnings


def test_question_about_a_grand_total_names_the_subtotals(load):
    with pytest.raises(ScenarioErrors, match='4 = "total", 6 = "total", 7 = "total"'):
        load("balances", register("A,4 B,2 Razem,6 C,9 Razem,9 Total,15"), NEW)


@pytest.mark.usefixtures("under_schema_5")
def test_total_that_an_option_names_is_still_compared_with_its_rows(load):
    content, answer = register("A,400 B,150 C,200 Total,600"), 'lines.5 = "total"'
    doubted = load("balances", content, NEW, answer)
    assert "is 600 where its rows add up to 750" in doubted.warnings[0]
    assert not load("balances", content, NEW, advised(doubted, 5)).warnings
    assert not load("balances", content, NEW, answer, "skip = [3]").warnings


@pytest.mark.usefixtures("under_schema_5")
def test_confirming_indented_rows_casts_doubt_on_the_sum_above_them(load):
    content = "Holder,Amount\nBankalar,730\n  Ege,420\n  Marmara,310\nFonlar,55"
    confirmed = 'lines = { 3 = "record", 4 = "record" }'
    assert advised(load("balances", content, NEW, confirmed), 2) == "skip = [2]"
    assert not load("balances", content, NEW, confirmed, "skip = [2]").warnings


def test_total_row_is_noticed_although_all_amounts_have_an_unknown_word(tmp_path):
    with pytest.raises(ScenarioErrors, match="sum of"):
        cash_summary(tmp_path, ["Rp 5", "Rp 7"], ', units.amount = "PKR ones"', "Jumlah,Rp 12\n")
