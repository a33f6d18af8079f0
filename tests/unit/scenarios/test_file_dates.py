"""Exclusive end dates in calendars, and settlement dates on closed days in logs."""

from __future__ import annotations

from datetime import date
from typing import Any

import pytest

from scenarios.loader import ScenarioErrors, load_text
from tests.unit.scenarios.payment_logs import SCENARIO, rows_of

SPANS = "Start,End\n2026-03-30,2026-03-31\n2026-05-04,2026-05-06\n"


def calendar(content: str, options: str) -> str:
    return f"[genesis.calendar]\nfile = 'days.csv'\ntext = '''{content}'''\n{options}\n"


def summary_of(content: str, options: str) -> str:
    reports: list[Any] = []
    market = SCENARIO.partition("[[workload]]")[0]
    load_text(market + calendar(content, options), report=reports.append)
    return "\n".join(map(str, reports))


@pytest.mark.parametrize(
    ("more", "options", "closed", "warns"),
    [
        ("", "", 5, True),
        ("", "ends = 'inclusive'", 5, False),
        ("2026-06-01,", "ends = 'exclusive'", 4, False),
        ("2026-06-01,2026-06-01", "", 6, False),
    ],
)
def test_end_dates_may_be_exclusive(more: str, options: str, closed: int, warns: bool) -> None:
    summary = summary_of(SPANS + more, options)
    assert f"closed days: {closed}," in summary
    assert ('ends = "exclusive"' in summary) == warns


def test_exclusive_end_on_the_first_day_is_refused() -> None:
    with pytest.raises(ScenarioErrors, match="must end after its first day"):
        summary_of(SPANS + "2026-06-01,2026-06-01", "ends = 'exclusive'")


def due(day: str, weekends: str, securities: str = ",", more: str = "") -> date | None:
    content = "Timestamp,From,To,Amount,Value date,Security,Quantity\n"
    content += f"2026-03-27 15:30,north,south,99,{day},{securities}"
    rows = f"rows = {{ file = 'log.csv', weekends = '{weekends}', text = '''{content}''' }}\n"
    scenario = load_text(f"{SCENARIO}{rows}[[workload]]\nkind = 'days'\n{more}")
    return rows_of(scenario)[0].settlement_date


@pytest.mark.parametrize("securities", [",", "BUND,100"])
def test_value_date_on_a_weekend_moves_to_monday(securities: str) -> None:
    assert due("2026-03-28", "monday", securities) == date(2026, 3, 30)


@pytest.mark.parametrize("day", ["2026-03-29", "2026-03-30"])
def test_value_date_moves_past_a_holiday_with_the_option_that_the_error_names(day: str) -> None:
    holiday = calendar(SPANS, "ends = 'exclusive'")
    with pytest.raises(ScenarioErrors, match='weekends = "next-business-day"'):
        due(day, "monday", more=holiday)
    assert due(day, "next-business-day", more=holiday) == date(2026, 3, 31)
