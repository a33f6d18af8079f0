"""Measures queued payments and matched trades from receipts: outcomes, waits and liquidity.

Both wait in the ledger's queues until they can be funded. A *netting* settles several queued
payments at once. It counts as an *offset* if they were gridlocked, so that they could not have
settled one by one.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from chainsim.results.values.money.market import Liquidity, QueueLine, Queues
from chainsim.results.values.percentiles import percentile
from nodes.ledger.transactions import types_with_trait
from nodes.ledger.values.codes import E_DUP, E_NONCE
from nodes.ledger.values.receipts import (
    DVP_EXPIRE,
    DVP_SETTLE,
    NETTING,
    PAYMENT_EXPIRE,
    PAYMENT_SETTLE,
    Receipt,
)
from nodes.ledger.values.records import BalanceKey

_ENTRIES: Final = {"PAYMENT_QUEUE": "payments", "DVP_MATCH": "trades"}
"""The type of each receipt that puts an item into a queue -> that queue."""
_EXITS: Final = {
    PAYMENT_SETTLE: ("payments", "settled"),
    PAYMENT_EXPIRE: ("payments", "expired"),
    "PAYMENT_CANCEL": ("payments", "cancelled"),
    DVP_SETTLE: ("trades", "settled"),
    DVP_EXPIRE: ("trades", "expired"),
    "DVP_CANCEL": ("trades", "cancelled"),
    **dict.fromkeys(types_with_trait("cancels trades"), ("trades", "cancelled")),
}
"""The type of each receipt that takes items out of a queue -> (that queue, the outcome). Such a
receipt has one ``queued_us`` for each item."""


_Payment = tuple[BalanceKey, BalanceKey, int]
"""The balances that a payment debits and credits, and its amount."""


class QueueMeter:
    """Computes waiting times and liquidity use of the payment and trade queues from receipts."""

    def __init__(self, opening: Mapping[BalanceKey, int]) -> None:
        self._balances: Final = Counter(opening)
        self._netted: Final[list[_Payment]] = []
        """The payments of the current netting, collected until all ``_netting_size`` have
        arrived."""
        self._netting_size = 0
        self._offsets: Final = Counter[str]()
        """Currency -> the number of nettings that resolved a gridlock."""
        self._counts: Final = Counter[tuple[str, str]]()
        """(queue, outcome) -> the number of items."""
        self._waits_us: Final = defaultdict[str, list[int]](list)
        self._value: Final = Counter[str]()
        self._positions: Final = Counter[tuple[str, str]]()
        """(account, currency) -> the cash received less the cash paid in all nettings so far."""
        self._lowest: Final = Counter[tuple[str, str]]()
        """The lowest value that each position has reached, at most 0: the liquidity that it
        used."""

    def add(self, receipt: Receipt) -> None:
        """Update the queue statistics with the chain's next successful receipt."""
        # A netting's payments have receipts of their own, from which ``_collect_netted_payment``
        # books them.
        if receipt.type != NETTING:
            for posting in receipt.postings:
                self._balances[posting.account, posting.asset, posting.partition] += posting.delta
        if receipt.type in _ENTRIES:
            self._counts[_ENTRIES[receipt.type], "entered"] += 1
        elif receipt.type == NETTING:
            self._netting_size = int(dict(receipt.data)["payments"])
            for posting in receipt.postings:
                key = (posting.account, posting.asset)
                self._positions[key] += posting.delta
                self._lowest[key] = min(self._lowest[key], self._positions[key])
        elif receipt.type in _EXITS:
            kind, outcome = _EXITS[receipt.type]
            waits_us = [int(value) for name, value in receipt.data if name == "queued_us"]
            self._counts[kind, outcome] += len(waits_us)
            self._waits_us[kind] += waits_us
            if receipt.type == PAYMENT_SETTLE:
                self._collect_netted_payment(dict(receipt.data))

    def refuse(self, receipt: Receipt) -> None:
        """Counts a transaction that a queue refused to admit, unless it was refused as a
        duplicate."""
        if receipt.type in _ENTRIES and receipt.code not in (E_DUP, E_NONCE):
            self._counts[_ENTRIES[receipt.type], "refused"] += 1

    def _collect_netted_payment(self, payment: Mapping[str, str]) -> None:
        """Collect one payment of a netting. After the last, test whether they were gridlocked, by
        trying to book them one by one."""
        asset, amount = payment["asset"], int(payment["amount"])
        self._value[asset] += amount
        source, target = ((payment[side], asset, "free") for side in ("source", "target"))
        self._netted.append((source, target, amount))
        if len(self._netted) < self._netting_size:
            return
        gridlocked = self._book_funded(self._netted)
        self._offsets.update({currency for (_, currency, _), _, _ in gridlocked})
        for offset in gridlocked:
            self._book(*offset)
        self._netted.clear()

    def _book_funded(self, payments: Iterable[_Payment]) -> list[_Payment]:
        """Book each payer's payments in turn while its cash covers them, and return the others."""
        queues = defaultdict[BalanceKey, deque[_Payment]](deque)
        for source, target, amount in payments:
            queues[source].append((source, target, amount))
        payers = list(queues)
        for payer in payers:  # the list grows by each payee, which may now be able to pay
            while queue := queues[payer]:
                _, target, amount = queue[0]
                if amount > self._balances[payer]:
                    break
                self._book(*queue.popleft())
                payers.append(target)
        return [payment for queue in queues.values() for payment in queue]

    def _book(self, source: BalanceKey, target: BalanceKey, amount: int) -> None:
        self._balances[source] -= amount
        self._balances[target] += amount

    def result(self) -> Queues | msgspec.UnsetType:
        """The queue statistics; ``UNSET`` if no payment or trade ever reached a queue."""
        if not self._counts.total():
            return msgspec.UNSET
        used = Counter[str]()
        for (_, currency), lowest in self._lowest.items():
            used[currency] -= lowest
        return Queues(
            payments=self._line("payments"),
            trades=self._line("trades"),
            liquidity={
                currency: Liquidity(
                    settled=value, used=used[currency], offsets=self._offsets[currency]
                )
                for currency, value in sorted(self._value.items())
            },
        )

    def _line(self, kind: str) -> QueueLine:
        waits_us, entered = sorted(self._waits_us[kind]), self._counts[kind, "entered"]
        return QueueLine(
            entered=entered,
            settled=self._counts[kind, "settled"],
            cancelled=self._counts[kind, "cancelled"],
            expired=self._counts[kind, "expired"],
            waiting=entered - len(waits_us),
            queued_mean_us=sum(waits_us) // len(waits_us) if waits_us else None,
            queued_p50_us=percentile(waits_us, 50) if waits_us else None,
            queued_max_us=max(waits_us, default=None),
            refused=self._counts[kind, "refused"] or msgspec.UNSET,
        )
