"""Finds the steps and deals whose money a payment or trade lacked because of the faults.

A *step* is a planned transaction, and a *deal* a trade or queued payment. If a fault delays A's
payment to B, and B therefore can't pay C, ``Funds.lacking`` names A's payment for B's postings.
The largest missing amounts count until they cover the deficit, and so does any amount that would
cover it alone. If the sender of such an amount lacked money too, the chain is followed to its
start. These rules also apply if the payment's own sender was absent.
"""

from __future__ import annotations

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
"""(from, until, amount, pair): a step or deal left a balance lower than without faults."""


class _Sum:
    """Answers how large the sum of some gaps is at a given time. A posting is passed as a gap that
    never ends."""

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
        """The pair of the first gap that is open at a time; there must be one."""
        return self._gaps[bisect_right(self._ends_us, at_us)][3]


class Funds:
    """The free balances of the run with faults, and what each party's steps left missing."""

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
        self._moved: Final = {key: _Sum(moves[key]) for key in gaps}
        self._missing: Final = {key: list(map(_Sum, gaps[key].values())) for key in gaps}

    def lacking(
        self, postings: Iterable[Posting], at_us: int, at_least: int = 0
    ) -> Iterator[tuple[Pair, str]]:
        """Yields the steps or deals whose missing money ``postings`` needed at ``at_us``, at most
        one per party and balance, each with the account that lacked it. The deficit is taken to be
        ``at_least`` this large."""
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
