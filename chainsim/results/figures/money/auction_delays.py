"""Finds the auctions and offers that closed late, and the bids that came too late.

The operator closes a sale with a transaction. If a fault delays that transaction, bidding is in
effect *extended*. ``market`` adds these findings to the summary's table of each auction.

A request is planned for ``due_us``, handed to its client at ``offered_us``, and executed by the
ledger at ``executed_us``. An auction may also have a fixed end of bidding, ``closes_at``.
"""

from collections import defaultdict
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.money.market import Auction, ExtendedOffer, LateBid
from chainsim.results.values.normal_wait import NormalWait
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import types_of
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import TOO_LATE

_TYPES: Final = types_of("auction", "bid", "offer")


class AuctionDelays:
    """Indexes a run's closing requests and delayed bids by auction, and lists extended offers."""

    def __init__(self, requests: Requests, normal_wait: NormalWait) -> None:
        """A request is late if it waits longer than ``normal_wait``."""
        self._absent: Final = requests.absent
        """The planned requests that were held up because some client was unreachable."""
        self._normal_wait: Final = normal_wait
        self._closes: Final[dict[str, RequestRow]] = {}
        self._ends_us: Final[dict[str, int]] = {}
        """The ``closes_at`` of each auction that has one."""
        self._bids: Final[dict[str, list[tuple[RequestRow, str, str]]]] = defaultdict(list)
        """By auction: (request, bidder, reference) of each bid that was delayed."""
        self.extended_offers: Final[list[ExtendedOffer]] = []
        series: dict[str, str] = {}
        for row in requests.planned:
            if row.plan is None or row.plan.type not in _TYPES:
                continue
            # A scenario's high-level actions (verbs), such as ``issue``, plan no time for the
            # close, so nothing of theirs can be late for it.
            if row.plan.verb:
                continue
            body = body_of(row.plan)
            if isinstance(body, tx.AuctionClose) and row.succeeded:
                self._closes[body.auction] = row
            elif isinstance(body, tx.AuctionOpen) and row.succeeded and body.closes_at_us:
                self._ends_us[body.id] = body.closes_at_us
            elif isinstance(body, tx.OfferOpen) and row.succeeded:
                series[body.id] = body.amount.asset
            elif isinstance(body, tx.OfferClose) and row.succeeded and not body.cancel:
                delay_us = (row.executed_us or 0) - row.due_us
                if normal_wait.is_exceeded(row.due_us, row.due_us + delay_us):
                    offer = ExtendedOffer(body.offer, series.get(body.offer, body.offer), delay_us)
                    self.extended_offers.append(offer)
            elif isinstance(body, tx.AuctionBid) and self._is_delayed(row):
                self._bids[body.auction].append((row, row.plan.party, str(body.reference)))

    def added_to(self, auction: Auction, id_: str) -> Auction:
        """Returns ``auction``, whose id is ``id_``, with its extension and its late bids added."""
        close = self._closes.get(id_)
        if close is None or close.executed_us is None or close.offered_us is None:
            return auction
        rejected = {(row.bidder, row.bid) for row in auction.rows if row.outcome == "rejected"}
        is_extended, late = self._is_delayed(close), {}
        for row, bidder, bid in self._bids[id_]:
            if row.due_us >= close.due_us:
                continue
            if row.executed_us is None or row.code in TOO_LATE:
                late[bidder, bid] = LateBid(bid=bid, bidder=bidder, accepted=False)
            elif row.succeeded and row.executed_us > close.offered_us and (bidder, bid) in rejected:
                # The ledger took the bid, but the operator had already decided without it.
                late[bidder, bid] = LateBid(bid=bid, bidder=bidder, accepted=True)
            elif row.succeeded and row.executed_us > close.due_us:
                is_extended = True  # even a brief delay counts if it let a bid in
        end_us = min(close.executed_us, self._ends_us.get(id_, close.executed_us))
        if is_extended and end_us > close.due_us:
            auction = replace(auction, extended_us=end_us - close.due_us)
        if is_extended and end_us < close.executed_us:
            auction = replace(auction, close_delay_us=close.executed_us - close.due_us)
        return replace(auction, late_bids=tuple(late.values()) or UNSET)

    def _is_delayed(self, row: RequestRow) -> bool:
        if row.executed_us is None or self._normal_wait.is_exceeded(row.due_us, row.executed_us):
            return True
        return row.type != "AUCTION_CLOSE" and row.step in self._absent
