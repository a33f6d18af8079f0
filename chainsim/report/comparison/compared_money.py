"""Says what failed or was late in each compared run, and whether a change of settings helped.

A run's *harm* is the value that stayed unsettled or settled late, with its delay, for each asset.
Its *baseline* is the same run without faults. A settlement is *blocked* if an authority's order,
such as a freeze, rightly stopped it; it *escaped* if a fault let it get past that order.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.comparison.compared_halts import Halt, changed_halts
from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.variants import remedy as remedy_wording
from chainsim.results.figures.legacy import legacy_harm
from chainsim.results.judging import remedy
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.judging.remedy import Harm, Judgement
from chainsim.results.values.money.totals import Column, Settlements
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.prose import join_with_and, sentences
from nodes.ledger.values.codes import E_FROZEN
from scenarios.tables.metrics import ESCAPED

HARMS: Final[tuple[Column, ...]] = ("failed", "late", "open")
"""The outcomes of a settlement that count as harm; "open" means still waiting at the end."""


class Effect(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of new settings. Each pair has the run before it, and the run after it."""

    judgement: Judgement
    """Whether the change helped, with the figures that improved and those that worsened."""
    harm: tuple[Harm, Harm]
    """Each run's total harm, in minor units. It includes the harm that also occurs without
    faults."""
    without_faults: tuple[Harm, Harm]
    """The total harm of each run without its faults."""
    halts: tuple[Halt, ...]
    """The outages of the network whose length changed."""


def effect_of(before: RunSummary, after: RunSummary, *, share_baseline: bool = False) -> Effect:
    """Judges whether the changed settings of the run ``after`` did better than ``before``. If they
    ``share_baseline``, either run can tell the harm without faults for both."""
    harm = (_total_harm(before), _total_harm(after))
    runs = before, after
    if all(harm):
        old, new = comparable_harms([before.money, after.money])
        harm = old or harm[0], new or harm[1]
    # Escapes are detected only in a run that was compared with its baseline. If one run has escapes
    # and the other wasn't checked for them, comparing their harm would be unfair.
    may_hide_escape = any(run.faults and ESCAPED not in run.figures for run in runs)
    if may_hide_escape and any(run.money.escapes for run in runs):
        harm = ((), ())
    halts: tuple[Halt, ...] = ()
    if _has_full_service_record(before) and _has_full_service_record(after):
        halts = changed_halts(interruptions(before), interruptions(after))
    without_faults = _baseline_harm(before), _baseline_harm(after)
    if share_baseline:
        first, second = without_faults
        without_faults = first or second, second or first
    return Effect(
        judgement=remedy.judge(*harm),
        harm=harm,
        without_faults=without_faults,
        halts=halts,
    )


def comparable_harms(runs: Sequence[Settlements]) -> list[Harm]:
    """Each run's total harm, counted by a rule that all the runs support.

    ``unblocked`` is the harm without blocked settlements. Releases up to 0.11.0 didn't record it,
    so it is dropped from all runs if one lacks it. Otherwise a freeze would count as harm in the
    old run but not in the new one, and look like an improvement.
    """
    for money in runs:
        # A setback is a settlement that failed or was late. Before 0.11.0, setbacks didn't name the
        # order that blocked them, so look for the refusal code of a freeze too.
        has_orders = any(
            setback.order or setback.code == E_FROZEN for setback in money.setbacks or ()
        )
        if has_orders and not any(harm.unblocked for harm in money.total_harm):
            return [[replace(harm, unblocked=UNSET) for harm in run.total_harm] for run in runs]
    return [money.total_harm for money in runs]


def _is_sound(run: RunSummary) -> bool:
    """Whether a run reached its end on a ledger that can be trusted.

    A violation of liveness doesn't count: a lasting halt is the very harm that a change should
    remove.
    """
    return not run.is_cut_short and "safety" not in outcome_of(run).violated


def _has_full_service_record(run: RunSummary) -> bool:
    """Whether the run recorded, without gaps, when its network was serving."""
    return _is_sound(run) and bool(run.service.periods) and not run.service.unknown_us


def _total_harm(run: RunSummary) -> Harm:
    """A run's harm; empty if it is unknown. For old runs, it is derived from their totals."""
    if not (_is_sound(run) and run.money.totals):
        return ()
    return run.money.total_harm or legacy_harm(run.money)


def _baseline_harm(run: RunSummary) -> Harm:
    return run.money.baseline_harm if run.faults else _total_harm(run)


def has_comparable_money(summaries: Sequence[RunSummary]) -> bool:
    """Whether the runs' totals count the same kinds of settlement, so that they can be compared."""
    return len({run.money.source for run in summaries if run.has_assets}) <= 1


def money_result(
    names: Sequence[str], summaries: Sequence[RunSummary], effect: Effect | None
) -> str:
    """Sentences on whether the change helped or, without an ``effect``, on each run's harm. Empty
    if no settlement was due."""
    if not has_comparable_money(summaries):
        limits = (wording.SOURCES[run.money.source] for run in summaries)
        name, limit = next(pair for pair in zip(names, limits, strict=True) if pair[1])
        return f"Money is not compared with {name}: {limit}."
    if not any(run.money.totals for run in summaries):
        return ""
    breaches = list(map(_breaches, summaries))
    clauses = []
    if effect and all(effect.harm):
        judgement = effect.judgement
        if any(breaches) or judgement.improved or judgement.worsened or judgement.overnight:
            show = _amount_formatter(summaries)
            clauses = [*remedy_wording.clauses(judgement, show), *_value_due_warnings(effect, show)]
    # If the runs have the same harm, describe it once. Otherwise follow the verdict with what was
    # blocked in each run or, without a verdict, list each run's harm.
    has_debt = any("overnight" in outcome_of(run).concerns for run in summaries)
    if not any(breaches) and (clauses or not has_debt):
        clauses.append(f"nothing failed or was late in {'any' if len(names) > 2 else 'either'} run")
    elif all(breach == breaches[0] for breach in breaches) and len(set(map(_harm, summaries))) == 1:
        clauses.append(f"in {'all' if len(names) > 2 else 'both'} runs, {_harm(summaries[0])}")
    elif clauses:
        for name, run in zip(names, summaries, strict=True):
            if blocked := wording.blocked(run.money):
                clauses.append(f"in {name}, {blocked}")
    if clauses:
        return sentences(clauses)
    return " ".join(f"{name}: {_harm(run)}." for name, run in zip(names, summaries, strict=True))


def _breaches(run: RunSummary) -> dict[str, object]:
    """The failed, late and open totals of each asset that has any."""
    parts = {line.asset: list(map(line.part, HARMS)) for line in run.money.totals}
    return {asset: totals for asset, totals in parts.items() if any(totals)}


def _harm(run: RunSummary) -> str:
    """Describes a run's harm in one line."""
    parts = wording.failed, wording.late, wording.still_open, wording.blocked
    phrases = (phrase(run.money) for phrase in parts)
    harm = "; ".join(filter(None, phrases)) or "nothing failed or was late"
    return "; ".join(
        filter(None, (wording.escaped_phrase(run.money), harm, credit_wording.overnight(run.money)))
    )


def _amount_formatter(summaries: Sequence[RunSummary]) -> remedy_wording.ShowAmount:
    """Returns a formatter of amounts, which takes each asset's unit from a run with that asset."""
    run_with = {line.asset: run for run in summaries for line in run.money.totals}
    return lambda minor, asset: format_rounded_amount(
        run_with.get(asset, summaries[0]).money, minor, asset
    )


def _value_due_warnings(effect: Effect, show: remedy_wording.ShowAmount) -> Iterator[str]:
    """Warns if the runs differ in the value due. A change that merely leaves payments out also
    reduces the harm."""
    old, new = ({part.asset: part.value_due for part in harm} for harm in effect.harm)
    for asset in effect.judgement.assets:
        before = old.get(asset, 0)
        after = new.get(asset, 0)
        if abs(after - before) > remedy.TOLERANCE * min(before, after):
            yield f"the value due also changed, from {show(before, asset)} to {show(after, asset)}"
            return


def losses_without_faults(
    names: Sequence[str], summaries: Sequence[RunSummary], effect: Effect
) -> str:
    """Each setting's losses without faults; empty if the runs have no faults, or no harm at all."""
    show = _amount_formatter(summaries)
    has_harm = any(
        remedy_wording.losses(harm, show) for harm in (*effect.harm, *effect.without_faults)
    )
    if not (has_harm and any(run.faults for run in summaries)):
        return ""
    losses = {}
    for name, harm in zip(names, effect.without_faults, strict=True):
        if harm:
            losses[name] = remedy_wording.losses(harm, show) or "nothing unsettled or late"
    if all(effect.without_faults) and len(set(losses.values())) == 1:
        return f"Without faults, both settings have {losses[names[0]]}."
    clauses = [f"without faults, {name} has {loss}" for name, loss in losses.items()]
    if unknown := [name for name in names if name not in losses]:
        runs = join_with_and(unknown) if losses else "both"
        clauses.append(
            f'to see the harm without faults, run {runs} again with expect.beside = "undisturbed"'
        )
    return sentences(clauses)
