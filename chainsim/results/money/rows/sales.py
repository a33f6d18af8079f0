"""The rows of auctions and offers that no obligation covers.

An allotment is owed only once it is made. Until then an auction has one row with its face value,
and an order in an offer has one with its price. A bid or order that missed its sale keeps a row.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import asdict, replace

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books, Unknown
from chainsim.results.money.clock import BusinessClock
from chainsim.results.money.movement import Leg, Movement
from chainsim.results.money.rows import deals
from chainsim.results.money.rows.intentions import Intentions, refusal_of, void
from chainsim.results.request_log import RequestRow
from chainsim.text.amounts import unit_of
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.codes import OK
from nodes.ledger.records import Series
from scenarios.plan.order import body_of
from scenarios.plan.remedies import TOO_LATE

NOT_ALLOTTED: Final = "not allotted"
MISSED_OFFER: Final = "missed the offer's close"
MISSED_AUCTION: Final = "planned to win, but missed the auction"

_OPERATORS_STEPS: Final = frozenset(
    {"SERIES_DEFINE", "AUCTION_OPEN", "AUCTION_CLOSE", "AUCTION_ALLOT", "OFFER_OPEN", "OFFER_CLOSE"}
)


class Sales:
    """The auctions and offers of a run, as they were planned and as the ledger has them."""

    def __init__(self, steps: Sequence[RequestRow], books: Books, intentions: Intentions) -> None:
        self._steps: Final = steps
        self._books: Final = books
        self._intentions: Final = intentions
        self._series: Final = {id_: it.terms for id_, it in books.securities.items()}
        self._offers: Final = {id_: it.terms for id_, it in books.offers.items()}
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
            for id_, it in books.auctions.items()
            if any(e.allotted for e in it.entries.values())
        }
        operators = (it for it in steps if it.type in _OPERATORS_STEPS)
        for step in sorted(
            operators, key=lambda it: (not it.succeeded, bool(intentions.excuse(it)))
        ):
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
                faces = {(it.dealer, it.reference): it.amount for it in body.allotments}
                self._winners.setdefault(body.auction, faces)
                self._allotting.setdefault(body.auction, step.step)

    def _would_cancel(self, step: RequestRow, body: tx.OfferClose) -> bool:
        """Whether a cancellation has no result, and no step before it settles its offer."""
        earlier = (
            it.plan for it in self._steps[: step.step] if it.type == "OFFER_SETTLE" and it.plan
        )
        return not step.code and all(
            getattr(body_of(it), "offer", "") != body.offer for it in earlier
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
            face = close.amount if close and close.amount else face
            batch = self._unsold(id_, series, face)
            if auction and auction.status in ("allotted", "settled"):
                batch.reason = "no bid was accepted"
            elif not auction and step and opening:
                lag = opening.settlement_days if isinstance(opening.settlement_days, int) else 1
                day = clock.today(step.due_us)
                batch.due_date = day and terms.business_day(day, lag, books.closed)
                batch.reason = refusal_of(step)
                if excuse := self._intentions.excuse(step):
                    void(batch, excuse)
            if close and not close.amount:
                void(batch, "planned to accept no bid")
            batch.is_owed = bool(self._winners.get(id_)) and not batch.is_void
            yield batch

    def _unsold(self, id_: str, series: Series, face: int) -> Movement:
        auction = self._books.auctions.get(id_)
        return Movement(
            kind="auction",
            series=series.id,
            reference=id_,
            amounts={series.issuer_account: face},
            currency=series.currency,
            due_date=auction.due if auction else None,
            origin=self._openings[id_][0] if id_ in self._openings else None,
            step=self._allotting.get(id_),
            is_owed=False,
            is_binding=False,
        )

    def _series_of(self, auction: str) -> Series | None:
        if auction in self._books.auctions:
            return self._books.auctions[auction].security.terms
        opening = self._openings.get(auction)
        return self._series.get(opening[1].series) if opening else None

    def bids(self, known: Mapping[Digest, Movement]) -> Iterator[Movement]:
        """Link the ``known`` allotments to their planned bids, and yield void rows for other bids.

        If planned winners missed an auction, the face value that no other bid took is unsold.
        """
        missed: dict[str, Series] = {}
        for step in self._steps:
            bid = step.type in ("BID", "BID_REVEAL") and step.plan and body_of(step.plan)
            if step.plan is None or not isinstance(bid, tx.Bid | tx.BidReveal):
                continue
            if step.digest in known:
                known[step.digest].origin = step
            elif series := self._series_of(bid.auction):
                reason = self._intentions.excuse(step)
                if not reason and self._has_missed(bid.auction, (step.plan.party, bid.reference)):
                    reason, missed[bid.auction] = MISSED_AUCTION, series
                batch = replace(
                    deals.allotment(series, bid, bid.amount, 0), origin=step, is_owed=False
                )
                void(batch, reason or NOT_ALLOTTED)
                yield batch
        for id_, series in missed.items():
            sold = sum(it.allotted for it in self._books.auctions[id_].entries.values())
            if (face := sum(self._winners[id_].values()) - sold) > 0:
                yield replace(self._unsold(id_, series, face), reason="winning bids were missing")

    def _has_missed(self, auction: str, bid: tuple[str, int]) -> bool:
        """Whether a bid was planned to win, and its auction sold only to others."""
        if auction not in self._sold or bid not in self._winners.get(auction, ()):
            return False
        entry = self._books.auctions[auction].entries.get(bid)
        return entry is None or not entry.allotted

    def orders(self, owed: Iterable[Movement]) -> Iterator[Movement]:
        """Yield a row for each planned order in an offer that has none among ``owed``."""
        filled = Counter(
            (batch.reference, account)
            for batch in (owed if self._offers else ())
            if batch.kind in ("allotment", "buy-back")
            for account in batch.amounts
        )
        demand, unfilled = Counter[str](), []
        for step in self._steps:
            order = step.type in ("SUBSCRIBE", "TENDER") and step.plan and body_of(step.plan)
            if not isinstance(order, tx.Subscribe | tx.Tender):
                continue
            is_valid = step.code in ("", OK, *TOO_LATE) or order.offer not in self._books.offers
            if is_valid and not self._intentions.expected_refusal(step):
                demand[order.offer] += order.amount.amount
            if step.succeeded and filled[order.offer, order.cash_account]:
                filled[order.offer, order.cash_account] -= 1
            elif series := self._series.get(order.amount.asset):
                unfilled.append((step, order, series))
        for step, order, series in unfilled:
            yield self._judged_order(step, order, self._order(order, series, demand[order.offer]))

    def _order(self, order: tx.Subscribe | tx.Tender, series: Series, demand: int) -> Movement:
        """The row of an order, scaled pro rata if the planned ``demand`` exceeds the offer."""
        opening, sells = self._offers.get(order.offer), isinstance(order, tx.Tender)
        account, face, cash = order.cash_account, order.amount.amount, None
        if opening and demand > opening.amount.amount:
            face = face * opening.amount.amount // demand
        if opening and opening.settlement_date < series.maturity_date:
            with suppress(Unknown):  # the ledger never defined the series
                price = offers.unit_price(self._books, opening, opening.settlement_date)
                cash = terms.rounded(series, face * price)
        ends = (order.securities_account, "") if sells else ("", order.securities_account)
        return Movement(
            kind="buy-back" if sells else "allotment",
            series=series.id,
            reference=order.offer,
            debtor=series.issuer_account if sells else "",
            creditor="" if sells else series.issuer_account,
            amounts={account: cash},
            currency=series.currency,
            quantities={account: face},
            unit=unit_of(series),
            deliveries={account: Leg(*ends, series.id, face)},
            is_owed=False,
            due_date=opening.settlement_date if opening else None,
        )

    def _judged_order(
        self, step: RequestRow, order: tx.Subscribe | tx.Tender, batch: Movement
    ) -> Movement:
        offer = self._books.offers.get(order.offer)
        is_closed = offer is not None and offer.status != "OPEN"
        source = order.securities_account if isinstance(order, tx.Tender) else order.cash_account
        batch.step = step.step
        if excuse := self._intentions.excuse(step):
            void(batch, excuse)
        elif order.offer in self._cancelled:
            void(batch, "cancelled")
        elif not step.succeeded:
            batch.reason = refusal_of(step) or (MISSED_OFFER if is_closed else "")
            is_sale_lost = not batch.reason or (offer is None and order.offer in self._offers)
            batch.is_owed, batch.is_binding = is_sale_lost, False
        elif is_closed or (offer and source not in offer.orders):
            void(batch, NOT_ALLOTTED)
        return batch
