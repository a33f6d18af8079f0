"""Holidays from iCalendar files, and from the calendars of countries and markets."""

from __future__ import annotations

from datetime import date
from pathlib import Path

import pytest
import QuantLib as ql  # noqa: N813

from scenarios.files.icalendar import from_icalendar
from scenarios.files.options import FileTable, OptionNeeded
from scenarios.files.sheets import FileError
from scenarios.genesis import holidays
from scenarios.loader import ScenarioErrors, load_text, resolved_toml

KARACHI = "X-WR-TIMEZONE:Asia/Karachi"
DAY = "DTSTART;VALUE=DATE:20210323"
BASE = 'name = "a"\nduration = "5s"\nvalidators = 4\ncalendar.start = 2026-03-03\n'


def ics(*events: str, head: str = "VERSION:2.0") -> str:
    """A calendar whose events have their properties separated by "|"."""
    body = "".join(f"BEGIN:VEVENT|{event}|END:VEVENT|" for event in events)
    return f"BEGIN:VCALENDAR|{head}|{body}END:VCALENDAR|".replace("|", "\r\n")


def closed(text: str, options: FileTable | None = None) -> str:
    return " ".join(sorted({f"{day:%y%m%d}" for day, _ in from_icalendar(text, options)}))


@pytest.mark.parametrize(
    ("event", "days"),
    [
        ("DTSTART:20210322T190000Z|DTEND:20210323T190000Z", "210323"),
        ("DTSTART:20210720T000000|DTEND:20210722T235959", "210720 210721 210722"),
        ("DTSTART;TZID=America/New_York:20210323T000000|DURATION:PT24H", "210323"),
        ("DTSTART;TZID=Pakistan Standard Time:20210323T000000|DURATION:P1D", "210323"),
        ("DTSTART:20210323T090000|DTEND:20210323T170000", "210323"),
        ("DTSTART:20210323T130000|DTEND:20210325T000000", "210324"),
        ("DTSTART:20210323T000000|DTEND:20210323T120000", ""),
        (f"{DAY}|DURATION:P2D", "210323 210324"),
        (f"{DAY}|DTEND;VALUE=DATE:20210323", "210323"),
        (f"{DAY}|RDATE;VALUE=DATE:20210401,20220402", "210323 210401 220402"),
        ("DTSTART:20211125|RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH;COUNT=2", "211125 221124"),
        (f"{DAY}|RRULE:FREQ=DAILY;UNTIL=20210325|EXDATE:20210324", "210323 210325"),
        (
            (
                "DTSTART:20210322T190000Z|DURATION:P1D|RRULE:FREQ=YEARLY;UNTIL=20230322T190000Z"
                "|EXDATE:20220322T190000Z"
            ),
            "210323 230323",
        ),
        ("DTSTART:20260102|RRULE:FREQ=WEEKLY;BYDAY=MO;COUNT=2", "260102 260105"),
        ("DTSTART:20260105|RRULE:FREQ=MONTHLY;BYDAY=1MO,TU;COUNT=3", "260105 260106 260113"),
        (f"{DAY}|STATUS:CANCELLED", ""),
        (f"{DAY}|DESCRIPTION:Observance\\nTo hide observances\\, go to settings", ""),
        (f"{DAY}|CATEGORIES:Holidays,Observances", ""),
        (f"{DAY}|SUMMARY:Christmas Eve (half-day)", ""),
        (f"{DAY}|SUMMARY:Pakistan Day (observed)|DESCRIPTION:In observance of 1940", "210323"),
        (f"{DAY}|BEGIN:VALARM|TRIGGER:-P1D|DURATION:P3D|END:VALARM", "210323"),
    ],
)
def test_an_event_closes_the_days_whose_business_hours_it_covers(event: str, days: str) -> None:
    assert closed(ics(event, head=KARACHI)) == days


def test_moved_cancelled_and_revised_occurrences_replace_the_original() -> None:
    series = f"UID:a|{DAY}|RRULE:FREQ=YEARLY;COUNT=3"
    moved = "UID:a|RECURRENCE-ID;VALUE=DATE:20220323|DTSTART;VALUE=DATE:20220325"
    cancelled = "UID:a|RECURRENCE-ID:20230323|DTSTART:20230323|STATUS:CANCELLED"
    assert closed(ics(moved, series, cancelled)) == "210323 220325"
    assert closed(ics(f"UID:b|{DAY}", "UID:b|SEQUENCE:1|DTSTART:20210324")) == "210324"


def test_utc_times_without_a_zone_need_the_timezone_option() -> None:
    text = ics("DTSTART:20210322T190000Z|DTEND:20210323T190000Z")
    with pytest.raises(FileError, match="depends on the market's time zone"):
        closed(text)
    assert closed(text, FileTable(file="", timezone="Asia/Karachi")) == "210323"


def test_regional_holidays_are_refused_with_options_that_work() -> None:
    text = ics(
        f"{DAY}|DESCRIPTION:Public holiday in Bavaria",
        "DTSTART:20210324|DESCRIPTION:Public holiday in Hesse",
        "DTSTART:20210325|DESCRIPTION:Public holiday",
    )
    with pytest.raises(OptionNeeded) as asked:
        closed(text)
    options = FileTable(file="", **asked.value.options)
    assert closed(text, options) == "210325"
    assert closed(text, FileTable(file="", closed=("hesse",), open=options.open)) == "210324 210325"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (ics("DTSTART:20210230"), "invalid DTSTART"),
        (ics("SUMMARY:x"), "no DTSTART"),
        (ics(f"{DAY}|DTEND:20210320"), "ends before it starts"),
        (ics(f"{DAY}|RRULE:FREQ=SECONDLY"), "isn't supported"),
        (ics(f"{DAY}|RRULE:FREQ=YEARLY;COUNT=0"), "isn't supported"),
        (ics(f"{DAY}|RRULE:FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30"), "matches no day"),
        (ics("DTSTART:20210323T120000"), "a time but no end"),
        (ics(DAY, DAY)[:-30], "truncated|can't be read"),
        (ics(), "no events"),
    ],
    ids=range(9),
)
def test_an_invalid_or_unclear_calendar_is_refused(text: str, message: str) -> None:
    with pytest.raises(FileError, match=message):
        from_icalendar(text)


def loaded(calendar: str, folder: Path | None = None) -> tuple[tuple[date, ...], str]:
    """The holidays of a scenario, and the report of what was read."""
    read: list[object] = []
    text = f"{BASE}genesis.calendar = {calendar}"
    scenario = load_text(text, folder=folder, report=read.append)
    stored = resolved_toml(scenario)
    assert "country:" not in stored
    assert load_text(stored) == scenario
    return holidays(scenario.genesis.calendar), "\n".join(map(str, read))


def test_events_that_leave_the_market_open_are_reported(tmp_path: Path) -> None:
    events = ("DTSTART:20260305|SUMMARY:Flag Day|DESCRIPTION:Observance", "DTSTART:20260306")
    (tmp_path / "a.ics").write_text(ics(*events), "utf-8")
    days, read = loaded('"a.ics"', tmp_path)
    assert days == (date(2026, 3, 6),)
    assert 'closed on: "without a title"' in read
    assert 'open on observances: "Flag Day"' in read
    assert len(loaded('[{ file = "a.ics", closed = ["flag"] }, 2026-05-01]', tmp_path)[0]) == 3


def test_the_ecb_calendar_equals_quantlibs_target() -> None:
    days, read = loaded('"market:ECB"')
    target = ql.TARGET().holidayList(ql.Date(1, 1, 2025), ql.Date(31, 12, 2056))
    assert [day for day in days if day.weekday() < 5] == [day.to_date() for day in target]
    assert "estimated" not in read


def test_a_region_adds_its_holidays_and_estimated_dates_are_reported() -> None:
    corpus_christi = date(2026, 6, 4)
    assert corpus_christi in loaded('["country:de-he"]')[0]
    assert corpus_christi not in loaded('"country:DE"')[0]
    assert "dates are estimated" in loaded('"country:PK"')[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "region", "market"),
    [("GB", "ENG", "XLON"), ("CA", "AB", "XTSE"), ("AU", "ACT", "XASX")],
)
def test_country_whose_regions_all_have_more_holidays_gets_a_warning_with_its_market(
    code: str, region: str, market: str
) -> None:
    (warning,) = load_text(f'{BASE}genesis.calendar = "country:{code}"').warnings or ()
    assert f"(country:{code}-{region}, " in warning
    assert f"(market:{market})" in warning
    assert "regions" not in loaded(f'"country:{code}-{region}"')[1]


def test_holidays_of_only_some_regions_are_a_warning_in_the_summary_alone() -> None:
    assert "warning: some regions have further holidays" in loaded('"country:DE"')[1]
    assert not load_text(f'{BASE}genesis.calendar = "country:DE"').warnings


@pytest.mark.parametrize(
    ("country", "day"), [("SE", date(2026, 4, 30)), ("LU", date(2026, 12, 24))]
)
def test_a_day_on_which_banks_close_early_is_open(country: str, day: date) -> None:
    days = loaded(f'"country:{country}"')[0]
    assert (day in days, date(2026, 12, 31) in days) == (False, True)


@pytest.mark.parametrize("name", ["country:XX", "country:DE-XX", "market:DE", "country:"])
def test_an_unknown_country_region_or_market_is_refused(name: str) -> None:
    with pytest.raises(ScenarioErrors, match=r"unknown|has no region"):
        loaded(f'"{name}"')
