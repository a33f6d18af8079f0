"""Finds the missing incoming payments that left a payer short of money in a run with faults.

If a fault delays A's payment to B, and B therefore can't pay C, then ``Funds.lacking`` names A's
payment when it is given B's postings. ``delays`` uses this to trace a delay back to its cause.

The input is a list of ``Pair`` objects. Each has the outcomes, with and without faults, of one
planned transaction (a *step*) or of a trade or queued payment that the step opened (a *deal*).
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate
from operator import itemgetter
from typing import Final

from chainsim.results.comparison.outcomes import NEVER
from chainsim.results.comparison.pairs import Pair
from chainsim.results.comparison.relations import net_funds
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import BalanceKey

Gap = tuple[int, int, int, Pair]
"""(from_us, until_us, amount, pair): during this time, a balance was lower by ``amount`` than
without faults, because the pair's step or deal came late or ended differently."""


class _GapSum:
    """The sum of some gaps as a function of time.

    It also serves to sum up the changes of a balance: each is passed as a gap that never ends.
    """

    def __init__(self, gaps: Iterable[Gap]) -> None:
        self._gaps: Final = sorted(gaps, key=itemgetter(0))
        self._ends_us: Final = list(accumulate(map(itemgetter(1), self._gaps), max))
        """The latest end among the gaps up to each index, so that ``oldest`` can bisect."""
        changes = (((since, size), (until, -size)) for since, until, size, _ in self._gaps)
        self._changes: Final = sorted(change for both in changes for change in both)
        self._totals: Final[list[int]] = [0, *accumulate(map(itemgetter(1), self._changes))]

    def at(self, at_us: int) -> int:
        return self._totals[bisect_right(self._changes, at_us, key=itemgetter(0))]

    def oldest(self, at_us: int) -> Pair:
        """Return the pair of the earliest gap that is open at ``at_us``. Some gap must be open."""
        return self._gaps[bisect_right(self._ends_us, at_us)][3]


class Funds:
    """The spendable balances in the run with faults, and the amounts that were missing from
    them."""

    def __init__(self, pairs: Iterable[Pair], opening: Mapping[BalanceKey, int]) -> None:
        moves = defaultdict[BalanceKey, list[Gap]](list)
        gaps = defaultdict[BalanceKey, dict[str, list[Gap]]](lambda: defaultdict(list))
        for pair in pairs:
            baseline, actual = pair.undisturbed, pair.disturbed
            expected, moved = net_funds(baseline.postings), net_funds(actual.postings)
            for key in expected.keys() | moved.keys():
                moves[key].append((actual.at_us, NEVER, moved[key], pair))
                if (lost := expected[key] - moved[key]) > 0:
                    gaps[key][pair.step.party].append(
                        (baseline.at_us or actual.at_us, NEVER, lost, pair)
                    )
                elif expected[key] > 0 and pair.is_late:
                    gaps[key][pair.step.party].append(
                        (baseline.at_us, actual.at_us, expected[key], pair)
                    )
        self._opening: Final = opening
        self._moved: Final = {key: _GapSum(moves[key]) for key in gaps}
        """Balance -> its net change since the opening, in the run with faults."""
        self._missing: Final = {key: list(map(_GapSum, gaps[key].values())) for key in gaps}
        """Balance -> its gaps, summed separately for each party whose steps caused them."""

    def lacking(
        self, postings: Iterable[Posting], at_us: int, at_least: int = 0
    ) -> Iterator[tuple[Pair, str]]:
        """Yield (pair, account) for the missing money that ``postings`` needed at ``at_us``.

        For each balance that was too low, the parties are taken in descending order of their
        missing amounts, until these cover the deficit. A further party is included if its amount
        alone would cover the deficit. Each party is represented by the pair of its oldest open gap.
        The deficit is assumed to be no smaller than ``at_least``.
        """
        for key, delta in net_funds(postings).items():
            if delta >= 0 or key not in self._missing:
                continue
            balance = self._opening.get(key, 0) + self._moved[key].at(at_us)
            deficit, covered = max(at_least, -delta - balance), 0
            amounts = (
                (party_gaps.at(at_us), party_gaps) for party_gaps in self._missing[key] if deficit
            )
            for amount, gaps in sorted(amounts, key=itemgetter(0), reverse=True):
                if amount and (covered < deficit or amount >= deficit):
                    covered += amount
                    yield gaps.oldest(at_us), key[0]
