"""A known table, written in any style, gives its values, a refusal or a warning of its scale."""

import csv
import io
from decimal import Decimal
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from scenarios.loader import ScenarioErrors
from scenarios.schema import Scenario
from tests.cases import sized
from tests.reach import must_reach, reached
from tests.unit.scenarios.registers import BOND, ISIN, bid_book, holdings, imported

pytestmark = pytest.mark.slow

SCALES = {
    1: [""],
    10**3: ["thousand", "'000", "000s", "k", "Tsd."],
    10**6: ["million", "millions", "m", "mn", "Mio.", "MM"],
    10**7: ["crore"],
    10**9: ["billion", "bn", "Mrd."],
}
CURRENCIES = {"PKR": ["PKR", "Rs", "Rs.", "Rupees"], "EUR": ["EUR", "€", "euros", "Euro"]}
UNITS = ["{c} {s}", "{c} in {s}", "{s} {c}", "{s} of {c}", "in {c} {s}"]
TITLES = ["{}", "({})", "Amounts in {}", "Table 4: holdings ({})", "{}, as at 31 March 2021",
          "All figures {}", "Unit: {}", "Position on 31.03.2021, {}", "Table 2 {}"]  # fmt: skip
MARKS = [(".", ""), (".", ","), (",", ""), (",", "."), (",", " "), (".", "'")]


def number(value: Decimal, marks: tuple[str, str]) -> str:
    return f"{value.normalize():,f}".translate({ord("."): marks[0], ord(","): marks[1]})


@st.composite
def styled(draw: st.DrawFn, columns: dict[str, list[str]], faces: list[int], code: str) -> str:
    """A table with ``columns``, and ``faces`` in major units of ``code`` in a column of amounts."""

    def pick(*choices: str) -> str:
        return draw(st.sampled_from(choices))

    scale, marks = draw(st.sampled_from(list(SCALES))), draw(st.sampled_from(MARKS))
    unit = pick(*UNITS).format(c=pick(*CURRENCIES[code]), s=pick(*SCALES[scale])).strip()
    place = pick("header", "title", "note", "row", "cell", "column")
    name = pick("Amount", "AMOUNT", "Quantity") + (f" ({unit})" if place == "header" else "")
    amounts = [number(Decimal(face) / scale, marks) for face in (*faces, sum(faces))]
    table = {key: [it.replace(".", marks[0]) for it in cells] for key, cells in columns.items()}
    table[name] = [f"{it} {unit}" if place == "cell" else it for it in amounts[:-1]]
    if place == "column":
        table[pick("Unit", "Denominated in")] = [unit] * len(faces)
    if draw(st.booleans()):
        table["Remarks"] = ["see note, below"] * len(faces)
    headers = draw(st.permutations(list(table)))
    rows = [headers, *(list(row) for row in zip(*(table[it] for it in headers), strict=True))]
    if place == "row":
        rows.insert(1, [unit if it == name else "" for it in headers])
    if label := pick("", "Total", "Grand Total", "Total holdings", "All banks total", " "):
        labelled = next(it for it in headers if it != name)
        rows.append([{name: amounts[-1], labelled: label}.get(it, "") for it in headers])
    if place in ("title", "note"):
        rows.insert(0 if place == "title" else len(rows), [pick(*TITLES).format(unit)])
    text = io.StringIO()
    # With commas between columns, 5.500 is by default a decimal number.
    separator = pick(";", "\t") if marks[1] == "." else pick(",", ";", "\t")
    csv.writer(text, delimiter=separator).writerows([[pick("", "Central Bank")], *rows])
    return text.getvalue()


def doubts_the_scale(scenario: Scenario) -> bool:
    """Whether the reader warns of a title such as "Sheet 2 thousand PKR", which has two senses."""
    return any("may give a scale" in warning for warning in scenario.warnings or ())


FACES = st.lists(st.integers(1, 30_000).map(lambda n: n * 100_000), min_size=1, max_size=4)


@must_reach(read=2)
@settings(max_examples=sized(25, 60), deadline=None)
@given(st.data(), FACES, st.sampled_from(["PKR", "EUR", BOND]))
def test_register_in_any_style_is_read_correctly_or_refused(
    data: st.DataObject, faces: list[int], asset: str
) -> None:
    accounts = [f"bank-a/a{index}" for index in range(len(faces))]
    columns = {data.draw(st.sampled_from(["Account", "Account No."])): accounts}
    if asset == BOND:
        header = data.draw(st.sampled_from(["ISIN", "Security", "Paper"]))
        columns[header] = [data.draw(st.sampled_from([BOND, ISIN]))] * len(faces)
    text = data.draw(styled(columns, faces, "EUR" if asset == "EUR" else "PKR"))
    with TemporaryDirectory() as folder:
        try:
            scenario, _ = imported(Path(folder), "balances", text)
        except ScenarioErrors:
            return
    if doubts_the_scale(scenario):
        return
    reached("read")
    assert holdings(scenario) == {(a, asset): 100 * n for a, n in zip(accounts, faces, strict=True)}


@pytest.mark.parametrize("unit", ["PKR k", "thousand PKR", "mn of Rs"])
def test_scale_that_follows_a_number_in_a_title_is_not_ignored(tmp_path: Path, unit: str) -> None:
    text = f"Sheet 2 {unit}\nAccount,Amount\nbank-a/a0,100\n"
    with pytest.raises(ScenarioErrors, match="may give a scale"):
        imported(tmp_path, "balances", text)


def test_unit_that_follows_the_number_of_a_table_is_the_tables(tmp_path: Path) -> None:
    scenario, _ = imported(tmp_path, "balances", "Table 2 EUR k\nAccount,Amount\nbank-a/a0,100\n")
    assert holdings(scenario) == {("bank-a/a0", "EUR"): 100_000_00}


@must_reach(read=4)
@settings(max_examples=sized(20, 40), deadline=None)
@given(st.data(), FACES, st.sampled_from(["Price", "Bid Price per 100", "Yield (%)", "Bid Rate"]))
def test_bid_book_in_any_style_is_read_correctly_or_refused(
    data: st.DataObject, faces: list[int], header: str
) -> None:
    low, high, sign = (900_000, 1_100_000, 1) if "Price" in header else (10_000, 200_000, -1)
    quotes = [data.draw(st.integers(low, high)) for _ in faces]
    percent = data.draw(st.sampled_from(["", "%", " %"]))
    columns = {header: [f"{Decimal(quote) / 10_000}{percent}" for quote in quotes]}
    columns["Bidder"] = [data.draw(st.sampled_from(["bank-a", "Crédit", "Habib"])) for _ in faces]
    text = data.draw(styled(columns, faces, "PKR"))
    with TemporaryDirectory() as folder:
        try:
            scenario, _ = imported(Path(folder), "bids", text)
        except ScenarioErrors:
            return
    if doubts_the_scale(scenario):
        return
    reached("read")
    assert bid_book(scenario) == [(100 * n, sign * q) for n, q in zip(faces, quotes, strict=True)]
