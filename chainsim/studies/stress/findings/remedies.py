"""Compares the settings of a stress test by their total harm, averaged over the same outages.

A stress test runs a market under many outages, each with a *target* (a city or party) and a start
time. It can repeat them under several *settings*, also called *remedies*, such as a later close or
a standby site. The first setting is the reference, and ``results.money.remedy`` judges each other
one against it. *Harm* is the value that stays unsettled or settles late, and the delay.

The verdict rests on total harm, which includes what fails even without an outage. Judging only the
harm that an outage adds would favour a market in which so much fails anyway that little is left to
lose. The two parts are also judged separately, but only to explain where a difference comes from.

A ``Point`` is the tuple of overrides that defines a run or a setting. A *screened* run is a quick
estimate, made without simulating consensus.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from chainsim.report.wording.variants.settings import Value
from chainsim.results.judging import remedy
from chainsim.results.judging.remedy import Harm, Judgement
from chainsim.results.values.money.totals import TotalHarm
from chainsim.studies.planning.variation import Point, RunRow, texts_of
from chainsim.studies.stress.findings.labels import CaseLabels, labels_by_point
from chainsim.studies.stress.findings.labels import labels as value_labels
from chainsim.studies.stress.outages.planned import PlannedOutage
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.selection import by_sample
from chainsim.support.text.prose import join_with_and
from scenarios.derived_facts import seats
from scenarios.places.sites import stated_standbys
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_value

HALT_US: Final = 60_000_000
"""The shortest stop of the network that counts as a halt. Replacing a leader takes seconds."""


class Rise(msgspec.Struct, frozen=True):
    """An outage that leaves ``value`` more unsettled under a setting than under the first
    setting."""

    target: str
    start: str
    asset: str
    value: int


class Setting(msgspec.Struct, frozen=True, kw_only=True):
    """The harm under one value of the varied settings."""

    overrides: tuple[str, ...]
    name: str
    """The setting in words, such as ``the calendar extension to 3 h``."""
    value: str
    """The setting's value alone, such as ``3 h``."""
    change: str
    """The difference from the first setting: ``moving Alder's server from North to West``."""
    outages: int
    """The number of outages over which ``mean`` is taken; it is the same for all settings."""
    is_interrupted: bool
    mean: Harm
    without_outage: Harm
    halted_by: tuple[str, ...]
    """The targets whose outage halts the network."""
    judgement: Judgement | None
    """The verdict against the first setting, which has none itself."""
    largest_rise: Rise | None
    longest_halt_us: int = 0
    added: Harm = ()
    """The part of ``mean`` that the outages add to the harm without them."""
    on_normal_day: Judgement | None = None
    in_outages: Judgement | None = None
    """The verdicts on ``without_outage`` and on ``added`` alone."""
    dishonest_validators: int | None = None
    """The number of validators that can be dishonest without being able to fork the ledger."""
    cuts_off_all: bool = False
    """Whether in some halt the ledger worked, but no party could reach it."""
    favours_redundancy: bool = False
    """Whether the verdict favours the setting with a further standby site or more validators."""


class _Harms(NamedTuple):
    """The total harm under one setting, with an outage and without it."""

    total: Harm
    baseline: Harm


_Runs = dict[tuple[PlannedOutage, int], RunRow]
"""The runs of one setting. The key is (outage, seed), with the outage's ``remedy`` cleared so that
the same outage has the same key under all settings."""
_Compared = tuple[Point, list[_Harms]]
"""An outage, and its harm under each setting."""


def compare_settings(ranking: Ranking) -> list[Setting]:
    """Return the settings in the user's order, each judged against the first. The list is empty if
    there is only one setting, or if no money moved."""
    runs: dict[Point, _Runs] = {}
    for row in ranking.rows:
        outage = ranking.outage(row)
        runs.setdefault(outage.remedy, {})[replace(outage, remedy=()), row.seed] = row
    if len(runs) < 2 or not any(row.money.totals for row in ranking.rows):
        return []

    # After an interruption, the outage that decides the verdict may be missing.
    outages = list(_comparable_outages(list(runs.values()))) if ranking.is_complete else []
    labels = labels_by_point(ranking)
    settings: list[Setting] = []
    for index, (overrides, setting_runs) in enumerate(runs.items()):
        rows = list(setting_runs.values())
        halting = (labels[row.settings].target for row in rows if row.halt_us >= HALT_US)
        mean = remedy.average([harms[index].total for _, harms in outages])
        added = _added_harm(mean, remedy.average([harms[index].baseline for _, harms in outages]))
        change = _change_text(ranking, ranking.rows[0], rows[0])
        # If only this setting has overnight credit, the description says that the first had none.
        if settings and remedy.has_credit(mean) and not remedy.has_credit(settings[0].mean):
            change = _change_text(ranking, ranking.rows[0], rows[0], " (no credit)")
        setting = Setting(
            overrides=texts_of(overrides),
            name=labels[rows[0].settings].remedy,
            value=labels[rows[0].settings].remedy_value,
            change=change,
            largest_rise=_largest_rise(outages, index, labels),
            outages=len(outages),
            is_interrupted=not ranking.is_complete,
            mean=mean,
            without_outage=mean_baseline_harm(ranking, rows),
            halted_by=tuple(dict.fromkeys(target or "the target" for target in halting)),
            judgement=remedy.judge(settings[0].mean, mean) if settings else None,
            longest_halt_us=max(row.halt_us for row in rows),
            added=added,
            cuts_off_all=any(row.money.story and row.money.story.cut_off_by for row in rows),
            dishonest_validators=ranking.background.dishonest.get(overrides),
        )
        if settings:
            setting = replace(
                setting,
                on_normal_day=remedy.judge(settings[0].without_outage, setting.without_outage),
                in_outages=remedy.judge(settings[0].added, added),
            )
        settings.append(setting)
    return settings


def favours_redundancy(judgement: Judgement | None, first: Scenario, other: Scenario) -> bool:
    """Whether the verdict on ``other`` against ``first`` is an argument for redundancy: the better
    of the two scenarios has more validators, or a standby site that the worse one lacks."""
    if judgement is None or judgement.verdict not in ("helps", "trade-off", "worse"):
        return False
    worse, better = (other, first) if judgement.verdict == "worse" else (first, other)

    def standbys(market: Scenario) -> set[object]:
        return {(holder.id, standby) for _, holder, standby in stated_standbys(market)}

    return len(seats(better)) > len(seats(worse)) or bool(standbys(better) - standbys(worse))


def _change_text(ranking: Ranking, first: RunRow, other: RunRow, remark: str = "") -> str:
    """Describe the change from the setting of the run ``first`` to that of ``other``. ``remark`` is
    appended to the old value, unless several values differ."""
    changed = set(ranking.outage(other).remedy) - set(first.settings)
    if len(changed) > 1:
        remark = ""
    values = value_labels(ranking)
    phrases = []
    for index, setting in enumerate(other.settings):
        if setting in changed:
            old_text = values[first.settings][index] + remark
            old = Value(parse_value(first.settings[index].value), old_text)
            new = Value(parse_value(setting.value), values[other.settings][index])
            phrases.append(ranking.settings.change(setting.path, old, new))
    return join_with_and(phrases)


def _largest_rise(
    outages: Sequence[_Compared], index: int, labels: Mapping[Point, CaseLabels]
) -> Rise | None:
    """Return the outage that the setting at ``index`` worsens most; None if it worsens none."""
    rises = []
    for point, harms in outages:
        # ``harms[0]`` is the first setting's harm, and ``total[0]`` that in the home currency.
        if harms[0].total and harms[index].total:
            before, after = harms[0].total[0], harms[index].total[0]
            value = after.value_unsettled - before.value_unsettled
            if value > 0 and labels[point].target:
                rises.append(Rise(labels[point].target, labels[point].start, after.asset, value))
    return max(rises, key=lambda rise: rise.value, default=None)


def baseline_rows(ranking: Ranking, rows: Sequence[RunRow]) -> list[RunRow]:
    """Return one run for each day and seed, preferring a full run to an estimate. Every run also
    carries the result of its day without an outage, so any of them gives that baseline."""
    return [min(sample, key=lambda row: row.is_screened) for sample in by_sample(ranking, rows)]


def mean_baseline_harm(ranking: Ranking, rows: Sequence[RunRow]) -> Harm:
    """The harm of one setting without any outage, as the mean over its days and seeds."""
    return remedy.average([row.money.baseline_harm for row in baseline_rows(ranking, rows)])


def _comparable_outages(settings: Sequence[_Runs]) -> Iterator[_Compared]:
    """Yield the outages whose harm is known under all settings."""
    targets = [{outage.target for outage, _ in runs} for runs in settings]
    # For each setting, any one run of each (day, seed), which supplies the harm without an outage.
    samples = [
        {(outage.day, seed): row for (outage, seed), row in runs.items()} for runs in settings
    ]
    for key in dict.fromkeys(key for runs in settings for key in runs):
        outage, seed = key
        rows = [runs[key] for runs in settings if key in runs]
        # An estimate is compared with estimates, so that its error isn't taken for an effect.
        is_estimate = any(row.is_screened for row in rows)
        harms = []
        for runs, own_targets, own_samples in zip(settings, targets, samples, strict=True):
            if key in runs:
                harms.append(_harms(runs[key], is_estimate=is_estimate))
            elif outage.target not in own_targets and (outage.day, seed) in own_samples:
                # This setting doesn't use the outage's city or party, so the outage costs it
                # nothing. The outage must still count, or a remedy that merely moves the weak point
                # to a new city would look perfect.
                _, baseline = _harms(own_samples[outage.day, seed], is_estimate=is_estimate)
                harms.append(_Harms(baseline, baseline))
        if len(harms) == len(settings):
            yield rows[0].settings, harms


def _harms(row: RunRow, *, is_estimate: bool) -> _Harms:
    money = row.estimate if is_estimate and row.estimate else row.money
    # The amounts of a ledger that has forked can't be trusted.
    return _Harms(() if row.verdict == "UNSAFE" else money.total_harm, money.baseline_harm)


def _added_harm(total: Harm, baseline: Harm) -> Harm:
    """The harm that outages add; empty if it is unknown."""
    if not baseline:
        return ()
    anyway = {harm.asset: harm for harm in baseline}
    return tuple(_subtract_harm(harm, anyway.get(harm.asset)) for harm in total)


def _subtract_harm(harm: TotalHarm, anyway: TotalHarm | None) -> TotalHarm:
    """Subtract the harm that occurs ``anyway``, without an outage, from ``harm``."""
    if anyway is None:
        return harm
    delay_us = harm.mean_delay_us and max(0, harm.mean_delay_us - (anyway.mean_delay_us or 0))
    return replace(
        harm,
        value_unsettled=max(0, harm.value_unsettled - anyway.value_unsettled),
        value_settled_late=max(0, harm.value_settled_late - anyway.value_settled_late),
        overnight_credit=max(0, harm.overnight_credit - anyway.overnight_credit),
        mean_delay_us=delay_us,
        # Both delays may be lower bounds, but their difference is not a lower bound.
        delay_at_least=False,
        urgent=_subtract_harm(harm.urgent, anyway.urgent or None) if harm.urgent else harm.urgent,
        unblocked=harm.unblocked and _subtract_harm(harm.unblocked, anyway.unblocked or anyway),
    )
