"""The defaults that schemas 1 to 5 guess from other parts of a file. They must never change.

A day lasts 20 seconds, and the first one begins 500 ms into the run. But if only verbs ask for
business days, the loader first tries days of 24 hours. It loads the file again with short days if
the run lasts less than a day and seems to need a later one.

From schema 6 on, no default depends on an unrelated part of the file.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from scenarios.market import genesis_merge
from scenarios.market.genesis_spec import GenesisSpec
from scenarios.market.raw_genesis import Raw, tables
from scenarios.schema import Calendar
from scenarios.units import show_duration

SHORT_DAY: Final = show_duration(Calendar().day)
_UNDATED: Final = ("verbs", "days", "script", "transfers")
"""The workloads that don't wait for later business days."""


def try_real_days(document: Raw) -> bool:
    """Give 24 hours to days that only verbs asked for, so that a short outage makes nothing late.
    Return False if the file states their length or their hours."""
    calendar = document.get("calendar", {})
    if not isinstance(calendar, dict) or calendar.keys() - {"start"}:
        return False
    document["calendar"] = calendar | {"day": "24h"}
    return True


def needs_short_days(document: Raw, *, has_errors: bool) -> bool:
    """Whether a run of less than a day may need a later one, for an offer, date or workload."""
    workloads = tables(document, "workload")
    return has_errors or any(workload.get("kind") not in _UNDATED for workload in workloads)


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
