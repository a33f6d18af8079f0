"""Short dates, numbered days, and institutions that only their codes tell apart."""

import re

import pytest

from chainsim.report.wording.variants.settings import Settings
from scenarios.loader import ScenarioErrors
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.syntax.toml_writer import to_inline_toml
from tests.unit.scenarios.chosen_schema import load_text
from tests.unit.scenarios.workbook import write_workbook

MARKET = """
schema = 6
name = "day"
duration = "168h"
calendar = { start = 2027-03-12, day = "24h" }  # a Friday
validators = [{ id = "cb", role = "central-bank" }, { id = "a" }, { id = "b" }, { id = "c" }]
genesis = { include = "none", currencies = ["KES"] }
workload = [{ kind = "days" }]
"""
BANKS = "Name,Balance\nAsh,900\nElm,400"
CODED = "ID,Name,Balance\nK01,Farmers Bank,900\nK02,Farmers Bank,400\nK03,Elm,1"


def load(log=None, banks=BANKS, *settings, parties=None, folder=None, **options):
    """The scenario with these files, and all that was reported on them."""
    listing = {"file": "banks.csv", "text": banks, "defaults": {"role": "bank"}} | (parties or {})
    settings = [f"genesis.parties={to_inline_toml(listing)}", *settings]
    if log:
        rows = {"file": "log.csv", "text": log} if "\n" in log else {"file": log}
        workloads = [{"kind": "days"}, {"kind": "log", "rows": rows | options}]
        settings.append(f"workload={to_inline_toml(workloads)}")
    reports = []
    scenario = load_text(MARKET, "day", settings, folder=folder, report=reports.append)
    return scenario, "\n".join(map(str, reports))


def refusal(*arguments, **options):
    with pytest.raises(ScenarioErrors) as refused:
        load(*arguments, **options)
    return str(refused.value)


def log_of(header, *cells):
    return f"{header},Sender,Receiver,Amount\n" + "\n".join(f"{it},Ash,Elm,5" for it in cells)


def days_of(scenario):
    return [str(row.settlement_date or row.date)[5:] for row in scenario.workload[1].rows]


@pytest.mark.parametrize(
    ("header", "cells", "options"),
    [
        ("Date,Time", ["270312,09:00", "270315,09:00"], {}),
        ("Date,Time", ["120327,09:00", "150327,09:00"], {}),
        ("Date,Time", ["031227,09:00", "031527,09:00"], {}),
        ("Date", ["270312", "270315"], {}),
        ("Time", ["270312 09:00", "270315T090000"], {}),
        ("Date,Time,Value date", ["12.3.2027,09:00,270312", "12.3.2027,09:00,270315"], {}),
        ("Date,Time", ["27-03-12,09:00", "27/3/15,09:00"], {"dates": "year-first"}),
        ("Date,Time", ["12032027,09:00", "15032027,09:00"], {"dates": "day-first"}),
        ("Date,Time", ["20270312,09:00", "20270315,09:00"], {"dates": "day-first"}),
        ("Business day,Time", ["1,09:00", "2,09:00"], {}),
        ("Tag", ["1", "2"], {"meanings": {"Tag": "date"}}),
    ],
)
def test_each_short_form_gives_friday_and_monday(header, cells, options):
    assert days_of(load(log_of(header, *cells), **options)[0]) == ["03-12", "03-15"]


def test_six_digits_that_a_workbook_stores_as_a_number_are_a_date(tmp_path):
    rows = [["Date", "Time", "Sender", "Receiver", "Amount"], [270315, "09:00", "Ash", "Elm", 5]]
    write_workbook(tmp_path / "log.xlsx", Log=rows)
    assert days_of(load("log.xlsx", folder=tmp_path)[0]) == ["03-15"]


@pytest.mark.parametrize("cell", ["260327", "150315"], ids=["two readings", "none"])
def test_six_digits_are_a_question_unless_one_order_fits_the_run(cell):
    text = refusal(log_of("Date,Time", f"{cell},09:00"))
    assert 'dates = "?"' in text
    assert '"year-first"' in text


def test_a_value_date_before_its_row_is_not_dropped_in_silence():
    log = log_of("Date,Time,Value date", "12/3/2027,09:00,270315")
    _, reports = load(log, dates="day-first")
    assert 'warning: "Value date" is before the day on which the row is sent' in reports


@pytest.mark.slow
@pytest.mark.parametrize(
    "holidays",
    [
        "Date\n2703-01-06",
        "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART;VALUE=DATE:16030207\nEND:VEVENT\nEND:VCALENDAR",
    ],
)
def test_a_holiday_centuries_away_is_refused(holidays):
    calendar = to_inline_toml({"file": "days.txt", "text": holidays})
    assert "centuries from the run" in refusal(None, BANKS, f"genesis.calendar={calendar}")


def test_a_row_centuries_away_is_refused_whatever_reads_its_date():
    log = log_of("Time", "270315 0900")
    assert "centuries from the run" in refusal(log, time_format="%Y%m%d %H%M")


@pytest.mark.usefixtures("under_schema_5")
def test_numbered_days_skip_holidays_and_are_doubted_unless_they_begin_with_one():
    log = log_of("Business day,Time", "2,09:00", "3,09:00")
    scenario, reports = load(log, BANKS, "genesis.calendar=[2027-03-15]")
    assert days_of(scenario) == ["03-16", "03-17"]
    assert "warning: line 2: no row is on day 1" in reports
    assert "business days from 1" in refusal(log_of("Business day,Time", "0,09:00"))


def test_rows_with_different_codes_are_different_parties_and_are_shown_so():
    scenario, reports = load("Time,Sender,Receiver,Amount\n09:00,K02,Elm,5", CODED)
    assert Settings(scenario_to_document(scenario)).parties.items() >= {
        ("k01", "Farmers Bank (k01)"),
        ("k02", "Farmers Bank (k02)"),
        ("k03", "Elm"),
    }
    assert scenario.workload[1].rows[0].from_.lower() == "k02"
    assert "warning" not in reports


@pytest.mark.parametrize("options", [{}, {"defaults": {"role": "bank"}}])
def test_a_log_that_uses_a_shared_name_gets_a_question(options):
    log = "Time,Sender,Receiver,Amount\n09:00,Farmers Bank,Elm,5"
    text = refusal(log, CODED, **options)
    assert '"Farmers Bank" may be k01 or k02' in text
    assert 'names = { "Farmers Bank" = "?" }' in text
    scenario, _ = load(log, CODED, names={"Farmers Bank": "K02"}, **options)
    assert scenario.workload[1].rows[0].from_.lower() == "k02"


def test_repeated_names_without_codes_are_all_listed_and_no_row_is_to_be_skipped():
    text = refusal(None, f"{BANKS}\nAsh,1\nOak,2\nElm,3")
    assert re.search(r'also on line 2.*further repeats: line 6.*the meaning "id"', text)
    assert "skip" not in text


@pytest.mark.slow
def test_five_thousand_institutions_with_repeated_names_load_after_one_round():
    rows = (f"{70_000 + 3 * n},Bank {n % 4500},{n % 9 + 1}" for n in range(5000))
    banks = "Code,Bank,Balance\n" + "\n".join(rows)
    text = refusal(None, banks)
    assert (text.count('"?"'), "ends at" in text) == (2, False)  # the task, and the column Code
    scenario, reports = load(None, banks, parties={"meanings": {"Code": "id"}})
    assert (len(scenario.genesis.parties), "warning" in reports) == (
        1 + 5000,
        False,
    )  # and the central bank


@pytest.mark.parametrize(
    ("listed", "logged"), [("ASHBKENAXXX", "ASHBKENA"), ("ASHBKENA", "ASHBKENAXXX")]
)
def test_a_bic_with_and_without_its_padding_is_one_party(listed, logged):
    banks = f"ID,Name,Balance\n{listed},Ash,900\nELMBKENA,Elm,400"
    scenario, _ = load(f"Time,Sender,Receiver,Amount\n09:00,{logged},Elm,5", banks)
    assert scenario.workload[1].rows[0].from_ == listed.lower()


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.parametrize(
    ("listed", "logged", "is_doubted"),
    [
        ("00123", "123", True),
        ("K01", "K001", True),
        ("AB12", "AB12XXXX", True),
        ("ASHBKENA", "ASHBKENAAXXX", True),
        ("120", "12", False),
    ],
)
def test_a_new_party_whose_code_differs_only_in_padding_gets_a_warning(listed, logged, is_doubted):
    banks = f"ID,Name,Balance\n{listed},Ash,900\nZ9,Elm,400"
    log = f"Time,Sender,Receiver,Amount\n09:00,{logged},Elm,5"
    _, reports = load(log, banks, defaults={"role": "bank"})
    assert (f'"{logged}" beside' in reports) == is_doubted


@pytest.mark.slow
def test_a_question_counts_the_whole_column():
    rows = (f"Bank {n},5,{'Closed' if n >= 1100 else 'Active'}" for n in range(1200))
    assert '"Active" (1,100), "Closed" (100)' in refusal(
        None, "Name,Balance,Status\n" + "\n".join(rows)
    )


@pytest.mark.parametrize(
    ("banks", "message"),
    [
        ("Name,City,Balance", "has a header, but no rows"),
        ("01ASH BANK     NAIROBI\n02ELM, N.A.    MOMBASA\n03OAK          KISUMU", "and no header;"),
        ("NAME      BALANCE\nASH      1,000.00\nELM         50.00", "of fixed width; import"),
        ("00123ASH BANK A000100\n00456ELM BANK A000200", "of fixed width and no header;"),
        ("Name,Balance\nAsh,0000100\nElm,000200K", '"000200K" may be a last digit with its sign'),
    ],
)
def test_a_file_without_a_table_is_refused_with_the_cause(banks, message):
    assert message in refusal(None, banks)


def test_a_padded_table_with_separators_is_read_and_its_blank_balance_noted():
    _, reports = load(None, "Name   , Role, Balance\nAsh    , bank,\nElm    , bank, 5")
    assert "the balance in KES is blank, and so zero, on line 2" in reports


@pytest.mark.parametrize(("options", "reference"), [({}, "P1"), ({"ignore": ["*"]}, "line 2")])
def test_a_reference_number_needs_no_answer_and_an_earlier_answer_stays(options, reference):
    scenario, _ = load(log_of("Ref No.,Time", "P1,09:00"), **options)
    assert scenario.workload[1].rows[0].reference == reference


def test_a_log_can_use_the_bic_of_a_bank_that_also_has_a_national_code():
    banks = "Code,BIC,Name,Balance\n10,ASHBKENAXXX,Ash,900\n11,,Ash,400"
    meanings = {"meanings": {"Code": "id", "BIC": "id", "Name": "name"}}
    scenario, _ = load("Time,Sender,Receiver,Amount\n09:00,ASHBKENA,11,5", banks, parties=meanings)
    assert scenario.workload[1].rows[0].from_ == "10"


def test_a_namesake_without_a_code_is_not_taken_for_a_copy():
    assert "skip" not in refusal(None, f"{CODED}\n,Elm,2")


def test_a_register_keeps_two_holders_of_one_name_apart_by_their_bics():
    rows = "Participant BIC,Participant name,Balance\nVOLKDEA1,Volk,3\nVOLKDEB1,Volk,2"
    options = {"meanings": {"Participant BIC": "owner"}, "defaults": {"role": "bank"}}
    register = to_inline_toml({"file": "held.csv", "text": rows} | options)
    scenario, _ = load(None, BANKS, f"genesis.balances={register}")
    names = {party.id: party.name for party in scenario.genesis.parties}
    assert (names["volkdea1"], names["volkdeb1"]) == ("Volk", "Volk")


def test_a_time_that_lost_its_leading_zeros_keeps_its_hour():
    scenario, _ = load(log_of("Time", "130", "15"), time_format="%H%M")
    assert [row.time for row in scenario.workload[1].rows] == ["01:30:00", "00:15:00"]


@pytest.mark.usefixtures("under_schema_5")
def test_a_bank_with_nothing_but_a_name_can_be_kept():
    banks = "Name,Balance\nAsh,900\nOak,\nElm,400"
    assert 'blank balances, add lines = { 3 = "record" }' in refusal(None, banks)
    scenario, reports = load(None, banks, parties={"lines": {"3": "record"}})
    assert {"ash", "oak", "elm"} <= {party.id for party in scenario.genesis.parties}
    assert "blank, and so zero, on line 3" in reports
    assert 'a heading or an institution: "Oak"' in load(None, f"{BANKS}\nOak,")[1]


def test_a_mark_at_the_end_of_a_file_is_no_row():
    _, reports = load(None, "Name   |Balance\nAsh    |    900\nElm    |    400\n\x1a")
    assert "1,300.00 KES" in reports
    assert "skipped" not in reports


@pytest.mark.usefixtures("under_schema_5")
def test_the_advice_on_a_bank_listed_under_two_forms_of_its_code_names_the_code():
    _, reports = load(None, "ID,Name,Balance\n00123,Ash,900\n123,Ash,900")
    assert 'add names = { 123 = "00123" }' in reports
