"""Tracks which queued payments and trades may settle now, so that blocked ones are skipped.

Retrying every waiting payment and trade after each transaction would be slow. So one that can't
settle *sleeps* on the entries of the ledger's state that block it. For example, a trade that lacks
cash sleeps on the buyer's balance. It *wakes*, and is retried, once that balance is high enough.

The agenda is only a cache: it isn't hashed, and a new one has everything awake. Waking too much
only costs time. It learns only of committed writes, so a refused transaction leaves no trace in it.
"""

from bisect import bisect_left, insort
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

from sortedcontainers import SortedList

from nodes.ledger.queues.queue_rules import QueueRules
from nodes.ledger.store.indexes import groups_of
from nodes.ledger.store.kinds import BALANCE, DVP, PAYMENT, Key
from nodes.ledger.values.market_records import Instruction, Payment
from nodes.ledger.values.records import Balance, Day

type Blockers = Mapping[Key, int]
"""The state keys that block a payment or trade, each with the ``level`` that its entry must reach.
0 means that any change of the entry may help."""
WAITING: Final = ("QUEUED", "MATCHED")
CLOCK: Final[Key] = ("clock",)
"""Stands among ``Blockers`` for the block's time, by which a contract may refuse a trade."""


def level(value: object) -> int:
    """Reduce a state value to a number that blocked payments and trades compare with their needs: a
    balance's free amount, a date's ordinal, or else 0."""
    if type(value) is Balance:
        return value.free
    return value.date.toordinal() if type(value) is Day else 0


class Agenda:
    """The queued payments and matched trades of one state, and which of them to retry."""

    def __init__(self, waiting: Iterable[Key]) -> None:
        self.unseen: Final = set(waiting)
        """The keys that may have changed since the last ``update``."""
        self.payments: Final = QueueRules()
        """The payment queues, which decide for themselves which awake payment is next."""
        self._items: Final[dict[Key, Payment | Instruction]] = {}
        self._awake: Final[SortedList[tuple[int, Key]]] = SortedList()
        """The (arrival number, key) of each trade to retry."""
        self._blockers: Final[dict[Key, Blockers]] = {}
        self._sleepers: Final[dict[Key, list[tuple[int, Key]]]] = {}
        """For each blocking state key, the sorted (needed level, key) of all that sleep on it."""

    def __len__(self) -> int:
        return len(self._items)

    def update(self, keys: Iterable[Key], get: Callable[[Any], object]) -> None:
        """Re-read the state entries ``keys``, and mark unblocked payments and trades for retry."""
        for key in keys:
            value = get(key)
            if key[0] == BALANCE:
                self.payments.fund((key[1], key[2]), level(value))
            elif key[0] in (PAYMENT, DVP) and value != self._items.get(key):
                self._remove(key)
                if isinstance(value, Payment | Instruction) and value.status in WAITING:
                    self._add(key, value, get)
            if self._sleepers:
                self._wake_blocked(key, level(value))
                # A sleeper may also wait for a change in an index that lists this entry.
                for index, _ in groups_of(key, value):
                    self._wake_blocked(index, 0)

    def begin_block(self) -> None:
        """Mark for retry all that the time has blocked."""
        self._wake_blocked(CLOCK, 0)

    @property
    def has_awake_trades(self) -> bool:
        return bool(self._awake)

    def would_wake(self, blocker: Key, reached: int) -> bool:
        """Whether anything would wake if the entry ``blocker`` rose to the level ``reached``."""
        sleepers = self._sleepers.get(blocker)
        return sleepers is not None and sleepers[0][0] <= reached

    def awake_trades(self) -> Iterator[Instruction]:
        """Yield the trades to retry, oldest first, including those unblocked during the pass."""
        number = 0
        while (place := self._awake.bisect_left((number + 1,))) < len(self._awake):
            number, key = self._awake[place]
            trade = self._items[key]
            assert isinstance(trade, Instruction)
            yield trade

    def sleep(self, key: Key, blockers: Blockers) -> None:
        """Skip the payment or trade ``key`` until a change in ``blockers`` may let it settle."""
        self._unlist(key)
        self._blockers[key] = blockers
        for blocker, wanted in blockers.items():
            insort(self._sleepers.setdefault(blocker, []), (wanted, key))

    def _add(self, key: Key, item: Payment | Instruction, get: Callable[[Any], object]) -> None:
        self._items[key] = item
        if isinstance(item, Payment):
            self.payments.add(item, level(get((BALANCE, item.lot.source, item.lot.asset))))
        else:
            self._awake.add((_arrival_number(item), key))

    def _remove(self, key: Key) -> None:
        if key not in self._items:
            return
        self._unlist(key)
        item = self._items.pop(key)
        if isinstance(item, Payment):
            self.payments.remove(item)

    def _wake_blocked(self, blocker: Key, reached: int) -> None:
        """Mark for retry all that sleep on ``blocker`` and need at most the level ``reached``."""
        sleepers = self._sleepers.get(blocker)
        if not sleepers:
            return
        for _, key in reversed(sleepers[: bisect_left(sleepers, (reached + 1,))]):
            self._unlist(key)
            item = self._items[key]
            if isinstance(item, Payment):
                self.payments.wake(item)
            else:
                self._awake.add((_arrival_number(item), key))

    def _unlist(self, key: Key) -> None:
        """Remove the payment or trade ``key`` from the blocked lists and from the retry list."""
        if key not in self._blockers:
            self._awake.discard((_arrival_number(self._items[key]), key))
            return
        for blocker, wanted in self._blockers.pop(key).items():
            sleepers = self._sleepers[blocker]
            del sleepers[bisect_left(sleepers, (wanted, key))]
            if not sleepers:
                del self._sleepers[blocker]


def _arrival_number(item: Payment | Instruction) -> int:
    """The position of a payment or trade in the order of arrival."""
    assert item.arrival, "a waiting payment or trade has an arrival"
    return item.arrival.number
