"""Says in words what differs between runs: what was set otherwise, and what users had of it."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final

from chainsim.report.narrative import narrative
from chainsim.report.plain_words import listed, within
from chainsim.results.summary import RunSummary

SETTINGS: Final = 2
"""Differing settings that are named; more are counted."""

PART: Final = re.compile(r"((?:faults|workload)\[\d+\])\..*")
"""A value of a fault or of a workload."""


def in_words(
    names: Sequence[str], summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]
) -> str:
    """What users had of each run, then what was set otherwise. ``settings``: of each setting that
    differs its name, then its value in each run."""
    answers = [[question(summary) for question in QUESTIONS] for summary in summaries]
    unsafe = any(not c.ok and c.kind in ("safety", "money") for s in summaries for c in s.checks)
    differing = [
        place
        for place, found in enumerate(zip(*answers, strict=True))
        if len(set(found)) > 1 or (unsafe and QUESTIONS[place] is _money)
    ]
    if not differing:
        return f"Users were served alike. {_set(summaries, settings)}."
    clauses = [
        f"{name}: {', '.join(answer[place] for place in differing)}"
        for name, answer in zip(names, answers, strict=True)
    ]
    return f"{'; '.join(clauses)}. {_set(summaries, settings)}."


def _set(summaries: Sequence[RunSummary], settings: Sequence[tuple[str, ...]]) -> str:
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
    if len(words) > SETTINGS + 1:
        words[SETTINGS:] = [f"{len(words) - SETTINGS} more settings"]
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
        "nobody had an answer" if longest_us is None else f"users waited up to {within(longest_us)}"
    )


QUESTIONS: Final[tuple[Callable[[RunSummary], str], ...]] = (_money, _answered, _waited)
