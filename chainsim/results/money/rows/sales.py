"""The rows of auctions and offers that no obligation covers.

An allotment is owed only once it is made. Until then an auction has one row with its face value,
and an order in an offer has one with its price. A bid or order that missed its sale keeps a row.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Share
from chainsim.results.money.clock import BusinessClock
from chainsim.results.money.ending import Ending
from chainsim.results.money.movement import Due, Movement, Plan
from chainsim.results.money.rows import deals
from chainsim.results.money.rows.intentions import Intentions, refusal_of
from chainsim.results.money.rows.offers import filled
from chainsim.results.request_log import RequestRow
from nodes.ledger import transactions as tx
from nodes.ledger.codes import OK
from nodes.ledger.records import Series
from scenarios.plan.order import body_of
from scenarios.plan.remedies import TOO_LATE

_OPERATORS_STEPS: Final = frozenset(
    {"SERIES_DEFINE", "AUCTION_OPEN", "AUCTION_CLOSE", "AUCTION_ALLOT", "OFFER_OPEN", "OFFER_CLOSE"}
)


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
        operators.sort(key=lambda step: (not step.succeeded, bool(intentions.excuse(step))))
        for step in operators:
            names_sale = step.type in ("SERIES_DEFINE", "AUCTION_OPEN")  # its bids need rows anyway
            if step.plan and (names_sale or not intentions.expected_refusal(step)):
                self._note(step, body_of(step.plan))

    def _note(self, step: RequestRow, body: tx.Body | None) -> None:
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
        """Whether a cancellation has no result, and no step before it settles its offer."""
        return not step.code and not any(
            earlier.type == "OFFER_SETTLE"
            and earlier.plan
            and getattr(body_of(earlier.plan), "offer", "") == body.offer
            for earlier in self._steps[: step.step]
        )

    def unallotted(self, clock: BusinessClock) -> Iterator[Movement]:
        """Yield a row for each auction that has allotted nothing, with the face value that the plan
        accepts, or else its target."""
        books = self._books
        for id_ in dict.fromkeys((*books.auctions, *self._openings)):
            if id_ in self._sold or not (series := self._series_of(id_)):
                continue
            auction, close = books.auctions.get(id_), self._closes.get(id_)
            step, opening = self._openings.get(id_, (None, None))
            face = auction.target if auction else opening.target if opening else 0
            row = self._unsold(id_, series, close.amount if close and close.amount else face)
            if auction and auction.status in ("allotted", "settled"):
                row = replace(row, ending=Ending("no-bid-accepted"))
            elif not auction and step and opening:
                lag = opening.settlement_days if isinstance(opening.settlement_days, int) else 1
                day = clock.today(step.due_us)
                due = Due(day and terms.business_day(day, lag, books.closed))
                row = replace(row, due=due, ending=_untimed_refusal(step))
                row = row.excused(self._intentions.excuse(step))
            if close and not close.amount:
                row = row.excused(Ending("planned-unsold"))
            yield replace(row, is_owed=bool(self._winners.get(id_)) and not row.is_void)

    def _unsold(self, id_: str, series: Series, face: int) -> Movement:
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
        """Yield a void row for each bid among ``steps``, which have won no allotment.

        If planned winners missed an auction, the face value that no other bid took is unsold.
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
                yield replace(self._unsold(id_, series, face), ending=Ending("winners-missing"))

    def _has_missed(self, auction: str, bid: tuple[str, int]) -> bool:
        """Whether a bid was planned to win, and its auction sold only to others."""
        if auction not in self._sold or bid not in self._winners.get(auction, ()):
            return False
        entry = self._books.auctions[auction].entries.get(bid)
        return entry is None or not entry.allotted

    def orders(self, owed: Iterable[Movement]) -> Iterator[Movement]:
        """Yield a row for each planned order in an offer that has none among ``owed``."""
        shares = Counter(
            (row.reference, account)
            for row in (owed if self._offers else ())
            if row.kind in ("allotment", "buy-back")
            for account in row.amounts
        )
        demand, unfilled = Counter[str](), []
        for step in self._steps:
            order = step.type in ("SUBSCRIBE", "TENDER") and step.plan and body_of(step.plan)
            if not isinstance(order, tx.Subscribe | tx.Tender):
                continue
            is_valid = step.code in ("", OK, *TOO_LATE) or order.offer not in self._books.offers
            if is_valid and not self._intentions.expected_refusal(step):
                demand[order.offer] += order.amount.amount
            if step.succeeded and shares[order.offer, order.cash_account]:
                shares[order.offer, order.cash_account] -= 1
            elif series := self._series.get(order.amount.asset):
                unfilled.append((step, order, series))
        for step, order, series in unfilled:
            yield self._judged_order(step, order, self._order(order, series, demand[order.offer]))

    def _order(self, order: tx.Subscribe | tx.Tender, series: Series, demand: int) -> Movement:
        """The row of an order, scaled pro rata if the planned ``demand`` exceeds the offer."""
        opening, sells = self._offers.get(order.offer), isinstance(order, tx.Tender)
        face, cash = order.amount.amount, None
        if opening and demand > opening.amount.amount:
            face = face * opening.amount.amount // demand
        if opening and opening.settlement_date < series.maturity_date:
            with suppress(Unknown):  # the ledger never defined the series
                price = offers.unit_price(self._books, opening, opening.settlement_date)
                cash = terms.rounded(series, face * price)
        accounts = order.cash_account, order.securities_account
        source, target = accounts[::-1] if sells else accounts
        row = filled(series, order.offer, [Share(source, target, face, cash, 0)], sells)
        return replace(row, is_owed=False, due=Due(opening.settlement_date if opening else None))

    def _judged_order(
        self, step: RequestRow, order: tx.Subscribe | tx.Tender, row: Movement
    ) -> Movement:
        offer, row = self._books.offers.get(order.offer), replace(row, plan=Plan(step=step.step))
        is_closed = offer is not None and offer.status != "OPEN"
        source = order.securities_account if isinstance(order, tx.Tender) else order.cash_account
        if excuse := self._intentions.excuse(step):
            return row.excused(excuse)
        if order.offer in self._cancelled:
            return row.excused(Ending("cancelled"))
        if not step.succeeded:
            ending = _untimed_refusal(step) or (Ending("missed-offer") if is_closed else None)
            is_sale_lost = not ending or (offer is None and order.offer in self._offers)
            return replace(row, ending=ending, is_owed=is_sale_lost, is_binding=False)
        if is_closed or (offer and source not in offer.orders):
            return row.excused(Ending("not-allotted"))
        return row


def _untimed_refusal(step: RequestRow) -> Ending | None:
    """The refusal of a step, as the ending of a sale's row that has no time of its own."""
    ending = refusal_of(step)
    return ending and replace(ending, at_us=None)
