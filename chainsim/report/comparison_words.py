"""Describes in plain language how runs differ in outcome and in settings."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final

from chainsim.report.narrative import narrative
from chainsim.report.plain_words import listed, within
from chainsim.results.summary import RunSummary

MAX_SETTINGS: Final = 2
"""Number of differing settings that are named; the rest are counted."""

PART: Final = re.compile(r"((?:faults|workload)\[\d+\])\..*")
"""Matches the path of a field within a fault or a workload."""


def in_words(
    names: Sequence[str], summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]
) -> str:
    """Summarises each run's outcome for users, then the differing settings. Each item of
    ``settings`` is a name followed by its value in each run."""
    answers = [[question(summary) for question in QUESTIONS] for summary in summaries]
    unsafe = any(not c.ok and c.kind in ("safety", "money") for s in summaries for c in s.checks)
    differing = [
        place
        for place, found in enumerate(zip(*answers, strict=True))
        if len(set(found)) > 1 or (unsafe and QUESTIONS[place] is _money)
    ]
    if not differing:
        return f"Users were served alike. {_differing_settings(summaries, settings)}."
    clauses = [
        f"{name}: {', '.join(answer[place] for place in differing)}"
        for name, answer in zip(names, answers, strict=True)
    ]
    return f"{'; '.join(clauses)}. {_differing_settings(summaries, settings)}."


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


def _money(summary: RunSummary) -> str:
    return narrative(summary).money.partition(":")[0].rstrip(".").removeprefix("So ").lower()


def _answered(summary: RunSummary) -> str:
    work = summary.transactions
    offered = max(work.offered, work.submitted)
    return f"{work.final:,} of {offered:,} transactions were answered"


def _waited(summary: RunSummary) -> str:
    longest_us = summary.finality_us.max
    return (
        "no user got an answer"
        if longest_us is None
        else f"users waited up to {within(longest_us)}"
    )


QUESTIONS: Final[tuple[Callable[[RunSummary], str], ...]] = (_money, _answered, _waited)
