"""Opening hours as periods of virtual time."""

import datetime

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from scenarios.calendar.opening_hours import OpeningHours, total_us
from scenarios.calendar.real_weeks import RealWeeks, StoredWeeks
from scenarios.values.units import CLOCK_DAY_US, UNITS, UnitError

HOURS = OpeningHours("09:00-15:00", 24, (5, 53))
"""Day 0 begins at 5 and lasts 48; later days last 24."""
WEEKS = StoredWeeks(datetime.date(2027, 1, 4), (datetime.date(2027, 1, 13),), (5, 6))
"""Weeks from a Monday, with a holiday on the second Wednesday."""
HOUR_US = CLOCK_DAY_US // 24


def test_opening_hours_scale_with_the_length_of_each_simulated_day():
    assert list(HOURS.periods(0, 90)) == [(23, 35), (62, 68), (86, 90)]
    assert HOURS.within(30, 87) == 5 + 6 + 1
    assert HOURS.within(35, 62) == 0


@settings(max_examples=50)
@given(
    openings=st.lists(st.integers(0, 200), max_size=4, unique=True).map(sorted),
    hours=st.tuples(st.integers(0, 700), st.integers(0, 700)),
)
def test_the_time_within_a_period_is_the_total_of_its_open_parts(openings, hours):
    openings_us = tuple(hour * HOUR_US for hour in openings)
    from_us, until_us = (hour * HOUR_US for hour in hours)
    for calendar in (
        WEEKS.timetable(openings_us),
        OpeningHours("09:00-15:00", CLOCK_DAY_US, openings_us, WEEKS),
        OpeningHours("00:00-24:00", 7 * HOUR_US + 1, openings_us),
    ):
        assert calendar.within(from_us, until_us) == total_us(calendar.periods(from_us, until_us))


def test_thousands_of_years_are_measured_without_visiting_their_days(monkeypatch):
    span_us, visits = RealWeeks.span_us, iter(range(100))

    def counted(timetable, number):
        assert next(visits, None) is not None, "too many days were visited"
        return span_us(timetable, number)

    monkeypatch.setattr(RealWeeks, "span_us", counted)
    weeks = 400_000
    until_us, days = weeks * 7 * CLOCK_DAY_US, weeks * 5 - 1
    assert WEEKS.timetable(()).within(0, until_us) == days * CLOCK_DAY_US
    hours = OpeningHours("09:00-15:00", CLOCK_DAY_US, (), WEEKS)
    assert hours.within(0, until_us) == days * 6 * HOUR_US


def test_closing_instant_is_outside_opening_hours_and_counts_towards_the_next_close():
    assert [at in HOURS for at in (0, 22, 23, 34, 35)] == [False, False, True, True, False]
    assert [HOURS.close_after(at) for at in (0, 34, 35, 68)] == [35, 35, 68, 92]


def test_a_market_may_be_open_until_midnight():
    hours = OpeningHours("00:00-24:00", 24)
    assert (hours.within(3, 100), hours.close_after(24)) == (97, 48)


def test_opening_hours_are_normalised_to_one_format():
    assert UNITS["hours"].parse(" 9:30 - 15:00") == "09:30-15:00"


@pytest.mark.parametrize(
    "text", ["9-15", "22:00-06:00", "09:00-09:00", "09:00-24:01", "9:60-15:00", 6]
)
def test_malformed_opening_hours_are_refused(text):
    with pytest.raises(UnitError, match="expected"):
        UNITS["hours"].parse(text)
