"""Importing data files in many formats, and locating errors in them."""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest

from scenarios.cities import client_cities, own_matrix
from scenarios.files import sheets as reading
from scenarios.genesis import make_genesis
from scenarios.keys import Keys
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml
from scenarios.schema import MatrixLatency, Scenario
from scenarios.workload.auction import Auction, log_of
from scenarios.workload.script import Script
from tests.unit.scenarios.workbook import write_workbook

BASE = """
name = "own"
duration = "60s"
calendar = { start = 2021-03-03, day = "10s" }
validators = [
  { id = "mof", role = "ministry", city = "lahore" }, { id = "sbp", role = "central-bank", city = "lahore" },
]
[network]
latency = { kind = "constant", value = "5ms" }
[genesis]
include = "sovereign"
"""  # noqa: E501
AUCTION = """
[[workload]]
kind = "auction"
id = "ours"
series = "PIB-3Y-20AUG2023"
target = "9000000000.00 PKR"
bids = FILE
opens = "1s"
first_bid = "2s"
closes = "7s"
allots = "8s"
settles = "13s"
"""
PLAIN = "bid,amount_pkr_m,price,remarks\n1,1500.000,95.6713,first\n2,250.500,94.1,x\n3,1.000,94,\n"
BIDS = [(1, 150_000_000_000, 956_713), (2, 25_050_000_000, 941_000), (3, 100_000_000, 940_000)]


def scenario(text: str, folder: Path, *settings: str) -> Scenario:
    return load_text(BASE + text, "own", settings, folder=folder)


def bids(folder: Path, content: str | bytes, named: str = '"bids.csv"') -> list[tuple[int, ...]]:
    data = content if isinstance(content, bytes) else content.encode()
    (folder / "bids.csv").write_bytes(data)
    made = scenario(AUCTION.replace("FILE", named), folder)
    assert load_text(resolved_toml(made)) == made, "it runs again without the file"
    [workload] = made.workload
    assert isinstance(workload, Auction)
    return [(bid.number, bid.amount, bid.price_e4) for bid in log_of(workload.bids)]


def problem(folder: Path, content: str | bytes, named: str = '"bids.csv"') -> str:
    with pytest.raises(ScenarioErrors) as wrong:
        bids(folder, content, named)
    [error] = wrong.value.errors
    return error.message


EUROPEAN = PLAIN.replace(",", ";").replace(".", ",")


@pytest.mark.parametrize(
    "content",
    [
        PLAIN,
        "\ufeff" + PLAIN,
        PLAIN.encode("utf-16"),
        PLAIN.encode("utf-16-le"),
        PLAIN.replace("first", "prémière").encode("cp1252"),
        PLAIN.replace("\n", "\r\n"),
        PLAIN.replace(",", "\t"),
        PLAIN.replace(",", " , "),
        "sep=;\n" + PLAIN.replace(",", ";"),
        EUROPEAN,
        EUROPEAN.replace("1500,000", "1.500,000"),
        EUROPEAN.replace("1500,000", "1 500,000"),
        EUROPEAN.replace("1500,000", "1\u00a0500,000"),
        PLAIN.replace("1500.000", '"1,500.000"'),
        PLAIN.replace("1500.000", "1.5 bn"),
        PLAIN.replace("1500.000", "PKR 1500 m"),
        PLAIN.replace("1500.000", "1.5E+03"),
        PLAIN.replace("amount_pkr_m", "Bid Amount (PKR million)").replace("bid,", "Bid No.,"),
        PLAIN.replace("amount_pkr_m", "BidAmount").replace(".000", "").replace("1500", "150 crore")
        .replace("250.500", "250.5 million").replace("3,1,", "3,1 m,"),
        "Auction 52;;;\n\n" + PLAIN.replace("\n1,", "\n,m,%,\n1,"),
        PLAIN.replace("\n2,", "\n,,,\n2,") + "Total,1751.500,,\nSource: our desk,,,\n",
        "```csv\n" + PLAIN + "```\n",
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
        (PLAIN.replace("250.500", "about 250"), 'bids.csv, line 3, column 2: unknown unit "about"'),
        (PLAIN.replace("250.500", ""), "bids.csv, line 3: the amount is missing"),
        (PLAIN.replace("250.500", "(250.5)"), "column 2: an amount can't be negative"),
        (PLAIN.replace("250.500", "#REF!"), 'line 3, column 2: expected a number, got "#REF!"'),
        (PLAIN.replace("250.500", "#DIV/0!"), 'line 3, column 2: expected a number, got "#DIV/0!"'),
        (PLAIN.replace("94.1", "94.12345"), "line 3, column 3: expected at most four decimals"),
        (PLAIN.replace("94.1", '"94,1"'), '"95.6713" and "94,1" use different decimal marks'),
        (
            PLAIN.replace("\n2,", "\n1,"),
            "line 3, column 1: duplicate bid number 1; bids[0] also has it",
        ),
        (PLAIN.replace("price", "prise"), "line 1: no column for price"),
        (PLAIN.replace("remarks", "Bid Price"), '"price" and "Bid Price" may both be the price'),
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
    assert message in problem(tmp_path, content)


def test_file_options_resolve_ambiguity_and_are_validated(tmp_path: Path) -> None:
    text = "bid;amount_m;price\n1;1.500;95\n"
    english = '{ file = "bids.csv", decimal = "." }'
    assert bids(tmp_path, text, english) == [(1, 150_000_000, 950_000)]
    assert bids(tmp_path, text, english.replace('"."', '","')) == [(1, 150_000_000_000, 950_000)]
    slip = problem(tmp_path, text, '{ file = "bids.csv", decimals = "." }')
    assert slip == 'unknown field; did you mean "decimal"?'
    sheet = problem(tmp_path, text, '{ file = "bids.csv", sheet = "Bids" }')
    assert (
        sheet == 'bids.csv: the file has no sheet "Bids"; only workbooks have sheets; '
        "correct or remove that option"
    )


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
    assert 'the sheets "one" and "two" both have such a table' in problem(tmp_path, content)
    assert bids(tmp_path, content, '{ file = "bids.csv", sheet = "two" }') == BIDS[:1]


def test_oversized_missing_or_special_file_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading, "MAX_BYTES", 50)
    assert "but the limit is 50" in problem(tmp_path, PLAIN)
    monkeypatch.undo()
    monkeypatch.setattr(reading, "MAX_ROWS", 1)
    assert "more than 1 rows" in problem(tmp_path, PLAIN)
    monkeypatch.undo()
    monkeypatch.setattr(reading, "MAX_CELLS", 12)
    assert "line 4: the table has more than 12 cells" in problem(tmp_path, PLAIN)
    write_workbook(tmp_path / "bids.csv", far=[*([[1] * 6] * 3), [7] * 6])
    assert "4 rows and 6 columns" in problem(tmp_path, (tmp_path / "bids.csv").read_bytes())
    for name in ("nothing.csv", "../", "/dev/zero"):
        with pytest.raises(ScenarioErrors, match=r"not a regular file|no such file"):
            scenario(AUCTION.replace("FILE", f'"{name}"'), tmp_path)


DAYS = (date(2021, 3, 23), date(2021, 5, 13), date(2021, 5, 14))
EVENT = "BEGIN:VEVENT\r\nDTSTART;VALUE=DATE:{}\r\nDTEND;VALUE=DATE:{}\r\nEND:VEVENT\r\n"


@pytest.mark.parametrize(
    "content",
    [
        "date,holiday\n2021-03-23,Pakistan Day\n2021-05-13,Eid\n2021-05-14,Eid\n",
        "Day;Date;Holiday\nTuesday;23.03.2021;a\nThursday;13.05.2021;b\nFriday;14.05.2021;b\n",
        "23 March 2021\nThu 13-May-21\nMay 14th 2021\n",
        "Holiday,From,To\nPakistan Day,3/23/2021,\nEid,5/13/2021,5/14/2021\n",
        "BEGIN:VCALENDAR\r\n" + EVENT.format("20210323", "20210324")
        + EVENT.format("20210513", "20210515") + "END:VCALENDAR\r\n",
    ],
    ids=range(5),
)  # fmt: skip
def test_holidays_parse_equally_from_tables_lists_and_icalendar(
    tmp_path: Path, content: str
) -> None:
    (tmp_path / "days.csv").write_text(content, encoding="utf-8", newline="")
    made = scenario('calendar = "days.csv"', tmp_path)
    assert make_genesis(made, Keys(1, "fast")).holidays == DAYS
    both = scenario('calendar = ["pakistan-2021", "days.csv", 2022-03-23]', tmp_path)
    assert len(make_genesis(both, Keys(1, "fast")).holidays) == 21


def test_ambiguous_date_is_refused_unless_the_order_is_given(tmp_path: Path) -> None:
    (tmp_path / "days.csv").write_text("date\n03/04/2021\n", encoding="utf-8")
    with pytest.raises(
        ScenarioErrors, match=r"days.csv, line 2, column 1: .* the day or the month"
    ):
        scenario('calendar = "days.csv"', tmp_path)
    made = scenario('calendar = { file = "days.csv", dates = "day-first" }', tmp_path)
    assert make_genesis(made, Keys(1, "fast")).holidays == (date(2021, 4, 3),)


SQUARE = "# From/to,lahore,Quetta,Abu Dhabi\nlahore,0,12.5,30\nquetta,,0,41\nabu_dhabi,31,41,0\n"


def test_latency_file_parses_as_matrix_or_rows_and_must_be_complete(tmp_path: Path) -> None:
    text = BASE.replace('{ kind = "constant", value = "5ms" }', "LATENCY")

    def one_way(content: str, latency: str, pair: tuple[str, str]) -> int:
        (tmp_path / "lines.csv").write_text(content, encoding="utf-8")
        made = load_text(text.replace("LATENCY", latency), folder=tmp_path)
        assert load_text(resolved_toml(made)) == made
        assert set(client_cities(made).values()) == {"lahore"}
        assert isinstance(made.network.latency, MatrixLatency)
        return own_matrix(made.network.latency)[0].one_way_us(*pair)

    said = '{ file = "lines.csv", measured = "one-way" }'
    assert one_way(SQUARE, said, ("lahore", "quetta")) == 12_500
    assert one_way(SQUARE, said, ("quetta", "lahore")) == 12_500, "the other way is as long"
    assert one_way(SQUARE, said.replace("one-way", "round-trip"), ("lahore", "quetta")) == 6_250
    rows = "From;To;Round trip (ms)\nlahore;quetta;25,5\n"
    assert one_way(rows, '"lines.csv"', ("lahore", "quetta")) == 12_750
    for content, latency, message in (
        (SQUARE, '"lines.csv"', "say how its times were measured"),
        (rows, said, "its header says round-trip"),
    ):
        with pytest.raises(ScenarioErrors, match=message):
            one_way(content, latency, ("lahore", "quetta"))


def test_balance_file_sets_balances_and_creates_accounts(tmp_path: Path) -> None:
    (tmp_path / "opening.csv").write_text(
        "Account,Currency,Balance\npd-1/cash,PKR,\"1,250,000.50\"\npd-1/new,PKR,7\n"
        "pd-1/new,PIB-3Y-20AUG2023,500000.00\n", encoding="utf-8",
    )  # fmt: skip
    made = scenario('balances = "opening.csv"', tmp_path)
    genesis = make_genesis(made, Keys(1, "fast"))
    held = {(b.account, b.asset): b.amount for b in genesis.balances if b.account[:4] == "pd-1"}
    assert held == {
        ("pd-1/cash", "PKR"): 125_000_050,
        ("pd-1/new", "PKR"): 700,
        ("pd-1/new", "PIB-3Y-20AUG2023"): 50_000_000,
    }
    assert next(a.owner for a in genesis.accounts if a.id == "pd-1/new") == "pd-1"
    (tmp_path / "opening.csv").write_text("account,amount\nFund 1,5\n", encoding="utf-8")
    with pytest.raises(
        ScenarioErrors, match=r"opening.csv, line 2, column 1: unknown party \WFund 1"
    ):
        scenario('balances = "opening.csv"', tmp_path)


def test_script_steps_are_read_from_csv_with_located_errors(tmp_path: Path) -> None:
    (tmp_path / "pay.csv").write_text(
        "at (s),From,TX,Source,target,amount,currency,expect code,remarks\n"
        "3.5,pd-1,Transfer,pd-1/cash,pd-2/cash,1500.25,PKR,,checked\n"
        "4,pd-1,TRANSFER,pd-1/cash,pd-2/cash,99999999999.00,PKR,E_FREE_BAL\n", encoding="utf-8",
    )  # fmt: skip
    text = '[[workload]]\nkind = "script"\nsteps = "pay.csv"\n'
    [script] = scenario(text, tmp_path).workload
    assert isinstance(script, Script)
    assert [(step.at, step.expect_code) for step in script.steps] == [
        (3_500_000, None),
        (4_000_000, "E_FREE_BAL"),
    ]
    assert script.steps[0].body["amount"] == "1500.25 PKR"
    wrong = (tmp_path / "pay.csv").read_text(encoding="utf-8").replace("4,pd-1", "4,pd-x")
    (tmp_path / "pay.csv").write_text(wrong, encoding="utf-8")
    with pytest.raises(ScenarioErrors, match=r'pay.csv, line 3, column 2: unknown party "pd-x"'):
        scenario(text, tmp_path)


def test_data_files_resolve_relative_to_the_scenario_file(tmp_path: Path) -> None:
    folder = tmp_path / "a b #1 50%?"
    folder.mkdir()
    (folder / "bids.csv").write_text(PLAIN, encoding="utf-8")
    text = "\ufeff" + BASE + AUCTION.replace("FILE", '"bids.csv"')
    (folder / "own.toml").write_text(text.replace("2021-03-03", '"2021-03-03"'), encoding="utf-8")
    [auction] = load(str(folder / "own.toml")).workload
    assert isinstance(auction, Auction)
    assert log_of(auction.bids)[2].price_e4 == 940_000


def test_inline_bids_are_parsed_and_validated() -> None:
    rows = '[{ amount = "1500000000.00 PKR", price = 95.6713 }, { amount = "1.00 PKR", price = 0 }]'
    with pytest.raises(ScenarioErrors, match=r"bids\[1\].price: expected a price"):
        load_text(BASE + AUCTION.replace("FILE", rows))
    made = load_text(BASE + AUCTION.replace("FILE", rows.replace("price = 0", "price = 90")))
    assert made.workload[0].bids[0].price == Decimal("95.6713")


UNNAMED = "lahore,quetta,dubai\n0,12.5,30\n12.5,0,41\n31,41,0\n"
NAMED_LAST = "lahore,quetta,dubai,City\n0,12.5,30,lahore\n12.5,0,41,quetta\n31,41,0,dubai\n"


@pytest.mark.parametrize(
    "content",
    [
        UNNAMED,
        "Our lines,,\n" + UNNAMED + "\nmeasured by us,,\n",
        UNNAMED.replace(",", ";").replace(".", ","),
        "," + UNNAMED.replace("\n", "\n,").removesuffix(","),
        "from/to," + UNNAMED.replace("\n", "\n,").removesuffix(","),
        NAMED_LAST,
        NAMED_LAST.replace("\n", ",,\n").replace("City", ""),
    ],
    ids=range(7),
)
def test_latency_matrix_parses_with_trailing_or_missing_row_labels(
    tmp_path: Path, content: str
) -> None:
    pairs = square(tmp_path, content)
    assert (pairs["lahore", "dubai"], pairs["dubai", "lahore"]) == (30_000, 31_000)
    assert pairs["lahore", "quetta"] == pairs["quetta", "lahore"] == 12_500


def test_unlabelled_matrix_with_reordered_or_missing_rows_is_refused(tmp_path: Path) -> None:
    first, *rows = UNNAMED.splitlines()
    with pytest.raises(ScenarioErrors, match=r"the rows have no names, and "):
        square(tmp_path, "\n".join([first, *reversed(rows)]))
    with pytest.raises(ScenarioErrors, match="no column for from, to, latency"):
        square(tmp_path, "\n".join([first, *rows[:2]]))


def square(folder: Path, content: str) -> dict[tuple[str, str], int]:
    (folder / "lines.csv").write_text(content, encoding="utf-8")
    said = '{ file = "lines.csv", measured = "one-way" }'
    made = load_text(BASE.replace('{ kind = "constant", value = "5ms" }', said), folder=folder)
    assert isinstance(made.network.latency, MatrixLatency)
    matrix = own_matrix(made.network.latency)[0]
    cities = ("lahore", "quetta", "dubai")
    return {(a, b): matrix.one_way_us(a, b) for a in cities for b in cities if a != b}


YEARLY = EVENT.replace("\r\nDTEND", "\r\nRRULE:FREQ=YEARLY{}\r\nDTEND")


def repeated(folder: Path, *events: str) -> tuple[date, ...]:
    text = "BEGIN:VCALENDAR\r\n" + "".join(events) + "END:VCALENDAR\r\n"
    (folder / "days.ics").write_text(text, encoding="utf-8", newline="")
    return make_genesis(scenario('calendar = "days.ics"', folder), Keys(1, "fast")).holidays


def test_yearly_icalendar_events_are_expanded(tmp_path: Path) -> None:
    def of(rule: str, first: str = "20190323", after: str = "20190324") -> tuple[date, ...]:
        return repeated(tmp_path, YEARLY.format(first, rule, after))

    def march(*years: int) -> tuple[date, ...]:
        return tuple(date(year, 3, 23) for year in years)

    assert of("") == of(";BYMONTH=3;BYMONTHDAY=23") == march(*range(2019, 2061))
    assert of(";COUNT=3") == of(";UNTIL=20210323") == march(2019, 2020, 2021)
    assert of(";INTERVAL=2;UNTIL=20231231T000000Z") == march(2019, 2021, 2023)
    assert of(";COUNT=3\r\nEXDATE;VALUE=DATE:20200323") == march(2019, 2021)
    assert of(";COUNT=2", "20191231", "20200102")[1:3] == (date(2020, 1, 1), date(2020, 12, 31))
    assert of(";COUNT=2", "20200229", "20200301") == (date(2020, 2, 29), date(2024, 2, 29))


def test_a_year_whose_movable_holidays_are_missing_stays_unknown(tmp_path: Path) -> None:
    eid = EVENT.format("20210513", "20210515")
    assert repeated(tmp_path, YEARLY.format("20190323", "", "20190324"), eid) == DAYS


@pytest.mark.parametrize(
    ("rule", "message"),
    [
        (";BYHOUR=3", 'line 2: the event "without a title" repeats by FREQ=YEARLY;BYHOUR=3'),
        (";INTERVAL=0", "which isn't supported: write each day"),
        (";UNTIL=20210322T190000Z", "repeats until a time of day"),
        ("\r\nEXRULE:FREQ=YEARLY", "has EXRULE"),
    ],
)
def test_unsupported_icalendar_recurrence_is_refused(
    tmp_path: Path, rule: str, message: str
) -> None:
    with pytest.raises(ScenarioErrors) as wrong:
        repeated(tmp_path, YEARLY.format("20190323", rule, "20190324"))
    assert message in wrong.value.errors[0].message


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-8-sig"])
def test_scenario_loads_from_utf16_utf32_and_utf8_with_bom(tmp_path: Path, encoding: str) -> None:
    text = BASE.replace("\nname", '\ntitle = "Zürich"\nname')
    (tmp_path / "own.toml").write_bytes(text.encode(encoding))
    assert load(str(tmp_path / "own.toml")) == load_text(text)
    assert load(str(tmp_path / "own.toml")).title == "Zürich"


def test_undecodable_scenario_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "own.toml").write_bytes(BASE.encode("utf-16") + b"\0")
    with pytest.raises(ScenarioErrors, match="not UTF-16 text; save the scenario as UTF-8"):
        load(str(tmp_path / "own.toml"))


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
