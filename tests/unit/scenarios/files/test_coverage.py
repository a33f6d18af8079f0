"""Warnings on the years that a named calendar covers in part, and on days without settlement."""

import pytest

import chainsim
from tests.unit.scenarios.files.calendars import loaded

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("name", "start", "text"),
    [
        ("country:IN", "2026-06-10", "years 2036 to 2056 only in part: after 2035"),
        ("market:XNSE", "2026-06-10", "years 2036 to 2056 only in part: after 2035"),
        ("market:XBOM", "2026-06-10", "after 2035 it lacks Maha Shivaratri, Holi"),
        ("country:NP", "2026-06-10", "years 2033 to 2056 only in part: after 2032"),
        ("market:XNZE", "2026-06-10", "after 2052 it lacks Matariki"),
        ("country:FJ", "2045-06-14", "years 2044 to 2075 only in part: after 2035 it lacks Diwali"),
        ("country:GY", "1998-06-10", "years 1998 to 2000 only in part: before 2001"),
        ("country:LK", "2027-12-15", "no holidays after 2027"),
    ],
)
def test_calendar_whose_tables_end_names_the_years(name, start, text):
    assert sum(text in warning for warning in loaded(name, start)[1].cautions) == 1


@pytest.mark.parametrize("name", ["country:DK", "country:MX", "country:GH", "market:XLON"])
def test_abolished_renamed_or_occasional_holidays_are_no_gap(name):
    assert "only in part" not in str(loaded(name, "2021-06-10")[1])


def test_days_without_local_settlement_are_named_until_they_are_added():
    dates = "2026-03-23, 2026-07-10, 2026-11-06, 2026-12-07, 2026-12-24"
    [warning] = loaded("market:XBUE", "2026-11-06")[1].run_warnings
    assert f"does not settle on days that stay open here: {dates};" in warning
    assert "move calendar.start" in warning
    assert not loaded("market:XBUE", "2026-11-05")[1].run_warnings
    assert not loaded(f'["market:XBUE", {dates}]', "2026-11-05")[1].cautions


def test_python_api_warns_of_a_calendar_as_the_command_run_does():
    with pytest.warns(UserWarning, match="only in part"):
        chainsim.load("quick", ["calendar.start=2026-06-10", "genesis.calendar=market:XNSE"])
