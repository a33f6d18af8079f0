"""Fills in the times that a scenario's workloads leave out, such as ``start`` and ``stop``.

A *workload* is a table that generates transactions. The defaults of its time fields assume a short
simulated day in which the market is always open. If the scenario has opening hours, the defaults
must be moved into those hours. This module writes them into the parsed TOML, so that a saved copy
of the scenario states them explicitly and sends its transactions at the same times.
"""

from itertools import pairwise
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


def is_steady(table: dict[str, Any]) -> bool:
    """Whether a workload's table is of a kind that has a ``rate``."""
    kind = str(table.get("kind"))
    return kind in WORKLOADS and issubclass(WORKLOADS[kind], Steady)


def default_stop_to_end(document: dict[str, Any]) -> None:
    """Default the ``stop`` of each workload with a ``rate`` to the end of the run."""
    for table in tables(document, "workload"):
        if is_steady(table) and "duration" in document:
            table.setdefault("stop", document["duration"])


def fill_default_times(document: dict[str, Any], hours: str, days: DayGrid) -> None:
    """Fill in the workloads' omitted times, in place, to suit ``hours``, such as "09:00-17:00".

    A default time counts from the market's opening. If the market is open for less than
    ``SHORT_DAY_US``, the default times are scaled down in proportion.
    """
    try:
        parse_hours(hours)
    except UnitError:  # a later phase of loading reports it
        hours = ALL_DAY
    opens_us, closes_us = OpeningHours(hours, days.day_us, days.openings_us).of_day(0)
    offset_us = OpeningHours(hours, days.day_us).of_day(0)[0]  # from a day's start to its opening

    def after(since_us: int, kind: str, name: str) -> str:
        """A time as text: ``since_us`` plus the default of a field, scaled down to short hours."""
        open_us = min(SHORT_DAY_US, closes_us - opens_us)
        return f"{since_us + _default_us(kind, name) * open_us // SHORT_DAY_US}us"

    for table in tables(document, "workload"):
        kind = str(table.get("kind"))
        if is_steady(table):
            if not {"start", "stop"} <= table.keys():
                table.setdefault("within_hours", True)
            if table.get("within_hours"):
                table.setdefault("start", f"{opens_us}us")
        if kind in STARTS_LATER:
            table.setdefault("start", after(opens_us, kind, "start"))
        for name in reversed(FROM_MIDNIGHT.get(kind, ())):
            if name not in table:
                table[name] = after(offset_us, kind, name)
            elif not _is_at_least(table[name], offset_us + SHORT_DAY_US):
                break  # The earlier steps must precede this time, so they can't follow the opening.


def times_within(kind: str, day_us: int) -> dict[str, str]:
    """The default times of a workload, scaled down to a day that is too short for them; otherwise
    empty."""
    defaults_us = {name: _default_us(kind, name) for name in FROM_MIDNIGHT[kind]}
    if max(defaults_us.values()) < day_us:
        return {}
    return {name: f"{at_us * day_us // SHORT_DAY_US}us" for name, at_us in defaults_us.items()}


def omitted_times(document: dict[str, Any]) -> list[tuple[dict[str, Any], str, str]]:
    """List each time of day that a workload leaves out, although a step precedes it: the workload's
    table, the field of that earlier step, and the omitted field."""
    omitted = []
    for table in tables(document, "workload"):
        for earlier, name in pairwise(FROM_MIDNIGHT.get(str(table.get("kind")), ())):
            if name not in table:
                omitted.append((table, earlier, name))
    return omitted


def follow_earlier_step(table: dict[str, Any], earlier: str, name: str) -> None:
    """If the default time ``name`` isn't after the time ``earlier``, move it there, in place. The
    two are then as far apart as their defaults."""
    earlier_default_us, default_us = (_default_us(table["kind"], key) for key in (earlier, name))
    at_us = parse_duration(table[name]) if name in table else default_us
    if _is_at_least(table.get(earlier), at_us):
        table[name] = f"{parse_duration(table[earlier]) + default_us - earlier_default_us}us"


def _default_us(kind: str, name: str) -> int:
    fields = msgspec.structs.fields(WORKLOADS[kind])
    return int(next(field.default for field in fields if field.name == name))


def _is_at_least(duration: Any, least_us: int) -> bool:
    try:
        return parse_duration(duration) >= least_us
    except UnitError:  # a later phase of loading reports it
        return False
