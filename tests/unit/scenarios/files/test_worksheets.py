"""Hidden sheets and hidden rows in each format of workbook, and the parts of ods files."""

import struct
import zipfile
from typing import NamedTuple

import pytest
import xlsxwriter
import xlwt

from scenarios.files.decoding.extent import Limits, Scanner
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.registers import MARKET


class Tab(NamedTuple):
    name: str
    rows: list[list[object]]
    state: int = 0
    """0 for a visible sheet, 1 for a hidden one and 2 for a very hidden one."""
    hidden_lines: tuple[int, ...] = ()


def xlsx(path, tabs):
    with xlsxwriter.Workbook(path) as book:
        for tab in tabs:
            sheet = book.add_worksheet(tab.name)
            (sheet.activate, sheet.hide, sheet.very_hidden)[tab.state]()
            for index, row in enumerate(tab.rows):
                sheet.write_row(index, 0, row)
                sheet.set_row(index, options={"hidden": index + 1 in tab.hidden_lines})


def xls(path, tabs):
    book = xlwt.Workbook()
    for tab in tabs:
        sheet = book.add_sheet(tab.name)
        sheet.visibility = tab.state
        for index, row in enumerate(tab.rows):
            sheet.row(index).hidden = index + 1 in tab.hidden_lines
            for column, cell in enumerate(row):
                sheet.write(index, column, cell)
    book.save(path)


def ods(path, tabs):
    content = '<style:style style:name="off" style:family="table">'
    content += '<style:table-properties table:display="false"/></style:style>'
    for tab in tabs:
        style = "off" if tab.state else "on"
        content += f'<table:table table:name="{tab.name}" table:style-name="{style}">'
        for line, row in enumerate(tab.rows, start=1):
            visibility = "filter" if line in tab.hidden_lines else "visible"
            content += f'<table:table-row table:visibility="{visibility}">'
            for cell in row:
                content += '<table:table-cell office:value-type="string">'
                content += f"<text:p>{cell}</text:p></table:table-cell>"
            content += "</table:table-row>"
        content += "</table:table>"
    with zipfile.ZipFile(path, "w") as packed:
        packed.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        packed.writestr("META-INF/manifest.xml", "<manifest/>")
        packed.writestr("content.xml", f"<a>{content}</a>")
        packed.writestr("Configurations2/accelerator/current.xml", "")  # as OpenOffice writes it


def register(first, second, header=("Account", "Amount")):
    return [list(header), ["bank-a/cash", first], ["bank-b/cash", second]]


OLD = register(700, 800)
COVER = Tab("Cover", [["Opening balances"], ["Prepared by the back office"]])


@pytest.fixture
def summary_of(tmp_path):
    def read(write, tabs, options="", field="balances", more=()):
        write(tmp_path / "t.dat", tabs)
        reports = []
        settings = [f'genesis.{field}={{ file = "t.dat"{options} }}', *more]
        load_text(MARKET, overrides=settings, folder=tmp_path, report=reports.append)
        return reports[0]

    return read


def remedy(warning):
    """The option that a warning suggests, to follow the file's name."""
    return ", " + warning.rpartition(", add ")[2].removesuffix(" beside the file")


@pytest.mark.parametrize("write", [xlsx, xls, ods])
@pytest.mark.parametrize("state", [1, 2])
def test_visible_sheet_is_read_and_named_beside_a_hidden_one(summary_of, write, state):
    summary = summary_of(write, [Tab("Old", OLD, state), Tab("Today", register(1, 2))])
    assert summary.totals == {"PKR": 300}
    assert {'sheet: "Today"', 'hidden sheets are not read: "Old"'} <= {*summary.notes}
    assert not summary.warnings


# Old version: schema 1 only warns of what later schemas refuse.
@pytest.mark.slow
def test_visible_table_with_unknown_headers_is_a_question_that_names_the_hidden_sheet(summary_of):
    tabs = [Tab("Old", OLD, 1), Tab("Today", register(1, 2, ("Konto", "Betrag")))]
    with pytest.raises(ScenarioErrors, match=r'(?s)"Konto".*not read: "Old".*sheet = "Old"'):
        summary_of(xlsx, tabs)
    answer = ', meanings = { Konto = "account", Betrag = "amount" }'
    assert summary_of(xlsx, tabs, answer).totals == {"PKR": 300}
    assert 'hidden sheet "Old" is read' in summary_of(xlsx, tabs, more=["schema=1"]).warnings[0]


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize("cover", [COVER, Tab("Empty", [])])
def test_only_table_on_a_hidden_sheet_is_read_with_a_warning_until_it_is_named(summary_of, cover):
    tabs = [cover, Tab("Data", OLD, 1)]
    summary = summary_of(xlsx, tabs)
    [warning] = summary.warnings
    assert 'the hidden sheet "Data" is read' in warning
    named = summary_of(xlsx, tabs, remedy(warning))
    assert summary.totals == named.totals == {"PKR": 150_000}
    assert not named.warnings


def test_bad_cell_on_the_visible_sheet_is_refused_although_the_hidden_one_is_sound(summary_of):
    with pytest.raises(ScenarioErrors, match="line 3, column 2"):
        summary_of(xlsx, [Tab("Old", OLD, 1), Tab("Today", register(1, "lots"))])


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("write", [xlsx, xls, ods])
def test_hidden_rows_are_read_with_their_count_and_value_until_they_are_skipped(summary_of, write):
    tabs = [Tab("A", [*register(1, 20), ["bank-b/cash", 300]], hidden_lines=(3, 4))]
    summary = summary_of(write, tabs)
    [warning] = summary.warnings
    assert summary.totals == {"PKR": 32_100}
    assert "read too: 2 (line 3, 4), with a total of 320.00 PKR" in warning
    skipped = summary_of(write, tabs, remedy(warning))
    assert (skipped.totals, skipped.warnings) == ({"PKR": 100}, [])


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
def test_hidden_rows_that_an_option_leaves_out_get_no_warning(summary_of):
    rows = [["Date", "State"], ["2021-03-23", "Hesse"], ["2021-03-24", "Bavaria"]]
    tabs = [Tab("A", rows, hidden_lines=(3,))]
    assert not summary_of(xlsx, tabs, ', where = { State = "Hesse" }', "calendar").warnings
    [warning] = summary_of(xlsx, tabs, ', ignore = ["State"]', "calendar").warnings
    assert "read too: 1 (line 3); " in warning


def test_total_of_only_the_visible_rows_is_a_question_that_names_the_hidden_ones(summary_of):
    tabs = [Tab("A", [*register(1, 20), ["bank-b/cash", 300], ["Total", 301]], hidden_lines=(3,))]
    with pytest.raises(ScenarioErrors, match="hidden rows are counted too: line 3"):
        summary_of(xlsx, tabs)


def test_row_of_an_xlsb_sheet_is_hidden_by_its_flag_of_zero_height():
    flags = (0x00, 0x10, 0x28)  # the last row is collapsed and has its own height, but is shown
    rows = (b"\x00\x11" + struct.pack("<IIHBBBI", n, 0, 300, 0, flags[n], 0, 0) for n in range(3))
    scanner = Scanner(Limits(9, 9, 99, 9, 999))
    scanner.scan_binary("A", b"".join(rows))
    assert scanner.sheets["A"].hidden_rows == {2}
