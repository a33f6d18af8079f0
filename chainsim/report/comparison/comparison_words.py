"""Writes the plain-language text with which ``chainsim compare`` begins.

The typical user runs a scenario, changes a setting, runs it again and compares the two runs. The
text then says which payments failed or were late, what was changed, and whether the change helped.
Other comparisons, such as of three runs or of two seeds, only state the differences.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.comparison.compared_halts import halt_sentences
from chainsim.report.comparison.compared_money import (
    Effect,
    effect_of,
    has_comparable_money,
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
from chainsim.results.wording.branches import fork_headline, scope
from chainsim.support.text.prose import MAX_NAMED, sentences
from scenarios.syntax.overrides import parse_path
from scenarios.tables.metrics import METRICS

METRICS_BESIDES_MONEY: Final = ("time_down", "longest_wait")
"""The text about runs with payments or trades is mainly about money, so it omits other figures."""

MIN_NOTICEABLE_US: Final = 100_000

LOSS_MEASURING_SETTINGS: Final = frozenset(
    {"duration", "currencies", "fx_fixes", "per_usd", "pkr_per_usd"}
)
"""A run that ends earlier, or uses a lower exchange rate, shows smaller losses although nothing has
improved. So if one of these settings differs, the text doesn't say whether the change helped."""


def effect_of_change(summaries: Sequence[RunSummary], settings: Sequence[Setting]) -> Effect | None:
    """Judges whether the second run's changed settings helped; returns None if that can't be told.

    For example, the second run repeats the first with a later close of business. The result then
    says whether less money failed or was late. Each item of ``settings`` is a setting that differs:
    its path, then its value in each run, as in ``("faults[0].at", "3s", "5s")``.
    """
    edits = edits_of(settings)
    if len(summaries) != 2 or not edits.parts or not _is_one_scenario(summaries, edits):
        return None
    # Another seed, chainsim version or world (simulated or real) could explain the difference too.
    if len({(run.seed, run.version, run.world) for run in summaries}) > 1:
        return None
    if any(
        LOSS_MEASURING_SETTINGS.intersection(parse_path(path) or ()) for path, *_ in edits.settings
    ):
        return None
    return effect_of(*summaries, share_baseline=edits.keep_baseline)


def _is_one_scenario(summaries: Sequence[RunSummary], edits: Edits) -> bool:
    """Whether the runs share a scenario name, or differ so little that the text can say how."""
    return len({run.scenario for run in summaries}) == 1 or len(edits.parts) <= MAX_SETTINGS + 1


def comparison_text(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    settings: Sequence[Setting],
    wordings: Sequence[Settings] = (),
    effect: Effect | None = None,
) -> str:
    """Returns the text of the comparison. Its lines come in this order, and empty ones are dropped:

    1. A warning for each run whose ledger forked.
    2. The money that failed or was late.
    3. The differing settings: "Changed: the start of fault 1 (crash) from 6 s to 9 s."
    4. The change's effect on halts of the service, and the losses that occur even without faults.
    5. What happened in the first run, and in the second if that is a changed version of the first.
    6. The differing figures: "a: 8 s was the longest that a user waited; b: 2 s was …".

    ``names``, ``summaries`` and ``wordings`` have one item for each run. A run's item in
    ``wordings`` puts its settings into words. ``settings`` is as in ``effect_of_change``, and
    ``effect`` is the result of that function.
    """
    wordings = wordings or [Settings()] * len(names)
    edits = edits_of(settings)
    is_change = effect is not None
    money = money_result(names, summaries, effect)
    lines = [
        f"{name}: {fork_headline(run.fork)}, and its figures were measured {scope(run.fork)}."
        for name, run in zip(names, summaries, strict=True)
        if run.fork
    ]
    lines.append(money)
    if _is_one_scenario(summaries, edits):
        changes = describe(edits, names, wordings, is_change=is_change)
        lines.append(sentences(changes or [_same_settings_sentence(summaries)]))
        if effect:
            lines.append(sentences(halt_sentences(effect.halts, summaries[0].clock)))
            lines.append(losses_without_faults(names, summaries, effect))
        lines += _event_lines(names, summaries, wordings, is_change=is_change)
    else:
        lines.append("These are runs of different scenarios.")
    if contrasts := list(_contrasts(summaries)):
        # Regroup the phrases by run, so that each run's name is followed by all its figures.
        runs = zip(names, *contrasts, strict=True)
        lines.append("; ".join(f"{name}: {', '.join(parts)}" for name, *parts in runs) + ".")
    elif not money:
        lines.append("Users were served alike.")
    return "\n".join(filter(None, lines))


def _event_lines(
    names: Sequence[str],
    summaries: Sequence[RunSummary],
    wordings: Sequence[Settings],
    *,
    is_change: bool,
) -> Iterator[str]:
    """Yields a line with the first run's events and faults, and one for a changed second run."""
    for index in range(2 if is_change else 1):
        summary = summaries[index]
        # Such a run replayed a list of consensus events. It had no ledger or users to tell about.
        if summary.schedule:
            yield f"{names[index]}: {sentences(['the protocol ran alone', verdict(summary)])}"
            continue
        if summary.effective_faults or is_change:
            overview = overview_of(summary, names=Names(summary, wordings[index].parties))
            faults = overview.timeline.fault_texts(MAX_NAMED) if overview.timeline else ()
            listing = f" Faults: {'; '.join(faults)}." if faults else ""
            yield f"{names[index]}: {overview.opening}{listing}"


def _safety_phrase(summary: RunSummary) -> str:
    return (
        "safety was violated"
        if "safety" in outcome_of(summary).violated
        else "no check of safety failed"
    )


def _contrasts(summaries: Sequence[RunSummary]) -> Iterator[list[str]]:
    """Yields each aspect in which the runs differ, as a list with one phrase for each run.

    An example is ``["8 s was the longest that a user waited", "2 s was the longest that …"]``.
    """
    # ``holdings`` gives a phrase such as "no money was misplaced". Runs with failed settlements
    # aren't contrasted here, because failures have their own line in the text.
    has_failures = any(run.money.count("failed") for run in summaries)
    is_comparable = has_comparable_money(summaries) and not has_failures
    verdicts = [holdings(run) if run.has_assets else _safety_phrase(run) for run in summaries]
    is_unsafe = any("safety" in outcome_of(run).violated for run in summaries)
    if is_unsafe or (is_comparable and len(set(verdicts)) > 1):
        yield verdicts
    measured = [summary.measured for summary in summaries]
    has_money = any(run.money.totals for run in summaries)
    for name in METRICS_BESIDES_MONEY if has_money else METRICS:
        metric = METRICS[name]
        # ``metric.plain`` is the figure's wording for lay readers.
        if metric.plain and all(name in by_name for by_name in measured):
            figures = [by_name[name] for by_name in measured]
            values = [figure.value for figure in figures]
            spread = max(values) - min(values)
            if len({*map(str, figures)}) > 1 and (
                metric.unit != "duration" or spread >= MIN_NOTICEABLE_US
            ):
                yield [f"{run.measured[name]} {plain(run, name)}" for run in summaries]


def _same_settings_sentence(summaries: Sequence[RunSummary]) -> str:
    if len({summary.version for summary in summaries}) > 1:
        return "Different versions of chainsim ran the same scenario"
    return "The same scenario was run"
