"""Finds the purchases that took each other's place under a limit on a series' holders."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple

from chainsim.results.comparison.outcomes import NEVER, Outcome
from chainsim.results.comparison.pairs import Pair
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from scenarios.plan.order import body_of
from scenarios.plan.remedies import OVER_LIMIT


class Purchase(NamedTuple):
    """A deal that delivered a limited series in one run, and may have met a limit in the other."""

    series: str
    account: str
    """The buyer's account."""
    pairs: Sequence[Pair]
    """The steps of the deal, and last the deal itself if it is a trade."""
    is_refused: bool
    """Whether a receipt names the limit. A matched trade only waits, and may lack funds instead."""
    position: int
    """Where the chain with faults delivered or refused it; ``NEVER`` if it still waits."""


def limited_series(genesis: Genesis, pairs: Iterable[Pair]) -> set[str]:
    """The series that may have a limit on holders at some time."""
    limited = {series.id for series in genesis.series if series.rules.limits}
    for pair in pairs:
        if pair.step.type in ("SERIES_DEFINE", "SERIES_RESTRICT"):
            match body_of(pair.step):
                case tx.SeriesDefine(id=series, rules=rules) if rules.limits:
                    limited.add(series)
                case tx.SeriesRestrict(series=series):
                    limited.add(series)
    return limited


def rivals(
    deals: Iterable[Sequence[Pair]], limited: set[str]
) -> Iterator[tuple[Purchase, Purchase]]:
    """Yield (winner, loser) for each purchase that settled only without faults. The winner is the
    last purchase of its series before it that settled only with them."""
    winners = defaultdict[str, list[Purchase]](list)
    losers = []
    for pairs in deals:
        undisturbed = [pair.undisturbed for pair in pairs]
        disturbed = [pair.disturbed for pair in pairs]
        planned, actual = _delivery(undisturbed, limited), _delivery(disturbed, limited)
        if actual and not planned and _may_lack_headroom(pairs, undisturbed):
            position = max(outcome.position for outcome in disturbed if outcome.postings)
            winner = Purchase(*actual, pairs, _refusal(undisturbed) < NEVER, position)
            winners[winner.series].append(winner)
        elif planned and not actual and _may_lack_headroom(pairs, disturbed):
            position = _refusal(disturbed)
            losers.append(Purchase(*planned, pairs, position < NEVER, position))
    by_position = attrgetter("position")
    for purchases in winners.values():
        purchases.sort(key=by_position)
    for loser in losers:
        if count := bisect_left(winners[loser.series], loser.position, key=by_position):
            yield winners[loser.series][count - 1], loser


def _delivery(outcomes: Iterable[Outcome], limited: set[str]) -> tuple[str, str] | None:
    """The limited series that a deal has delivered, and the account that got it."""
    net = Counter[tuple[str, str]]()
    for outcome in outcomes:
        for posting in outcome.postings:
            if posting.asset in limited:
                net[posting.asset, posting.account] += posting.delta
    return next((holding for holding, delta in net.items() if delta > 0), None)


def _refusal(outcomes: Iterable[Outcome]) -> int:
    """The position of a deal's refusal at a limit; ``NEVER`` if it has none."""
    return next((outcome.position for outcome in outcomes if outcome.code in OVER_LIMIT), NEVER)


def _may_lack_headroom(pairs: Sequence[Pair], outcomes: Sequence[Outcome]) -> bool:
    """Whether an unsettled deal was refused at a limit, or was matched and then left waiting."""
    steps = zip(pairs, outcomes, strict=True)
    is_matched = any(pair.step.type == "DVP_MATCH" and own.succeeded for pair, own in steps)
    return is_matched or _refusal(outcomes) < NEVER
