"""Judges whether a change of settings reduces harm, for ``chainsim compare`` and for stress tests.

For example, does a second data centre make outages less harmful? Harm has five *figures*: the value
that never settled, the value that settled late, the mean delay, the credit that banks couldn't
repay overnight, and the value that *escaped*: a freeze or other order of an authority should have
blocked it, but didn't because of a fault. Payments that such an order rightly blocks are not harm.

A change helps if some figure falls and none rises. Differences of up to 1 % don't count, nor does a
second of delay. Figures and assets are never weighed against each other: if some fall and others
rise, that is a trade-off. Urgent payments are also compared alone, as the totals could hide them.
Value that is late with the change, but unsettled without it, doesn't count as a rise.

A settlement is *open* if the run ended before it settled or failed. The figures are then only lower
bounds, which the ``at_least`` flags mark.
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Final, Literal

import msgspec

from chainsim.results.values.money.totals import TotalHarm

Harm = Sequence[TotalHarm]
"""A run's harm: one entry in the home currency, and one for each asset that can't be converted to
it. Empty if the harm is unknown."""
Figure = Literal[
    "value_unsettled", "value_settled_late", "mean_delay", "overnight_credit", "value_escaped"
]
Verdict = Literal["helps", "worse", "no-difference", "trade-off", "unknown"]

TOLERANCE: Final = Fraction(1, 100)
DELAY_TOLERANCE_US: Final = 1_000_000


class Shift(msgspec.Struct, frozen=True, kw_only=True):
    """One figure under both settings, in minor units of its asset or in microseconds."""

    figure: Figure
    asset: str
    before: int
    after: int
    before_at_least: bool
    after_at_least: bool
    is_urgent: bool = False
    """Whether the figure covers only the urgent payments."""


class Judgement(msgspec.Struct, frozen=True, kw_only=True):
    """The verdict on a change, and the figures behind it."""

    verdict: Verdict
    improved: tuple[Shift, ...] = ()
    worsened: tuple[Shift, ...] = ()
    offset: tuple[Shift, ...] = ()
    """Changes of the late value that count for neither side, because the unsettled value changed
    by as much in the other direction."""
    assets: tuple[str, ...] = ()
    """The assets that were compared; empty if the harm under a setting is unknown."""
    is_final: bool = True
    """False if settlements were still open under a setting, or had unknown amounts."""
    has_delay: bool = True
    """False if the delay is unknown, as in runs up to release 0.7.0."""
    overnight: dict[str, int] = {}
    """The credit that stays overnight after the change, by asset, whether or not it changed."""
    repays_credit: bool = False
    """Whether banks have credit after the change, and none of it stays overnight."""


def average(outages: Sequence[Harm]) -> tuple[TotalHarm, ...]:
    """The mean harm over several outages. If the harm of any outage is unknown, so is the mean,
    because the missing outage could be the worst."""
    if not all(outages):
        return ()
    return tuple(
        _mean_harm([_in_asset(outage, asset) for outage in outages]) for asset in _assets(outages)
    )


def _mean_harm(harms: Sequence[TotalHarm]) -> TotalHarm:
    asset = harms[0].asset
    delays_us = [harm.mean_delay_us for harm in harms if harm.mean_delay_us is not None]
    urgent = [harm.urgent or TotalHarm(asset=asset) for harm in harms]
    has_orders = any(harm.unblocked for harm in harms)
    return TotalHarm(
        asset=asset,
        unblocked=_mean_harm(unblocked(harms)) if has_orders else msgspec.UNSET,
        value_due=_mean([harm.value_due for harm in harms]),
        value_unsettled=_mean([harm.value_unsettled for harm in harms]),
        value_settled_late=_mean([harm.value_settled_late for harm in harms]),
        overnight_credit=_mean([harm.overnight_credit for harm in harms]),
        value_escaped=_mean([harm.value_escaped or 0 for harm in harms]) or msgspec.UNSET,
        has_credit=True if has_credit(harms) else msgspec.UNSET,
        credit_at_least=any(harm.credit_at_least for harm in harms) or msgspec.UNSET,
        mean_delay_us=_mean(delays_us) if delays_us else None,
        at_least=any(harm.at_least for harm in harms),
        delay_at_least=any(harm.delay_at_least for harm in harms),
        urgent=_mean_harm(urgent) if any(harm.urgent for harm in harms) else msgspec.UNSET,
    )


def unblocked(harm: Harm) -> Harm:
    """The harm without the payments that an authority's orders were meant to stop."""
    return [part.unblocked or part for part in harm]


def has_credit(harm: Harm) -> bool:
    """Whether a bank had intraday credit in any asset."""
    return any(part.has_credit for part in harm)


def _mean(values: Sequence[int]) -> int:
    return round(Fraction(sum(values), len(values)))


def _assets(harms: Sequence[Harm]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(part.asset for harm in harms for part in harm))


def _in_asset(harm: Harm, asset: str) -> TotalHarm:
    return next((part for part in harm if part.asset == asset), TotalHarm(asset=asset))


def judge(before: Harm, after: Harm) -> Judgement:
    """Judges the change from ``before`` to ``after``. Both must cover the same outages, in
    scenarios that end at the same time: what never settles counts as delayed until that end.

    A gain or loss is *certain* unless open settlements could undo it. The first case decides.

        a certain gain and a certain loss                        trade-off
        a certain gain, no loss, and nothing open after          helps
        a certain loss, no gain, and nothing open before         worse
        nothing open on either side, and both delays are known   no-difference
        otherwise                                                unknown
    """
    if not (before and after):
        return Judgement(verdict="unknown")
    before, after = unblocked(before), unblocked(after)
    assets = _assets([before, after])
    improved: list[Shift] = []
    worsened: list[Shift] = []
    offset: list[Shift] = []
    for old, new, is_urgent in _harm_pairs(before, after):
        for shift in _shifts(old, new, is_urgent=is_urgent):
            if not _is_notable(shift, shift.after - shift.before) or _is_unproven(shift):
                continue
            if shift.figure == "value_settled_late" and _mirrors_unsettled_change(shift, old, new):
                offset.append(shift)
            elif shift.after < shift.before:
                improved.append(shift)
            else:
                worsened.append(shift)

    # Open settlements can only make a run's harm larger than measured. So a gain is certain only if
    # nothing is open after the change, and a loss only if nothing is open before it.
    open_before = {harm.asset for harm in before if harm.at_least}
    open_after = {harm.asset for harm in after if harm.at_least}
    has_gain = any(shift.asset not in open_after for shift in improved)
    has_loss = any(shift.asset not in open_before for shift in worsened)
    is_final = not (open_before or open_after)
    has_delay = _has_delay(before) and _has_delay(after)
    may_owe = any(harm.overnight_credit or harm.credit_at_least for harm in after)
    verdict: Verdict = "unknown"
    if has_gain and has_loss:
        verdict = "trade-off"
    elif has_gain and not (worsened or open_after):
        verdict = "helps"
    elif has_loss and not (improved or open_before):
        verdict = "worse"
    elif is_final and has_delay:
        verdict = "no-difference"
    return Judgement(
        verdict=verdict,
        improved=tuple(improved),
        worsened=tuple(worsened),
        offset=tuple(offset),
        assets=assets,
        is_final=is_final,
        has_delay=has_delay,
        overnight={harm.asset: harm.overnight_credit for harm in after if harm.overnight_credit},
        repays_credit=has_credit(after) and not may_owe,
    )


def _harm_pairs(before: Harm, after: Harm) -> Iterator[tuple[TotalHarm, TotalHarm, bool]]:
    """Yield the harms to compare, and whether they cover only urgent payments."""
    for asset in _assets([before, after]):
        old = _in_asset(before, asset)
        new = _in_asset(after, asset)
        yield old, new, False
        if old.urgent and new.urgent:
            # Compare urgent payments only if both runs have about the same value of them.
            less, more = sorted((old.urgent.value_due, new.urgent.value_due))
            if more - less <= TOLERANCE * less:
                yield old.urgent, new.urgent, True


def _has_delay(harm: Harm) -> bool:
    return any(part.mean_delay_us is not None for part in harm)


def figures(harm: TotalHarm) -> dict[Figure, tuple[int, bool]]:
    """Each known figure, with whether it is a lower bound."""
    known: dict[Figure, tuple[int, bool]] = {
        "value_escaped": (harm.value_escaped or 0, False),
        "value_unsettled": (harm.value_unsettled, harm.at_least),
        "value_settled_late": (harm.value_settled_late, harm.at_least),
        "overnight_credit": (harm.overnight_credit, bool(harm.credit_at_least)),
    }
    if harm.mean_delay_us is not None:
        known["mean_delay"] = (harm.mean_delay_us, harm.delay_at_least)
    return known


def _shifts(old: TotalHarm, new: TotalHarm, *, is_urgent: bool) -> Iterator[Shift]:
    later = figures(new)
    for figure, (before, before_at_least) in figures(old).items():
        if figure in later:
            after, after_at_least = later[figure]
            yield Shift(
                figure=figure,
                asset=old.asset,
                before=before,
                after=after,
                before_at_least=before_at_least,
                after_at_least=after_at_least,
                is_urgent=is_urgent,
            )


def _is_notable(shift: Shift, difference: int) -> bool:
    if shift.figure == "mean_delay" and abs(difference) <= DELAY_TOLERANCE_US:
        return False
    # The smaller value is the base, so that swapping the settings mirrors the verdict.
    return abs(difference) > TOLERANCE * min(shift.before, shift.after)


def _is_unproven(shift: Shift) -> bool:
    """Whether a change in overnight credit may be illusory: the smaller amount is only a lower
    bound, while the larger one is exact."""
    if shift.figure != "overnight_credit" or shift.before_at_least == shift.after_at_least:
        return False
    return shift.after_at_least if shift.after < shift.before else shift.before_at_least


def _mirrors_unsettled_change(late: Shift, old: TotalHarm, new: TotalHarm) -> bool:
    """Whether a change in the late value only mirrors an opposite change in the unsettled value.

    Such a change is ignored. If failed payments now settle late, the late value rises, but that is
    no loss. If late payments now fail, the late value falls, but that is no gain.
    """
    rise = late.after - late.before
    joint_rise = rise + new.value_unsettled - old.value_unsettled
    # The tolerance also applies to the value that moved, since averages round each figure.
    is_rounding = abs(joint_rise) <= TOLERANCE * abs(rise)
    return rise * joint_rise < 0 or is_rounding or not _is_notable(late, joint_rise)
