"""Measures how much cash each party (a bank, for example) needs during each day.

A party's *net debit* is what it has paid minus what it has received since the day began. The day's
peak is the "daily maximum intraday liquidity usage" of the Basel Committee's monitoring tools (BCBS
248, 2013). It is computed from the *postings*, the balance changes in the ledger's receipts. Cash
counts as spent from the moment at which it is reserved. Credit is a way to fund a net debit, so
neither a draw nor a repayment changes it.
"""

from collections import defaultdict
from collections.abc import Callable
from datetime import date
from typing import Final

from chainsim.checks.money.books import Books
from chainsim.results.tables.settlements.credit import debt_changes
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger.values.receipts import Receipt

PartyDay = tuple[date | None, str, str]
"""(day, party, currency); the day is None in a run without dates."""
Peaks = dict[PartyDay, int]
"""The largest net debits above zero, in minor units."""


class LiquidityMeter:
    """Follows the net position of each party in each currency, which starts each day at zero."""

    def __init__(self, books: Books, day_at: Callable[[int], date | None]) -> None:
        """``books`` has the chain's accounts, and ``day_at`` gives the date at a virtual time."""
        self._books: Final = books
        self._day_at: Final = day_at
        self._at_us = -1
        self._day: date | None = None
        self._debits: Final = defaultdict[tuple[str, str], int](int)
        self.peaks: Peaks = {}

    def positions(self) -> dict[PartyDay, int]:
        """The present net debits other than zero, by (day, party, currency)."""
        return {(self._day, *position): debit for position, debit in self._debits.items() if debit}

    def on_receipt(self, record: Executed, receipt: Receipt, _request: Request | None) -> None:
        """Updates the net debits and their peaks with one transaction's postings. The postings take
        effect together, so the peaks are compared only after all of them have been applied."""
        if not receipt.postings:
            return
        if record.at_us != self._at_us:
            self._at_us, day = record.at_us, self._day_at(record.at_us)
            if day != self._day:
                self._day = day
                self._debits.clear()
        accounts, currencies, debited = self._books.accounts, self._books.genesis.currencies, []
        for posting in receipt.postings:
            if (
                posting.asset in currencies
                and posting.partition != "reserved"
                and posting.account in accounts
            ):
                position = accounts[posting.account].owner, posting.asset
                self._debits[position] -= posting.delta
                if posting.delta < 0:
                    debited.append(position)
        # The loop above counted drawn credit as income, and repaid credit as spending. Undo that.
        for change in debt_changes(self._books, receipt):
            self._debits[change.bank, change.currency] += change.amount
        for position in debited:
            key, debit = (self._day, *position), self._debits[position]
            if debit > self.peaks.get(key, 0):
                self.peaks[key] = debit
