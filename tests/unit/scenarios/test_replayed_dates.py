"""The dates of a published series that the days of a run replay."""

from datetime import date, timedelta
from itertools import product

import pytest

from scenarios.workload.replayed_dates import WeekStart, published_weekend, replayed_date


def working_days(first: date, weekend: tuple[int, ...]) -> list[date]:
    days = (first + timedelta(days) for days in range(70))
    return [day for day in days if day.weekday() not in weekend]


@pytest.mark.parametrize("run_weekend", [(5, 6), (4, 5), (6,)])
@pytest.mark.parametrize("weekend", [(5, 6), (4, 5)])
def test_every_published_date_is_replayed_without_drift(run_weekend, weekend):
    days = working_days(date(2027, 3, 1), run_weekend)
    dates = working_days(date(2020, 3, 2), weekend)
    assert published_weekend(dates) == weekend
    for first, start in product(days[:6], dates[:5]):
        run, source = WeekStart(first, run_weekend), WeekStart(start, weekend)
        replayed = {day: replayed_date(day, run, source) for day in days if day >= first}
        seen = {max(known for known in dates if known <= day) for day in replayed.values()}
        assert seen == {day for day in dates if start <= day <= max(seen)}
        assert all(abs((replayed[day] - start) - (day - first)).days <= 2 for day in replayed)
