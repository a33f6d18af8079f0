"""Remembers why queued payments and matched trades wait, so the audit retries only what it must.

The *audit* checks the ledger against books of its own. After each block, it verifies that nothing
which could settle was left waiting (``queues.py``). Trying every item each time would be slow, so
two helpers pick the items worth trying. Picking too many only costs time.

- ``Alarms`` lets an item sleep until an event occurs, such as a balance reaching some amount.
- ``Lines`` finds the queued payments that may settle together by *netting*, as when A owes B 10 and
  B owes A 10, although neither has any cash.
"""

from bisect import bisect_left, insort
from collections import defaultdict, deque
from collections.abc import Hashable, Iterable, Mapping
from heapq import heappop, heappush
from itertools import chain, islice
from operator import itemgetter
from typing import Final

from nodes.ledger.values.records import BalanceKey

type Holding = tuple[str, str]
"""(account, asset)."""
type Position = tuple[int, int]
"""A payment's position in its queue: (0 if it is urgent or else 1, its place by arrival)."""


class Alarms:
    """Tracks which queued payments or trades to retry, and the events that the others wait for."""

    def __init__(self) -> None:
        self.awake: Final[set[str]] = set()
        self._events: Final = defaultdict[Hashable, set[str]](set)
        self._levels: Final = defaultdict[Hashable, list[tuple[int, str]]](list)

    def wait_for(self, id_: str, events: Iterable[Hashable]) -> None:
        """Suspend the item ``id_`` until one of ``events`` occurs."""
        self.awake.discard(id_)
        for event in events:
            self._events[event].add(id_)

    def wait_until(self, id_: str, gauge: Hashable, level: int) -> None:
        """Suspend the item ``id_`` until ``gauge``, such as a balance, reaches ``level``."""
        self.awake.discard(id_)
        heappush(self._levels[gauge], (level, id_))

    def ring(self, event: Hashable, level: int = 0) -> None:
        """Mark for retry the items that wait for ``event``, or for it to reach ``level``."""
        self.awake.update(self._events.pop(event, ()))
        sleepers = self._levels.get(event)
        while sleepers and sleepers[0][0] <= level:
            self.awake.add(heappop(sleepers)[1])


class _Debtor:
    """An (account, asset) balance that queued payments debit or credit."""

    def __init__(self, holding: Holding) -> None:
        self.free: Final = (*holding, "free")
        """The key of the balance's free (unreserved) part."""
        self.debts: Final[list[tuple[Position, str, int, _Debtor]]] = []
        """The queued payments out of this balance, sorted: (position, id, amount, payee)."""
        self.surplus = 0
        """The net amount that the holding would gain if all queued payments settled."""


class Lines:
    """The queue of payments of each payer, and where each has changed since the last attempt.

    After an attempt, nothing more can settle. So a set of payments that can settle now must include
    one at or after a changed position. The rest of the set is paid by that payer's direct or
    indirect payees, so only their queues need to be searched.
    """

    def __init__(self) -> None:
        self.changed: Final[dict[Holding, Position]] = {}
        """Payer -> the first position in its queue that has changed."""
        self._debtors: Final[dict[Holding, _Debtor]] = {}

    def join(self, payer: Holding, payee: Holding, place: Position, id_: str, amount: int) -> None:
        """Add a payment to its payer's queue."""
        debtor, creditor = (self._debtors.setdefault(key, _Debtor(key)) for key in (payer, payee))
        insort(debtor.debts, (place, id_, amount, creditor))
        debtor.surplus -= amount
        creditor.surplus += amount
        self.wake(payer, place)

    def leave(self, payer: Holding, place: Position) -> None:
        """Remove a payment from its payer's queue."""
        debtor = self._debtors[payer]
        _, _, amount, creditor = debtor.debts.pop(bisect_left(debtor.debts, (place,)))
        debtor.surplus += amount
        creditor.surplus -= amount
        self.wake(payer, place)

    def wake(self, payer: Holding, place: Position = (0, 0)) -> None:
        """Mark a payer's queue as changed from ``place`` on; by default from its front."""
        if payer in self._debtors:
            self.changed[payer] = min(place, self.changed.get(payer, place))

    def hopeful(self, balances: Mapping[BalanceKey, int]) -> list[str]:
        """The ids of the queued payments that might settle now, sorted by position."""
        trial = _Trial(balances)
        for payer, place in sorted(self.changed.items(), key=itemgetter(1), reverse=True):
            trial.found.update(trial.downstream(self._debtors[payer], place))
        fronts = (debtor.debts[: trial.lengths[debtor]] for debtor in trial.found)
        return [debt[1] for debt in sorted(chain.from_iterable(fronts))]


class _Trial:
    """A trial netting: assumes that all payments settle, then removes those that overdraw."""

    def __init__(self, balances: Mapping[BalanceKey, int]) -> None:
        self._balances: Final = balances
        self._cash: Final[dict[_Debtor, int]] = {}
        self._losses = defaultdict[_Debtor, int](int)
        """Payer -> its income from removed payments that is not yet deducted from ``_cash``."""
        self.lengths: Final[dict[_Debtor, int]] = {}
        """For each payer, how many of its first payments have not been removed."""
        self.found: Final[set[_Debtor]] = set()
        """The payers whose remaining payments might settle."""

    def downstream(self, start: _Debtor, place: Position) -> set[_Debtor]:
        """The balances that ``start`` pays, directly or indirectly, including itself. Empty if
        ``start`` can't fund its queued payments up to position ``place``."""
        lengths, reached = self.lengths, set[_Debtor]()
        payees = deque[Iterable[_Debtor]]([[start]])
        while payees:
            for payer in payees.popleft():
                if payer in reached or payer in self.found:
                    continue
                reached.add(payer)
                self._losses.setdefault(payer, 0)
                while self._losses:
                    self._strike()
                    if not lengths[start] or start.debts[lengths[start] - 1][0] < place:
                        return set()
                payees.append(debt[3] for debt in islice(payer.debts, lengths[payer]))
        return reached

    def _strike(self) -> None:
        """Drop the last payments of overdrawn payers, and note what their payees lose by that."""
        losses, next_losses = self._losses, defaultdict[_Debtor, int](int)
        for payer, loss in losses.items():
            if payer not in self.lengths:
                self.lengths[payer] = len(payer.debts)
                self._cash[payer] = self._balances.get(payer.free, 0) + payer.surplus
            cash, length = self._cash[payer] - loss, self.lengths[payer]
            while cash < 0 < length:
                length -= 1
                _, _, amount, payee = payer.debts[length]
                cash += amount
                next_losses[payee] += amount
            self._cash[payer], self.lengths[payer] = cash, length
        self._losses = next_losses
