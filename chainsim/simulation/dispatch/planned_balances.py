"""Sorts the ledger's postings (changes of balances) into the order in which they were planned.

The *plan* is the list of transactions (*steps*) that a run sends, and a *position* is an index in
it. Faults can make steps execute out of order. Suppose that step 7 is refused for lack of funds,
and then its payer gets money. If that comes from step 5, which a fault had delayed, the dispatcher
should send 7 again. If it comes from step 9, then 7 would have failed without the fault too.

A *holding* is an (account, asset) pair. Only its *free* balance, which can be spent, counts here.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from nodes.block import Block
from nodes.ledger.plain_payments import PlainPayment
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import Holding

_LEAVES: Final = 1 << 24
"""The number of leaves in a ``_History`` tree, which exceeds the length of any plan."""
_QUEUED: Final = {"PAYMENT_QUEUE": "payment", "DVP_MATCH": "dvp"}
_SETTLED: Final = {"PAYMENT_SETTLE": "payment", "DVP_SETTLE": "dvp"}
"""Types of receipts that put a payment or trade (DvP) into a ledger queue, and that settle it from
there. Each maps to the receipt's field with the id of that payment or trade."""

Change = tuple[Holding, int]
"""A holding, and the minor units by which its free balance changes."""


class _Entered(NamedTuple):
    """The balance changes of one block, as (earliest position, changes) for each receipt."""

    booked: list[tuple[int, list[Change]]]
    """The transactions that took effect at once."""
    settled: list[tuple[int, list[Change]]]
    """The queued payments and trades that the block settled."""
    free: Mapping[Holding, int]
    """The balances after the block, of the holdings in ``settled``."""


class _History:
    """The changes of one balance by position, as a sparse segment tree."""

    def __init__(self) -> None:
        self._nodes: Final[dict[int, tuple[int, int]]] = {}
        """Node -> (sum, largest suffix sum) of the changes in its range of positions. The root is
        node 1, and the children of node n are 2n and 2n + 1."""

    def _node(self, node: int) -> tuple[int, int]:
        return self._nodes.get(node, (0, 0))

    def add(self, position: int, delta: int) -> None:
        node = _LEAVES + position
        total = self._node(node)[0] + delta
        self._nodes[node] = total, max(total, 0)
        while node := node // 2:
            (left, left_tail), (right, right_tail) = self._node(2 * node), self._node(2 * node + 1)
            self._nodes[node] = left + right, max(right_tail, left_tail + right)

    def total_from(self, position: int) -> int:
        """The sum of the changes at ``position`` and later."""
        node = _LEAVES + position
        total = self._node(node)[0]
        while node > 1:
            total += 0 if node % 2 else self._node(node + 1)[0]
            node //= 2
        return total

    def solvent_from(self, balance: int) -> int:
        """The first position from which the holding is never overdrawn, given its final
        ``balance``. It is overdrawn before any suffix of changes whose sum exceeds that balance."""
        node = 1
        while node < _LEAVES:
            node *= 2
            right, right_tail = self._node(node + 1)
            if right_tail > balance:
                node += 1
            else:
                balance -= right
        return node - _LEAVES


class Timeline:
    """Assigns a position in the plan to each posting, regardless of when the ledger booked it.

    - A step's postings get the step's own position.
    - A queued payment or trade gets the first position at which its payers can afford it, but none
      before the step that queued it.
    - Any other posting gets the position of the latest step that has been executed.
    """

    def __init__(self, free: Mapping[Holding, int]) -> None:
        """``free`` has the current balances. The caller updates it before it enters a block."""
        self._free: Final = free
        self._histories: Final[dict[Holding, _History]] = defaultdict(_History)
        self._queued: Final[dict[tuple[str, str], int]] = {}
        self._latest = 0
        self._unsorted: Final[list[_Entered]] = []
        """The blocks that are not in ``_histories`` yet. Adding them is put off until a query needs
        them, because queries are rare."""

    def balance_before(self, holding: Holding, position: int) -> int:
        """A free balance without the postings at this position and later ones."""
        self._insert_unsorted()
        return self._free[holding] - self._histories[holding].total_from(position)

    def enter(self, block: Block, positions: Mapping[int, int]) -> None:
        """Record a block. ``positions`` maps a request's index in it to its position in the
        plan."""
        self._latest = max([self._latest, *positions.values()])
        booked, settled = [], []
        for number, receipt in enumerate((*block.receipts, *block.system_receipts)):
            position, data = positions.get(number, self._latest), dict(receipt.data)
            is_by_ledger = number >= len(block.batch.requests)
            if (field := _QUEUED.get(receipt.type, "")) in data:
                self._queued[field, data[field]] = position
            if is_by_ledger and (field := _SETTLED.get(receipt.type, "")) in data:
                settled.append((self._queued.pop((field, data[field]), 0), _changes(receipt)))
            elif receipt.type != "NETTING":  # each netted payment has a receipt of its own
                booked.append((position, _changes(receipt)))
        self._append(booked, settled)

    def enter_payments(
        self, positions: Mapping[str, int | None], paid: Iterable[PlainPayment]
    ) -> None:
        """A faster ``enter`` for a block that only queues and settles payments. ``positions`` maps
        the ids of the newly queued ones to their positions, and ``paid`` are the settled ones."""
        self._latest = max([self._latest, *filter(None, positions.values())])
        for id_, position in positions.items():
            self._queued["payment", id_] = self._latest if position is None else position
        settled = []
        for payment in paid:
            changes = [(payment.source, -payment.amount), (payment.target, payment.amount)]
            settled.append((self._queued.pop(("payment", payment.id), 0), changes))
        self._append([], settled)

    def _append(
        self, booked: list[tuple[int, list[Change]]], settled: list[tuple[int, list[Change]]]
    ) -> None:
        free = {holding: self._free[holding] for _, changes in settled for holding, _ in changes}
        self._unsorted.append(_Entered(booked, settled, free))

    def credits(self) -> list[tuple[str, int]]:
        """The account and the position of each credit in the block that was just entered."""
        booked, settled, _ = self._unsorted[-1]
        self._insert_unsorted()
        return [
            (account, position)
            for position, changes in booked + settled
            for (account, _), delta in changes
            if delta > 0
        ]

    def _insert_unsorted(self) -> None:
        for booked, settled, free in self._unsorted:
            for position, changes in booked + settled:
                self._add(position, changes)
            self._postpone_unaffordable(settled, free)
        self._unsorted.clear()

    def _add(self, position: int, changes: Iterable[Change], sign: int = 1) -> None:
        for holding, delta in changes:
            self._histories[holding].add(position, sign * delta)

    def _postpone_unaffordable(
        self, settled: list[tuple[int, list[Change]]], free: Mapping[Holding, int]
    ) -> None:
        """Move each of the ``settled`` payments and trades to the first position at which its payer
        can afford it. That delays its payee's money too, so the payee is then checked again."""
        settled.sort()
        debits: dict[Holding, list[int]] = defaultdict(list)
        for number, (_, changes) in enumerate(settled):
            for holding, delta in changes:
                if delta < 0:
                    debits[holding].append(number)
        unchecked = dict.fromkeys(debits)
        while unchecked:
            payer, _ = unchecked.popitem()
            for number in reversed(debits[payer]):
                position, changes = settled[number]
                funded = self._histories[payer].solvent_from(free[payer])
                if position < funded:
                    self._add(position, changes, -1)
                    self._add(funded, changes)
                    settled[number] = funded, changes
                    unchecked.update((holding, None) for holding, delta in changes if delta > 0)


def _changes(receipt: Receipt) -> list[Change]:
    if receipt.type == "PAYMENT_SETTLE":
        data = dict(receipt.data)
        asset, amount = data["asset"], int(data["amount"])
        return [((data["source"], asset), -amount), ((data["target"], asset), amount)]
    free = (posting for posting in receipt.postings if posting.partition == "free")
    return [((posting.account, posting.asset), posting.delta) for posting in free]
