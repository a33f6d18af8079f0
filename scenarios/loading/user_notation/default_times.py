"""Fills in the times that a scenario's workloads leave out, such as ``start`` and ``stop``.

A *workload* is a table that generates transactions. The defaults of its time fields assume a short
simulated day in which the market is always open. If the scenario has opening hours, the defaults
must be moved into those hours. This module writes them into the parsed TOML, so that a saved copy
of the scenario states them explicitly and sends its transactions at the same times.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from scenarios.calendar.business_days import DayGrid
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.syntax.raw import tables
from scenarios.values.units import UnitError, parse_duration, parse_hours
from scenarios.workload import WORKLOADS
from scenarios.workload.steady import Steady

ALL_DAY: Final = "00:00-24:00"
FROM_MIDNIGHT: Final = {
    "coupons": ("declare_after", "pay_after", "redeem_after"),
    "offer": ("settle_after",),
}
"""For each kind of workload, the time fields that count from the start of a day. They are listed in
the order of their transactions."""
STARTS_LATER: Final = ("offer", "onboarding")
"""The kinds of workload whose default ``start`` counts from the market's opening."""
DAILY: Final = ("days", "coupons", "commodity", "market")
"""The kinds of workload whose ``start`` is the beginning of the first business day."""
SHORT_DAY_US: Final = 20_000_000
"""The length of the day into which the workloads' default times fit."""
SENDING_TIMES: Final = {
    "auction": ("opens", "first_bid", "closes", "allots", "settles"),
    "offer": ("start", "close"),
    "onboarding": ("start",),
}
"""For each kind of workload except scripts, the fields that say when a transaction is sent."""


def default_stop_to_end(document: dict[str, Any]) -> None:
    """Default the ``stop`` of each ``trades`` workload to the end of the run."""
    for table in tables(document, "workload"):
        if table.get("kind") == "trades" and "duration" in document:
            table.setdefault("stop", document["duration"])


def fill_default_times(document: dict[str, Any], hours: str, days: DayGrid) -> None:
    """Fill in the workloads' omitted times, in place, to suit ``hours``, such as "09:00-17:00".

    A default time counts from the market's opening. If the market is open for less than
    ``SHORT_DAY_US``, the default times are scaled down in proportion.
    """
    try:
        parse_hours(hours)
    except UnitError:  # a later stage of loading reports it
        hours = ALL_DAY
    opens_us, closes_us = OpeningHours(hours, days.day_us, days.openings_us).of_day(0)
    offset_us = OpeningHours(hours, days.day_us).of_day(0)[0]  # from a day's start to its opening

    def after(since_us: int, kind: str, name: str) -> str:
        """A time as text: ``since_us`` plus the default of a field, scaled down to short hours."""
        [default_us] = (
            field.default for field in msgspec.structs.fields(WORKLOADS[kind]) if field.name == name
        )
        open_us = min(SHORT_DAY_US, closes_us - opens_us)
        return f"{since_us + default_us * open_us // SHORT_DAY_US}us"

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
        for name in reversed(FROM_MIDNIGHT.get(kind, ())):
            if name not in table:
                table[name] = after(offset_us, kind, name)
            elif not _is_at_least(table[name], offset_us + SHORT_DAY_US):
                break  # The earlier steps must precede this time, so they can't follow the opening.


def _is_at_least(duration: Any, least_us: int) -> bool:
    try:
        return parse_duration(duration) >= least_us
    except UnitError:  # a later stage of loading reports it
        return False
