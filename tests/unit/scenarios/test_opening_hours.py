"""Opening hours as periods of virtual time."""

import pytest

from scenarios.calendar.opening_hours import OpeningHours
from scenarios.values.units import UNITS, UnitError

HOURS = OpeningHours("09:00-15:00", 24, (5, 53))
"""Day 0 begins at 5 and lasts 48; later days last 24."""


def test_opening_hours_scale_with_the_length_of_each_simulated_day():
    assert list(HOURS.periods(0, 90)) == [(23, 35), (62, 68), (86, 90)]
    assert HOURS.within(30, 87) == 5 + 6 + 1
    assert HOURS.within(35, 62) == 0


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
