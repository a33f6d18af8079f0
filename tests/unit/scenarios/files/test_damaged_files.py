"""Swapped dates, wrong weekdays, doubled logs, shared signs in headers, and JSON."""

from __future__ import annotations

from datetime import date, timedelta
from pathlib import Path

import pytest

from scenarios.files.formats import Dates
from scenarios.loader import ScenarioErrors, load_text
from scenarios.syntax.toml_writer import inline
from tests.unit.scenarios.files.local_logs import market
from tests.unit.scenarios.files.readings import BASE
from tests.unit.scenarios.payment_logs import rows_of


def log(rows, codes="EUR", header="Amount", **options):
    text = f"Time;Sender;Receiver;{header}\n"
    text += "".join(f"{time};north;south;{amount}\n" for time, amount in rows)
    options |= {"file": "log.csv", "text": text, "meanings": {header: "amount"}}
    return market(Path(), codes.split(), options)


def holiday_warnings(cells):
    file = {"file": "days.csv", "text": "\n".join(["Date", *map(str, cells)])}
    return " ".join(load_text(f"{BASE}genesis.calendar = {inline(file)}").warnings or ())


@pytest.mark.parametrize("header", ["Amount (kr)", "Amount kr.", "Amount_KR", "Belopp (tkr)"])
def test_sign_in_a_header_becomes_only_a_currency_that_uses_it(header):
    def amount(codes, unit="thousand"):
        return rows_of(log([("09:00", 5)], codes, header, units={"amount": unit}))[0].amount

    assert amount("EUR SEK") == amount("EUR SEK NOK", "SEK thousand") == "5000.00 SEK"
    with pytest.raises(ScenarioErrors, match="may mean NOK or SEK"):
        amount("EUR SEK NOK")
    with pytest.raises(ScenarioErrors, match="SEK, but not of EUR"):
        amount("EUR")


@pytest.mark.parametrize(("sign", "code"), [("Fr.", "CHF"), ("Nkr", "NOK"), ("net", "EUR")])
def test_usual_spelling_of_a_sign_is_understood(sign, code):
    scenario = log([("09:00", 5)], "EUR CHF NOK SEK", f"Amount ({sign})", units={"amount": "ones"})
    assert rows_of(scenario)[0].amount == f"5.00 {code}"


@pytest.mark.parametrize(
    ("code", "cell"),
    [
        ("MXN", "martes, 16 de marzo de 2027"),
        ("MXN", "mar 16 mar 2027"),
        ("MXN", "16/03/2027 (mar.)"),
        ("BRL", "terça-feira, 16 de março de 2027"),
        ("CHF", "Dienstag, den 16. März 2027"),
        ("JPY", "2027年3月16日(火)"),
        ("USD", "Tue, March 16, 2027"),
        ("USD", "16th March 2027, Tuesday"),
    ],
)
def test_weekday_is_read_and_compared_with_its_date(code, cell):
    assert Dates([cell], None, frozenset([code])).date(cell) == date(2027, 3, 16)
    assert not log([(f"{cell} 09:30", 5)], code).warnings
    [warning] = log([(f"{cell.replace('16', '17')} 09:30", 5)], code).warnings
    assert "on line 2 is read as Wednesday, 2027-03-17" in warning


def test_word_for_the_afternoon_is_not_taken_for_a_weekday():
    assert rows_of(log([("2027. 03. 16. du. 2:05", 5)], "HUF"))[0].time == "14:05:00"


DAYS = [date(2027, 1, 4) + timedelta(19 * n) for n in range(19)]


@pytest.mark.parametrize("late", ["%m/%d/%Y", "%d.%m.%Y", "%Y-%m-%d"])
@pytest.mark.parametrize("days", [DAYS, DAYS[::-1]])
def test_dates_get_a_warning_only_if_they_were_swapped(late, days):
    for early, is_swapped in (("%Y-%d-%m", True), ("%Y-%m-%d", False)):
        cells = [day.strftime(late if day.day > 12 else early) for day in days]
        assert ("swapped day and month" in holiday_warnings(cells)) == is_swapped


@pytest.mark.parametrize("days", [[1], [1, 15], [1, 2, 3, 5, 8, 10, 25]])
def test_monthly_dates_get_no_warning(days):
    assert not holiday_warnings(date(2027, month, day) for day in days for month in range(1, 13))


def test_swap_is_named_beside_the_errors_that_it_causes():
    with pytest.raises(ScenarioErrors, match="2027-10-03 on line 2 may mean 2027-03-10"):
        log([("2027-10-03 09:00", 5), ("3/15/2027 09:00", 5)])


ROWS = [(f"09:{n:02}", 1) for n in range(20)]


@pytest.mark.parametrize(
    ("rows", "count"),
    [(ROWS * 2, 20), (ROWS * 3, 40), (sorted(ROWS * 2), 20), (ROWS[:12] + ROWS[6:], 6)],
)
def test_run_of_repeated_rows_gets_a_warning(rows, count):
    [warning] = log(rows).warnings
    assert f"sent again: {count}, worth {count}.00 EUR" in warning


def test_standing_orders_and_equal_payments_get_no_warning():
    standing = [(f"2027-03-{day} {time}", 1) for day in (10, 11) for time, _ in ROWS]
    for rows in (standing, ROWS[:1] * 30, ROWS + ROWS[:5] + ROWS[6::2]):
        assert not log(rows).warnings


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ('[\n {\n  "a": 1\n }\n]\n', "JSON"),
        ('\ufeff["2027-01-01"]', "JSON"),
        ('{"a": 1}\r\n{"a": 2}\r\n', "JSON Lines"),
    ],
)
def test_json_is_named_under_any_suffix(text, name):
    with pytest.raises(ScenarioErrors, match=f"is {name}, but chainsim reads only CSV"):
        market(Path(), ["EUR"], {"file": "log.csv", "text": text})
