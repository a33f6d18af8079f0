"""Warnings on the gaps of named calendars, and a comparison with QuantLib in both directions."""

import csv
from datetime import date, timedelta
from pathlib import Path

import pytest
import QuantLib as ql  # noqa: N813

from tests.cases import sized
from tests.unit.scenarios.files.calendars import loaded

pytestmark = pytest.mark.slow

YEAR = [date(2025, 1, 1) + timedelta(day) for day in range(365)]
"""A past year, because both sources only guess at future lunar and bridge holidays."""
PAIRS = Path(__file__).with_name("quantlib_calendars.csv").read_text().splitlines()
"""Each calendar with QuantLib's, and the days of ``YEAR`` that differ without a warning."""


@pytest.mark.parametrize(
    ("name", "day", "remedy"),
    [
        ("country:DK", date(2027, 5, 7), 'genesis.calendar=["country:DK", "market:XCSE"]'),
        ("country:mex", date(2026, 4, 2), 'genesis.calendar=["country:MX", "market:XMEX"]'),
        ("country:NO", date(2026, 12, 24), 'genesis.calendar=["country:NO", 2026-12-24]'),
        ("country:CN", date(2024, 2, 4), "genesis.weekend=[]"),
        ("country:HU", date(2025, 5, 17), "genesis.weekend=[]"),
    ],
)
def test_gap_is_named_until_its_remedy_changes_the_day(name, day, remedy):
    before, summary = loaded(name, day - timedelta(3))
    [warning] = [text for text, days in summary.cautions.items() if day in days]
    assert str(day) in warning
    assert remedy.partition("=")[0] in warning
    after, summary = loaded(name, day - timedelta(3), remedy)
    assert (day in after) != (day in before)
    assert not any(day in days for days in summary.cautions.values())


@pytest.mark.parametrize("name", ["country:PL", "market:ECB", "market:XTAI"])
def test_calendar_without_a_known_gap_has_no_warning(name):
    assert not loaded(name, "2025-01-15")[1].cautions


def silent_differences(name, counterpart):
    """The days without a warning that only QuantLib closes, and those that only chainsim closes."""
    country, _, market = counterpart.partition(".")
    build = getattr(ql, country)
    reference = build(getattr(build, market)) if market else build()
    closed, summary = loaded(name, "2024-12-18")
    warned = {day for days in summary.cautions.values() for day in days}
    differing = [
        day
        for day, theirs in zip(YEAR, map(ql.Date.from_date, YEAR), strict=True)
        if (day in closed) == reference.isBusinessDay(theirs)
        and day not in warned
        and closed.is_weekend(day) == reference.isWeekend(theirs.weekday())
    ]
    return [
        " ".join(f"{day:%m-%d}" for day in differing if (day in closed) == is_closed)
        for is_closed in (False, True)
    ]


@pytest.mark.parametrize(
    "row", list(csv.DictReader(PAIRS))[:: sized(4, 1)], ids=lambda row: row["calendar"]
)
def test_holidays_differ_from_quantlib_only_on_warned_or_listed_days(row):
    listed = [row["only quantlib closes"], row["only chainsim closes"]]
    assert silent_differences(row["calendar"], row["quantlib"]) == listed
