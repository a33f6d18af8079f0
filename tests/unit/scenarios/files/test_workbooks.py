"""Errors, merged cells, number formats and long numbers in xlsx, xls and ods files."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import xlwt

from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.samples import HEADER
from tests.unit.scenarios.formatted_workbooks import ERROR, MERGED, Rows, _cells, _code, ods, xlsx
from tests.unit.scenarios.registers import MARKET, holdings

X, Y = "bank-a/x", "bank-b/y"


def xls(path: Path, rows: Rows) -> None:
    book = xlwt.Workbook()
    sheet = book.add_sheet("Held")
    for line, n, cell, is_merged in _cells(rows):
        if is_merged:
            sheet.write_merge(line, line + 1, n, n, cell)
        elif cell is ERROR:
            sheet.row(line).set_cell_error(n, "#N/A!")
        elif isinstance(cell, tuple):
            sheet.write(line, n, cell[0], xlwt.easyxf(num_format_str=_code(cell[1])))
        elif cell is not MERGED:
            sheet.write(line, n, cell)
    book.save(path)


Writer = Callable[[Path, Rows], None]


def read(folder: Path, write: Writer, *rows: list[Any]) -> dict[tuple[str, str], int]:
    write(folder / "t.xlsx", [["Account", "Amount", "Currency"], *rows])
    return holdings(load_text(MARKET, overrides=["genesis.balances=t.xlsx"], folder=folder))


@pytest.mark.parametrize("write", [xlsx, xls, ods])
@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ([[X, 1, "EUR"], [Y, 2, MERGED]], {(X, "EUR"): 100, (Y, "EUR"): 200}),
        ([[X, (1, "EUR")], [Y, (2, "PKR")]], {(X, "EUR"): 100, (Y, "PKR"): 200}),
        ([[X, 12345678901234.56], [Y, 0.1 + 0.2]], {(X, "PKR"): 1234567890123456, (Y, "PKR"): 30}),
    ],
    ids=["merged", "formats", "digits"],
)
def test_cells_are_read_as_the_spreadsheet_shows_them(
    tmp_path: Path, write: Writer, rows: Rows, expected: dict[tuple[str, str], int]
) -> None:
    assert read(tmp_path, write, *rows) == expected


@pytest.mark.parametrize("write", [xlsx, xls, ods])
@pytest.mark.parametrize(
    ("row", "message"),
    [
        ([ERROR, ERROR, ERROR], "line 3, column 3: the cell has the error"),
        ([Y, 2, ERROR], "line 3, column 3: the cell has the error"),
        ([ERROR, 2, "PKR"], "line 3, column 1: the cell has the error"),
        ([ERROR], "line 3: the amount is missing"),
        ([Y, MERGED, "PKR"], "line 3, column 2: the amount's cell is merged"),
        (["Ash", MERGED], "line 3, column 2: the amount's cell is merged"),
        (["bank-a/cash"], "line 3: the amount is missing"),
        ([Y, (2, "EUR"), "PKR"], "line 3: amounts in PKR are formatted as EUR"),
    ],
    ids=range(8),
)
def test_cell_that_would_be_misread_is_named(
    tmp_path: Path, write: Writer, row: list[Any], message: str
) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        read(tmp_path, write, [X, 1, "PKR"], row)


@pytest.mark.parametrize(
    ("code", "asset", "minor"),
    [
        ('#,##0.00\\ "€";[Red]-#,##0', "EUR", 500),
        ("[$€-407] #,##0", "EUR", 500),
        ('_-"Rs."* #,##0_-', "PKR", 500),
        ('0.0,,"m"', "PKR", 500),
        ('0.0"m"', "PKR", 500_000_000),
        ("[$-409]#,##0\\ ;\\(#,##0\\)", "PKR", 500),
    ],
)
def test_number_format_of_a_cell_sets_its_currency_and_scale(
    tmp_path: Path, code: str, asset: str, minor: int
) -> None:
    assert read(tmp_path, xlsx, [X, (5, code)]) == {(X, asset): minor}


def register(folder: Path, header: str, cell: Any, options: str = "") -> int:
    """The minor units of a workbook's only amount."""
    xlsx(folder / "t.xlsx", [["Account", header], [X, cell]])
    setting = f'genesis.balances={{ file = "t.xlsx"{options} }}'
    return holdings(load_text(MARKET, overrides=[setting], folder=folder))[X, "PKR"]


@pytest.mark.parametrize(
    ("header", "code"),
    [
        ("Amount (Rs million)", "#,##0.0,,"),
        ("Amount (Rs '000)", "#,##0,;(#,##0,)"),
        ("Amount (Rs million)", '0.0,," m"'),
        ("Amount", '0.00" Cr";0.00" Dr"'),
        ("Amount", "0.00\\ \\C\\r;0.00\\ \\D\\r"),
    ],
)
def test_stored_number_is_read_if_the_format_only_changes_its_look(
    tmp_path: Path, header: str, code: str
) -> None:
    assert register(tmp_path, header, (1_500_000, code)) == 150_000_000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "code"),
    [("Amount (Rs million)", "#,##0,"), ("Amount (Rs '000)", '0," m"'), ("Amount", '0.00" Cr"')],
)
def test_format_with_a_doubtful_scale_is_refused_until_units_gives_that_of_the_stored_number(
    tmp_path: Path, header: str, code: str
) -> None:
    with pytest.raises(ScenarioErrors, match=r"(?s)number format .* units"):
        register(tmp_path, header, (1500, code))
    options = ', units = { amount = "thousand" }'
    assert register(tmp_path, header, (1500, code), options) == 150_000_000


def test_formula_that_was_never_calculated_is_refused_even_if_bad_rows_are_skipped(
    tmp_path: Path,
) -> None:
    with pytest.raises(ScenarioErrors, match=r"line 2, column 2: .* never calculated; open"):
        register(tmp_path, "Amount", "=1+2", ', unreadable = "skip"')
    assert read(tmp_path, xlsx, [X, 1, "PKR"], [Y, 0, "PKR"]) == {(X, "PKR"): 100}


def test_locale_of_a_format_says_which_dollar_it_is(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match="the amount is in CAD"):
        read(tmp_path, xlsx, [X, (5, "[$$-1009]#,##0.00;[Red]-0")])


@pytest.mark.parametrize("cell", [(-1e15, "yyyy-mm-dd"), (1e12, "[h]:mm")])
def test_date_that_is_far_out_of_range_is_named(
    tmp_path: Path, cell: tuple[float, str], capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(ScenarioErrors, match='sheet "Held", line 2, column 4'):
        read(tmp_path, xlsx, [X, 1, "PKR", cell])
    assert capfd.readouterr().err == ""


@pytest.mark.parametrize("code", ["# ?/?", "# ??/32", "#\\ ?/10", "?/?", "000000.00"])
def test_amount_shown_as_a_fraction_or_padded_is_the_stored_number(load, code):
    scenario = load("balances", [HEADER, ["bank-a", (5000.5, {"num_format": code})]])
    assert holdings(scenario) == {("bank-a/cash", "PKR"): 5000_50}
