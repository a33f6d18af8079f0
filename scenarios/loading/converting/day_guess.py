"""Guesses the length of a business day for an old scenario file that doesn't state it.

Versions 1 to 5 of the file format (*schemas*) infer that length from the rest of the file. The
guess must never change, or old files would give other results. The module ``migration`` writes the
outcome into ``calendar.day``.

- By default, a day is *short*: it lasts 20 virtual seconds.
- If the file needs business days only for its *verbs* (actions such as ``issue``), the loader first
  tries *real* days of 24 hours.
- If the run then lasts less than a day, but seems to need a later day, the loader starts again with
  short days.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from scenarios.schema import Scenario
from scenarios.syntax.conversion import is_fully_converted
from scenarios.syntax.raw import Raw, tables

SHORT_DAY: Final = "20s"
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
        """Whether this attempt uses real days, but may still have to give them up."""

    def day_for_verbs(self, calendar: Raw) -> str:
        """The length of a day for a file that needs business days only for its verbs.

        Real days are preferred, because a short outage then makes no business late. Days are short
        in the second attempt, and if the table ``calendar`` states anything but ``start``.
        """
        self._is_trial = self._may_be_real and calendar.keys() <= {"start"}
        return "24h" if self._is_trial else SHORT_DAY

    def keep_if_long(self, scenario: Scenario) -> None:
        """End the trial in favour of real days, if the run lasts a day or more."""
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


def load_guessing_days[Loaded](attempt: Callable[[DayGuess], Loaded]) -> Loaded:
    """Load a file, and load it again with short days if real ones were tried and don't fit."""
    with suppress(_NeedsShortDays):
        return attempt(DayGuess(may_be_real=True))
    return attempt(DayGuess(may_be_real=False))


def short_days_warnings(clock_paths: Iterable[str]) -> Iterator[str]:
    """Yields a warning if a file gives times of day, in the fields at ``clock_paths``, but gets
    short days by default. Only the first such field is named."""
    for path in islice(clock_paths, 1):
        yield (
            f"{path} has a time of day, but a day lasts only {SHORT_DAY} here, so a short outage "
            f'counts as hours; set calendar.day = "24h", or "{SHORT_DAY}" to confirm it'
        )
