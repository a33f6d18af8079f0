"""Builds a scenario's timetable from its parsed TOML (the *document*), before that is validated.

The timetable maps dates to the simulator's time. The loader needs it early, to convert the dates
that users write in place of durations.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from nodes.ledger.conventions.calendar import is_business_day
from nodes.ledger.instruments.validation import LATEST_YEAR
from scenarios.loading.user_notation import default_times
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import merged
from scenarios.plan.timetable import Timetable, timetable_of
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped_calendars
from scenarios.syntax.conversion import Converter
from scenarios.syntax.raw import Raw, placed_steps, tables
from scenarios.tables.meanings import Meanings
from scenarios.values.units import (
    UnitError,
    parse_moment,
)
from scenarios.workload import WORKLOADS, Workload

MIDNIGHT: Final = "00:00"


def document_timetable(document: Raw) -> Timetable | None:
    """The document's timetable; None if its calendar is invalid."""
    # The times at which days open may themselves be written as dates. So a first pass finds only
    # the business days, and a second converts those dates as if all days had the same length.
    dates = _read_timetable(document, lambda _: 0)
    if dates is None:
        return None
    regular = type(dates)(dates.first, dates.closed, dates.day_us)
    return _read_timetable(document, regular.time_of)


def _read_timetable(document: Raw, time_of: Callable[[datetime.datetime], int]) -> Timetable | None:
    """Convert only the parts of a document that determine its timetable."""

    def plain(unit: str, value: Any, _path: str) -> Any:
        """Replace a date by a duration, and an invalid one by "0s"."""
        with suppress(UnitError):  # the conversion of the whole document reports it
            return (
                f"{time_of(moment)}us"
                if unit == "time" and (moment := parse_moment(value, opening=MIDNIGHT))
                else value
            )
        return "0s"

    genesis = document.get("genesis", {})
    if isinstance(genesis, dict):
        dated = ("include", "calendar", "weekend", "fx")
        genesis = {key: genesis[key] for key in dated if key in genesis}
    steps = [
        step for _, step in placed_steps(document) if step.get("tx") in ("DAY_OPEN", "HOLIDAYS_ADD")
    ]
    openers = (
        load for load in tables(document, "workload") if load.get("kind") in ("days", "market")
    )
    # A minimal scenario with only those parts.
    part = {"name": "days", "duration": "0s", "validators": [], "genesis": genesis}
    part["schema"] = Meanings.of(document).version
    given = document.get("calendar", {})  # wrong opening hours don't keep dates from being placed
    part["calendar"] = (
        given | {"hours": default_times.ALL_DAY} if isinstance(given, dict) else given
    )
    part["workload"] = [*openers, {"kind": "script", "steps": steps}]
    converter = Converter({Workload: WORKLOADS}, plain)
    scenario = converter.struct(Scenario, part)
    calendar = scenario.genesis.calendar
    if isinstance(calendar, str) and calendar not in shipped_calendars():
        return None
    if any(not error.path.startswith("workload") for error in converter.errors):
        return None
    if (
        not scenario.calendar.day
        or first_business_day(scenario, merged(scenario)).year > LATEST_YEAR
    ):
        return None
    timetable = timetable_of(scenario, drawn=False)
    return timetable if is_business_day(timetable.first, timetable.closed) else None
