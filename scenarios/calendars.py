"""The shipped, reviewed lists of bank holidays: ``scenarios/data/calendar-NAME.csv``."""

from __future__ import annotations

import csv
import datetime
from functools import cache

from scenarios.data_files import data_names, data_text


def shipped_calendars() -> tuple[str, ...]:
    """The names of the shipped holiday calendars, valid in ``genesis.calendar``."""
    return data_names("calendar-", ".csv")


@cache
def shipped_holidays(name: str) -> tuple[datetime.date, ...]:
    """Bank holidays of a shipped calendar, in order. Raises ``FileNotFoundError``."""
    rows = csv.DictReader(data_text(f"calendar-{name}.csv").splitlines())
    return tuple(sorted(datetime.date.fromisoformat(row["date"]) for row in rows))
