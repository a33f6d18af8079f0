"""Updates the audit for many blocks of payments at once, without losing the peaks of net debit.

A party's *net debit* is what it has paid minus what it has received on a day. Its peak is measured
from the balances that the ``Audit`` keeps (its *books*), which normally follow the ledger's
receipts.

For speed, ``FastMarket`` settles payments without making receipts. So this module remembers each
payer's lowest balance, and later gives the audit two made-up receipts. If a balance went from 100
to 20 to 70, they post -80 and +50, and the audit sees both the peak and the right final balance.
"""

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
        """``free`` maps each (account, asset) to its spendable balance; the caller updates it."""
        self._audit: Final = audit
        self._free: Final = free
        self._lowest: Final[dict[Holding, int]] = {}
        self._settled_us = 0
        holdings = {end for payment in payments for end in (payment.source, payment.target)}
        accounts = audit.books.accounts
        positions = Counter((accounts[account].owner, asset) for account, asset in holdings)
        # Two accounts of one party are lowest at different times, so their lows don't add up. If a
        # party pays or receives an asset on several accounts, each block is booked separately.
        self._books_each_block: Final = len(positions) < len(holdings)

    def on_block(self, now_us: int, settled: Iterable[PlainPayment]) -> None:
        """Note the payers' balances after a block. Call ``book`` before a new day begins."""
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
        # A placeholder for the block's trace record, which has a time but no node, height or
        # hashes.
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
