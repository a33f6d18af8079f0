"""Reads the statements of accounts from a stored chain.

A statement is the history of one asset in one account, in two forms: a line for each receipt that
touched the balance, and a line for each *deal*, such as a payment or a trade. A *posting* is one
change of a balance's partition (free, reserved and so on). A *netting* settles several queued
payments at once, and posts only their net amounts.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Final

from chainsim.chain import lookup
from chainsim.chain.browse.entries import Entries, id_of
from chainsim.chain.browse.statement_values import (
    Reservation,
    Statement,
    StatementDebt,
    StatementLine,
)
from chainsim.chain.browse.values import Holding
from chainsim.chain.lookup import ReceiptRow
from chainsim.support.text.prose import first_few
from nodes.ledger.store import kinds
from nodes.ledger.values.receipts import NETTING, Posting

if TYPE_CHECKING:
    from chainsim.chain.browse.deal_book import DealBook


class Statements:
    """The statements of one chain."""

    def __init__(self, entries: Entries, *, for_screens: bool) -> None:
        """``for_screens`` leaves out the lines for receipts, since a screen shows only deals."""
        self._for_screens: Final = for_screens
        self._entries: Final = entries
        self._source: Final = entries.source

    @cached_property
    def _deal_book(self) -> DealBook:
        """All settled deals of the chain."""
        from chainsim.chain.browse.deal_book import DealBook

        source = self._source
        book = DealBook(source.genesis, source.subjects, source.latest_terms)
        book.series.update(source.assets)
        postings = defaultdict(list)
        for row in lookup.postings(source.database):
            postings[row.height, row.position].append(Posting(*row[2:]))
        height = 0
        for receipt in lookup.receipts(source.database):
            if any(skipped not in source.headers for skipped in range(height + 1, receipt.height)):
                book.date = None  # a missing block may have opened another day
            height, place = receipt.height, (receipt.height, receipt.position)
            book.add(receipt, postings.pop(place, ()), self._entries.log_reference(receipt))
        return book

    @cached_property
    def _reservations(self) -> dict[tuple[str, str], list[Reservation]]:
        """The open reservations by account and asset."""
        source, state, owners = self._source, self._source.state, self._source.subjects.owners
        assert state is not None
        reserved = defaultdict(list)
        # An accepted trade (DVP, delivery versus payment) reserves both of its legs.
        for trade in state.entries(kinds.DVP).values():
            if trade.status == "ACCEPTED":
                for leg in trade.legs:
                    terms = trade.id, owners.get(leg.target), source.amount(leg.amount, leg.asset)
                    reserved[leg.source, leg.asset].append(Reservation("trade", *terms))
        # A placement is an investor's order in a fixed-price sale (an offer). Its key ends with
        # (offer, account).
        for (*_, id_, account), order in state.entries(kinds.PLACEMENT).items():
            offer = state.get(kinds.OFFER, id_)
            series = source.assets[offer.series] if offer else None
            issuer = owners.get(series.issuer_account) if series else None
            amount = source.amount(order.reserved, order.asset)
            reserved[account, order.asset].append(Reservation("offer", id_, issuer, amount))
        held = Counter[tuple[str, str, str]]()
        for (_, account, asset, _), hold in state.entries(kinds.HOLD).items():
            held[account, asset, hold.contract] += hold.amount
        for (account, asset, contract), minor in sorted(held.items()):
            amount = source.amount(minor, asset)
            reserved[account, asset].append(Reservation("contract", contract, None, amount))
        return reserved

    @cached_property
    def _debts(self) -> dict[str, list[StatementDebt]]:
        """The unpaid debts of contracts, by the accounts of both their sides."""
        if not self._source.genesis.contracts:
            return {}
        from chainsim.chain.browse.statement_debts import debts_by_account

        return debts_by_account(self._source)

    def of(
        self, account: str, openings: Counter[str], stored: list[Holding]
    ) -> Iterator[tuple[Statement, int]]:
        """Yields an account's statements, given its opening and its stored balances. Each comes
        with the balance to which its postings add up, in minor units."""
        database, amount = self._source.database, self._source.amount
        # (asset, height, position) -> partition -> change
        changes: dict[tuple[str, int, int], Counter[str]] = defaultdict(Counter)
        ends = openings.copy()
        for row in lookup.postings(database, account=account):
            ends[row.asset] += row.delta
            changes[row.asset, row.height, row.position][row.partition] += row.delta
        receipts = [] if self._for_screens else lookup.receipts_in_account_blocks(database, account)
        closing = {holding.balance.asset: holding for holding in stored}
        deals = defaultdict(list)
        for deal in self._deal_book.lines({account: openings}):
            deals[deal.change.asset].append(deal)
        debts = defaultdict(list)
        for debt in self._debts.get(account, ()):
            debts[debt.amount.asset].append(debt)
        state = self._source.state
        record = state.get(kinds.ACCOUNT, account) if state else None
        for asset in sorted({*openings, *closing, *deals, *debts, *(key[0] for key in changes)}):
            opening = balance = openings[asset]
            lines = []
            for index, receipt in enumerate(receipts):
                if parts := changes.get((asset, receipt.height, receipt.position)):
                    balance += parts.total()
                    name, text = self._receipt_id_and_text(receipts, index, account, asset)
                    totals = amount(parts.total(), asset), amount(balance, asset)
                    place = receipt.height, receipt.time_us
                    lines.append(
                        StatementLine(
                            *place, name, text, *totals, self._source.amounts(parts, asset)
                        )
                    )
            end = closing.get(asset, Holding(account, None, amount(0, asset), {}))
            statement = Statement(
                account,
                asset,
                amount(opening, asset),
                tuple(lines),
                end.balance,
                end.partitions,
                deals=tuple(deals[asset]),
                reservations=tuple(self._reservations[account, asset]) if state else None,
                custodian=record.custodian if record and record.custodian else None,
                debts=tuple(debts[asset]),
            )
            yield statement, ends[asset]

    def _receipt_id_and_text(
        self, receipts: list[ReceiptRow], index: int, account: str, asset: str
    ) -> tuple[str, str]:
        """The id and description to show for the receipt at ``index``. For a netting, show only the
        netted payments that involve this account and asset."""
        receipt, entries = receipts[index], self._entries
        if receipt.type != NETTING:
            return id_of(receipt), entries.line(receipt)
        payments = []
        # The receipts of a netting's payments directly follow its own.
        for payment in receipts[index + 1 : index + 1 + int(receipt.data["payments"])]:
            data = payment.data
            if data["asset"] == asset and account in (data["source"], data["target"]):
                payments.append(payment)
        names = [id_of(entries.outcomes.opener(payment)) for payment in payments]
        if len(payments) == 1:
            return names[0], entries.line(payments[0])
        return id_of(receipt), f"the net amount of {', '.join(first_few(names))}"
