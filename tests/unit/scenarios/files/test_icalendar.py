"""The days that iCalendar events close, and their recurrences."""

import re
from datetime import date
from pathlib import Path

import pytest
from msgspec.structs import asdict

from scenarios.files.calendars.icalendar import read_icalendar_days
from scenarios.files.decoding.sheets import FileError
from scenarios.files.options import FileTable, OptionNeeded, Reading
from scenarios.loader import ScenarioErrors
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.unit.scenarios.files.calendars import DAYS, EVENT, calendar_days
from tests.unit.scenarios.files.sovereign_market import sovereign

KARACHI = "X-WR-TIMEZONE:Asia/Karachi"
DAY = "DTSTART;VALUE=DATE:20210323"


def ics(*events: str, head: str = "VERSION:2.0") -> str:
    """A calendar whose events have their properties separated by "|"."""
    body = "".join(f"BEGIN:VEVENT|{event}|END:VEVENT|" for event in events)
    return f"BEGIN:VCALENDAR|{head}|{body}END:VCALENDAR|".replace("|", "\r\n")


def closed(text: str, options: FileTable | None = None) -> str:
    if not isinstance(options, Reading):
        options = Reading(**asdict(options or FileTable(file="")), currencies={})
    return " ".join(sorted({f"{day:%y%m%d}" for day, _ in read_icalendar_days(text, options)}))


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


@pytest.mark.slow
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
        closed(text)


def test_events_that_leave_the_market_open_are_reported(tmp_path: Path) -> None:
    events = ("DTSTART:20260305|SUMMARY:Flag Day|DESCRIPTION:Observance", "DTSTART:20260306")
    (tmp_path / "a.ics").write_text(ics(*events), "utf-8")
    days, read = calendar_days('"a.ics"', tmp_path)
    assert days == (date(2026, 3, 6),)
    assert 'closed on: "without a title"' in read
    assert 'open on observances: "Flag Day"' in read
    assert (
        len(calendar_days('[{ file = "a.ics", closed = ["flag"] }, 2026-05-01]', tmp_path)[0]) == 3
    )


YEARLY = EVENT.replace("\r\nDTEND", "\r\nRRULE:FREQ=YEARLY{}\r\nDTEND")


def repeated(folder: Path, *events: str) -> tuple[date, ...]:
    text = "BEGIN:VCALENDAR\r\n" + "".join(events) + "END:VCALENDAR\r\n"
    (folder / "days.ics").write_text(text, encoding="utf-8", newline="")
    return make_genesis(sovereign('calendar = "days.ics"', folder), Keys(1, "fast")).holidays


@pytest.mark.slow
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


def days_and_warnings(rule: str) -> tuple[list[str], list[str]]:
    """The days of an event on Tuesday 2026-03-10 that repeats by ``rule``, and the warnings."""
    options = Reading(file="a.ics", currencies={})
    days = closed(ics(f"DTSTART;VALUE=DATE:20260310|{rule}"), options)
    return days.split(), options.summary.warnings


@pytest.mark.parametrize(
    ("part", "ours", "theirs"),
    [
        ("BYMONTHDAY=10", ["260310", "260410"], ["260310", "270310"]),
        ("BYWEEKNO=11", ["260310", "260311"], ["260310", "270316"]),
    ],
)
def test_disputed_yearly_rule_keeps_its_dates_and_offers_a_rule_for_each_reading(
    part: str, ours: list[str], theirs: list[str]
) -> None:
    days, [warning] = days_and_warnings(f"RRULE:FREQ=YEARLY;COUNT=2;{part}")
    assert days == ours
    for_theirs, for_ours = re.findall(r"RRULE:\S+", warning)
    assert days_and_warnings(for_theirs) == (theirs, [])
    assert days_and_warnings(for_ours) == (ours, [])


@pytest.mark.parametrize(
    "rule", ["YEARLY;BYYEARDAY=69", "MONTHLY;BYMONTHDAY=10", "YEARLY;BYMONTHDAY=10;COUNT=1"]
)
def test_rule_with_a_single_reading_gets_no_warning(rule: str) -> None:
    assert not days_and_warnings(f"RRULE:FREQ={rule}")[1]


MIDNIGHT = "DTSTART:20270531T000000Z"


def closed_in(zone: str, event: str, **options) -> tuple[str, list[str]]:
    """The days that an event closes in a market's time zone, and the warnings."""
    reading = Reading(file="", timezone=zone, currencies={}, **options)
    return closed(ics(event), reading), reading.summary.warnings


@pytest.mark.parametrize("zone", ["America/Chicago", "Pacific/Honolulu", "Australia/Sydney"])
@pytest.mark.parametrize("listed", [(), ("",)], ids=["plain", "listed as closed"])
@pytest.mark.parametrize(
    ("event", "days"),
    [
        (MIDNIGHT, "270531"),
        (f"{MIDNIGHT}|DTEND:20270602T000000Z", "270531 270601"),
        (f"{MIDNIGHT}|DTEND:20270531T235959Z", "270531"),
        (f"{MIDNIGHT}|RRULE:FREQ=DAILY;COUNT=3|EXDATE:20270601T000000Z", "270531 270602"),
        ("DTSTART;VALUE=DATE:20270531|RDATE:20270906T000000Z", "270531 270906"),
    ],
)
def test_whole_days_from_midnight_utc_keep_their_dates(zone, listed, event, days) -> None:
    assert closed_in(zone, event, closed=listed)[0] == days


@pytest.mark.parametrize(
    ("event", "day"), [(MIDNIGHT, "2027-05-31"), (f"{MIDNIGHT}|DURATION:PT1H", "2027-05-30")]
)
def test_midnight_utc_gets_a_warning_where_it_is_on_the_day_before(event: str, day: str) -> None:
    days, (warning,) = closed_in("America/Chicago", f"{event}|SUMMARY:Spring", closed=("Spring",))
    assert days == day[2:].replace("-", "")
    assert f'"Spring" on {day} (line 3)' in warning
    assert closed_in("Asia/Karachi", event, closed=("",)) == ("270531", [])


@pytest.mark.parametrize("other", ["DTSTART:2021", f"{DAY}|DESCRIPTION:Public holiday in Bavaria"])
def test_an_event_that_where_leaves_out_does_not_block_the_calendar(other: str) -> None:
    text = ics("DTSTART:20210324|LOCATION:Hesse", f"{other}|LOCATION:Bavaria")
    assert closed(text, FileTable(file="", where={"LOCATION": "Hesse"})) == "210324"
    with pytest.raises(FileError):
        closed(text, FileTable(file="", where={"LOCATION": "Bavaria"}))
