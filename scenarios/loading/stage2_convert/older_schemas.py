"""Supplies the defaults for scenario files in the old formats, ``schema = 1`` to 5.

Those formats guess the length of a business day from the rest of the file. The guess must never
change, or old files would give other results. From schema 6 on, nothing is guessed.

- By default, a day is *short*: it lasts 20 virtual seconds, and the first begins after 500 ms.
- If the file needs business days only for its *verbs* (actions such as ``issue``), the loader first
  tries *real* days of 24 hours.
- If the run then lasts less than a day, but seems to need a later day, the loader starts again with
  short days.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from scenarios.market import genesis_merge
from scenarios.schema import Calendar, Scenario
from scenarios.syntax.conversion import is_fully_converted
from scenarios.syntax.raw import Raw, tables
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.values.units import show_duration

SHORT_DAY: Final = show_duration(Calendar().day)
_UNDATED: Final = ("verbs", "days", "script", "transfers")
"""The workloads that don't wait for later business days."""


class _NeedsShortDays(Exception):
    """Ends an attempt to load a file with days of 24 hours."""


class DayGuess:
    """Tracks whether one attempt to load a file is trying real days, and ends it if they don't
    fit."""

    def __init__(self, *, may_be_real: bool) -> None:
        self._may_be_real = may_be_real
        self._is_trial = False

    def try_real_days(self, document: Raw) -> None:
        """Give the days 24 hours, so that a short outage makes nothing late, unless the file
        states their length or their hours."""
        calendar = document.get("calendar", {})
        if self._may_be_real and isinstance(calendar, dict) and calendar.keys() <= {"start"}:
            document["calendar"] = calendar | {"day": "24h"}
            self._is_trial = True

    def keep_if_long(self, scenario: Scenario) -> None:
        """Keep real days for good if the run lasts a day or more."""
        if (
            self._is_trial
            and is_fully_converted(scenario.duration)
            and is_fully_converted(scenario.calendar)
        ):
            self._is_trial = scenario.duration < scenario.calendar.day

    def confirm(self, document: Raw, *, has_errors: bool) -> None:
        """Raises ``_NeedsShortDays`` if real days are still on trial, and the file has errors or a
        workload that may wait for a later day."""
        kinds = (workload.get("kind") for workload in tables(document, "workload"))
        if self._is_trial and (has_errors or any(kind not in _UNDATED for kind in kinds)):
            raise _NeedsShortDays


def load_guessing_days(attempt: Callable[[DayGuess], Scenario]) -> Scenario:
    """Load a file, and load it again with short days if real ones were tried and don't fit."""
    with suppress(_NeedsShortDays):
        return attempt(DayGuess(may_be_real=True))
    return attempt(DayGuess(may_be_real=False))


def holders_without_account(market: GenesisSpec) -> set[str]:
    """Returns the parties that get an account by default. If the file lists any accounts or crowds
    of investors, none does: a party without an account is then taken to lack one on purpose."""
    if market.accounts or market.crowds:
        return set()
    return genesis_merge.holders_without_account(market)


def short_days_warnings(clock_paths: Iterable[str]) -> Iterator[str]:
    """Yields a warning if a file gives times of day, in the fields at ``clock_paths``, but gets
    short days by default. Only the first such field is named."""
    for path in islice(clock_paths, 1):
        yield (
            f"{path} has a time of day, but a day lasts only {SHORT_DAY} here, so a short outage "
            f'counts as hours; set calendar.day = "24h", or "{SHORT_DAY}" to confirm it'
        )
