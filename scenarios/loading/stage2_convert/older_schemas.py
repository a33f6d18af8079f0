"""Guesses the defaults of scenario files with ``schema = 1`` to 5. These guesses must never change.

In such files, a business day is *short* by default: it lasts 20 virtual seconds, and the first one
begins 500 ms into the run. But if only *verbs* (steps such as ``issue``) ask for business days, the
loader first tries *real* days of 24 hours. It loads the file again with short days if the run lasts
less than a day and seems to need a later one.

From schema 6 on, no default depends on an unrelated part of the file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from scenarios.market import genesis_merge
from scenarios.schema import Calendar, Scenario
from scenarios.syntax.conversion import whole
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
        """Settle on real days if the run lasts a day or more."""
        if self._is_trial and whole(scenario.duration) and whole(scenario.calendar):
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
    """The parties that get an account by default. Where a genesis has any accounts, a party is
    taken to lack one on purpose."""
    if market.accounts or market.crowds:
        return set()
    return genesis_merge.holders_without_account(market)


def short_days_warnings(clock_paths: Iterable[str]) -> Iterator[str]:
    """At most one warning for a file that gets short days by default, although the fields at
    ``clock_paths`` give times of day."""
    for path in islice(clock_paths, 1):
        yield (
            f"{path} has a time of day, but a day lasts only {SHORT_DAY} here, so a short outage "
            f'counts as hours; set calendar.day = "24h", or "{SHORT_DAY}" to confirm it'
        )
