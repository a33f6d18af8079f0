"""Describes in plain language how runs differ in outcome and in settings."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.compared_money import has_like_money, money_sentences
from chainsim.report.compared_settings import MAX_SETTINGS, Setting, describe, edits_of
from chainsim.report.plain_words import plain
from chainsim.results.outcome import outcome_of
from chainsim.results.story.alarms import holdings
from chainsim.results.story.facts import story_of
from chainsim.results.story.settings import Settings
from chainsim.results.story.wording import sentences_of
from chainsim.results.summary import RunSummary
from scenarios.metrics import METRICS

BESIDE_MONEY: Final = ("time_down", "longest_wait")
"""The only figures that the opening mentions if money was due."""

ALIKE_US: Final = 100_000
"""Users don't notice smaller differences between durations."""


def in_words(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    settings: Sequence[Setting],
    wordings: Sequence[Settings] = (),
) -> str:
    """Tells the result in money, the differing settings and the stories, in a line each."""
    wordings = wordings or [Settings()] * len(names)
    edits = edits_of(settings)
    changes = edits.parts
    is_related = len({it.scenario for it in summaries}) == 1 or len(changes) <= MAX_SETTINGS + 1
    is_alike = is_related and len({(it.seed, it.version, it.world) for it in summaries}) == 1
    is_change = is_alike and len(names) == 2 and bool(changes) and "duration" not in changes
    money = list(money_sentences(names, summaries, is_change=is_change))
    contrasts = list(_contrasts(summaries))
    clauses = [f"{name}: {', '.join(own)}" for name, *own in zip(names, *contrasts, strict=True)]
    service = ["; ".join(clauses)] if contrasts else [] if money else ["Users were served alike"]
    cause = ["These are runs of different scenarios"]
    if is_related:
        cause = describe(edits, names, wordings, is_change=is_change) or [_same_settings(summaries)]
    result, change, rest = (". ".join(line) + "." * bool(line) for line in (money, cause, service))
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


def _same_settings(summaries: Sequence[RunSummary]) -> str:
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
