"""Says what failed or was late in each compared run, and whether a change helped."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.money.summary import wording
from chainsim.results.money.summary.values import Column, Line, Sum
from chainsim.results.outcome import outcome_of
from chainsim.results.summary import RunSummary

HARMS: Final[tuple[Column, ...]] = ("failed", "late", "open")


def has_like_money(summaries: Sequence[RunSummary]) -> bool:
    """Whether the runs' totals count the same kinds of settlement, so that they can be compared."""
    return len({it.money.source for it in summaries if it.has_assets}) <= 1


def money_sentences(
    names: Sequence[str], summaries: Sequence[RunSummary], *, is_change: bool
) -> Iterator[str]:
    """Yield sentences without their full stops, and none if nothing was due. ``is_change`` says
    that there are two runs, of which the second repeats the first with other settings; their
    stories then give the details."""
    if not has_like_money(summaries):
        limits = (wording.SOURCES[it.money.source] for it in summaries)
        name, limit = next(it for it in zip(names, limits, strict=True) if it[1])
        yield f"Money is not compared with {name}: {limit}"
        return
    if not any(it.money.totals for it in summaries):
        return
    harms = [
        {
            (line.asset, it): line.part(it)
            for line in run.money.totals
            for it in HARMS
            if line.part(it)
        }
        for run in summaries
    ]
    if not any(harms):
        yield f"Nothing failed or was late in {'any' if names[2:] else 'either'} run"
        return
    if is_change and all(map(_is_conclusive, summaries)):
        yield _effect(*summaries)
    elif all(it == harms[0] for it in harms) and len(set(map(_harm, summaries))) == 1:
        yield f"In {'all' if names[2:] else 'both'} runs, {_harm(summaries[0])}"
    else:
        yield from (f"{name}: {_harm(run)}" for name, run in zip(names, summaries, strict=True))


def _harm(run: RunSummary) -> str:
    phrases = (phrase(run.money) for phrase in (wording.failed, wording.late, wording.still_open))
    return "; ".join(filter(None, phrases)) or "nothing failed or was late"


def _is_conclusive(run: RunSummary) -> bool:
    """Whether the run's failed and late values are final, and stand on a sound ledger."""
    totals = run.money.totals
    is_known = not any(it.open or it.failed.unknown or it.late.unknown for it in totals)
    is_sound = run.ended not in ("interrupted", "failed") and not outcome_of(run).violated
    return bool(totals) and is_known and is_sound


def _effect(before: RunSummary, after: RunSummary) -> str:
    """Judge a change by the fall in each asset's failed value, and in its failed and late value
    together. So it is an improvement if a payment is late instead of failing."""
    old, new = ({it.asset: it for it in run.money.totals} for run in (before, after))
    failed, harmed = dict[str, int](), dict[str, int]()
    for asset in old | new:
        first, second = (lines.get(asset, Line(asset=asset)) for lines in (old, new))
        failed[asset] = first.failed.value - second.failed.value
        harmed[asset] = failed[asset] + first.late.value - second.late.value
    falls = [*failed.values(), *harmed.values()]
    if min(falls) < 0:
        effect = "reduced one harm and increased another" if max(falls) > 0 else "made it worse"
        return f"The change {effect}: with it, {_harm(after)}"
    if not any(falls):
        return f"The change did not help: with it too, {_harm(after)}"

    def saved(by_asset: dict[str, int], harm: str) -> str:
        sums = {asset: Sum(1, fall) for asset, fall in by_asset.items() if fall}
        return f"{wording.in_assets(before.money, sums)} from {harm}" if sums else ""

    late = {asset: max(0, harmed[asset] - failed[asset]) for asset in harmed}
    loss = "staying unsold" if before.money.is_only_unsold else "failing"
    savings = ", and ".join(filter(None, (saved(failed, loss), saved(late, "being late"))))
    if not (after.money.count("failed") or after.money.count("late")):
        return f"The change helped fully: it saved {savings}"
    if before.money.has_harm_by_faults and not after.money.has_harm_by_faults:
        return f"The change saved {savings}; the remaining harm also occurs without the faults"
    return f"The change helped in part: it saved {savings}"
