"""Collects the settled deals of a stored or a live chain, for the statements of accounts.

A *deal* is one business event that changed balances, such as a payment or one bidder's purchase in
an auction. One receipt can settle many deals. A *line* is a deal as one account's statement shows
it, with the balance after it. Each deal has a *reference*: the text by which its sender knows it.
``Subjects`` knows the owners of accounts and the units of assets.
"""

import datetime
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from chainsim.chain.browse.deal_prices import DealPrices
from chainsim.chain.browse.entries import id_of
from chainsim.chain.browse.outcomes import deal_of
from chainsim.chain.browse.statement_values import Amount, DealLine
from chainsim.chain.lookup import ReceiptRow
from chainsim.chain.rows import all_receipts, block_rows
from chainsim.support.text.deals import deal_line, price_of, to_major_units
from chainsim.support.text.subjects import Subjects
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.deals import ordering_account, step_of
from nodes.ledger.outcomes.settled_deals import SettledDeal, settled_deals
from nodes.ledger.servicing.coupons import with_rate_fixing
from nodes.ledger.store import kinds
from nodes.ledger.succession import first_state
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import Series


class BookedDeal(NamedTuple):
    """A deal with its place in the chain. ``number`` counts the deals of its receipt."""

    deal: SettledDeal
    receipt: ReceiptRow
    number: int
    date: datetime.date | None
    reference: str
    turn: int
    """The receipt's sequence number among those that changed balances, for sorting. Queued payments
    that settle together (a netting) have the same number."""


class DealBook:
    """The deals of one chain. It takes receipts in the order of their execution."""

    def __init__(
        self,
        genesis: Genesis,
        subjects: Subjects,
        latest_terms: Callable[[str], Series | None] | None = None,
    ) -> None:
        """``latest_terms`` gives a series as the ledger's state has it, if that is at hand."""
        self.subjects: Final = subjects
        self.series: Final[dict[str, Series | None]] = {
            series.id: series for series in genesis.series
        }
        self._latest_terms: Final = latest_terms or self.series.get
        self._prices: Final = DealPrices(genesis)
        # A chain that continues an earlier one begins on that chain's business day.
        day = first_state(genesis).values.get(kinds.DAY) if genesis.predecessor else None
        self.date = day.date if day else None
        self._cash_accounts: Final = {
            account.id: account.cash_account for account in genesis.accounts if account.cash_account
        }
        self._references: Final[dict[tuple[str, ...], str]] = {}
        """(kind of deal, its id) -> the sender's reference. Within a sale, the key of a bid has
        the third part ``bid.NUMBER``, and the key of an order the investor's account."""
        self._booked: Final[dict[str, list[BookedDeal]]] = defaultdict(list)
        self._turn = 0

    def add_block(self, block: Block) -> list[BookedDeal]:
        """Adds a block of a running chain, by way of the rows that a database would hold for it.
        Returns its deals."""
        rows, booked = block_rows(block), []
        # Position in the block -> the last three fields of a ``ReceiptRow``, about the request.
        sent = {row[1]: (row[2], *row[-2:]) for row in rows["transactions"]}
        for row, receipt in zip(rows["receipts"], all_receipts(block), strict=True):
            height, position, *result, _, data = row
            request = sent.get(position, (None, None, None))
            fields: list[Any] = [height, position, block.header.time_us, *result, data, *request]
            booked += self.add(ReceiptRow(*fields), receipt.postings)
        return booked

    def add(
        self, receipt: ReceiptRow, postings: Sequence[Posting], logged: str = ""
    ) -> list[BookedDeal]:
        """Adds a receipt, and returns its deals. If the run replayed a user's log of payments,
        ``logged`` is the transaction's reference in that log."""
        if receipt.code != OK:
            return []
        key, data = deal_of(receipt), receipt.data
        stated = logged or (receipt.transaction and receipt.transaction.reference) or ""
        self._remember_receipt(receipt, stated)
        if postings:
            self._turn += 1
        series = self.series.get(self.subjects.asset_of(receipt.body))
        # An auction's receipt has a field "bid.NUMBER" for each filled bid, in the deals' order.
        bids = (name for name, cost in data.items() if name.startswith("bid.") and cost.isdigit())
        # A *move* transfers an investor's holding to that investor's new custodian.
        moves = is_move(receipt.body, self.subjects.owners.get)
        deals = settled_deals(
            receipt.type, data, postings, series, self._cash_accounts, is_move=moves
        )
        booked = []
        for number, deal in enumerate(deals):
            # The reference of the single bid or order is preferred to that of the whole sale.
            specific = deal.orderer and self._references.get((*key, next(bids, deal.orderer)))
            reference = specific or self._references.get(key) or stated or key[1]
            booked.append(BookedDeal(deal, receipt, number, self.date, reference, self._turn))
            for account in {account for account, _ in deal.changes}:
                self._booked[account].append(booked[-1])
        return booked

    def _remember_receipt(self, receipt: ReceiptRow, reference: str) -> None:
        """Remembers what later deals need from a receipt: the date, a series or a reference."""
        self.subjects.learn(receipt.body)
        place = receipt.height, receipt.position
        self._prices.learn(place, receipt.type, receipt.data, receipt.body)
        key, kind = deal_of(receipt), step_of(receipt.type).kind
        match body := receipt.body:
            case tx.DayOpen():
                self.date = body.date
            case tx.SeriesDefine():
                self.series[body.id] = series_from_body(body)
            case tx.RateFixing() if series := self.series.get(body.series):
                self.series[body.series] = with_rate_fixing(series, body)
            case _ if kind == "order":
                self._references[*key, ordering_account(body)] = reference
            case _ if kind == "bid" and "number" in receipt.data:
                self._references[*key, f"bid.{receipt.data['number']}"] = reference
            case _ if reference and kind in ("payment", "trade", "auction", "offer"):
                self._references.setdefault(key, reference)

    def lines(
        self, openings: Mapping[str, Mapping[str, int]], above: int = 0
    ) -> Iterator[DealLine]:
        """Yields the lines of the blocks after the height ``above``, for the accounts in
        ``openings``, which maps account -> asset -> opening balance."""
        changes = []
        for account in openings:
            for booked in self._booked.get(account, ()):
                for holding, delta in booked.deal.changes.items():
                    if holding[0] == account:
                        # The payments of a netting settle at once. Listing the credits first
                        # keeps the running balance from going negative.
                        is_debit = booked.deal.kind == "payment" and delta < 0
                        order = booked.turn, is_debit, booked.receipt.position, booked.number
                        changes.append((order, holding, booked))
        balances = {account: Counter(opening) for account, opening in openings.items()}
        for _, (account, asset), booked in sorted(changes):
            balances[account][asset] += booked.deal.changes[account, asset]
            if booked.receipt.height > above:
                yield self._line(booked, account, self._amount(balances[account][asset], asset))

    def _line(self, booked: BookedDeal, account: str, balance: Amount) -> DealLine:
        deal, receipt, owners = booked.deal, booked.receipt, self.subjects.owners
        owner = owners.get(account, account)
        gives = owner == owners.get(deal.giver, deal.giver)
        counterparty = owners.get(deal.taker if gives else deal.giver)
        if deal.kind in ("mint", "burn") and receipt.sender != owner:
            counterparty = receipt.sender
        place, series = (receipt.height, receipt.position), self._latest_terms(deal.asset)
        clean_price = self._prices.price(deal, place, series, self.subjects.units)
        return DealLine(
            id=f"{receipt.height}.{receipt.position}.{booked.number}",
            kind=deal.kind,
            date=booked.date,
            height=receipt.height,
            time_us=receipt.time_us,
            transaction=id_of(receipt),
            line=deal_line(deal, clean_price, receipt.sender, self.subjects),
            counterparty=counterparty,
            asset=deal.asset,
            quantity=None if deal.quantity is None else self._amount(deal.quantity, deal.asset),
            price=price_of(deal, self.subjects.units),
            clean_price=clean_price,
            cash=None if deal.cash is None else self._amount(deal.cash, deal.currency),
            tax=self._amount(deal.tax, deal.currency) if deal.tax else None,
            reference=booked.reference,
            account=account,
            change=self._amount(deal.changes[account, balance.asset], balance.asset),
            balance=balance,
        )

    def _amount(self, minor: int, asset: str) -> Amount:
        return Amount(minor, to_major_units(minor, asset, self.subjects.units), asset)
