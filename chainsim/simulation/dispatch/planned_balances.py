"""Sorts the ledger's postings (changes of balances) into the order in which they were planned.

Suppose that payment 7 of the plan is refused for lack of funds, and then its payer gets money. If
that comes from payment 5, which a fault had delayed, the dispatcher should send 7 again. If it
comes from payment 9, then 7 would have failed anyway. A *position* is such an index in the plan,
and a *step* is a planned transaction.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from nodes.block import Block
from nodes.ledger.plain_payments import PlainPayment
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import Holding

_LEAVES: Final = 1 << 24
"""More than the number of steps in any plan."""
_QUEUED: Final = {"PAYMENT_QUEUE": "payment", "DVP_MATCH": "dvp"}
_SETTLED: Final = {"PAYMENT_SETTLE": "payment", "DVP_SETTLE": "dvp"}
"""The receipts that begin and end a wait in the ledger's queues, and the field with the id."""

Change = tuple[Holding, int]
"""A holding, and the minor units by which its free balance changes."""


class _Entered(NamedTuple):
    """The changes of one block, each list with its first possible position in the plan."""

    booked: list[tuple[int, list[Change]]]
    settled: list[tuple[int, list[Change]]]
    """The queued payments and trades that the block settled."""
    free: Mapping[Holding, int]
    """The balances of their holdings after the block."""


class _History:
    """The changes of one balance by position, as a sparse segment tree."""

    def __init__(self) -> None:
        self._nodes: Final[dict[int, tuple[int, int]]] = {}
        """For each range of positions: its total, and the largest total of any of its tails."""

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
        node = _LEAVES + position
        total = self._node(node)[0]
        while node > 1:
            total += 0 if node % 2 else self._node(node + 1)[0]
            node //= 2
        return total

    def solvent_from(self, balance: int) -> int:
        """The first position from which a holding that now has ``balance`` is never overdrawn."""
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
    """Gives each posting a position in the plan, whenever the ledger booked it.

    A step's postings have the step's position. A queued payment or trade has the first position,
    from its own on, at which its payers can afford it. All else follows the steps executed so far.
    """

    def __init__(self, free: Mapping[Holding, int]) -> None:
        """``free`` is kept up to date by the caller, and includes each block that is entered."""
        self._free: Final = free
        self._histories: Final[dict[Holding, _History]] = defaultdict(_History)
        self._queued: Final[dict[tuple[str, str], int]] = {}
        self._latest = 0
        self._unsorted: Final[list[_Entered]] = []
        """The latest blocks. They are sorted in only when a step lacks funds, which is rare."""

    def balance_before(self, holding: Holding, position: int) -> int:
        """A free balance without the postings at this position and later ones."""
        self._sort_in()
        return self._free[holding] - self._histories[holding].total_from(position)

    def enter(self, block: Block, positions: Mapping[int, int]) -> None:
        """Book a block, given the positions of its steps by the index of their requests."""
        self._latest = max([self._latest, *positions.values()])
        booked, settled = [], []
        for number, receipt in enumerate((*block.receipts, *block.system_receipts)):
            position, data = positions.get(number, self._latest), dict(receipt.data)
            is_cycle = number >= len(block.batch.requests)
            if (field := _QUEUED.get(receipt.type, "")) in data:
                self._queued[field, data[field]] = position
            if is_cycle and (field := _SETTLED.get(receipt.type, "")) in data:
                settled.append((self._queued.pop((field, data[field]), 0), _changes(receipt)))
            elif receipt.type != "NETTING":  # whose payments follow one by one
                booked.append((position, _changes(receipt)))
        self._append(booked, settled)

    def enter_payments(
        self, positions: Mapping[str, int | None], paid: Iterable[PlainPayment]
    ) -> None:
        """Book a block of plain payments, given the positions of the new ones by id."""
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
        self._sort_in()
        return [
            (account, position)
            for position, changes in booked + settled
            for (account, _), delta in changes
            if delta > 0
        ]

    def _sort_in(self) -> None:
        for booked, settled, free in self._unsorted:
            for position, changes in booked + settled:
                self._add(position, changes)
            self._postpone(settled, free)
        self._unsorted.clear()

    def _add(self, position: int, changes: Iterable[Change], sign: int = 1) -> None:
        for holding, delta in changes:
            self._histories[holding].add(position, sign * delta)

    def _postpone(
        self, settled: list[tuple[int, list[Change]]], free: Mapping[Holding, int]
    ) -> None:
        """Move settled payments and trades to later positions, last first, until no payer is
        overdrawn."""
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
