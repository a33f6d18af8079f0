"""Columns, sections and iCalendar properties that limit a holiday to some regions."""

from pathlib import Path

import pytest

from scenarios.files.calendars.icalendar import read_icalendar_days
from scenarios.files.options import OptionNeeded, Reading
from scenarios.loader import ScenarioErrors
from tests.unit.scenarios.files.answers import followed, refused
from tests.unit.scenarios.files.calendars import closed_in_march, holiday_table
from tests.unit.scenarios.imported_tables import loaded
from tests.unit.scenarios.registers import proposal, remedy


def events(*lines: str) -> str:
    each = (
        f"BEGIN:VEVENT\nDTSTART;VALUE=DATE:202103{10 + n}\n{line}\nEND:VEVENT\n"
        for n, line in enumerate(lines)
    )
    return f"BEGIN:VCALENDAR\n{''.join(each)}END:VCALENDAR\n"


@pytest.mark.parametrize(
    ("text", "choice", "days"),
    [
        (holiday_table("zones", "Main|Isle", "Isle", "Main"), 'zones = "Main"', [10, 12]),
        (holiday_table("gilt", "Ost|West", "West", "Ost"), 'gilt = "Ost"', [10, 12]),
        (holiday_table("gilt", "", "DE-BY,DE-HE", "DE-BY"), 'gilt = "DE-HE"', [10, 11]),
        (
            holiday_table("State", "All", "Virginia", "West Virginia"),
            'State = "Virginia"',
            [10, 11],
        ),
        (holiday_table("States", "National", "All except A1, B2", "B2"), 'States = "B2"', [10, 12]),
        (holiday_table("Type", "Public", "Observance", "Public"), 'Type = "Public"', [10, 12]),
        (holiday_table("Banks", "x", "", "x"), 'Banks = "x"', [10, 12]),
        (events("SUMMARY:a", "LOCATION:Ost", "LOCATION:West"), 'LOCATION = "West"', [10, 12]),
        (events("LOCATION:A", "LOCATION:B", "LOCATION:C"), 'LOCATION = "A|B"', [10, 11]),
        (events("SUMMARY:a", "SUMMARY:b (BW\\, BY)", "SUMMARY:c (BY)"), 'SUMMARY = "BW"', [10, 11]),
        (events("SUMMARY:a", "X-REGION:Ost", "X-REGION:West"), 'X-REGION = "Ost"', [10, 11]),
    ],
    ids=range(11),
)
def test_calendar_with_holidays_for_only_some_regions_asks_which_rows_apply(
    tmp_path: Path, text: str, choice: str, days: list[int]
) -> None:
    with pytest.raises(ScenarioErrors, match="nothing accounts for") as raised:
        closed_in_march(tmp_path, text)
    assert closed_in_march(tmp_path, text, f'{{ file = "t.csv", where = {{ {choice} }} }}') == days
    assert closed_in_march(tmp_path, text, remedy(raised.value) or "") == [10, 11, 12]


@pytest.mark.parametrize(
    "text",
    [holiday_table("Name", "A", "B"), events("LOCATION:A", "LOCATION:A")],
)
def test_calendar_of_one_region_is_read_without_a_question(tmp_path: Path, text: str) -> None:
    assert closed_in_march(tmp_path, text) == [10, 11]


@pytest.mark.parametrize("label", ["NAT", "AUS", "Common"])
def test_region_keeps_the_holidays_of_the_whole_country(tmp_path: Path, label: str) -> None:
    text = f"Date,State\n20210101,{label}\n20210308,NSW|VIC\n20210309,WA\n20210310,NSW\n"
    assert "closed days: 3," in followed(tmp_path, "calendar", text, ', where.State = "NSW"')[1]


def test_calendar_offers_and_selects_its_sections(load):
    content = "Holiday,Date\nCanada 2021,\nA,2021-09-06\n,6 Oct 2021\nU.S.,\nB,2021-11-25"
    where, read = 'where = { section = "Canada 2021" }', []
    with pytest.raises(ScenarioErrors, match=where):
        load("calendar", content)
    load("calendar", content, where, report=read.append)
    assert "closed days: 2, from 2021-09-06 to 2021-10-06" in read[0].notes
    with pytest.raises(ScenarioErrors, match='2021"; the lines that are read include no heading'):
        load("calendar", content, where, "skip = [2, 5]")


# Old version: earlier schemas only warn of what schema 6 refuses.
@pytest.mark.parametrize("name", ["CATEGORIES", "DESCRIPTION", "X-ART"])
@pytest.mark.parametrize("other", ["{name}:Brauch\n", ""])
def test_property_that_divides_the_events_is_a_question(name: str, other: str) -> None:
    labels = [f"{name}:Frei\n", other.format(name=name), f"{name}:Frei\n"]
    events = (
        f"BEGIN:VEVENT\nDTSTART:2021032{day}\nSUMMARY:Tag {day}\n{label}END:VEVENT\n"
        for day, label in enumerate(labels, 3)
    )
    text = f"BEGIN:VCALENDAR\n{''.join(events)}END:VCALENDAR"
    assert f'{name} = "?"' in str(proposal(refused("calendar", text)))
    chosen = loaded("calendar", text, f'FILE.meanings={{ {name} = "only Frei" }}')
    assert [it.day for it in chosen.genesis.calendar] == [23, 25]
    assert name in loaded("calendar", text, "schema=1").warnings[0]


def summary_of_events(property_of):
    event = "BEGIN:VEVENT\nDTSTART:20210505\nSUMMARY:Day {0}\nX-NOTE-{0}:a\n{1}\nEND:VEVENT\n"
    events = "".join(event.format(n, property_of(n)) for n in range(120))
    options = Reading(file="", currencies={}, schema=5)
    read_icalendar_days(f"BEGIN:VCALENDAR\n{events}END:VCALENDAR\n", options)
    return str(options.summary)


def test_calendar_with_very_many_properties_loads_with_a_warning_and_all_titles():
    summary = summary_of_events(lambda _: "CLASS:PUBLIC")
    assert "were not checked: X-NOTE-0" in summary
    assert all(f'"Day {n}"' in summary for n in range(120))


def test_common_property_among_very_many_is_still_a_question():
    with pytest.raises(OptionNeeded, match='accounts for "X-KIND";'):
        summary_of_events(lambda n: f"X-KIND:{n % 2}")
