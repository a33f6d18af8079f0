"""Reads the statements of accounts from a stored chain."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from chainsim.browse.entries import Entries, id_of
from chainsim.browse.statement_values import Amount, Statement, StatementLine
from chainsim.browse.values import Holding
from chainsim.chain import lookup
from chainsim.chain.lookup import ReceiptRow
from chainsim.text.prose import first_few
from nodes.ledger.receipts import NETTING


class Statements:
    """The statements of one chain."""

    def __init__(self, entries: Entries) -> None:
        self._entries: Final = entries
        self._source: Final = entries.source

    def of(
        self, account: str, openings: Counter[str], stored: list[Holding]
    ) -> Iterator[Statement]:
        """Yields an account's statements, given its opening and its stored balances."""
        database, amount = self._source.database, self._source.amount
        changes: dict[tuple[str, int, int], Counter[str]] = defaultdict(Counter)
        for row in lookup.postings(database, account=account):
            changes[row.asset, row.height, row.position][row.partition] += row.delta
        receipts = lookup.in_blocks_of(database, account)
        closing = {holding.balance.asset: holding for holding in stored}
        for asset in sorted({*openings, *closing, *(key[0] for key in changes)}):
            opening = balance = openings[asset]
            lines = []
            for index, receipt in enumerate(receipts):
                if parts := changes.get((asset, receipt.height, receipt.position)):
                    balance += parts.total()
                    name, text = self._cause(receipts, index, account, asset)
                    totals = amount(parts.total(), asset), amount(balance, asset)
                    place = receipt.height, receipt.time_us
                    lines.append(
                        StatementLine(*place, name, text, *totals, self._parts(parts, asset))
                    )
            end = closing.get(asset, Holding(account, None, amount(0, asset), {}))
            first = amount(opening, asset)
            yield Statement(account, asset, first, tuple(lines), end.balance, end.partitions)

    def _cause(
        self, receipts: list[ReceiptRow], index: int, account: str, asset: str
    ) -> tuple[str, str]:
        """The name and the line of a receipt. A netting is told by the account's own payments."""
        receipt, entries = receipts[index], self._entries
        if receipt.type != NETTING:
            return id_of(receipt), entries.line(receipt)
        own = []
        for payment in receipts[index + 1 : index + 1 + int(receipt.data["payments"])]:
            data = payment.data
            if data["asset"] == asset and account in (data["source"], data["target"]):
                own.append(payment)
        names = [id_of(entries.outcomes.opener(payment)) for payment in own]
        if len(own) == 1:
            return names[0], entries.line(own[0])
        return id_of(receipt), f"the net amount of {', '.join(first_few(names))}"

    def _parts(self, parts: Counter[str], asset: str) -> dict[str, Amount]:
        return {name: self._source.amount(minor, asset) for name, minor in parts.items() if minor}
