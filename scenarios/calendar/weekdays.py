"""Converts between the names of weekdays, as scenarios write them, and a ledger's weekend."""

from collections.abc import Iterable
from typing import Final, Literal, get_args

from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, Weekend

Weekday = Literal["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"]

WEEKDAYS: Final[tuple[Weekday, ...]] = get_args(Weekday)
"""The names in the order of ``date.weekday()``."""


def weekend_of(names: object) -> Weekend:
    """The weekend that ``names``, the value of ``genesis.weekend``, states; else the usual one.

    The value need not be valid: the result always leaves a business day.
    """
    if not isinstance(names, list | tuple):
        return USUAL_WEEKEND
    weekend = tuple(number for number, name in enumerate(WEEKDAYS) if name in names)
    return weekend if len(weekend) < len(WEEKDAYS) else USUAL_WEEKEND


def show_days(numbers: Iterable[int]) -> str:
    """Name some weekdays, as in "Friday and Saturday"."""
    *others, last = [WEEKDAYS[number].title() for number in numbers] or ["none"]
    return f"{', '.join(others)} and {last}" if others else last


def show_week(weekend: Weekend) -> str:
    """Name the business days of a week, as in "Sunday to Thursday"."""
    days = [day for day in range(7) if day not in weekend]
    starts = [day for day in days if (day - 1) % 7 in weekend] or [0]
    if len(starts) > 1 or len(days) < 3:
        return show_days(days)
    return f"{show_days(starts)} to {show_days([(starts[0] + len(days) - 1) % 7])}"
