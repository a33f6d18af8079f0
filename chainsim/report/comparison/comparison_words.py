"""Writes the plain-language summary with which ``chainsim compare`` begins.

It says what money failed or was late in each run, which settings differ, and which figures differ.
If the second of two runs repeats the first with other settings, it also says whether that helped.
A run's *opening* is the few sentences that start its own summary and tell what happened in it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.comparison.compared_halts import halt_sentences
from chainsim.report.comparison.compared_money import (
    Effect,
    effect_of,
    has_like_money,
    losses_without_faults,
    money_result,
)
from chainsim.report.comparison.compared_settings import (
    MAX_SETTINGS,
    Edits,
    Setting,
    describe,
    edits_of,
)
from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome.alarms import holdings
from chainsim.report.wording.outcome.plain_words import plain
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.variants.settings import Settings
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import headline, scope
from chainsim.support.text.prose import MAX_NAMED, sentences
from scenarios.syntax.overrides import parse_path
from scenarios.tables.metrics import METRICS

METRICS_BESIDES_MONEY: Final = ("time_down", "longest_wait")
"""If the runs had settlements, the text is about the money, and compares only these other
figures."""

ALIKE_US: Final = 100_000
"""Durations that differ by less than this are not contrasted, because users wouldn't notice."""

YARDSTICKS: Final = frozenset({"duration", "currencies", "fx_fixes", "per_usd", "pkr_per_usd"})
"""The settings that change how losses are measured. If one differs, the text doesn't say whether
the change helped: an earlier end or a lower exchange rate shrinks losses but improves nothing."""


def change_between(summaries: Sequence[RunSummary], settings: Sequence[Setting]) -> Effect | None:
    """Returns whether and how the changed ``settings`` helped. Returns None unless there are
    exactly two runs, which differ only in settings, and not in seed or version of chainsim."""
    edits = edits_of(settings)
    if len(summaries) != 2 or not edits.parts or not _is_related(summaries, edits):
        return None
    if len({(run.seed, run.version, run.world) for run in summaries}) > 1:
        return None
    if any(YARDSTICKS.intersection(parse_path(path) or ()) for path, *_ in edits.settings):
        return None
    return effect_of(*summaries)


def _is_related(summaries: Sequence[RunSummary], edits: Edits) -> bool:
    """Whether the runs have the same scenario name, or differ in only a few settings."""
    return len({run.scenario for run in summaries}) == 1 or len(edits.parts) <= MAX_SETTINGS + 1


def in_words(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    settings: Sequence[Setting],
    wordings: Sequence[Settings] = (),
    effect: Effect | None = None,
) -> str:
    """Returns the text of the comparison.

    It has a line for each of: forks, the money that failed or was late, the differing settings,
    their effect, the runs' openings, and the differing figures. ``names``, ``summaries`` and
    ``wordings`` (formatters of settings) have one item for each run.
    """
    wordings = wordings or [Settings()] * len(names)
    edits = edits_of(settings)
    is_change = effect is not None
    money = money_result(names, summaries, effect)
    lines = [
        f"{name}: {headline(run.fork)}, and its figures were measured {scope(run.fork)}."
        for name, run in zip(names, summaries, strict=True)
        if run.fork
    ]
    lines.append(money)
    if _is_related(summaries, edits):
        changes = describe(edits, names, wordings, is_change=is_change)
        lines.append(sentences(changes or [_same_settings(summaries)]))
        if effect:
            lines.append(sentences(halt_sentences(effect.halts, summaries[0].clock)))
            lines.append(losses_without_faults(names, summaries, effect))
        lines += _openings(names, summaries, wordings, is_change=is_change)
    else:
        lines.append("These are runs of different scenarios.")
    if contrasts := list(_contrasts(summaries)):
        runs = zip(names, *contrasts, strict=True)
        lines.append("; ".join(f"{name}: {', '.join(parts)}" for name, *parts in runs) + ".")
    elif not money:
        lines.append("Users were served alike.")
    return "\n".join(filter(None, lines))


def _openings(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    wordings: Sequence[Settings],
    *,
    is_change: bool,
) -> Iterator[str]:
    """Yields the opening and the faults of the first run. With ``is_change``, the second run
    repeats the first with other settings, and is described too."""
    for index in range(2 if is_change else 1):
        summary = summaries[index]
        if summary.schedule:  # a run without ledger and clients, which has no opening
            yield f"{names[index]}: {sentences(['the protocol ran alone', verdict(summary)])}"
            continue
        if summary.effective_faults or is_change:
            overview = overview_of(summary, names=Names(summary, wordings[index].parties))
            faults = overview.timeline.fault_texts(MAX_NAMED) if overview.timeline else ()
            listing = f" Faults: {'; '.join(faults)}." if faults else ""
            yield f"{names[index]}: {overview.opening}{listing}"


def _safety(summary: RunSummary) -> str:
    return (
        "safety was violated"
        if "safety" in outcome_of(summary).violated
        else "no check of safety failed"
    )


def _contrasts(summaries: Sequence[RunSummary]) -> Iterator[list[str]]:
    """Yields a list with one phrase per run for each aspect in which the runs differ: the parties'
    final holdings, or a measured figure. A violation of safety is mentioned even if all runs have
    it."""
    has_failures = any(run.money.count("failed") for run in summaries)
    is_comparable = has_like_money(summaries) and not has_failures
    states = [holdings(run) if run.has_assets else _safety(run) for run in summaries]
    is_unsafe = any("safety" in outcome_of(run).violated for run in summaries)
    if is_unsafe or (is_comparable and len(set(states)) > 1):
        yield states
    measured = [summary.measured for summary in summaries]
    has_money = any(run.money.totals for run in summaries)
    for name in METRICS_BESIDES_MONEY if has_money else METRICS:
        metric = METRICS[name]
        if metric.plain and all(name in by_name for by_name in measured):
            figures = [by_name[name] for by_name in measured]
            values = [figure.value for figure in figures]
            spread = max(values) - min(values)
            if len({*map(str, figures)}) > 1 and (metric.unit != "duration" or spread >= ALIKE_US):
                yield [f"{run.measured[name]} {plain(run, name)}" for run in summaries]


def _same_settings(summaries: Sequence[RunSummary]) -> str:
    """Returns the sentence for runs whose settings don't differ."""
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
