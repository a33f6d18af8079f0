"""A log's zones, deadlines, repeated rows and unused defaults, and the advice about them."""

import json
import re
import tomllib
from pathlib import Path

import pytest

import chainsim
from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.answers import followed
from tests.unit.scenarios.files.local_logs import market
from tests.unit.scenarios.payment_logs import SCENARIO, loaded, rows_of
from tests.unit.scenarios.registers import holdings, remedy


def log(text, queue=True, **options):
    return market(Path(), ["USD"], {"file": "log.csv", "text": text, **options}, queue=queue)


def pasted(message):
    """The options that a warning or hint advises."""
    advice = re.findall(r", (?:add|set) (.*?) (?:beside the file|in place of)", message)[-1]
    return tomllib.loads(f"it = {{ {advice} }}")["it"]


def timed(*cells, header="Time"):
    return f"{header},Sender,Receiver,Amount\n" + "".join(f"{it},north,south,1\n" for it in cells)


@pytest.mark.parametrize("space", [" ", "\u00a0", "\u202f", ""])
def test_spanish_time_is_read_with_any_space(space):
    text = timed(f"2:30{space}p.{space}m.", f"12:05:09{space}a.{space}m.")
    assert [row.time for row in rows_of(log(text))] == ["14:30:00", "00:05:09"]


def test_french_time_is_not_taken_for_a_date():
    assert rows_of(log(timed("14 h 05")))[0].time == "14:05:00"


@pytest.mark.parametrize(
    ("cell", "zone"),
    [
        ("2027-03-15 09:15 PDT", "America/Los_Angeles"),
        ("2027-03-10 09:15 PT", "America/Los_Angeles"),
        ("09:15 PST", "America/Los_Angeles"),
        ("09:15 IST", "Asia/Kolkata"),
        ("09:15 COT", "America/Bogota"),
        ("2027-03-29 09:15 MESZ", "Europe/Berlin"),
    ],
)
def test_abbreviation_of_the_stated_zone_is_local_time(cell, zone):
    scenario = log(timed(cell), timezone=zone)
    assert (rows_of(scenario)[0].time, scenario.warnings) == ("09:15:00", None)


@pytest.mark.usefixtures("under_schema_5")
def test_abbreviation_of_the_other_season_is_converted_with_a_warning():
    text = timed("2027-03-15,09:15,PST", header="Date,Time,Time Zone")
    scenario = log(text, timezone="America/Los_Angeles")
    assert rows_of(scenario)[0].time == "10:15:00"
    assert 'does not keep "PST" on 2027-03-15' in scenario.warnings[0]


@pytest.mark.parametrize(
    ("text", "option"),
    [
        (timed("09:15,XYT", "14:40,XYT", header="Time,Time Zone"), "ignore"),
        (timed("09:15 XYT", "14:40 XYT"), "time_format"),
        (timed("09:15 PDT", "14:40 PDT"), "timezone"),
        (timed("09.15.00", "14.40.00"), "time_format"),
    ],
)
def test_setting_proposed_for_times_reads_the_file(tmp_path, text, option):
    with pytest.raises(ScenarioErrors, match=option) as refusal:
        loaded(tmp_path, text)
    options = remedy(refusal.value, "log.csv").removeprefix('{ file = "log.csv", ')[:-2]
    rows = rows_of(loaded(tmp_path, text, options))
    assert [row.time for row in rows] == ["09:15:00", "14:40:00"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "text", [timed("09:15 XYT", "14:40 XZT"), timed("09:15,XYT", "14:40,UTC", header="Time,Zone")]
)
def test_no_setting_is_proposed_for_zones_that_it_would_not_settle(text):
    with pytest.raises(ScenarioErrors, match="write offsets") as refusal:
        log(text)
    assert not re.search("time_format|ignore", str(refusal.value))


DEADLINES = {"meanings": {"Deadline": "deadline"}}


@pytest.mark.parametrize(
    ("cell", "expected"),
    [
        ("11:00", ("11:00:00", "None")),
        ("2:30 p. m.", ("14:30:00", "None")),
        ("2027-03-11 00:00", ("00:00:00", "2027-03-11")),
        ("2027-03-11T02:00:00Z", ("21:00:00", "2027-03-10")),
        ("", (None, "None")),
        ("-", (None, "None")),
    ],
)
def test_deadline_is_a_local_time_with_an_optional_date(cell, expected):
    text = timed(f"09:30,{cell}", header="Time,Deadline")
    [row] = rows_of(log(text, timezone="America/Bogota", **DEADLINES))
    assert (row.deadline, str(row.deadline_date)) == expected


@pytest.mark.parametrize(
    ("cell", "queue", "message"),
    [
        ("09:00", True, "not after the payment is sent"),
        ("2027-03-09 11:00", True, "not after the payment is sent"),
        ("11:00", False, "set queue = true"),
        ("soon", True, "line 2, column 2: expected a time"),
    ],
)
def test_deadline_that_cannot_apply_is_refused(cell, queue, message):
    with pytest.raises(ScenarioErrors, match=message):
        log(timed(f"09:30,{cell}", header="Time,Deadline"), queue, **DEADLINES)


@pytest.mark.slow
def test_unfunded_payment_fails_at_its_deadline_although_cash_comes_later(tmp_path):
    text = "Time,Sender,Receiver,Amount,Deadline\n09:00,north,east,1000500,11:00\n"
    text += "09:00,south,east,1000500,13:00\n12:00,east,north,9000,\n12:00,east,south,1000,\n"
    scenario = loaded(tmp_path, text, 'meanings = { Deadline = "deadline" }', "queue = true")
    outcomes = list(chainsim.run(scenario).log["outcome"])
    assert outcomes == ["failed", "settled", "settled", "settled"]


def test_ignored_deadlines_have_no_effect_and_get_a_hint_that_works():
    text = timed("09:30,11:00,x", header="Time,Deadline,Expiry")
    options = {"ignore": ["Deadline", "Expiry"]}
    read: list[FileSummary | str] = []
    rows = f"rows = {{ file = 'log.csv', ignore = {options['ignore']}, text = '''{text}''' }}"
    scenario = load_text(f"{SCENARIO}{rows}\nqueue = true", report=read.append)
    hint, _ = (note for note in read[0].notes if note.startswith("hint"))
    assert (rows_of(scenario)[0].deadline, scenario.warnings) == (None, None)
    assert rows_of(log(text, **options, **pasted(hint)))[0].deadline == "11:00:00"


REPEATED = timed("R1,09:30", "R2,09:30", "R1,09:30", "R1,09:31", "R2,9:30:00", header="Ref,Time")


@pytest.mark.usefixtures("under_schema_5")
def test_repeated_rows_are_read_with_a_warning_whose_advice_removes_them():
    scenario = log(REPEATED)
    [warning] = scenario.warnings
    assert len(rows_of(scenario)) == 5
    assert "2, worth 2.00 USD (line 4 repeats line 2, line 6 repeats line 3)" in warning
    for options, count in ((pasted(warning), 3), ({"lines": {"4": "record", "6": "record"}}, 5)):
        scenario = log(REPEATED, **options)
        assert (len(rows_of(scenario)), scenario.warnings) == (count, None)


@pytest.mark.usefixtures("under_schema_5")
def test_equal_rows_are_repeats_only_with_a_reference():
    assert not log(timed("09:30", "09:30")).warnings
    text = timed("A1,09:30", "A2,09:30", "A1,09:30", header="UTR,Time")
    assert "line 4 repeats line 2" in log(text, ignore=["UTR"]).warnings[0]


@pytest.mark.usefixtures("under_schema_5")
def test_default_that_a_column_overrides_gets_a_warning_whose_advice_applies_it():
    text = "Time,Source,Beneficiary,Amount,Branch\n09:00,Gateway,south,1,A\n"
    options = {"defaults": {"from": "north", "role": "dealer"}, "ignore": ["Branch"]}
    [warning] = log(text, **options).warnings
    assert 'defaults.from = "north", because the column "Source" overrides it' in warning
    scenario = log(text, **options | pasted(warning))
    assert (rows_of(scenario)[0].from_, scenario.warnings) == ("north", None)
    assert not log(f"{text}09:10,,south,1,A\n", **options).warnings


@pytest.mark.parametrize("cell", ["N/A", "n.a.", "#N/A", "k. A.", "n/d"])
@pytest.mark.parametrize(
    "text",
    [
        "Name,Role,Balance\nAsh,bank,{}\nElm,bank,5\n",
        "Holder,Custodian,Amount\nAsh,bank-a,{}\nElm,bank-a,5\n",
    ],
)
def test_advice_for_a_missing_balance_keeps_its_participant(tmp_path, text, cell):
    scenario, _, steps = followed(tmp_path, "balances", text.format(cell))
    funded = {key: it for key, it in holdings(scenario).items() if it}
    assert (funded, steps) == ({("elm/cash", "PKR"): 500}, 1)
    assert "ash" in {party.id for party in scenario.genesis.parties}


def in_berlin(header, cells, **options):
    """A log of one payment in winter, whose ``header`` has a time and perhaps a deadline."""
    meanings = dict(zip(header.split(","), ("time", "deadline"), strict=False))
    return log(timed(cells, header=header), meanings=meanings, timezone="Europe/Berlin", **options)


@pytest.mark.usefixtures("under_schema_5")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "local"),
    [("Time (EDT)", "16:30:00"), ("Time IST", "07:00:00"), ("Hora (BRT)", "15:30:00")],
)
def test_foreign_zone_in_a_header_gets_a_warning_whose_advice_converts_the_times(header, local):
    [warning] = in_berlin(header, "11:30").warnings
    scenario = in_berlin(header, "11:30", **pasted(warning))
    assert (rows_of(scenario)[0].time, scenario.warnings) == (local, None)


@pytest.mark.parametrize(
    ("header", "local"),
    [
        ("Zeit (MEZ)", "11:30:00"),
        ("TIME (RTGS)", "11:30:00"),
        ("Time (UTC+3)", "09:30:00"),
        ("Time (UTC\u22126)", "18:30:00"),
    ],
)
def test_header_with_an_offset_or_without_a_foreign_zone_gets_no_warning(header, local):
    scenario = in_berlin(header, "2027-03-10 11:30")
    assert (rows_of(scenario)[0].time, scenario.warnings) == (local, None)


@pytest.mark.usefixtures("under_schema_5")
def test_foreign_city_in_the_header_of_times_gets_a_warning_whose_remedy_converts_them():
    [warning] = in_berlin("Time (Singapore)", "2027-03-10 16:00").warnings
    scenario = in_berlin("Time (Singapore)", "2027-03-10 16:00", **pasted(warning))
    assert rows_of(scenario)[0].time == "09:00:00"
    assert not in_berlin("Time (Berlin)", "2027-03-10 16:00").warnings


@pytest.mark.usefixtures("under_schema_5")
def test_zone_in_the_header_of_deadlines_is_applied_or_gets_a_warning():
    scenario = in_berlin("Time (UTC),Due (local)", "2027-03-10 07:30,12:00")
    assert rows_of(scenario)[0].deadline == "12:00:00"
    assert "UTC-04:00" in in_berlin("Time,Due (EDT)", "07:30,12:00").warnings[0]
    assert not in_berlin("Time,Due (EDT)", "07:30,12:00 UTC-04:00").warnings


@pytest.mark.parametrize(
    ("header", "cells", "zone"),
    [("Time", " UTC", "Europe/Berlin"), ("Time,Zone", ",UTC", "UTC"), ("Time (UTC)", "", "UTC")],
)
def test_summary_names_the_zone_of_deadlines_that_state_none(header, cells, zone):
    text = timed(f"2026-03-27 07:30{cells},12:00", header=f"{header},Due")
    options = "file = 'log.csv', timezone = 'Europe/Berlin', meanings.Due = 'deadline'"
    read: list[FileSummary | str] = []
    rows = f"rows = {{ {options}, text = {json.dumps(text)} }}"
    load_text(f"{SCENARIO}{rows}\nqueue = true", report=read.append)
    assert f"deadlines without a zone are read in {zone} (line 2)" in str(read[0])


@pytest.mark.parametrize(
    "cell", ["3/15/2027 9:30 AM EDT", "3/15/2027 9:30 -04:00", "15/3/2027 9h30"]
)
def test_date_reveals_its_order_before_any_form_of_time(cell):
    assert str(rows_of(log(timed(cell), timezone="America/New_York"))[0].date) == "2027-03-15"


def test_short_dates_that_cannot_begin_with_the_day_get_month_first_as_advice():
    with pytest.raises(ScenarioErrors, match='if the month is first: dates = "month-first"'):
        log(timed("3/11/27 9:30", "3/15/27 9:30"))


@pytest.mark.slow
def test_unreadable_deadlines_get_one_question_whose_answer_keeps_the_payments():
    cells = ("12:00 Uhr", "17h", "EOD", "13:00 sharp")
    text = timed(*(f"09:30,{cell}" for cell in cells), header="Time,Deadline")
    with pytest.raises(ScenarioErrors) as caught:
        log(text, **DEADLINES)
    assert 'EOD = "?", "13:00 sharp" = "?" }' in str(caught.value)
    assert not re.search("skip|time zone", str(caught.value))
    names = {"17h": "17:00", "EOD": "nil", "13:00 sharp": "13:00"}
    deadlines = [row.deadline for row in rows_of(log(text, names=names, **DEADLINES))]
    assert deadlines == ["12:00:00", "17:00:00", None, "13:00:00"]


def test_many_unreadable_deadlines_get_the_advice_to_ignore_their_column():
    text = timed(*(f"09:30,cycle {number}" for number in range(30)), header="Time,Deadline")
    with pytest.raises(ScenarioErrors, match='Deadline = "ignore"'):
        log(text, **DEADLINES)
