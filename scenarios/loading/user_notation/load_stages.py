"""Derives the ``rate`` and the ``stop`` of each workload that has ``stages``.

It works on the *document*, the parsed TOML. A loaded workload always has both fields, but a file
states only the stages, so that a change of them can't leave the others stale. Invalid values are
skipped here, and reported when the document is converted.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from typing import Any

from scenarios.errors import ScenarioError
from scenarios.loading.user_notation.default_times import is_steady
from scenarios.schema import Scenario
from scenarios.syntax.raw import Raw, tables, tables_with_paths
from scenarios.values.units import UnitError, parse_duration, parse_rate, show_rate
from scenarios.workload.steady import DEFAULT_START_US, Steady


def choose_rate_or_stages(document: Raw, overridden: Collection[str]) -> Iterator[ScenarioError]:
    """Report the workloads that have both ``rate`` and ``stages``. If one of the two is among the
    ``overridden`` paths, it replaces the other instead, and an overriding rate keeps the length."""
    for path, table in _staged_tables(document):
        if "rate" not in table:
            continue
        sets_rate, sets_stages = (f"{path}.{name}" in overridden for name in ("rate", "stages"))
        if sets_rate == sets_stages:
            yield ScenarioError(f"{path}.rate", "the stages give the rate; remove rate or stages")
        elif sets_stages:
            del table["rate"]
            if f"{path}.stop" not in overridden:
                table.pop("stop", None)


def derive_from_stages(document: Raw, plain: Callable[[Any, str], Any]) -> None:
    """Add the derived fields, in place. ``plain`` converts a date at a path to a duration."""
    for path, table in _staged_tables(document):
        start_us = DEFAULT_START_US
        with suppress(UnitError):
            start_us = parse_duration(plain(table.get("start"), f"{path}.start"))
        length_us, peak = 0, 1
        for stage in tables(table, "stages"):
            with suppress(UnitError):
                length_us += parse_duration(stage.get("for"))
            with suppress(UnitError):
                peak = max(peak, parse_rate(stage.get("rate")))
        table.setdefault("stop", f"{start_us + max(1, length_us)}us")
        if "rate" in table:  # An override has made it a level load.
            del table["stages"]
        table.setdefault("rate", show_rate(peak))


def omit_derived_fields(document: Raw, scenario: Scenario) -> None:
    """Remove the derived fields from the document of a loaded ``scenario``, in place."""
    for table, workload in zip(tables(document, "workload"), scenario.workload, strict=True):
        if isinstance(workload, Steady) and (profile := workload.profile()):
            del table["rate"]
            if workload.stop == profile.end_us:
                del table["stop"]


def _staged_tables(document: Raw) -> Iterator[tuple[str, Raw]]:
    for path, table in tables_with_paths(document, "workload"):
        if is_steady(table) and "stages" in table:
            yield path, table
