"""Describes in plain language how runs differ in outcome and in settings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.compared_money import has_like_money, money_sentences
from chainsim.report.plain_words import plain
from chainsim.results.outcome import outcome_of
from chainsim.results.story.alarms import holdings
from chainsim.results.story.facts import story_of
from chainsim.results.story.settings import Settings
from chainsim.results.story.wording import sentences_of
from chainsim.results.summary import RunSummary
from chainsim.text.prose import listed
from scenarios.metrics import METRICS

ABSENT: Final = "(none)"
"""Placeholder for a value that a run lacks."""

BESIDE_MONEY: Final = ("time_down", "longest_wait")
"""The only figures that the opening mentions if money was due."""

MAX_SETTINGS: Final = 2
"""Number of differing settings that are named; the rest are counted."""

ALIKE_US: Final = 100_000
"""Users don't notice smaller differences between durations."""

CAPTIONS: Final = ("name", "title", "description")
"""The settings that have no effect on a run."""

PART: Final = re.compile(r"((?:faults|workload)\[\d+\])\..*")
"""Matches the path of a field within a fault or a workload."""


def in_words(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    settings: Sequence[tuple[str, ...]],
    wordings: Sequence[Settings] = (),
) -> str:
    """Tells the result in money, the differing settings and the stories, in a line each. Each
    item of ``settings`` is a path followed by its value in each run."""
    wordings = wordings or [Settings()] * len(names)
    changes = _changes(settings)
    is_related = len({it.scenario for it in summaries}) == 1 or len(changes) <= MAX_SETTINGS + 1
    is_alike = is_related and len({(it.seed, it.version, it.world) for it in summaries}) == 1
    is_change = is_alike and len(names) == 2 and bool(changes) and "duration" not in changes
    money = list(money_sentences(names, summaries, is_change=is_change))
    contrasts = list(_contrasts(summaries))
    clauses = [f"{name}: {', '.join(own)}" for name, *own in zip(names, *contrasts, strict=True)]
    service = ["; ".join(clauses)] if contrasts else [] if money else ["Users were served alike"]
    leaves = [leaf for part in changes.values() for leaf in part]
    cause = "These are runs of different scenarios"
    if is_related:
        cause = _differing(summaries, leaves, wordings, is_change=is_change)
    result, change, rest = (
        ". ".join(line) + "." * bool(line) for line in (money, [cause], service)
    )
    stories = _stories(names, summaries, wordings, is_change=is_change) if is_related else ()
    return "\n".join(filter(None, (result, change, *stories, rest)))


def _stories(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    wordings: Sequence[Settings],
    *,
    is_change: bool,
) -> Iterator[str]:
    """Yields the story of the first run and, after a change, that of the second."""
    first, second = (story_of(summaries[n], parties=wordings[n].parties) for n in (0, 1))
    if first.faults or is_change:
        yield f"{names[0]}: {' '.join(sentences_of(first))}"
    if is_change:
        yield f"{names[1]}: {' '.join(sentences_of(second))}"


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
    has_money = any(run.money.totals for run in summaries)
    for name in BESIDE_MONEY if has_money else METRICS:
        metric = METRICS[name]
        if metric.plain and all(name in own for own in measured):
            figures = [own[name] for own in measured]
            spread = max(it.value for it in figures) - min(it.value for it in figures)
            if len({*map(str, figures)}) > 1 and (metric.unit != "duration" or spread >= ALIKE_US):
                yield [f"{run.measured[name]} {plain(run, name)}" for run in summaries]


def _changes(settings: Sequence[tuple[str, ...]]) -> dict[str, list[tuple[str, ...]]]:
    """Groups the differing settings by fault or workload. Another kind stands for all fields."""
    changes: dict[str, list[tuple[str, ...]]] = {}
    for setting in settings:
        if (path := setting[0]) not in CAPTIONS:
            part = PART.fullmatch(path)
            changes.setdefault(part[1] if part else path, []).append(setting)
    return {
        part: [leaf for leaf in leaves if leaf[0] == f"{part}.kind"] or leaves
        for part, leaves in changes.items()
    }


def _setting(setting: tuple[str, ...], wordings: Sequence[Settings], *, is_change: bool) -> str:
    path, *texts = setting
    runs = list(zip(wordings, texts, strict=True))
    name, *others = {own.name(path) for own, text in runs if text != ABSENT}
    if others:  # the runs have different entries in this place
        name = Settings().name(path)
    values = ["none" if text == ABSENT else own.value(path, text) for own, text in runs]
    if len(set(values)) < len(set(texts)):
        values = texts
    return f"the {name} " + (
        f"from {' to '.join(values)}" if is_change else f"({' / '.join(values)})"
    )


def _differing(
    summaries: Sequence[RunSummary],
    leaves: Sequence[tuple[str, ...]],
    wordings: Sequence[Settings],
    *,
    is_change: bool,
) -> str:
    words = [_setting(leaf, wordings, is_change=is_change) for leaf in leaves[: MAX_SETTINGS + 1]]
    if len(leaves) > len(words):
        words[MAX_SETTINGS:] = [f"{len(leaves) - MAX_SETTINGS:,} more settings"]
    if words:
        return f"{'Changed:' if is_change else 'The runs differ in'} {listed(words)}"
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
