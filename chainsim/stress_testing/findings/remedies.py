"""Compares the settings of a stress test by their total harm, averaged over the same outages.

The first setting is the reference, and ``results.money.remedy`` judges each other one against it.
Total harm includes what a setting loses without any outage. The harm that an outage adds would
favour a market in which so much fails anyway that little is left to lose.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from chainsim.planning.money import Money
from chainsim.planning.variation import Point, Row
from chainsim.results.money import remedy
from chainsim.results.money.remedy import Harm, Judgement, Shift
from chainsim.stress_testing.findings.labels import Case, cases
from chainsim.stress_testing.findings.labels import labels as value_labels
from chainsim.stress_testing.outages.points import path_of, roles_of
from chainsim.stress_testing.ranking import Ranking
from chainsim.stress_testing.selection import by_sample
from chainsim.text.prose import first_few, listed, sentences

HALT_US: Final = 60_000_000
"""The shortest stop of the network that counts as a halt. Replacing a leader takes seconds."""
EFFECTS: Final[dict[remedy.Figure, str]] = {
    "value_unsettled": "{size} {money} fails",
    "mean_delay": "{money} waits {size} on average",
    "value_settled_late": "{size} {money} misses its deadline",
    "overnight_credit": "{size} credit stays overnight",
}
"""The phrase for each changed figure. The first that applies sums up a change. Delay comes before
late value, which jumps by a whole payment when an outage ends a moment later."""


class Rise(msgspec.Struct, frozen=True):
    """An outage that leaves more of the home currency unsettled than under the first setting."""

    target: str
    start: str
    asset: str
    value: int


class Setting(msgspec.Struct, frozen=True, kw_only=True):
    """The harm under one value of the varied settings."""

    overrides: Point
    name: str
    """``the calendar extension to 3 h``."""
    value: str
    """``3 h``."""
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


class _Occasion(NamedTuple):
    """All that identifies an outage, apart from its target."""

    day: Point
    seed: int
    start: Point


_Runs = dict[_Occasion, dict[Point, Row]]
"""The runs of one setting, by occasion and target."""


def compare_settings(ranking: Ranking) -> list[Setting]:
    """The settings in the user's order; none if there is only one, or no money."""
    runs: dict[Point, _Runs] = {}
    for row in ranking.rows:
        if row.point in ranking.peaks:  # the other settings and targets lack its start
            continue
        roles = roles_of(row.point)
        occasion = _Occasion(roles.day, row.seed, roles.start)
        runs.setdefault(roles.remedy, {}).setdefault(occasion, {})[roles.target] = row
    if len(runs) < 2 or not any(row.money.totals for row in ranking.rows):
        return []

    # After an interruption, the outage that decides the verdict may be missing.
    outages = list(_same_outages(list(runs.values()))) if ranking.is_complete else []
    labels = cases(ranking)
    settings: list[Setting] = []
    for place, (overrides, own) in enumerate(runs.items()):
        rows = [row for by_target in own.values() for row in by_target.values()]
        halting = (labels[row.point].target for row in rows if row.halt_us >= HALT_US)
        mean = remedy.average([harms[place] for _, harms in outages])
        change = _change(ranking, ranking.rows[0].point, rows[0].point)
        if settings and remedy.has_credit(mean) and not remedy.has_credit(settings[0].mean):
            change = _change(ranking, ranking.rows[0].point, rows[0].point, " (no credit)")
        setting = Setting(
            overrides=overrides,
            name=labels[rows[0].point].remedy,
            value=labels[rows[0].point].remedy_value,
            change=change,
            largest_rise=_largest_rise(outages, place, labels),
            outages=len(outages),
            is_interrupted=not ranking.is_complete,
            mean=mean,
            without_outage=without_outage(rows),
            halted_by=tuple(dict.fromkeys(target or "the target" for target in halting)),
            judgement=remedy.judge(settings[0].mean, mean) if settings else None,
        )
        settings.append(setting)
    return settings


def _change(ranking: Ranking, before: Point, after: Point, remark: str = "") -> str:
    """Describe a change. The ``remark`` explains the old value, if only one setting differs."""
    if len(set(roles_of(after).remedy) - set(before)) > 1:
        remark = ""
    values = value_labels(ranking)
    phrases = []
    for setting, old, new in zip(after, values[before], values[after], strict=True):
        if setting in roles_of(after).remedy and setting not in before:
            action = ranking.settings.change(path_of(setting))
            phrases.append(f"{action} from {old}{remark} to {new}")
    return listed(phrases)


def _largest_rise(
    outages: Sequence[tuple[Point, list[Harm]]], place: int, labels: Mapping[Point, Case]
) -> Rise | None:
    rises = []
    for point, harms in outages:
        if harms[0] and harms[place]:
            before, after = harms[0][0], harms[place][0]
            value = after.value_unsettled - before.value_unsettled
            if value > 0 and labels[point].target:
                rises.append(Rise(labels[point].target, labels[point].start, after.asset, value))
    return max(rises, key=lambda rise: rise.value, default=None)


def without_outage(rows: Sequence[Row]) -> Harm:
    """The harm of one setting without any outage, as the mean over its days and seeds."""
    baselines = []
    for sample in by_sample(rows):
        best = min(sample, key=lambda row: row.is_screened)  # a full run, if there is one
        baselines.append(best.money.baseline_harm)
    return remedy.average(baselines)


def _same_outages(settings: Sequence[_Runs]) -> Iterator[tuple[Point, list[Harm]]]:
    """Yield each outage and its harm under each setting, for the starts that all settings have."""
    for occasion in settings[0]:
        if not all(occasion in runs for runs in settings):
            continue
        sides = [runs[occasion] for runs in settings]
        for target in dict.fromkeys(target for side in sides for target in side):
            rows = [side[target] for side in sides if target in side]
            # An estimate is compared with estimates, so that its error isn't taken for an effect.
            is_estimate = any(row.is_screened for row in rows)
            yield rows[0].point, [_harm(side, target, is_estimate=is_estimate) for side in sides]


def _harm(runs: dict[Point, Row], target: Point, *, is_estimate: bool) -> Harm:
    row = runs.get(target) or next(iter(runs.values()))
    money = row.estimate if is_estimate and row.estimate else row.money
    if target not in runs:
        # Only another setting uses this city or party, so its loss changes nothing here. Leaving
        # the outage out instead would hide a halt that a remedy merely moves to a new city.
        return money.baseline_harm
    # The amounts of a ledger that has forked can't be trusted.
    return () if row.verdict == "UNSAFE" else money.total_harm


def verdict_on(
    setting: Setting, first: Setting, money: Money, *, is_brief: bool = False
) -> tuple[str, str]:
    """A sentence with the verdict on a setting, and those with its reasons. ``money`` is that of
    any run, and formats the amounts. Brief reasons keep the warnings, but not the averages."""
    judgement = setting.judgement
    assert judgement is not None
    verdict, *reasons = remedy.clauses(judgement, money.spoken, setting.change)
    if setting.is_interrupted:
        return sentences([verdict]), "The test was interrupted, and a verdict needs all its runs."
    if not setting.outages:
        return sentences([verdict]), "The settings have no start in common."

    # "Helped" alone would let a reader believe that all harm is gone.
    verdict += _gain_and_rest(judgement, setting.mean)
    has_effect = judgement.verdict in ("helps", "worse", "trade-off")
    if has_effect and is_brief:
        reasons = [remedy.ALL_REPAID] if judgement.repays_credit else []
    elif has_effect and setting.outages > 1:
        scope = "on average over the same outages"
        if any(harm.value_unsettled for harm in (*first.without_outage, *setting.without_outage)):
            scope += ", and counting what fails anyway"
        reasons[0] = f"{scope}, {reasons[0]}"
    reasons += _halts(first, setting)
    # An average can hide that one outage has become worse, and it doesn't say which.
    if rise := setting.largest_rise:
        outage = " from ".join(filter(None, (rise.target, rise.start)))
        amount = money.spoken(rise.value, rise.asset)
        reasons.append(f"an outage of {outage} now leaves {amount} more unsettled")
    reasons += _other_business(first, setting, money)
    return sentences([verdict]), sentences(reasons)


def _importance(shift: Shift) -> tuple[bool, int]:
    return shift.is_urgent, list(EFFECTS).index(shift.figure)


def _percent_less(gain: Shift) -> int:
    """The size of a gain. It is 100 only if no harm remains."""
    return min(99, round(100 * (1 - gain.after / gain.before))) if gain.after else 100


def rank_of_gain(judgement: Judgement) -> tuple[bool, int, int, int]:
    """A key that sorts helpful changes by their main gain, the best first."""
    gain = min(judgement.improved, key=_importance)
    return *_importance(gain), judgement.assets.index(gain.asset), -_percent_less(gain)


def _main_effect(shifts: Sequence[Shift], judgement: Judgement) -> str:
    shift = min(shifts, key=_importance)
    if shift.after > shift.before:
        size = "longer" if shift.figure == "mean_delay" else "more"
    elif shift.after or shift.figure == "mean_delay":
        size = f"{_percent_less(shift)} % less"
    else:
        size = "no"
    money = "urgent money" if shift.is_urgent else "money"
    phrase = EFFECTS[shift.figure].format(size=size, money=money)
    return f"{phrase} in {shift.asset}" if len(judgement.assets) > 1 else phrase


def _gain_and_rest(judgement: Judgement, harm: Harm) -> str:
    """The end of a verdict's sentence, on the main gain and on the ``harm`` that remains."""
    if judgement.verdict == "worse":
        return f": {_main_effect(judgement.worsened, judgement)}"
    if judgement.verdict not in ("helps", "trade-off"):
        return ""
    gain = _main_effect(judgement.improved, judgement)
    rest = []
    if losses := [shift for shift in judgement.worsened if shift.figure != "overnight_credit"]:
        rest.append(_main_effect(losses, judgement))
    changed = {shift.figure for shift in (*judgement.improved, *losses) if not shift.is_urgent}
    if "value_unsettled" not in changed and any(part.value_unsettled for part in harm):
        rest.append("as much fails")
    if judgement.overnight:
        rest.append("banks owe the central bank overnight")
    return f": {gain}, but {listed(rest)}" if rest else f": {gain}"


def _halts(before: Setting, after: Setting) -> Iterator[str]:
    changes = {
        "no longer": [name for name in before.halted_by if name not in after.halted_by],
        "now": [name for name in after.halted_by if name not in before.halted_by],
        "still": [name for name in after.halted_by if name in before.halted_by],
    }
    for adverb, names in changes.items():
        if names:
            yield f"an outage of {' or '.join(first_few(names))} {adverb} stops the ledger"


def _other_business(before: Setting, after: Setting, money: Money) -> Iterator[str]:
    """A setting may seem to help only because less is to be settled."""
    due = {harm.asset: harm.value_due for harm in before.without_outage}
    for harm in after.without_outage:
        old = due.get(harm.asset, 0)
        if abs(harm.value_due - old) > remedy.TOLERANCE * old:
            amounts = [money.spoken(value, harm.asset) for value in (old, harm.value_due)]
            yield f"the settings differ in the value that is due: {listed(amounts)}"


def losses_without_outage(settings: Sequence[Setting], money: Money) -> Iterator[str]:
    """Yield sentences on what the settings lose anyway, unless that is unknown."""
    if not all(setting.without_outage for setting in settings):
        return
    losses = [
        remedy.losses(setting.without_outage, money.spoken) or "nothing unsettled or late"
        for setting in settings
    ]
    if len(set(losses)) == 1:
        yield f"Without any outage, each setting leaves {losses[0]}."
        return
    for setting, loss in zip(settings, losses, strict=True):
        yield f"Without any outage, setting {setting.name} leaves {loss}."
