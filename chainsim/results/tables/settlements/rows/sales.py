"""Adds rows to a run's table of settlements for the bonds that auctions and offers failed to sell.

The table normally has a row for each allotment. If an outage prevents a sale, there is no
allotment, and the loss would not show. So this module compares the scenario's planned transactions
(*steps*) with what the ledger recorded (``books``), and adds:

- one row for each auction that allotted nothing, with its face value;
- one row for each bid, and each order in a fixed-price offer, that got no allotment.

Only face value that stays unsold counts as failed. Any other such row is *void* (or *excused*), for
example because another bid took its place. A row's ``Ending`` says why it will never settle.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Share
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Due, Movement, Plan
from chainsim.results.tables.settlements.rows import deals
from chainsim.results.tables.settlements.rows.intentions import Intentions, refusal_of
from chainsim.results.tables.settlements.rows.offers import filled
from chainsim.results.values.money.clock import BusinessClock
from chainsim.results.values.money.ending import Ending
from nodes.ledger import transactions as tx
from nodes.ledger.values import codes
from nodes.ledger.values.records import Series
from scenarios.plan.order import body_of

Order = tx.Subscribe | tx.Tender

_OPERATORS_STEPS: Final = frozenset(
    {"SERIES_DEFINE", "AUCTION_OPEN", "AUCTION_CLOSE", "AUCTION_ALLOT", "OFFER_OPEN", "OFFER_CLOSE"}
)
_EXCLUSIONS: Final = (
    codes.E_ROLE, codes.E_CUSTODY, codes.E_LICENCE, codes.E_UNVERIFIED, codes.E_COUNTRY,
    codes.E_TOPIC, codes.E_MAXBAL, codes.E_TERMS, codes.E_DENOM,
)  # fmt: skip
"""The refusal codes that mean an order was ineligible, so that its timing made no difference."""


class Sales:
    """The auctions and offers of a run, as they were planned and as the ledger has them."""

    def __init__(self, steps: Sequence[RequestRow], books: Books, intentions: Intentions) -> None:
        self._steps: Final = steps
        self._books: Final = books
        self._intentions: Final = intentions
        self._series: Final = {id_: security.terms for id_, security in books.securities.items()}
        self._offers: Final = {id_: offer.terms for id_, offer in books.offers.items()}
        self._cancelled: Final[set[str]] = set()
        """The offers that the plan cancels."""
        self._openings: Final[dict[str, tuple[RequestRow, tx.AuctionOpen]]] = {}
        self._closes: Final[dict[str, tx.AuctionClose]] = {}
        self._winners: Final[dict[str, dict[tuple[str, int], int]]] = {}
        """For each auction, the face value that the plan allots to each (dealer, reference)."""
        self._allotting: Final[dict[str, int | None]] = {}
        """The position in the plan of each auction's AUCTION_ALLOT."""
        self._sold: Final = {
            id_
            for id_, auction in books.auctions.items()
            if any(entry.allotted for entry in auction.entries.values())
        }
        operators = [step for step in steps if step.type in _OPERATORS_STEPS]
        # ``_note_sale_step`` keeps only the first step for each id. So sort successful steps first,
        # and those that were meant to fail, or were never due, last.
        operators.sort(key=lambda step: (not step.succeeded, bool(intentions.excuse(step))))
        for step in operators:
            # Bids need their series and auction, even if the plan expects those steps to be
            # refused.
            names_sale = step.type in ("SERIES_DEFINE", "AUCTION_OPEN")
            if step.plan and (names_sale or not intentions.expected_refusal(step)):
                self._note_sale_step(step, body_of(step.plan))

    def _note_sale_step(self, step: RequestRow, body: tx.Body | None) -> None:
        """Record what a planned step says about a sale, unless that is known already."""
        match body:
            case tx.SeriesDefine():
                self._series.setdefault(body.id, Series(**asdict(body)))
            case tx.OfferOpen():
                self._offers.setdefault(body.id, body)
            case tx.OfferClose(cancel=True) if step.succeeded or self._would_cancel(step, body):
                self._cancelled.add(body.offer)
            case tx.AuctionOpen():
                self._openings.setdefault(body.id, (step, body))
            case tx.AuctionClose():
                self._closes.setdefault(body.auction, body)
            case tx.AuctionAllot():
                faces = {(won.dealer, won.reference): won.amount for won in body.allotments}
                self._winners.setdefault(body.auction, faces)
                self._allotting.setdefault(body.auction, step.step)

    def _would_cancel(self, step: RequestRow, body: tx.OfferClose) -> bool:
        """Whether a planned cancellation that was never executed would have succeeded. It would
        not if an earlier step settles the offer."""
        return not step.code and not any(
            earlier.type == "OFFER_SETTLE"
            and earlier.plan
            and getattr(body_of(earlier.plan), "offer", "") == body.offer
            for earlier in takewhile(lambda other: other is not step, self._steps)
        )

    def unallotted(self, clock: BusinessClock) -> Iterator[Movement]:
        """Yield a row for each auction that has allotted nothing. Its face value is the amount that
        the plan accepts at the close, or else the auction's target."""
        books = self._books
        for id_ in dict.fromkeys((*books.auctions, *self._openings)):
            if id_ in self._sold or not (series := self._series_of(id_)):
                continue
            auction, close = books.auctions.get(id_), self._closes.get(id_)
            step, opening = self._openings.get(id_, (None, None))
            face = opening.target if opening else 0
            if auction:
                face = auction.target
            row = self._unsold_row(id_, series, close.amount if close and close.amount else face)
            if auction and auction.status in ("allotted", "settled"):
                row = replace(row, ending=Ending("no-bid-accepted"))
            elif not auction and step and opening:  # planned, but never opened on the ledger
                lag = opening.settlement_days if isinstance(opening.settlement_days, int) else 1
                day = clock.today(step.due_us)
                due = Due(day and terms.business_day(day, lag, books.closed))
                row = replace(row, due=due, ending=_untimed_refusal(step))
                row = row.excused(self._intentions.excuse(step))
            if close and not close.amount:
                row = row.excused(Ending("planned-unsold"))
            yield replace(row, is_owed=bool(self._winners.get(id_)) and not row.is_void)

    def _unsold_row(self, id_: str, series: Series, face: int) -> Movement:
        auction = self._books.auctions.get(id_)
        opening, _ = self._openings.get(id_, (None, None))
        return Movement(
            kind="auction",
            series=series.id,
            reference=id_,
            amounts={series.issuer_account: face},
            currency=series.currency,
            due=Due(auction.due if auction else None),
            plan=Plan(opening, self._allotting.get(id_)),
            is_owed=False,
            is_binding=False,
        )

    def _series_of(self, auction: str) -> Series | None:
        if auction in self._books.auctions:
            return self._books.auctions[auction].security.terms
        opening = self._openings.get(auction)
        return self._series.get(opening[1].series) if opening else None

    def bids(self, steps: Iterable[RequestRow]) -> Iterator[Movement]:
        """Yield a void row for each bid in ``steps``. The caller passes only steps without
        allotment.

        If planned winners missed an auction, also yield a row for the face value that stayed
        unsold.
        """
        missed: dict[str, Series] = {}
        for step in steps:
            bid = step.type in ("BID", "BID_REVEAL") and step.plan and body_of(step.plan)
            if step.plan is None or not isinstance(bid, tx.Bid | tx.BidReveal):
                continue
            if series := self._series_of(bid.auction):
                excuse = self._intentions.excuse(step)
                if not excuse and self._has_missed(bid.auction, (step.plan.party, bid.reference)):
                    excuse, missed[bid.auction] = Ending("missed-auction"), series
                row = deals.allotment(series, bid, bid.amount, 0)
                ending = excuse or Ending("not-allotted")
                yield replace(row, is_owed=False, plan=Plan(step), ending=ending)
        for id_, series in missed.items():
            sold = sum(entry.allotted for entry in self._books.auctions[id_].entries.values())
            if (face := sum(self._winners[id_].values()) - sold) > 0:
                yield replace(self._unsold_row(id_, series, face), ending=Ending("winners-missing"))

    def _has_missed(self, auction: str, bid: tuple[str, int]) -> bool:
        """Whether a bid was planned to win, and its auction sold only to others."""
        if auction not in self._sold or bid not in self._winners.get(auction, ()):
            return False
        entry = self._books.auctions[auction].entries.get(bid)
        return entry is None or not entry.allotted

    def orders(self, owed: Iterable[Movement]) -> Iterator[Movement]:
        """Yield a row for each planned order in an offer that has no allotment in ``owed``."""
        # (offer, account) -> the number of allotments that are not yet matched with an order.
        rows_left = Counter(
            (row.reference, account)
            for row in (owed if self._offers else ())
            if row.kind in ("allotment", "buy-back")
            for account in row.amounts
        )
        allotted = {id_ for id_, _ in rows_left}
        demand = Counter({id_: offer.demand for id_, offer in self._books.offers.items()})
        unfilled, left_out = [], Counter[str]()
        # First find the orders without an allotment. Each may either still be filled, and adds to
        # its offer's ``demand``, or it has missed the offer for good, and adds to ``left_out``.
        for step in self._steps:
            order = step.type in ("SUBSCRIBE", "TENDER") and step.plan and body_of(step.plan)
            if not isinstance(order, Order):
                continue
            if step.plan and step.plan.fallback and self._has_used_fallback(step, order, rows_left):
                order = replace(order, cash_account=step.plan.fallback.named_account)
            if step.succeeded and rows_left[order.offer, order.cash_account]:
                rows_left[order.offer, order.cash_account] -= 1
            elif order.amount.asset in self._series:
                ending = self._ending(step, order, order.offer in allotted)
                is_left_out = ending is not None or order.offer in allotted
                unfilled.append((step, order, ending, is_left_out))
                if not step.succeeded and not (ending and ending.is_void):
                    (left_out if is_left_out else demand)[order.offer] += order.amount.amount
        # Orders that may still be filled share the offer pro rata. Those left out share the face
        # value that remains unsold, and are void if none remains.
        for step, order, ending, is_left_out in unfilled:
            id_, face = order.offer, order.amount.amount
            if id_ not in self._offers or (ending and ending.is_void):
                yield self._row(step, order, face, ending)
                continue
            size = self._offers[id_].amount.amount
            if not is_left_out:
                yield self._row(step, order, _pro_rata(face, size, demand[id_]), ending)
            elif unsold := _pro_rata(face, max(0, size - demand[id_]), left_out[id_]):
                yield self._row(step, order, unsold, ending)
            else:
                is_excluded = step.code in _EXCLUSIONS
                excuse = Ending("excluded" if is_excluded else "replaced", step.code)
                yield self._row(step, order, face, excuse)

    def _has_used_fallback(
        self, step: RequestRow, order: Order, shares: Counter[tuple[str, str]]
    ) -> bool:
        """Whether the order was paid from its fallback account instead of the planned cash account.
        The ledger then lists it, open or allotted, under its securities account."""
        offer = self._books.offers.get(order.offer)
        is_open = offer is not None and order.securities_account in offer.orders
        return step.succeeded and (is_open or shares[order.offer, order.securities_account] > 0)

    def _ending(self, step: RequestRow, order: Order, is_allotted: bool) -> Ending | None:
        """Why an order that has no allotment will never get one; None if it still may."""
        offer = self._books.offers.get(order.offer)
        is_closed = offer is not None and offer.status != "OPEN"
        if excuse := self._intentions.excuse(step):
            return excuse
        if order.offer in self._cancelled:
            return Ending("cancelled")
        if not step.succeeded:
            return _untimed_refusal(step) or (Ending("missed-offer") if is_closed else None)
        is_withdrawn = offer is not None and _order_accounts(order)[0] not in offer.orders
        return Ending("not-allotted") if is_closed or is_allotted or is_withdrawn else None

    def _row(self, step: RequestRow, order: Order, face: int, ending: Ending | None) -> Movement:
        """Build the row for the face value ``face`` of an order without allotment. The row counts
        as owed if the order would have been accepted, had it or its offer come in time."""
        series, opening = self._series[order.amount.asset], self._offers.get(order.offer)
        cash = None
        if opening and opening.settlement_date < series.maturity_date:
            with suppress(Unknown):  # the ledger never defined the series
                price = offers.unit_price(self._books, opening, opening.settlement_date)
                cash = terms.round_payment(series, face * price)
        never_opened = opening is not None and order.offer not in self._books.offers
        is_lost = not step.succeeded and (ending is None or (never_opened and not ending.is_void))
        share = Share(*_order_accounts(order), face, cash, reserved=0)
        return replace(
            filled(series, order.offer, [share], is_buyback=isinstance(order, tx.Tender)),
            is_owed=is_lost,
            is_binding=step.succeeded,
            due=Due(opening.settlement_date if opening else None),
            ending=ending,
            plan=Plan(step=step.step),
        )


def _order_accounts(order: Order) -> tuple[str, str]:
    """Return the account from which an order pays or delivers, and the account that receives."""
    if isinstance(order, tx.Tender):
        return order.securities_account, order.cash_account
    return order.cash_account, order.securities_account


def _pro_rata(face: int, available: int, demand: int) -> int:
    """An order's pro-rata share of what is available."""
    return face * available // demand if demand > available else face


def _untimed_refusal(step: RequestRow) -> Ending | None:
    """Return the ledger's refusal of ``step`` as an ``Ending`` without a time; None if not
    refused."""
    ending = refusal_of(step)
    return ending and replace(ending, at_us=None)
