"""Describes in plain language how runs differ in outcome and in settings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.narrative import holdings
from chainsim.report.plain_words import listed, plain
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.values import Column
from chainsim.results.outcome import outcome_of
from chainsim.results.summary import RunSummary
from scenarios.metrics import METRICS

MAX_SETTINGS: Final = 2
"""Number of differing settings that are named; the rest are counted."""

ALIKE_US: Final = 100_000
"""Users don't notice smaller differences between durations."""

PART: Final = re.compile(r"((?:faults|workload)\[\d+\])\..*")
"""Matches the path of a field within a fault or a workload."""


def in_words(
    names: Sequence[str], summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]
) -> str:
    """Summarises each run's outcome for users, then the differing settings. Each item of
    ``settings`` is a name followed by its value in each run."""
    contrasts = list(_contrasts(summaries))
    clauses = [f"{name}: {', '.join(own)}" for name, *own in zip(names, *contrasts, strict=True)]
    service = "; ".join(clauses) if contrasts else ""
    if not has_like_money(summaries):
        limits = (wording.SOURCES[it.money.source] for it in summaries)
        name, limit = next(it for it in zip(names, limits, strict=True) if it[1])
        caveat = f"Money is not compared with {name}: {limit}"
        service = f"{service}. {caveat}" if service else caveat
    return f"{service or 'Users were served alike'}. {_differing_settings(summaries, settings)}."


def has_like_money(summaries: Sequence[RunSummary]) -> bool:
    """Whether the runs' totals count the same kinds of settlement, so that they can be compared."""
    return len({it.money.source for it in summaries if it.has_assets}) <= 1


def _harms(summaries: Sequence[RunSummary]) -> Iterator[list[str]]:
    """Yields one phrase per run on failed money, and on late money, if the runs differ in it."""
    verbs: dict[Column, str] = {"failed": "failed to settle"}
    if any("late" in outcome_of(it).concerns for it in summaries):
        verbs["late"] = "settled late"
    for column, verb in verbs.items():
        values = [wording.values(it.money, column) for it in summaries]
        if len(set(values)) > 1:
            yield [f"{it or 'nothing'} {verb}" for it in values]


def _safety(summary: RunSummary) -> str:
    return (
        "safety was violated"
        if "safety" in outcome_of(summary).violated
        else "no check of safety failed"
    )


def _contrasts(summaries: Sequence[RunSummary]) -> Iterator[list[str]]:
    """For each aspect in which the runs differ (holdings, money, or a figure that all recorded),
    yields one phrase per run. A violation of safety is mentioned even if all runs have it."""
    is_like = has_like_money(summaries)
    harms = list(_harms(summaries)) if is_like else []
    states = [holdings(it) if it.has_assets else _safety(it) for it in summaries]
    is_unsafe = any("safety" in outcome_of(it).violated for it in summaries)
    if is_unsafe or (is_like and not harms and len(set(states)) > 1):
        yield states
    yield from harms
    measured = [summary.measured for summary in summaries]
    for name, metric in METRICS.items():
        if metric.plain and all(name in own for own in measured):
            figures = [own[name] for own in measured]
            spread = max(it.value for it in figures) - min(it.value for it in figures)
            if len({*map(str, figures)}) > 1 and (metric.unit != "duration" or spread >= ALIKE_US):
                yield [f"{run.measured[name]} {plain(run, name)}" for run in summaries]


def _differing_settings(
    summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]
) -> str:
    if len({summary.scenario for summary in summaries}) > 1:
        return "These are runs of different scenarios"
    found: dict[str, str] = {}
    for name, *values in settings:
        part = PART.fullmatch(name)
        if part is None or name.endswith(".kind"):
            found[part[1] if part else name] = f" ({' / '.join(v.strip('()') for v in values)})"
        else:
            found.setdefault(part[1], "")
    words = [f"{name}{values}" for name, values in found.items()]
    if len(words) > MAX_SETTINGS + 1:
        words[MAX_SETTINGS:] = [f"{len(words) - MAX_SETTINGS} more settings"]
    if words:
        return f"The runs differ in {listed(words)}"
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
