"""Finds pairs of bond purchases that swapped fates because of a fault.

A bond series may limit its holders, for example to 30 % abroad. *Headroom* is what the limit still
allows. If there is room for only one more purchase, a fault that delays buyer A lets buyer B have
it: B is the *winner*, and A the *loser*. ``causes`` uses this to explain why both deals differ
between the run with faults (*disturbed*) and the run without them (*undisturbed*).

A deal is a list of ``Pair``: each has one planned transaction, with its outcome in both runs.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.comparison.outcomes import StepOutcome
from chainsim.results.comparison.pairs import Pair
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.records import LIMITS
from scenarios.plan.order import body_of

_JOINT_CODES: Final = {limit.code for limit in LIMITS.values() if limit.is_joint}
"""The refusal codes of the limits that apply to all holders together, so that buyers compete."""


class Purchase(NamedTuple):
    """A deal that delivered bonds in one run, but seems blocked by a limit in the other."""

    series: str
    account: str
    """The buyer's account."""
    pairs: Sequence[Pair]
    """The deal's transactions. For a trade, a last entry has the outcome of the trade itself."""
    delivery: StepOutcome
    """The outcome that delivered the bonds, in the run in which the purchase succeeded."""
    stop: StepOutcome
    """The outcome in the other run: a refusal at a limit, or a trade's match that never settled."""

    @property
    def is_refused(self) -> bool:
        """Whether the ledger refused it at a limit. An unsettled match may just lack funds."""
        return not self.stop.succeeded

    def is_stopped_after(self, delivery: StepOutcome) -> bool:
        """Whether a rival's delivery, in the run that stopped this purchase, came first."""
        if self.is_refused:
            return delivery.position < self.stop.position
        # The ledger settles matched trades only at the end of their block.
        return delivery.at_us <= self.stop.at_us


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


def swapped_purchases(
    deals: Iterable[Sequence[Pair]], limited: set[str]
) -> Iterator[tuple[Purchase, Purchase]]:
    """Yield each (winner, loser) that took each other's place.

    With faults, the winner settled and then the loser was blocked. Without faults, the loser
    settled and then the winner was blocked by the same limit.
    """
    winners = defaultdict[str, list[Purchase]](list)
    losers = []
    for pairs in deals:
        undisturbed = [pair.undisturbed for pair in pairs]
        disturbed = [pair.disturbed for pair in pairs]
        if winner := _purchase(pairs, disturbed, undisturbed, limited):
            winners[winner.series].append(winner)
        elif loser := _purchase(pairs, undisturbed, disturbed, limited):
            losers.append(loser)
    for purchases in winners.values():
        purchases.sort(key=attrgetter("delivery.position"))
    for loser in losers:
        purchases = winners[loser.series]
        # Blame the last winner that settled before this loser was blocked.
        count = bisect_left(
            purchases, True, key=lambda rival: not loser.is_stopped_after(rival.delivery)
        )
        if not count:
            continue
        winner = purchases[count - 1]
        codes = {rival.stop.code for rival in (winner, loser) if rival.is_refused}
        if len(codes) <= 1 and winner.is_stopped_after(loser.delivery):
            yield winner, loser


def _purchase(
    pairs: Sequence[Pair], settled: list[StepOutcome], stopped: list[StepOutcome], limited: set[str]
) -> Purchase | None:
    """Build a ``Purchase`` from a deal's outcomes in two runs. Return None unless ``settled``
    delivered a limited series, and ``stopped`` was blocked."""
    holding = _limited_delivery(settled, limited)
    if not holding or _limited_delivery(stopped, limited):
        return None
    delivery = [outcome for outcome in settled if outcome.postings][-1]
    for pair, outcome in zip(pairs, stopped, strict=True):
        if outcome.code in _JOINT_CODES or (pair.step.type == "DVP_MATCH" and outcome.succeeded):
            return Purchase(*holding, pairs, delivery, outcome)
    return None


def _limited_delivery(outcomes: Iterable[StepOutcome], limited: set[str]) -> tuple[str, str] | None:
    """The limited series that a deal has delivered, and the account that got it."""
    net = Counter[tuple[str, str]]()
    for outcome in outcomes:
        for posting in outcome.postings:
            if posting.asset in limited:
                net[posting.asset, posting.account] += posting.delta
    return next((holding for holding, delta in net.items() if delta > 0), None)
