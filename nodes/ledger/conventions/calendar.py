"""Business-day arithmetic. The argument ``closed`` has the market's weekend and holidays."""

from calendar import monthrange
from collections.abc import Iterator
from datetime import date, timedelta
from typing import Final

from nodes.ledger.conventions.closed_days import Closed, ClosedDays

ONE_DAY: Final = timedelta(days=1)


def is_business_day(day: date, closed: Closed) -> bool:
    """True unless ``day`` is on the weekend or a holiday."""
    return day not in ClosedDays.of(closed)


def next_business_day(day: date, closed: Closed) -> date:
    """The first business day after ``day``."""
    day += ONE_DAY
    while not is_business_day(day, closed):
        day += ONE_DAY
    return day


def business_days(first: date, closed: Closed) -> Iterator[date]:
    """Yield ``first`` and all business days after it."""
    while True:
        yield first
        first = next_business_day(first, closed)


def previous_business_day(day: date, closed: Closed) -> date:
    """The last business day before ``day``."""
    day -= ONE_DAY
    while not is_business_day(day, closed):
        day -= ONE_DAY
    return day


def business_days_before(day: date, count: int, closed: Closed) -> date:
    """The business day that lies ``count`` business days before ``day``."""
    for _ in range(count):
        day = previous_business_day(day, closed)
    return day


def add_months(day: date, months: int) -> date:
    """Shift ``day`` by whole months, clamping to the last day of a shorter month."""
    year, month = divmod(day.year * 12 + day.month - 1 + months, 12)
    _, last = monthrange(year, month + 1)
    return date(year, month + 1, min(day.day, last))
