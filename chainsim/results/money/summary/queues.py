"""Measures queued payments and matched trades from receipts: outcomes, waits and liquidity."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Final

import msgspec

from chainsim.results.figures import percentile
from chainsim.results.money.summary.market_values import Liquidity, QueueLine, Queues
from nodes.ledger.receipts import (
    DVP_EXPIRE,
    DVP_SETTLE,
    NETTING,
    PAYMENT_EXPIRE,
    PAYMENT_SETTLE,
    Receipt,
)
from nodes.ledger.transactions import types_with

_ENTRIES: Final = {"PAYMENT_QUEUE": "payments", "DVP_MATCH": "trades"}
_EXITS: Final = {
    PAYMENT_SETTLE: ("payments", "settled"),
    PAYMENT_EXPIRE: ("payments", "expired"),
    "PAYMENT_CANCEL": ("payments", "cancelled"),
    DVP_SETTLE: ("trades", "settled"),
    DVP_EXPIRE: ("trades", "expired"),
    "DVP_CANCEL": ("trades", "cancelled"),
    **dict.fromkeys(types_with("cancels trades"), ("trades", "cancelled")),
}
"""The receipts that have a ``queued_us`` for each item that they take out of a queue."""


class QueueMeter:
    """Computes waiting times and liquidity use of the payment and trade queues from receipts."""

    def __init__(self) -> None:
        self._counts: Final = Counter[tuple[str, str]]()
        self._waits_us: Final = defaultdict[str, list[int]](list)
        self._value: Final = Counter[str]()
        self._positions: Final = Counter[tuple[str, str]]()
        self._lowest: Final = Counter[tuple[str, str]]()
        """By (account, currency): the lowest cumulative net position, at most 0."""

    def add(self, receipt: Receipt) -> None:
        """Update the queue statistics with the chain's next successful receipt."""
        if receipt.type in _ENTRIES:
            self._counts[_ENTRIES[receipt.type], "entered"] += 1
        elif receipt.type == NETTING:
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
                data = dict(receipt.data)
                self._value[data["asset"]] += int(data["amount"])

    def result(self) -> Queues | msgspec.UnsetType:
        """The queue statistics; ``UNSET`` if no payment or trade was ever queued."""
        if not self._counts.total():
            return msgspec.UNSET
        used = Counter[str]()
        for (_, currency), lowest in self._lowest.items():
            used[currency] -= lowest
        return Queues(
            payments=self._line("payments"),
            trades=self._line("trades"),
            liquidity={
                currency: Liquidity(settled=value, used=used[currency])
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
        )
