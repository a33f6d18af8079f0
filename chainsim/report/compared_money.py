"""Says what failed or was late in each compared run, and whether a change helped."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.money.summary import wording
from chainsim.results.money.summary.values import Column, Line
from chainsim.results.outcome import outcome_of
from chainsim.results.summary import RunSummary
from chainsim.text.prose import listed

VERBS: Final[dict[Column, str]] = {
    "failed": "failed to settle",
    "late": "settled late",
    "open": "remained open",
}
EFFECTS: Final = {
    (False, False): "The change did not help",
    (True, False): "The change helped",
    (False, True): "The change made it worse",
    (True, True): "The change reduced one harm and increased another",
}
"""The verdict on a change, by whether any harm fell and whether any rose."""


def has_like_money(summaries: Sequence[RunSummary]) -> bool:
    """Whether the runs' totals count the same kinds of settlement, so that they can be compared."""
    return len({it.money.source for it in summaries if it.has_assets}) <= 1


def money_sentences(
    names: Sequence[str], summaries: Sequence[RunSummary], *, is_change: bool
) -> Iterator[str]:
    """Yield sentences without their full stops, and none if nothing was due. ``is_change`` says
    that there are two runs, of which the second repeats the first with other settings."""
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
            for it in VERBS
            if line.part(it)
        }
        for run in summaries
    ]
    if not any(harms):
        yield f"Nothing failed or was late in {'any' if names[2:] else 'either'} run"
        return
    if all(it == harms[0] for it in harms):
        yield f"In {'all' if names[2:] else 'both'} runs, {_harm(summaries[0])}"
    else:
        yield from (f"{name}: {_harm(run)}" for name, run in zip(names, summaries, strict=True))
    if is_change and all(map(_is_conclusive, summaries)):
        rises = list(_rises(*summaries))
        yield EFFECTS[min(rises) < 0, max(rises) > 0]


def _harm(run: RunSummary) -> str:
    amounts = {verb: wording.values(run.money, column) for column, verb in VERBS.items()}
    phrases = [f"{amount} {verb}" for verb, amount in amounts.items() if amount]
    return listed(phrases) or "nothing failed or was late"


def _is_conclusive(run: RunSummary) -> bool:
    """Whether the run's failed and late values are final, and stand on a sound ledger."""
    totals = run.money.totals
    is_known = not any(it.open or it.failed.unknown or it.late.unknown for it in totals)
    is_sound = run.ended not in ("interrupted", "failed") and not outcome_of(run).violated
    return bool(totals) and is_known and is_sound


def _rises(before: RunSummary, after: RunSummary) -> Iterator[int]:
    """Yield the rise in each asset's failed value, and in its failed and late value together. So
    it is an improvement if a payment is late instead of failing."""
    old, new = ({it.asset: it for it in run.money.totals} for run in (before, after))
    for asset in old | new:
        first, second = (lines.get(asset, Line(asset=asset)) for lines in (old, new))
        failed = second.failed.value - first.failed.value
        yield from (failed, failed + second.late.value - first.late.value)
