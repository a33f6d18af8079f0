"""Swapped dates, wrong weekdays, doubled logs, shared signs in headers, and JSON."""

from datetime import date, timedelta
from pathlib import Path

import pytest

from scenarios.files.formats import Dates
from scenarios.loader import ScenarioErrors
from scenarios.syntax.toml_writer import to_inline_toml
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.files.local_logs import market
from tests.unit.scenarios.files.readings import BASE, cash_summary
from tests.unit.scenarios.payment_logs import rows_of
from tests.unit.scenarios.registers import AUCTION, MARKET


def log(rows, codes="EUR", header="Amount", **options):
    text = f"Time;Sender;Receiver;{header}\n"
    text += "".join(f"{time};north;south;{amount}\n" for time, amount in rows)
    options |= {"file": "log.csv", "text": text, "meanings": {header: "amount"}}
    return market(Path(), codes.split(), options)


def holiday_warnings(cells, header="Date", **options):
    file = options | {"file": "days.csv", "text": "\n".join([header, *map(str, cells)])}
    return " ".join(load_text(f"{BASE}genesis.calendar = {to_inline_toml(file)}").warnings or ())


@pytest.mark.slow
@pytest.mark.parametrize("header", ["Amount (kr)", "Amount kr.", "Amount_KR", "Belopp (tkr)"])
def test_sign_in_a_header_becomes_only_a_currency_that_uses_it(header):
    def amount(codes, unit="thousand"):
        return rows_of(log([("09:00", 5)], codes, header, units={"amount": unit}))[0].amount

    assert amount("EUR SEK") == amount("EUR SEK NOK", "SEK thousand") == "5000.00 SEK"
    with pytest.raises(ScenarioErrors, match="may mean NOK or SEK"):
        amount("EUR SEK NOK")
    with pytest.raises(ScenarioErrors, match="SEK, but not of EUR"):
        amount("EUR")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "cell"), [("Monto (M$)", 5), ("Monto M$", 5), ("Monto", "M$ 5")]
)
def test_m_before_the_sign_of_chilean_pesos_needs_a_scale(header, cell):
    def amount(code, **options):
        return rows_of(log([("09:00", cell)], code, header, **options))[0].amount

    with pytest.raises(ScenarioErrors, match="locally means a thousand CLP"):
        amount("CLP")
    assert amount("CLP", units={"amount": "thousand"}) == "5000 CLP"
    assert amount("CLP", units={"amount": "million"}) == "5000000 CLP"
    assert amount("CAD") == "5000000.00 CAD"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "codes", "amount"),
    [
        ("Monto (MM$)", "CLP", "5000000 CLP"),
        ("Monto S/", "USD PEN", "5.00 PEN"),
        ("Monto en S/.", "USD PEN", "5.00 PEN"),
        ("Monto S/ millones", "USD PEN", "5000000.00 PEN"),
        ("Monto (B/.)", "USD PAB", "5.00 PAB"),
        ("VALOR S/ IVA", "BRL PEN", "5.00 BRL"),
    ],
)
def test_latin_american_sign_in_a_header_is_read(header, codes, amount):
    assert rows_of(log([("09:00", 5)], codes, header))[0].amount == amount


def test_soles_are_refused_in_a_scenario_without_them():
    with pytest.raises(ScenarioErrors, match="PEN is not in genesis"):
        log([("09:00", 5)], "BRL", "Monto S/")


@pytest.mark.usefixtures("under_schema_4")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("codes", "header", "read_as", "unit"),
    [
        ("USD ZAR", "Amount R", "5.00 USD", "ZAR"),
        ("ZMW", "Amount (K)", "5000.00 ZMW", "ZMW ones"),
        ("USD LSL", "Amount M", "5000000.00 USD", "LSL ones"),
    ],
)
def test_letter_that_may_be_a_sign_gets_a_warning_with_a_remedy(codes, header, read_as, unit):
    scenario = log([("09:00", 5)], codes, header)
    assert rows_of(scenario)[0].amount == read_as
    assert f'units = {{ amount = "{unit}" }}' in scenario.warnings[0]
    corrected = log([("09:00", 5)], codes, header, units={"amount": unit})
    assert rows_of(corrected)[0].amount == f"5.00 {unit[:3]}"
    assert not corrected.warnings
    assert not log([("09:00", 5)], "USD", header).warnings


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "header"), [("IDR", "Nominal (Rp juta)"), ("BRL", "Valor (R$ mil)")]
)
def test_currency_alone_does_not_settle_an_unclear_scale(code, header):
    [warning] = log([("09:00", 5)], code, header, units={"amount": code}).warnings
    assert "names no scale" in warning
    assert not log([("09:00", 5)], code, header, units={"amount": f"{code} ones"}).warnings


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    ("title", "is_doubted"), [("Saldos em R$ milhões", True), ("Saldos", False)]
)
def test_currency_alone_does_not_settle_a_local_scale_in_a_title(title, is_doubted):
    text = f"{title}\nTime;Sender;Receiver;Amount\n09:00;north;south;5\n"
    file = {"file": "log.csv", "text": text, "units": {"amount": "BRL"}}
    assert bool(market(Path(), ["BRL"], file).warnings) == is_doubted


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize(("header", "cell"), [("Amount (Rp M)", 5), ("Amount", "Rp 5 M")])
def test_abbreviation_with_another_local_scale_gets_a_warning(header, cell):
    [warning] = log([("09:00", cell)], "IDR", header).warnings
    assert "IDR billion" in warning
    corrected = log([("09:00", cell)], "IDR", header, units={"amount": "IDR billion"})
    assert rows_of(corrected)[0].amount == "5000000000.00 IDR"
    assert not log([("09:00", 5)], "IDR", "Amount (IDR m)").warnings
    assert not log([("09:00", 5)], "CHF", "Amount (bn)").warnings


@pytest.mark.slow
@pytest.mark.parametrize(("sign", "code"), [("E£", "EGP"), ("S$", "SGD")])
def test_letters_before_a_shared_sign_name_the_country(sign, code):
    scenario = log([("09:00", 5)], f"EUR GBP USD SEK {code}", f"Amount ({sign} m)")
    assert rows_of(scenario)[0].amount == f"5000000.00 {code}"


def test_shared_sign_leaves_the_scale_clear():
    file = [("09:00", 5)], "DKK SEK", "Amount (mio. kr.)"
    with pytest.raises(ScenarioErrors, match="may mean DKK or SEK"):
        log(*file)
    assert rows_of(log(*file, units={"amount": "SEK"}))[0].amount == "5000000.00 SEK"


@pytest.mark.slow
def test_foreign_sign_in_a_cell_is_not_advised_as_a_code():
    with pytest.raises(ScenarioErrors, match=r'"kr" is a sign of DKK or .*SEK; add the right code'):
        log([("09:00", "5 kr")])


def test_scale_of_one_cell_is_not_reported_for_all(tmp_path):
    notes = cash_summary(tmp_path, ["5", "3 mio."]).notes
    assert [it for it in notes if "millions" in it] == ['amounts marked "mio." are in millions']


def with_crowns(field, text, codes):
    file = {"file": "t.csv", "text": text, "meanings": {"Amount (kr)": "amount"}}
    settings = [
        f"{field}={to_inline_toml(file)}",
        f"genesis.currencies={to_inline_toml(['PKR', *codes.split()])}",
    ]
    return load_text(MARKET + AUCTION if "bids" in field else MARKET, overrides=settings)


@pytest.mark.slow
def test_sign_in_a_register_becomes_only_a_currency_that_uses_it():
    field, text = "genesis.balances", "Account;Amount (kr)\nbank-a/cash;5\n"
    assert with_crowns(field, text, "SEK").genesis.balances[-1].amount == "5.00 SEK"
    for codes, message in (("SEK NOK", "may mean NOK or SEK"), ("EUR", "but not of PKR")):
        with pytest.raises(ScenarioErrors, match=message):
            with_crowns(field, text, codes)
    with pytest.raises(ScenarioErrors, match="but not of PKR"):
        with_crowns(field, "Account;Amount (kr);Currency\nbank-a/cash;5;PKR\n", "SEK NOK")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("codes", "message"),
    [("EUR", "but not of PKR"), ("SEK", "SEK, but .* PKR"), ("SEK NOK", "may mean NOK or SEK")],
)
def test_bids_in_crowns_are_refused_for_a_series_in_rupees(codes, message):
    with pytest.raises(ScenarioErrors, match=message):
        with_crowns("workload[1].bids", "Amount (kr);Price\n500000000;99.5\n", codes)


@pytest.mark.slow
@pytest.mark.parametrize(("sign", "code"), [("Fr.", "CHF"), ("Nkr", "NOK"), ("net", "EUR")])
def test_usual_spelling_of_a_sign_is_understood(sign, code):
    scenario = log([("09:00", 5)], "EUR CHF NOK SEK", f"Amount ({sign})", units={"amount": "ones"})
    assert rows_of(scenario)[0].amount == f"5.00 {code}"


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize("code", ["HUF", "EUR", "USD"])
@pytest.mark.parametrize(
    "cell", ["2027. 03. 16. du. 2:05", "2027. 03. 15. Du. 2:05", "Du. 2:05", "16/03/2027 2:05 Ch"]
)
def test_word_for_the_afternoon_is_not_taken_for_a_weekday(cell, code):
    assert rows_of(log([(cell, 5)], code))[0].time == "14:05:00"


@pytest.mark.slow
def test_weekday_in_a_language_of_the_scenario_is_not_taken_for_the_afternoon():
    assert rows_of(log([("15.03.2027 Du 9:05", 5)], "UZS"))[0].time == "09:05:00"


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize("word", ["Sa", "Sa.", "sa", "SA"])
def test_saturday_is_not_taken_for_the_vietnamese_morning(word):
    scenario = log([(f"19.03.2027 {word} 12:07", 5)])
    assert rows_of(scenario)[0].time == "12:07:00"
    assert "is read as Friday" in scenario.warnings[0]
    with pytest.raises(ScenarioErrors):
        log([(f"{word} 12:07", 5)])


@pytest.mark.usefixtures("under_schema_5")
def test_column_of_weekdays_is_compared_with_the_dates():
    rows = ["2027-01-01;fredag", "2027-05-07;fredag"]
    assert not holiday_warnings([*rows, "2027-05-06;torsdag"], "Date;Weekday")
    warnings = holiday_warnings([*rows, "2027-06-05;torsdag"], "Date;Weekday")
    assert 'line 4 says "torsdag", but 2027-06-05 is a Saturday' in warnings
    assert "ignore" not in warnings
    column = "Dia da Semana"
    assert "a Friday" in holiday_warnings(["2027-07-09;terça"], f"Date;{column}", ignore=[column])


DAYS = [date(2027, 1, 4) + timedelta(19 * n) for n in range(19)]


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize("late", ["%m/%d/%Y", "%d.%m.%Y", "%Y-%m-%d"])
@pytest.mark.parametrize("days", [DAYS, DAYS[::-1]])
def test_dates_get_a_warning_only_if_they_were_swapped(late, days):
    for early, is_swapped in (("%Y-%d-%m", True), ("%Y-%m-%d", False)):
        cells = [day.strftime(late if day.day > 12 else early) for day in days]
        assert ("swapped day and month" in holiday_warnings(cells)) == is_swapped


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    "cells",
    [
        "1/1/2027 26.03.2027 21.04.2027 5/1/2027 9/7/2027 25.12.2027",
        "2027-01-01 2027-01-05 2027-07-09 21/04/2027 25/12/2027 26/03/2027",
    ],
    ids=["another separator", "sorted by the spreadsheet"],
)
def test_short_list_of_swapped_dates_gets_a_warning(cells):
    assert "may mean 2027-05-01" in holiday_warnings(cells.split())


@pytest.mark.parametrize("days", [[1], [1, 15], [1, 2, 3, 5, 8, 10, 25]])
def test_monthly_dates_get_no_warning(days):
    assert not holiday_warnings(date(2027, month, day) for day in days for month in range(1, 13))


def test_swap_is_named_beside_the_errors_that_it_causes():
    with pytest.raises(ScenarioErrors, match="2027-10-03 on line 2 may mean 2027-03-10"):
        log([("2027-10-03 09:00", 5), ("3/15/2027 09:00", 5)])


ROWS = [(f"09:{n:02}", 1) for n in range(20)]


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("rows", [ROWS * 2, sorted(ROWS * 2), ROWS[:12] + ROWS[6:]])
def test_log_with_a_copied_run_of_rows_gets_a_warning(rows):
    (warning,) = log(rows).warnings
    assert "a run of rows repeats earlier rows" in warning


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize("times", [1, 2])
def test_register_gets_a_warning_if_it_is_pasted_twice(times):
    text = "Account;Amount\n" + "".join(f"bank-a/cash;{n}\n" for n in range(1, 7)) * times
    setting = f"genesis.balances={to_inline_toml({'file': 't.csv', 'text': text})}"
    warnings = " ".join(load_text(MARKET, overrides=[setting]).warnings or ())
    assert ("line 8 repeats line 2" in warnings) == (times == 2)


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
