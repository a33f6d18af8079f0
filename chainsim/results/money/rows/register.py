"""Follows the chain and derives every obligation with its outcome.

Holdings, entitlements and allotments come from the books of the money checks, which follow genesis
and the chain; receipts tell when each obligation ended.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import date
from itertools import takewhile
from typing import Any, ClassVar, Final

from msgspec.structs import replace

from chainsim.checks import CheckSuite
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Income, Offer, Trade
from chainsim.checks.money.obligations import WITHOUT_OBLIGATION, Cash, SettledObligations
from chainsim.checks.results import body_in
from chainsim.results.money.clock import BusinessClock, RealCalendar, starts_of
from chainsim.results.money.deadlines import Deadlines
from chainsim.results.money.movement import EXPIRED, Movement
from chainsim.results.money.rows import deals, issuer, offers
from chainsim.trace.records import Executed
from consensus.messages import Request
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.receipts import NETTING, Receipt
from scenarios.opening_hours import OpeningHours
from scenarios.real_weeks import RealWeeks


class Register:
    """Tracks who owes what by when, and reports what it settles to the check ``obligations``."""

    def __init__(
        self,
        suite: CheckSuite,
        day_us: int,
        planned: Sequence[tuple[int, date]] | None,
        hours: OpeningHours | None = None,
        planned_us: Callable[[Digest], int | None] = lambda _request: None,
        real_weeks: RealWeeks | None = None,
    ) -> None:
        """Subscribe to the money audit of ``suite``. ``planned`` lists the planned openings of
        business days, if there is a plan. ``planned_us`` returns a request's planned time."""
        assert suite.audit is not None, "a run has a genesis"
        suite.audit.followers.append(self._on_receipt)
        books = suite.audit.books
        self._books: Final[Books] = books
        self._checks: Final = [it for it in suite.checks if isinstance(it, SettledObligations)]
        self._day_us: Final = day_us
        self._planned: Final = planned
        self._hours: Final = hours
        self._real_weeks: Final = real_weeks
        self._planned_us: Final = planned_us
        self._opened: Final[dict[date, int]] = {}
        self._today: date | None = None
        self._now_us = 0
        self._request: Digest = b""
        """The request whose receipt is being handled; empty for a receipt of the ledger itself."""
        self._cash = Cash()
        """The cash movements of the obligations that the current receipt settles."""
        self._ended: Final[list[Movement]] = []
        self._trades: Final[dict[str, tuple[Trade, Movement]]] = {}
        """Proposed and agreed trades by id. Until they end, ``due_us`` is on ``Books.clock_us``."""
        self._payments: Final[dict[str, Movement]] = {}
        """Queued payments by id. Until they end, ``due_us`` is on ``Books.clock_us``."""
        self._allotments: Final[dict[str, dict[int, Movement]]] = {}
        """The open allotments, keyed by auction and bid number."""
        self._bids: Final[dict[tuple[str, int], Digest]] = {}
        """The request of each bid, keyed by auction and bid number."""
        self.calendar: RealCalendar | None = None
        """Set for a deployment, whose payment days also end in real time."""
        if books.genesis.predecessor:
            self._inherit()

    def _inherit(self) -> None:
        """Take over the obligations that were open when the predecessor chain was retired."""
        books = self._books
        if books.today:
            self._today, self._opened[books.today] = books.today, 0
        for id_, it in books.trades.items():
            if it.accepted or id_ in books.matched:
                self._trades[id_] = it, deals.trade(books, it, None)
        for id_, payment in books.payments.items():
            self._payments[id_] = deals.payment(id_, payment.order, payment.deadline_us, 0)
        for id_, auction in books.auctions.items():
            if auction.status == "allotted":
                self._allotments[id_] = dict(deals.allotments(books, id_))

    def _on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        handler = self._HANDLERS.get(receipt.type) if receipt.code == "OK" else None
        moves = receipt.postings or receipt.type == NETTING  # whose net postings may be none
        if not handler and (receipt.type in WITHOUT_OBLIGATION or not moves):
            return
        # Not the block's own time: a block may be proposed before an outage and decided after it.
        self._now_us, self._cash = record.at_us, Cash()
        self._request = request.digest if request else b""
        if handler:
            handler(self, receipt, body_in(request) if request else None)
        for check in self._checks:
            check.compare(record, receipt, self._cash)

    def clock(self) -> BusinessClock:
        books = self._books
        first = books.genesis.first_business_day
        starts = starts_of(self._planned or (), self._opened, first, books.closed)
        timed = self._planned is not None
        return BusinessClock(
            starts, self._day_us, timed=timed, hours=self._hours, real_weeks=self._real_weeks
        )

    def real_calendar(self) -> RealCalendar | None:
        """The real calendar if the ledger follows it; None in a simulation or a rehearsal."""
        day = self._today or self._books.genesis.first_business_day
        return self.calendar if self.calendar and day >= self.calendar.since else None

    def _requested_us(self) -> int:
        """The planned time of the request being processed, which may precede its execution."""
        planned_us = self._planned_us(self._request)
        return self._now_us if planned_us is None else min(planned_us, self._now_us)

    def deadlines(self, now_us: int, idle_until_us: int | None = None) -> Deadlines:
        """The judge of rows at ``now_us``. If the run would be idle until ``idle_until_us``, what
        is due by then or by the end of today also counts as unpaid."""
        clock, until_us = self.clock(), now_us
        if idle_until_us is not None:
            until_us = max(now_us, idle_until_us, clock.end_of_day_at(now_us))
        return Deadlines(clock, self.real_calendar(), self._books.closed, now_us, until_us)

    def read(self, now_us: int, idle_until_us: int | None = None) -> list[Movement]:
        """The obligations on the ledger, with the outcomes that ``deadlines`` gives them."""
        judge = self.deadlines(now_us, idle_until_us).judge
        return [judge(batch) for batch in self.rows(now_us) if batch.is_owed]

    def rows(self, now_us: int) -> list[Movement]:
        """Copies of all obligations and proposed trades at ``now_us``, without outcomes."""
        today = self.clock().today(now_us)
        if real := self.real_calendar():
            today = max(today or date.min, real.moment(now_us).date())
        batches: list[Iterable[Movement]] = [
            self._ended,
            issuer.outstanding(self._books, today) if today else (),
            *(allotments.values() for allotments in self._allotments.values()),
            *(
                offers.outstanding(self._books, offer, today)
                for offer in self._books.offers.values()
            ),
            (self._with_deadline(batch) for _, batch in self._trades.values()),
            map(self._with_deadline, self._payments.values()),
        ]
        return [replace(batch) for some in batches for batch in some if batch.amounts]

    def _end(self, batch: Movement, reason: str = "", *, is_void: bool = False) -> None:
        batch.is_void |= is_void
        batch.ended_us, batch.ended_on, batch.reason = self._now_us, self._today, reason
        batch.request = self._request or batch.request
        self._ended.append(batch)
        if batch.is_owed and not reason:
            self._count_cash(batch)

    def _count_cash(self, batch: Movement) -> None:
        cash, currency = self._cash, batch.currency
        cash.count += len(batch.amounts)
        for account, amount in batch.amounts.items():
            if batch.kind != "refund":
                cash.pay(*batch.sides(account), currency, amount or 0)
            if batch.is_reserved:
                cash.unreserved[account, currency] += amount or 0
            for leg in batch.deductions(account):
                cash.pay(*leg)

    def _income(self, receipt: Receipt) -> list[Income]:
        """The coupons, redemptions and claims that the audit expects the latest receipt to pay."""
        latest = takewhile(lambda it: it.receipt is receipt, reversed(self._books.income))
        return [it for it in latest if it.gross][::-1]

    def _settle_offer(self, receipt: Receipt, body: tx.OfferSettle) -> None:
        if offer := self._books.offers.get(body.offer):
            results = dict(receipt.data)
            for share in offer.ended:
                if lapse := results.get(f"lapsed.{share.source}"):
                    share.failure = f"lapsed: {lapse.split()[-1]}"
            self._end_shares(offer)
            self._pay_holders(receipt)

    def _end_shares(self, offer: Offer) -> None:
        for batch in offers.of_shares(self._books, offer, offer.ended, self._today):
            self._end(batch, batch.reason)
        offer.ended.clear()

    def _open_day(self, _receipt: Receipt, body: tx.DayOpen) -> None:
        self._today = body.date
        self._opened.setdefault(body.date, self._now_us)

    def _pay_holders(self, receipt: Receipt, _body: tx.CouponPay | None = None) -> None:
        for batch in issuer.paid(self._books, self._income(receipt)):
            self._end(batch)

    def _redeem(self, receipt: Receipt, body: tx.Redeem) -> None:
        self._pay_holders(receipt)
        self._drop_trades(receipt, body)
        for batch in issuer.written_off(self._books, body.series, receipt):
            self._end(batch)

    def _bid(self, _receipt: Receipt, body: tx.Bid | tx.BidReveal) -> None:
        if auction := self._books.auctions.get(body.auction):
            self._bids[body.auction, len(auction.entries)] = self._request

    def _allot(self, _receipt: Receipt, body: tx.AuctionAllot) -> None:
        self._allotments[body.auction] = dict(deals.allotments(self._books, body.auction))
        for number, batch in self._allotments[body.auction].items():
            batch.opened_by = self._bids.get((body.auction, number), b"")

    def _settle_auction(self, receipt: Receipt, body: tx.AuctionSettle) -> None:
        results, auction = dict(receipt.data), self._books.auctions.get(body.auction)
        self._cash.is_legacy = auction is not None and not auction.cum.binds
        for number, batch in self._allotments.pop(body.auction, {}).items():
            result = results.get(f"bid.{number}", "")
            self._end(batch, "" if result.isdigit() else f"lapsed: {result}")
            if result.isdigit():  # earlier rules may take more or less than was allotted
                batch.amounts = dict.fromkeys(batch.amounts, int(result))
        self._pay_holders(receipt)

    def _propose(self, _receipt: Receipt, body: tx.DvpPropose) -> None:
        if trade := self._books.trades.get(body.id):
            batch = deals.proposal(self._books, body, trade.deadline_us, self._requested_us())
            self._trades[body.id], batch.opened_by = (trade, batch), self._request

    def _accept(self, _receipt: Receipt, body: tx.DvpAccept | tx.DvpMatch) -> None:
        if trade := self._books.trades.get(body.id):
            batch = deals.trade(self._books, trade, self._requested_us())
            if body.id in self._trades:
                batch.opened_by = self._trades[body.id][1].opened_by
            self._trades[body.id], batch.request = (trade, batch), self._request

    def _settle_trade(self, receipt: Receipt, body: tx.DvpSettle | None) -> None:
        id_ = body.id if body else dict(receipt.data)["dvp"]
        if id_ in self._trades:
            trade, sale = self._trades[id_]
            leg = trade.delivery  # cash in an exchange of currencies, and after a redemption
            if leg.amount.asset in self._books.genesis.currencies:
                self._cash.pay(leg.source, leg.target, leg.amount.asset, leg.amount.amount)
                sale.deliveries = dict.fromkeys(sale.amounts, deals.leg_of(leg))
            self._end_trade(id_, "")
            for batch in deals.claims(self._books, trade, self._income(receipt)):
                self._end(batch)

    def _cancel_trade(self, receipt: Receipt, body: tx.DvpCancel) -> None:
        self._end_trade(body.id, f"cancelled by {receipt.client}", is_void=True)

    def _drop_trades(self, receipt: Receipt, body: tx.Body | None) -> None:
        """End the trades and orders that expired, or that another party's transaction cancelled."""
        for name, id_ in receipt.data:
            if name == "dvp":
                self._end_trade(id_, f"cancelled by {receipt.type}" if body else EXPIRED)
        for offer in self._books.offers.values():
            if offer.ended:
                self._end_shares(offer)

    def _end_trade(self, id_: str, reason: str, *, is_void: bool = False) -> None:
        if id_ in self._trades:
            self._end(self._with_deadline(self._trades.pop(id_)[1]), reason, is_void=is_void)

    def _queue(self, receipt: Receipt, body: tx.PaymentQueue) -> None:
        id_ = dict(receipt.data)["payment"]
        due_us = None if body.deadline_us is None else self._books.clock_us(body.deadline_us)
        batch = deals.payment(id_, body, due_us, self._requested_us())
        batch.request = batch.opened_by = self._request
        self._payments[id_] = batch

    def _end_payment(self, receipt: Receipt, body: tx.PaymentCancel | None) -> None:
        reasons = {"PAYMENT_EXPIRE": EXPIRED, "PAYMENT_CANCEL": f"cancelled by {receipt.client}"}
        if batch := self._payments.pop(dict(receipt.data)["payment"], None):
            batch.due_us = self._with_deadline(batch).due_us
            self._end(batch, reasons.get(receipt.type, ""), is_void=body is not None)

    def _with_deadline(self, batch: Movement) -> Movement:
        """A trade or payment with its deadline extended by the time the ledger was paused."""
        if batch.due_us is None:
            return batch
        return replace(batch, due_us=batch.due_us - self._books.clock_us(0))

    _HANDLERS: ClassVar[dict[str, Callable[[Register, Receipt, Any], None]]] = {
        **dict.fromkeys(tx.types_with("cancels trades"), _drop_trades),
        "DAY_OPEN": _open_day,
        "COUPON_PAY": _pay_holders,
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
