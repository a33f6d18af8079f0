"""Explains a trade or queued payment that settled late because other money never came."""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from operator import attrgetter, itemgetter
from typing import Final

from chainsim.results.changes import relations
from chainsim.results.changes.overtaking import Overtaking
from chainsim.results.changes.pairs import Pair
from chainsim.results.changes.values import Cause
from scenarios.plan.remedies import Key

_TIME: Final = itemgetter(0)


class Shortfalls:
    """The differences that left a free balance lower than in the run without faults."""

    def __init__(self, funds: Overtaking) -> None:
        self._funds: Final = funds
        self._by_balance: Final[dict[Key, list[tuple[int, Cause]]]] = defaultdict(list)
        """When each shortfall began, and its cause, in order of time."""
        self._known: Final[dict[int, Cause | None]] = {}
        """The results of ``behind`` since the last new shortfall, by position without faults."""

    def note(self, pair: Pair, cause: Cause) -> None:
        """Record the balances that a differing step or deal left lower."""
        one, other = pair.undisturbed, pair.disturbed
        at_us = one.at_us if one.postings else other.at_us
        for key in relations.funds(other.postings, one.postings):
            if key[0] == "less":
                insort(self._by_balance[key], (at_us, cause), key=_TIME)
                self._known.clear()

    def behind(self, late: Pair) -> Cause | None:
        """The cause of the shortfall that held up a late deal, or the deals that fund it."""
        deal: Pair | None = late
        found, path = None, []
        while deal and deal.is_deal and not found:
            if (position := deal.undisturbed.position) in self._known:
                found = self._known[position]
                break
            path.append(position)
            found, deal = self._latest(deal), self._awaited_credit(deal)
        self._known.update(dict.fromkeys(path, found))
        return found

    def _latest(self, deal: Pair) -> Cause | None:
        """The cause of the last shortfall in a deal's funds before it would have settled."""
        balances = (self._by_balance[key] for key in relations.funding(deal).extra)
        due_us = deal.undisturbed.at_us
        last = [it[n - 1] for it in balances if (n := bisect_right(it, due_us, key=_TIME))]
        return max(last, key=_TIME)[1] if last else None

    def _awaited_credit(self, deal: Pair) -> Pair | None:
        """The slowest of a deal's credits that were missing when it would have settled."""
        funding = self._funds.slowest_before(deal, relations.funding(deal).missing)
        late = (it for it in funding if it.disturbed.at_us > deal.undisturbed.at_us)
        return max(late, key=attrgetter("disturbed.position"), default=None)
