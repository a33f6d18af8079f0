"""Calendars of countries and markets, with their bank holidays and estimated dates."""

from __future__ import annotations

from datetime import date

import pytest
import QuantLib as ql  # noqa: N813

from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.files.calendars import BASE, calendar_days


def test_the_ecb_calendar_equals_quantlibs_target() -> None:
    days, read = calendar_days('"market:ECB"')
    target = ql.TARGET().holidayList(ql.Date(1, 1, 2025), ql.Date(31, 12, 2056))
    assert [day for day in days if day.weekday() < 5] == [day.to_date() for day in target]
    assert "estimated" not in read


def test_a_region_adds_its_holidays_and_estimated_dates_are_reported() -> None:
    corpus_christi = date(2026, 6, 4)
    assert corpus_christi in calendar_days('["country:de-he"]')[0]
    assert corpus_christi not in calendar_days('"country:DE"')[0]
    assert "dates are estimated" in calendar_days('"country:PK"')[1]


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
    assert "regions" not in calendar_days(f'"country:{code}-{region}"')[1]


def test_holidays_of_only_some_regions_are_a_warning_in_the_summary_alone() -> None:
    assert "warning: some regions have further holidays" in calendar_days('"country:DE"')[1]
    assert not load_text(f'{BASE}genesis.calendar = "country:DE"').warnings


@pytest.mark.parametrize(
    ("country", "day"), [("SE", date(2026, 4, 30)), ("LU", date(2026, 12, 24))]
)
def test_a_day_on_which_banks_close_early_is_open(country: str, day: date) -> None:
    days = calendar_days(f'"country:{country}"')[0]
    assert (day in days, date(2026, 12, 31) in days) == (False, True)


@pytest.mark.parametrize("name", ["country:XX", "country:DE-XX", "market:DE", "country:"])
def test_an_unknown_country_region_or_market_is_refused(name: str) -> None:
    with pytest.raises(ScenarioErrors, match=r"unknown|has no region"):
        calendar_days(f'"{name}"')


def bank_days(calendar, start="2026-03-31", schema=3):
    """The closed days, and all that loading reports."""
    read = []
    text = f'schema = {schema}\nname = "a"\nduration = "1s"\nvalidators = 4\n'
    settings = [f"calendar.start={start}", f"genesis.calendar={calendar}"]
    scenario = load_text(text, overrides=settings, report=read.append)
    return scenario.genesis.calendar, "\n".join(map(str, read))


@pytest.mark.parametrize("schema", [2, 3])
def test_hong_kong_closes_on_good_friday_under_schema_3_and_warns_before(schema):
    days, read = bank_days("country:HK", schema=schema)
    assert (date(2026, 4, 3) in days) == (schema == 3)
    assert ("2026-04-03 (Good Friday)" in read) == (schema == 2)
    assert "market:XHKG" in read
    assert "estimated" not in read


@pytest.mark.parametrize(
    ("code", "reference"),
    [("BR", ql.Brazil()), ("CA", ql.Canada(ql.Canada.Settlement)), ("DK", ql.Denmark())],
)
def test_holidays_that_schema_3_adds_are_closed_in_quantlib(code, reference):
    old, new = (set(bank_days(f"country:{code}", schema=it)[0]) for it in (2, 3))
    assert old < new
    assert [it for it in new - old if reference.isBusinessDay(ql.Date.from_date(it))] == []


def test_optional_holiday_of_unknown_effect_stays_open_with_a_warning():
    days, read = bank_days("country:IE")
    assert date(2026, 4, 3) not in days
    assert "banks may also close" in read
    assert "2026-04-03 (Good Friday)" in read


@pytest.mark.parametrize("name", ["country:SA", "market:XSAU", "country:CI", "country:MN"])
def test_estimated_dates_are_reported_where_the_package_hides_the_label(name):
    assert "dates are estimated" in bank_days(name, "2028-02-01", schema=2)[1]
