"""Books many blocks of plain payments at once, without losing the largest net debits among them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from chainsim.checks.money.audit import Audit
from chainsim.trace.records import Executed
from nodes.ledger.plain_payments import PlainPayment
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import NETTING, SYSTEM_INDEX, Posting, Receipt


class NetDebits:
    """The lowest balances since the audit's books were last brought up to date."""

    def __init__(
        self, audit: Audit, free: Mapping[Holding, int], payments: Iterable[PlainPayment]
    ) -> None:
        """The caller keeps ``free`` up to date."""
        self._audit: Final = audit
        self._free: Final = free
        self._lowest: Final[dict[Holding, int]] = {}
        self._settled_us = 0
        holdings = {end for payment in payments for end in (payment.source, payment.target)}
        accounts = audit.books.accounts
        positions = Counter((accounts[account].owner, asset) for account, asset in holdings)
        # Two accounts of one party are lowest at different times, so their lows don't add up.
        self._books_each_block: Final = len(positions) < len(holdings)

    def on_block(self, now_us: int, settled: Iterable[PlainPayment]) -> None:
        """Note the balances after a block. All blocks until ``book`` must be of one day."""
        self._settled_us = now_us
        for payment in settled:
            free = self._free[payment.source]
            if free <= self._lowest.get(payment.source, free):
                self._lowest[payment.source] = free
        if self._books_each_block:
            self._lowest.clear()
            self.book()

    def book(self) -> None:
        """Move the books to the lowest balances, and from there to the present ones."""
        books = self._audit.books
        record = Executed(self._settled_us, "", 0, b"", b"", b"", b"", 0, False, None)
        for balances in (self._lowest, self._free):
            postings = []
            for holding, free in balances.items():
                if delta := free - books.balances.get((*holding, "free"), 0):
                    postings.append(Posting(*holding, "free", delta))
            if postings:
                receipt = Receipt(0, SYSTEM_INDEX, "", 0, NETTING, OK, postings=tuple(postings))
                self._audit.book_on_trust(record, receipt)
        self._lowest.clear()
