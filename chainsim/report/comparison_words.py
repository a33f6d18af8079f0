"""Describes in plain language how runs differ in outcome and in settings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.compared_money import has_like_money, money_sentences
from chainsim.report.plain_words import plain
from chainsim.results.outcome import outcome_of
from chainsim.results.story.alarms import holdings
from chainsim.results.summary import RunSummary
from chainsim.text.prose import listed
from scenarios.metrics import METRICS

MAX_SETTINGS: Final = 2
"""Number of differing settings that are named; the rest are counted."""

ALIKE_US: Final = 100_000
"""Users don't notice smaller differences between durations."""

CAPTIONS: Final = ("name", "title", "description")
"""The settings that have no effect on a run."""

PART: Final = re.compile(r"((?:faults|workload)\[\d+\])\..*")
"""Matches the path of a field within a fault or a workload."""


def in_words(
    names: Sequence[str], summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]
) -> str:
    """Summarises each run's money, its outcome for users, and then the differing settings. Each
    item of ``settings`` is a name followed by its value in each run."""
    changes = _changes(settings)
    is_related = len({it.scenario for it in summaries}) == 1 or len(changes) <= MAX_SETTINGS + 1
    is_alike = is_related and len({(it.seed, it.version, it.world) for it in summaries}) == 1
    is_change = is_alike and len(names) == 2 and bool(changes) and "duration" not in changes
    money = list(money_sentences(names, summaries, is_change=is_change))
    contrasts = list(_contrasts(summaries))
    clauses = [f"{name}: {', '.join(own)}" for name, *own in zip(names, *contrasts, strict=True)]
    service = ["; ".join(clauses)] if contrasts else [] if money else ["Users were served alike"]
    cause = (
        _differing(summaries, changes) if is_related else "These are runs of different scenarios"
    )
    return "\n".join(". ".join(line) + "." for line in (money, [*service, cause]) if line)


def _safety(summary: RunSummary) -> str:
    return (
        "safety was violated"
        if "safety" in outcome_of(summary).violated
        else "no check of safety failed"
    )


def _contrasts(summaries: Sequence[RunSummary]) -> Iterator[list[str]]:
    """For each aspect in which the runs differ (holdings, or a figure that all recorded),
    yields one phrase per run. A violation of safety is mentioned even if all runs have it."""
    is_like = has_like_money(summaries) and not any(it.money.count("failed") for it in summaries)
    states = [holdings(it) if it.has_assets else _safety(it) for it in summaries]
    is_unsafe = any("safety" in outcome_of(it).violated for it in summaries)
    if is_unsafe or (is_like and len(set(states)) > 1):
        yield states
    measured = [summary.measured for summary in summaries]
    for name, metric in METRICS.items():
        if metric.plain and all(name in own for own in measured):
            figures = [own[name] for own in measured]
            spread = max(it.value for it in figures) - min(it.value for it in figures)
            if len({*map(str, figures)}) > 1 and (metric.unit != "duration" or spread >= ALIKE_US):
                yield [f"{run.measured[name]} {plain(run, name)}" for run in summaries]


def _changes(settings: Sequence[tuple[str, ...]]) -> dict[str, str]:
    """The differing settings, each with its values in brackets. A fault or workload is one."""
    changes: dict[str, str] = {}
    for name, *values in (it for it in settings if it[0] not in CAPTIONS):
        part = PART.fullmatch(name)
        if part is None or name.endswith(".kind"):
            changes[part[1] if part else name] = f" ({' / '.join(v.strip('()') for v in values)})"
        else:
            changes.setdefault(part[1], "")
    return changes


def _differing(summaries: Sequence[RunSummary], changes: dict[str, str]) -> str:
    words = [f"{name}{values}" for name, values in changes.items()]
    if len(words) > MAX_SETTINGS + 1:
        words[MAX_SETTINGS:] = [f"{len(words) - MAX_SETTINGS} more settings"]
    if words:
        return f"The runs differ in {listed(words)}"
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
