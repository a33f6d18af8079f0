"""Follows the chain and derives every obligation, as a row of the table of settlements.

An obligation is a coupon, redemption, allotment, agreed trade, queued payment or contract's debt.
Its row is a ``Movement``, whose *ending* says whether it settled, expired or was cancelled, and
when. An *offer* is an issuer's sale or buy-back, in which investors' orders reserve what they would
give.

Holdings, entitlements and allotments come from ``Books``, the copy of the ledger's state that the
money checks (the *audit*) keep. Receipts tell when each obligation ended; ``_HANDLERS`` has a
method for each type of receipt. ``Blocking`` marks the rows that an authority's order has stopped.
"""

from collections.abc import Callable, Iterable
from datetime import date
from itertools import takewhile
from typing import Any, ClassVar, Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Income, Offer, Trade
from chainsim.checks.money.obligations import WITHOUT_OBLIGATION, Cash, SettledObligations
from chainsim.checks.results import transaction_body_of
from chainsim.checks.suite import CheckSuite
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows import deals, issuer, offers
from chainsim.results.tables.settlements.rows.blocking import Blocking
from chainsim.results.tables.settlements.rows.contracts import ContractRows
from chainsim.results.values.money.ending import Ending
from chainsim.trace.records import Executed
from consensus.messages import Request
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.issuance.offer_settlement import lapse_codes
from nodes.ledger.values.contract_records import DECLARED_NOTE, Declared, notes_in
from nodes.ledger.values.receipts import NETTING, Receipt

_SETTLED: Final = Ending("settled")
_EXPIRED: Final = Ending("expired")


class Register:
    """Tracks who owes what by when. It also tells the check ``obligations`` which cash each receipt
    should have moved."""

    def __init__(
        self, suite: CheckSuite, planned_us: Callable[[Digest], int | None] = lambda _request: None
    ) -> None:
        """Follow the money audit of ``suite``. ``planned_us`` returns a request's planned time."""
        assert suite.audit is not None, "a run has a genesis"
        suite.audit.followers.append(self._on_receipt)
        books = suite.audit.books
        self._books: Final[Books] = books
        self._checks: Final = [c for c in suite.checks if isinstance(c, SettledObligations)]
        self._planned_us: Final = planned_us
        self.blocking: Final = Blocking(books)
        self.contracts: Final = ContractRows(books)
        self.opened: Final[dict[date, int]] = {}
        """When the ledger opened each business day."""
        self._today: date | None = None
        self._now_us = 0
        self._request: Digest = b""
        """The request whose receipt is being handled; empty for a receipt of the ledger itself."""
        self._cash = Cash()
        """The cash movements of the obligations that the current receipt settles."""
        self.ended: Final[list[Movement]] = []
        self._trades: Final[dict[str, tuple[Trade, Movement]]] = {}
        """Open trades by id."""
        self._payments: Final[dict[str, Movement]] = {}
        """Queued payments by id. Here and in ``_trades``, deadlines exclude the ledger's pauses."""
        self._allotments: Final[dict[str, dict[int, Movement]]] = {}
        """The open allotments, keyed by auction and bid number."""
        self._bids: Final[dict[tuple[str, int], Digest]] = {}
        """The request of each bid, keyed by auction and bid number."""
        self.declarations: Final[dict[tuple[str, str], Digest]] = {}
        """The request that declared each payment of a contract, by its row's series and
        reference."""
        if books.genesis.predecessor:
            self._inherit_obligations()

    def _inherit_obligations(self) -> None:
        """Take over the open obligations of the earlier chain from whose state this one starts."""
        books = self._books
        if books.today:
            self._today, self.opened[books.today] = books.today, 0
        for id_, trade in books.trades.items():
            if trade.accepted or id_ in books.matched:
                self._trades[id_] = trade, deals.trade(books, trade, None)
        for id_, payment in books.payments.items():
            self._payments[id_] = deals.payment(id_, payment.order, payment.deadline_us, 0)
        for id_, auction in books.auctions.items():
            if auction.status == "allotted":
                self._allotments[id_] = dict(deals.allotments(books, id_))

    def _on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        if request:
            self.blocking.on_receipt(receipt, request, record.at_us)
        handler = self._HANDLERS.get(receipt.type) if receipt.code == "OK" else None
        # A round of netting settles payments even if they cancel out and leave no postings.
        moves = receipt.postings or receipt.type == NETTING
        has_notes = self._books.genesis.contracts and receipt.code == "OK" and receipt.data
        if not (handler or has_notes) and (receipt.type in WITHOUT_OBLIGATION or not moves):
            return
        # Use the time of execution: a block's timestamp may precede an outage that delayed it.
        self._now_us, self._cash = record.at_us, Cash()
        self._request = request.digest if request else b""
        body = transaction_body_of(request) if request and (handler or has_notes) else None
        if handler:
            handler(self, receipt, body)
        if has_notes:
            self._follow_contracts(receipt, body)
        for check in self._checks:
            check.compare(record, receipt, self._cash)

    def _follow_contracts(self, receipt: Receipt, body: tx.Body | None) -> None:
        """Record what contracts did in a call, or in answer to a seizure or a redemption."""
        legs_without_row = self.contracts.legs_without_row
        known = len(legs_without_row)
        legs: list[Leg] = []
        for declared in notes_in(receipt.data, DECLARED_NOTE, Declared):
            self.declarations[declared.series, issuer.reference_of(declared)] = self._request
        for row in self.contracts.ended_by(receipt, self._request, self._now_us):
            self._end(row, row.ending or _SETTLED)
            for account in row.amounts:
                if not row.is_owed:
                    legs.extend(row.legs(account))
                elif row.ending == _SETTLED and (delivery := row.delivery(account)):
                    legs.append(delivery)  # ``_end`` has counted only the debt's own cash.
        for leg in (*legs, *legs_without_row[known:]):
            if leg.asset in self._books.genesis.currencies:
                self._cash.pay(*leg)
        if isinstance(body, tx.ContractCall):
            for claim in deals.claims(self._books, body.contract, self._income(receipt)):
                self._end(claim)

    def _requested_us(self) -> int:
        """The planned time of the request being processed, which may precede its execution."""
        planned_us = self._planned_us(self._request)
        return self._now_us if planned_us is None else min(planned_us, self._now_us)

    def rows(self, today: date | None, ended: Iterable[Movement] | None = None) -> list[Movement]:
        """Return all obligations and proposed trades up to ``today``, not yet judged as on time or
        late. The argument ``ended``, if given, is used in place of ``self.ended``."""
        groups: list[Iterable[Movement]] = [
            self.ended if ended is None else ended,
            issuer.outstanding_payouts(self._books, today) if today else (),
            *(allotments.values() for allotments in self._allotments.values()),
            *(
                offers.outstanding_offer_rows(self._books, offer, today)
                for offer in self._books.offers.values()
            ),
            (self._with_deadline_and_orders(row) for _, row in self._trades.values()),
            map(self._with_deadline_and_orders, self._payments.values()),
            map(self.blocking.with_blocking_orders, self.contracts.open_debts()),
        ]
        return [row for group in groups for row in group if row.amounts]

    def _with_deadline_and_orders(self, row: Movement) -> Movement:
        return self.blocking.with_blocking_orders(self._with_deadline(row))

    def _end(self, row: Movement, ending: Ending = _SETTLED) -> None:
        ending = replace(ending, at_us=self._now_us, day=self._today)
        row = self.blocking.with_blocking_orders(replace(row, ending=ending))
        self.ended.append(replace(row, paid_by=self._request or row.paid_by))
        if row.is_owed and ending.kind == "settled":
            self._count_cash(row)

    def _count_cash(self, row: Movement) -> None:
        """Add a settled row to the cash that the check ``obligations`` expects of this receipt."""
        cash, currency = self._cash, row.currency
        cash.count += len(row.amounts)
        is_reserved = row.kind == "refund" or (row.kind == "allotment" and row.creditor)
        for account, amount in row.amounts.items():
            if row.kind != "refund":
                cash.pay(*row.sides(account), currency, amount or 0)
            if is_reserved:  # the investor's order in an offer had reserved this cash
                cash.unreserved[account, currency] += amount or 0
            for leg in row.deductions(account):
                cash.pay(*leg)

    def _income(self, receipt: Receipt) -> list[Income]:
        """The coupons, redemptions and claims that the audit expects the latest receipt to pay."""
        latest = takewhile(lambda income: income.receipt is receipt, reversed(self._books.income))
        return [income for income in latest if issuer.is_payment(self._books, income)][::-1]

    def _settle_offer(self, receipt: Receipt, body: tx.OfferSettle) -> None:
        if offer := self._books.offers.get(body.offer):
            codes = lapse_codes(receipt.data)
            for share in offer.ended:
                if share.source in codes:
                    share.failure, share.code = "lapsed", codes[share.source]
            self._end_shares(offer)
            self._pay_holders(receipt)

    def _end_shares(self, offer: Offer) -> None:
        """Record the parts of an offer's orders that have just settled, lapsed or been refunded."""
        for row in offers.allotment_and_refund_rows(self._books, offer, offer.ended, self._today):
            self._end(row, row.ending or _SETTLED)
        offer.ended.clear()

    def _open_day(self, _receipt: Receipt, body: tx.DayOpen) -> None:
        self._today = body.date
        self.opened.setdefault(body.date, self._now_us)

    def _pay_holders(self, receipt: Receipt, _body: tx.CouponPay | None = None) -> None:
        for row in issuer.paid(self._books, self._income(receipt)):
            self._end(row)

    def _redeem(self, receipt: Receipt, body: tx.Redeem) -> None:
        self._pay_holders(receipt)
        self._drop_trades(receipt, body)
        for row in issuer.written_off_holdings(self._books, body.series, receipt):
            self._end(row)

    def _pay_due(self, receipt: Receipt, body: tx.PayDue) -> None:
        rows = list(issuer.paid(self._books, self._income(receipt)))
        for row in rows:
            self._end(row)
        self._drop_trades(receipt, body)
        for id_ in (value for name, value in receipt.data if name == "reduced"):
            self._reduce_trade(id_)
        for row in issuer.unpaid_burns(self._books, body.series, receipt, rows):
            self._end(row)

    def _reduce_trade(self, id_: str) -> None:
        """Lower the amounts of an open trade, part of whose delivery has been redeemed."""
        if id_ in self._trades:
            trade, row = self._trades[id_]
            rest = replace(trade, face=trade.delivery.amount.amount)
            reduced = deals.trade(self._books, rest, None)
            self._trades[id_] = trade, replace(row, amounts=reduced.amounts, goods=reduced.goods)

    def _bid(self, _receipt: Receipt, body: tx.Bid | tx.BidReveal) -> None:
        if auction := self._books.auctions.get(body.auction):
            self._bids[body.auction, len(auction.entries)] = self._request

    def _allot(self, _receipt: Receipt, body: tx.AuctionAllot) -> None:
        self._allotments[body.auction] = {
            number: replace(row, opened_by=self._bids.get((body.auction, number), b""))
            for number, row in deals.allotments(self._books, body.auction)
        }

    def _settle_auction(self, receipt: Receipt, body: tx.AuctionSettle) -> None:
        from nodes.ledger.issuance.auction_report import bid_result

        results, auction = dict(receipt.data), self._books.auctions.get(body.auction)
        self._cash.is_legacy = auction is not None and not auction.cum.binds
        for number, row in self._allotments.pop(body.auction, {}).items():
            paid = bid_result(results, number)
            # Record the real payment, since old rules versions may take another amount.
            if isinstance(paid, int):
                self._end(row)
                self.ended[-1] = replace(self.ended[-1], amounts=dict.fromkeys(row.amounts, paid))
            else:
                self._end(row, Ending("lapsed", paid or ""))
        self._pay_holders(receipt)

    def _propose(self, _receipt: Receipt, body: tx.DvpPropose) -> None:
        if trade := self._books.trades.get(body.id):
            row = deals.proposal(self._books, body, trade.deadline_us, self._requested_us())
            self._trades[body.id] = trade, replace(row, opened_by=self._request)

    def _accept(self, _receipt: Receipt, body: tx.DvpAccept | tx.DvpMatch) -> None:
        if trade := self._books.trades.get(body.id):
            row = deals.trade(self._books, trade, self._requested_us())
            proposal = self._trades[body.id][1].opened_by if body.id in self._trades else b""
            self._trades[body.id] = trade, replace(row, opened_by=proposal, paid_by=self._request)

    def _settle_trade(self, receipt: Receipt, body: tx.DvpSettle | None) -> None:
        id_ = body.id if body else dict(receipt.data)["dvp"]
        if id_ in self._trades:
            trade, row = self._trades.pop(id_)
            # The delivery is cash in a currency trade, or if the bond was redeemed meanwhile.
            leg = deals.leg_of(trade.delivery)
            if leg.asset in self._books.genesis.currencies:
                self._cash.pay(*leg)
                row = replace(row, goods=replace(row.goods, legs=dict.fromkeys(row.amounts, leg)))
            self._end(self._with_deadline(row))
            for claim in deals.claims(self._books, trade.id, self._income(receipt)):
                self._end(claim)

    def _cancel_trade(self, receipt: Receipt, body: tx.DvpCancel) -> None:
        self._end_trade(body.id, Ending("cancelled", receipt.client))

    def _drop_trades(self, receipt: Receipt, body: tx.Body | None) -> None:
        """End the trades and orders that expired, or that another party's transaction cancelled."""
        for name, id_ in receipt.data:
            if name == "dvp":
                self._end_trade(id_, Ending("overruled", receipt.type) if body else _EXPIRED)
        for offer in self._books.offers.values():
            if offer.ended:
                self._end_shares(offer)

    def _end_trade(self, id_: str, ending: Ending) -> None:
        if id_ in self._trades:
            self._end(self._with_deadline(self._trades.pop(id_)[1]), ending)

    def _queue(self, receipt: Receipt, body: tx.PaymentQueue) -> None:
        id_ = dict(receipt.data)["payment"]
        due_us = None if body.deadline_us is None else self._books.clock_us(body.deadline_us)
        row = deals.payment(id_, body, due_us, self._requested_us())
        self._payments[id_] = replace(row, opened_by=self._request, paid_by=self._request)

    def _end_payment(self, receipt: Receipt, body: tx.PaymentCancel | None) -> None:
        if row := self._payments.pop(dict(receipt.data)["payment"], None):
            ending = _EXPIRED if receipt.type == "PAYMENT_EXPIRE" else _SETTLED
            ending = Ending("cancelled", receipt.client) if body else ending
            self._end(self._with_deadline(row), ending)

    def _with_deadline(self, row: Movement) -> Movement:
        """A trade or payment with its deadline extended by the time the ledger was paused."""
        if row.due.at_us is None:
            return row
        return replace(row, due=replace(row.due, at_us=row.due.at_us - self._books.clock_us(0)))

    _HANDLERS: ClassVar[dict[str, Callable[[Register, Receipt, Any], None]]] = {
        **dict.fromkeys(tx.types_with_trait("cancels trades"), _drop_trades),
        "DAY_OPEN": _open_day,
        "COUPON_PAY": _pay_holders,
        "PAY_DUE": _pay_due,
        "REDEEM": _redeem,
        "BID": _bid,
        "BID_REVEAL": _bid,
        "AUCTION_ALLOT": _allot,
        "AUCTION_SETTLE": _settle_auction,
        "OFFER_SETTLE": _settle_offer,
        "DVP_PROPOSE": _propose,
        "DVP_ACCEPT": _accept,
        "DVP_MATCH": _accept,
        "DVP_SETTLE": _settle_trade,
        "DVP_CANCEL": _cancel_trade,
        "DVP_EXPIRE": _drop_trades,
        "PAYMENT_QUEUE": _queue,
        "PAYMENT_SETTLE": _end_payment,
        "PAYMENT_EXPIRE": _end_payment,
        "PAYMENT_CANCEL": _end_payment,
    }
    """The receipt types that create or end obligations."""
