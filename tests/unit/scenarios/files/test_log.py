"""Reading a log of payments and trades: its columns, times, value dates and summary."""

import datetime
import re
from datetime import date
from pathlib import Path

import pytest
import xlsxwriter

from scenarios.loader import ScenarioErrors, load_text
from scenarios.schema import Scenario
from tests.unit.scenarios import brief_market
from tests.unit.scenarios.files.answers import LOG, followed
from tests.unit.scenarios.files.calendars import SPANS, calendar
from tests.unit.scenarios.files.readings import file_summary
from tests.unit.scenarios.payment_logs import BOND, PAY, SCENARIO, loaded, rows_of
from tests.unit.scenarios.registers import BOND as MARKET_BOND
from tests.unit.scenarios.registers import MARKET
from tests.unit.scenarios.registers import remedy as answered_mapping


@pytest.mark.parametrize(
    ("cell", "options", "day", "time"),
    [
        ("2026-03-27T08:00:00Z", 'timezone = "Europe/Berlin"', 27, "09:00:00"),
        ("2026-03-30 08:00:00 UTC", 'timezone = "Europe/Berlin"', 30, "10:00:00"),
        ("2026-03-26T23:30:00.123456789-0500", 'timezone = "+05:00"', 27, "09:30:00.123456"),
        ("2026-03-27T08:00:00+09:00", "", 27, "08:00:00"),
        ("20260327T081500", "", 27, "08:15:00"),
        ("03/27/2026 12:05 AM", "", 27, "00:05:00"),
        ("27-Mar-2026 1:05:09.50 pm", "", 27, "13:05:09.5"),
        ("1774598400", 'time_format = "unix", timezone = "CET"', 27, "09:00:00"),
        ("93000", 'time_format = "%H%M%S"', None, "09:30:00"),
        ("9:30", "", None, "09:30:00"),
    ],
)
def test_time_is_read_as_the_local_time_of_the_market(
    tmp_path: Path, cell: str, options: str, day: int | None, time: str
) -> None:
    [row] = rows_of(loaded(tmp_path, f"{PAY}{cell},north,south,1,EUR\n", options))
    assert (row.date, row.time) == (day and datetime.date(2026, 3, day), time)


def test_zone_in_the_header_is_converted_with_the_date_column(tmp_path: Path) -> None:
    content = "Date,Time (UTC),from,to,amount\n2026-03-27,20:00,north,south,1\n"
    [row] = rows_of(loaded(tmp_path, content, 'timezone = "America/New_York"'))
    assert (row.date, row.time, row.settlement_date) == (
        datetime.date(2026, 3, 27),
        "16:00:00",
        None,
    )
    early = content.replace("27,20:00", "28,02:00")
    [row] = rows_of(loaded(tmp_path, early, 'timezone = "America/New_York"'))
    assert (row.date, row.time, row.settlement_date) == (
        datetime.date(2026, 3, 27),
        "22:00:00",
        None,
    )


TRADE = f"time,seller,buyer,amount,isin,quantity\n9:00,north,south,99000,{BOND},100\n"


@pytest.mark.parametrize(
    ("content", "message", "remedy"),
    [
        (
            PAY + "9:00Z,north,south,1,EUR\n9:01,north,south,1,EUR\n",
            "another time zone",
            'timezone = "UTC"',
        ),
        (
            PAY + "9:00,DEUTDEFF,south,1,EUR\n" * 2,
            "not a known party.*2 such rows",
            'names = { DEUTDEFF = "north" }',
        ),
        (PAY + "093000,north,south,1,EUR\n", "expected a time", 'time_format = "%H%M%S"'),
        (PAY + "9:00 IST,north,south,1,EUR\n", "ambiguous", 'timezone = "Asia/Kolkata"'),
        (PAY + "3/4/2026 9:00,north,south,1,EUR\n", "day or the month", None),
        (PAY + "25:00,north,south,1,EUR\n", "not a valid time", None),
        (PAY + "9:00,north,south,1,USD\n", "USD is not in genesis.currencies", None),
        (PAY + "9:00,north,south,1.5,JPY\n", "line 2, column 4", None),
        (PAY + "9:00,north,south,0,EUR\n", "above zero", None),
        (
            "time,from,to,amount,Devise\n9:00,north,south,1,JPY\n",
            "may be the currency",
            'columns = { currency = "Devise" }',
        ),
        (
            "time,from,to,amount,Tag\n9:00,north,south,1,27.03.2026\n",
            "nothing accounts for",
            'columns = { date = "Tag" }',
        ),
        (
            "time,from,to,amount,State\n9:00,north,south,1,OK\n9:00,north,south,1,Rejected\n",
            "Rejected",
            'where = { State = "OK" }',
        ),
        (TRADE, "990 times its quantity", 'units = { quantity = "1000" }'),
        (
            TRADE.replace("seller,buyer", "payer,payee").replace(",100\n", ",100000\n"),
            "buyer or the seller",
            'columns = { buyer = "payer", seller = "payee" }',
        ),
        (
            f"time,from,to,amount,isin\n9:00,north,south,100,{BOND}\n",
            "no column has its quantity",
            'columns = { quantity = "amount" }, defaults = { amount = "0" }',
        ),
    ],
    ids=range(15),
)
def test_ambiguous_transaction_log_is_refused_with_a_suggestion_that_works(
    tmp_path: Path, content: str, message: str, remedy: str | None
) -> None:
    with pytest.raises(ScenarioErrors, match=message) as raised:
        loaded(tmp_path, content)
    assert len(raised.value.errors) == 1
    if remedy is not None:
        assert re.search(f"{remedy.partition(' ')[0]}|meanings", str(raised.value))
        assert rows_of(loaded(tmp_path, content, remedy))


def test_workbook_keeps_the_time_of_day(tmp_path: Path) -> None:
    with xlsxwriter.Workbook(tmp_path / "log.xlsx") as book:
        sheet, stamp = book.add_worksheet(), book.add_format({"num_format": "yyyy-mm-dd hh:mm"})
        sheet.write_row(0, 0, ("time", "from", "to", "amount", "id"))
        for line, hour in enumerate(("00", "14"), start=1):
            sheet.write_datetime(
                line, 0, datetime.datetime.fromisoformat(f"2026-03-27 {hour}:00"), stamp
            )
            sheet.write_row(line, 1, ("north", "south", 0.1, 20260327000000 + line))
    rows = rows_of(load_text(SCENARIO + 'rows = "log.xlsx"', folder=tmp_path))
    assert [(it.time, it.amount, it.reference) for it in rows] == [
        ("00:00:00", "0.10 EUR", "20260327000001"),
        ("14:00:00", "0.10 EUR", "20260327000002"),
    ]


@pytest.mark.parametrize(
    ("headers", "columns"),
    [
        ("Debtor BIC,Creditor BIC", ""),
        ("Debtor BIC,Creditor BIC", 'from = "Debtor BIC", to = "Creditor BIC"'),
        ("Zahler,Empfänger", 'from = "Zahler", to = "Empfänger"'),
        ("Zahler,Empfänger", "from = 2, to = 3"),
        ("Zahler,Empfänger", 'buyer = "Zahler", seller = "Empfänger"'),
    ],
)
def test_columns_shared_by_payments_and_trades_are_read_with_the_suggested_mapping(
    tmp_path: Path, headers: str, columns: str
) -> None:
    content = f"time,{headers},amount,isin,nominal\n9:00,north,south,5,,\n"
    content += f"9:30,north,south,99,{BOND},100\n"
    with pytest.raises(ScenarioErrors) as raised:
        loaded(tmp_path, content, f"columns = {{ {columns} }}")
    answer = str(answered_mapping(raised.value)).removeprefix('{ file = "log.csv", ')[:-2]
    rows = rows_of(loaded(tmp_path, content, answer))
    assert [(it.from_, it.to) for it in rows] == [("north", "south"), ("south", "north")]


def test_column_mapped_to_two_fields_is_refused_with_both(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match='"to" to both from and to'):
        loaded(tmp_path, PAY + "9:00,north,south,1,EUR\n", 'columns = { from = "to", to = "to" }')


def test_payment_that_rounds_to_zero_is_left_out(tmp_path: Path) -> None:
    content = PAY + "9:00,north,south,0.0001,EUR\n9:00,north,south,1.5,JPY\n"
    rows = rows_of(loaded(tmp_path, content, 'rounding = "half-even"'))
    assert [(it.reference, it.amount) for it in rows] == [("line 3", "2 JPY")]


@pytest.mark.parametrize(
    "rows",
    [
        "2030-01-07 10:00,north,soutth,5",
        "10:00,nrth,soutth,5",
        "10:00,north,soutth,5\n11:00,north,south,five",
    ],
)
def test_another_error_does_not_hide_a_misspelt_party(tmp_path: Path, rows: str) -> None:
    with pytest.raises(ScenarioErrors, match='did you mean "south"'):
        loaded(tmp_path, f"Time,From,To,Amount\n{rows}\n")


WITH_LOG = """calendar = { start = 2021-03-01, day = "24h" }
[[workload]]
kind = "log"
rows = { file = "t.markdown", defaults.role = "dealer", %s }
"""


def test_log_summary_leaves_out_rows_that_round_to_zero(tmp_path: Path) -> None:
    text = "time,from,to,amount\n08:00,ash,elm,0\n09:00,oak,fir,5\n10:00,yew,fir,0.001\n"
    read = file_summary(tmp_path, text, WITH_LOG % 'rounding = "down"')
    assert "1 row; total 5.00 PKR" in read
    assert "payments: 1\n  from 09:00:00 to 09:00:00" in read
    assert "gives some): oak, fir\n" in read
    assert "warning" not in read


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
    content = f"Time,Seller,Buyer,Security,Quantity,Amount\n9:00,bank-a,bank-b,{MARKET_BOND},5,7"
    load("log", content, f'units.quantity = "{unit}"', report=read.append)
    assert f"quantities {note}" in read[0].notes
    assert "default: amounts without a scale are in major units" in read[0].notes


def due(day: str, weekends: str, securities: str = ",", more: str = "") -> date | None:
    content = "Timestamp,From,To,Amount,Value date,Security,Quantity\n"
    content += f"2026-03-27 15:30,north,south,99,{day},{securities}"
    rows = f"rows = {{ file = 'log.csv', weekends = '{weekends}', text = '''{content}''' }}\n"
    scenario = load_text(f"{SCENARIO}{rows}[[workload]]\nkind = 'days'\n{more}")
    return rows_of(scenario)[0].settlement_date


@pytest.mark.parametrize("securities", [",", "BUND,100"])
def test_value_date_on_a_weekend_moves_to_monday(securities: str) -> None:
    assert due("2026-03-28", "monday", securities) == date(2026, 3, 30)


@pytest.mark.parametrize("day", ["2026-03-29", "2026-03-30"])
def test_value_date_moves_past_a_holiday_with_the_option_that_the_error_names(day: str) -> None:
    holiday = calendar(SPANS, "ends = 'exclusive'")
    with pytest.raises(ScenarioErrors, match='weekends = "next-business-day"'):
        due(day, "monday", more=holiday)
    assert due(day, "next-business-day", more=holiday) == date(2026, 3, 31)


@pytest.mark.slow
def test_log_rows_between_unknown_parties_are_still_read_as_trades(tmp_path: Path) -> None:
    rows = "".join(f"09:00:00,S{n},B{n},100000,99000\n" for n in range(30))
    text = f"time,seller,buyer,Share Quantity,amount\n{rows}"
    _, summary, steps = followed(tmp_path, "log", text, f', defaults.asset = "{MARKET_BOND}"')
    assert steps == 1
    assert "trades: 30" in summary


def test_all_unknown_currencies_are_listed_at_once(tmp_path: Path) -> None:
    rows = "".join(f"09:00:00,bank-a,bank-b,1,{it}\n" for it in ("uatom", "uosmo", "PKR"))
    text = f"time,from,to,amount,currency\n{rows}"
    assert "1 row; total 1.00 PKR" in followed(tmp_path, "log", text)[1]
    with pytest.raises(ScenarioErrors, match='uatom = "ISO CODE", uosmo = "ISO CODE"'):
        load_text(MARKET + LOG + 'rows = "t.csv"', folder=tmp_path)


def test_a_log_in_utc_is_refused_until_the_markets_zone_is_stated(tmp_path: Path) -> None:
    (tmp_path / "log.csv").write_text("time,from,to,amount\n2027-03-01T09:30:00Z,ash,elm,1\n")

    def load(options: str) -> Scenario:
        log = f'workload = [{{ kind = "log", rows = {{ file = "log.csv"{options} }} }}]'
        return load_text(brief_market.text(log, duration="1d"), folder=tmp_path)

    with pytest.raises(ScenarioErrors):
        load("")
    assert load(', timezone = "UTC"').workload[0].rows[0].time == "09:30:00"
