"""Fills in the times that a scenario's workloads leave out, such as ``start`` and ``stop``.

The fields' own defaults assume a short simulated day that is always open. If the market has opening
hours, they are moved into those hours. This happens in the parsed TOML, so the loaded scenario
states them like any other time, and a saved copy of it plans the same.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from scenarios.calendar.business_days import DayGrid
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.schema import Calendar
from scenarios.syntax.raw import placed_tables, tables
from scenarios.values.units import UnitError, parse_hours
from scenarios.workload import WORKLOADS
from scenarios.workload.steady import Steady

ALL_DAY: Final = "00:00-24:00"
FROM_MIDNIGHT: Final = {
    "coupons": ("declare_after", "pay_after", "redeem_after"),
    "offer": ("settle_after",),
}
"""For each kind of workload, the time fields that count from the start of a day. Their defaults are
shifted all together or not at all, which keeps their order."""
STARTS_LATER: Final = ("offer", "onboarding")
"""The kinds of workload whose default ``start`` counts from the market's opening."""
DAILY: Final = ("days", "coupons", "commodity", "market")
"""The kinds of workload whose ``start`` is the beginning of the first business day."""
SENDING_TIMES: Final = {
    "auction": ("opens", "first_bid", "closes", "allots", "settles"),
    "offer": ("start", "close"),
    "onboarding": ("start",),
}
"""For each kind of workload except scripts, the fields that say when a transaction is sent."""


def start_at_zero(document: dict[str, Any], is_meant: Callable[[str], bool]) -> None:
    """Default the ``start`` of each daily workload to 0, if ``is_meant`` is true for its path."""
    for path, table in placed_tables(document, "workload"):
        if table.get("kind") in DAILY and is_meant(path):
            table.setdefault("start", "0s")


def stop_at_end(document: dict[str, Any]) -> None:
    """Default the ``stop`` of each ``trades`` workload to the end of the run."""
    for table in tables(document, "workload"):
        if table.get("kind") == "trades" and "duration" in document:
            table.setdefault("stop", document["duration"])


def fill_in(document: dict[str, Any], text: str, days: DayGrid) -> None:
    """Fill in the workloads' omitted times, in place, to suit the opening hours ``text``.

    A default time counts from the opening. Hours that are shorter than the default day shrink it.
    """
    try:
        parse_hours(text)
    except UnitError:  # the conversion reports it
        text = ALL_DAY
    opens_us, closes_us = OpeningHours(text, days.day_us, days.openings_us).of_day(0)
    usual_us, offset_us = Calendar().day, OpeningHours(text, days.day_us).of_day(0)[0]

    def after(since_us: int, kind: str, name: str) -> str:
        """A time as text: ``since_us`` plus the default of a field, scaled down to short hours."""
        [default_us] = (
            field.default for field in msgspec.structs.fields(WORKLOADS[kind]) if field.name == name
        )
        return f"{since_us + default_us * min(usual_us, closes_us - opens_us) // usual_us}us"

    for table in tables(document, "workload"):
        kind = str(table.get("kind"))
        if kind in WORKLOADS and issubclass(WORKLOADS[kind], Steady):
            if not {"start", "stop"} <= table.keys():
                table.setdefault("within_hours", True)
            if table.get("within_hours"):
                table.setdefault("start", f"{opens_us}us")
            table.setdefault("stop", document.get("duration"))
        if kind in STARTS_LATER:
            table.setdefault("start", after(opens_us, kind, "start"))
        if kind in FROM_MIDNIGHT and table.keys().isdisjoint(FROM_MIDNIGHT[kind]):
            table |= {name: after(offset_us, kind, name) for name in FROM_MIDNIGHT[kind]}
