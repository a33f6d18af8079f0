"""An auction's *book* (its bids so far), and the central bank's two decisions that follow from it.

The *close* states the cut-off price and the amount that is sold, and the *allotment* each bid's
share. The ``auction`` workload plans both in advance, and the run decides them again from the bids
that really arrived. Prices and rates are in ten-thousandths (``_e4``).

Bids quote either a price or an interest rate. An ``RankedBid`` is a competitive bid with any rate
negated, so that a higher ``price_e4`` is always better for the issuer.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.issuance.allotment import RankedBid, allot, clearing, fine_step, pro_rata_step
from nodes.ledger.issuance.auction_book import BidTerms, is_competitive
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import Series

Decision = tx.AuctionClose | tx.AuctionAllot
"""The transactions whose content depends on the bids."""

_READ: Final = frozenset(
    {"AUCTION_OPEN", "AUCTION_CLOSE", "BID", "BID_REVEAL"}
    | {"ACCOUNT_OPEN", "RULES_UPGRADE", "SERIES_DEFINE"}
)
"""The transaction types that ``Books`` needs to decode."""


def cutoff_and_amount_sold(
    bids: Sequence[RankedBid], target: int, ceiling: int | None, limit_e4: int | None
) -> tuple[int, int]:
    """Returns (cut-off, face value sold). It accepts the best bids down to the price ``limit_e4``,
    and sells at most ``target`` and at most ``ceiling``."""
    cut_off_e4 = clearing(bids, target)[0] if limit_e4 is None else limit_e4
    amount = min(target, sum(bid.amount for bid in bids if bid.price_e4 >= cut_off_e4))
    return cut_off_e4, amount if ceiling is None else min(amount, ceiling)


def is_same_decision(one: Decision, other: Decision) -> bool:
    """Whether two decisions differ at most in the order of their allotments."""
    if isinstance(one, tx.AuctionAllot) and isinstance(other, tx.AuctionAllot):
        return Counter(one.allotments) == Counter(other.allotments)
    return one == other


class Book(msgspec.Struct):
    """The terms and the bids of one auction."""

    opening: tx.AuctionOpen
    series: Series
    genesis: Genesis
    rules: RuleSet
    owners: Mapping[str, str] = {}
    """Account -> owner. An account that isn't listed counts as having an owner of its own."""
    bids: dict[tuple[str, int], BidTerms] = {}
    """The accepted bids by dealer and reference, in order of arrival."""
    close: tx.AuctionClose | None = None

    def closing(self, ceiling: int | None, limit_e4: int | None) -> tx.AuctionClose:
        """Returns the close that sells as much as possible. It sells at most ``ceiling``, and
        rejects bids that are worse than ``limit_e4``, which is a price or a rate."""
        bids = self._ranked_bids()
        limit_e4 = None if limit_e4 is None else self._ranked(limit_e4)
        cut_off_e4, amount = cutoff_and_amount_sold(bids, self.opening.target, ceiling, limit_e4)
        better = sum(bid.amount for bid in bids if bid.price_e4 > cut_off_e4)
        pays_cutoff = auction_rules(self.series).uniform_price and self.rules.cutoff_is_accepted_bid
        # Tighten the cut-off if the better bids alone exceed the amount. Do so too if they fill it
        # exactly and all winners pay the cut-off, which must then be an accepted bid's price.
        if amount and (amount < better or (amount == better and pays_cutoff)):
            cut_off_e4 = clearing(bids, amount)[0]
        is_signed = self.rules.negative_yields and auction_rules(self.series).by_yield
        quote_e4 = self._ranked(cut_off_e4) if is_signed else abs(cut_off_e4)
        return tx.AuctionClose(auction=self.opening.id, cutoff_e4=quote_e4, amount=amount)

    def allotment(self) -> tx.AuctionAllot:
        """The allotment that follows from the bids and the close; empty without a valid close."""
        shares = self._shares(self.close) if self.close and self.close.amount else {}
        clients = Counter(self._owner(bid) for bid in self.bids.values() if not is_competitive(bid))
        allotments = []
        for number, ((dealer, reference), bid) in enumerate(self.bids.items() if shares else ()):
            # A non-competitive bid is filled in full, but only if it is its client's only one.
            is_filled = not is_competitive(bid) and clients[self._owner(bid)] == 1
            if share := bid.amount if is_filled else shares.get(number, 0):
                allotments.append(tx.Allotment(dealer, reference, share))
        return tx.AuctionAllot(auction=self.opening.id, allotments=tuple(allotments))

    def fitted(self, stated: Decision) -> Decision:
        """Adapt a planned decision to this book. A close keeps its amount as the maximum, and its
        cut-off as the worst acceptable bid."""
        if isinstance(stated, tx.AuctionClose):
            return self.closing(stated.amount, stated.cutoff_e4)
        return self.allotment()

    def _shares(self, close: tx.AuctionClose) -> dict[int, int]:
        """Each competitive bid's allotted face value, by its position in ``bids``."""
        steps = pro_rata_step(self.genesis, self.series), fine_step(self.series, self.rules)
        try:
            return allot(self._ranked_bids(), self._ranked(close.cutoff_e4), close.amount, *steps)
        except ValueError:  # the ledger refuses such a close
            return {}

    def _ranked_bids(self) -> list[RankedBid]:
        return [
            RankedBid(number, bid.reference, bid.amount, bid.price_e4 or -(bid.rate_e4 or 0))
            for number, bid in enumerate(self.bids.values())
            if is_competitive(bid)
        ]

    def _ranked(self, quote_e4: int) -> int:
        """Negate a quote if the auction is by rate. This converts to ``RankedBid``'s scale, or
        back."""
        return -quote_e4 if any(bid.rate_e4 is not None for bid in self.bids.values()) else quote_e4

    def _owner(self, bid: BidTerms) -> str:
        return self.owners.get(bid.cash_account, bid.cash_account)


class Books:
    """The books of all auctions of a chain, read from its successful transactions."""

    def __init__(self, genesis: Genesis) -> None:
        self._genesis: Final = genesis
        self._rules = genesis.rules
        self._series: Final = {series.id: series for series in genesis.series}
        self._owners: Final = {account.id: account.owner for account in genesis.accounts}
        self._books: Final[dict[str, Book]] = {}

    def get(self, auction: str) -> Book | None:
        """The book of an auction, under the rules now in force; None if it was never opened."""
        if book := self._books.get(auction):
            book.rules = self._rules
        return book

    def enter(self, party: str, type_: str, operation: bytes) -> None:
        """Read a transaction that has succeeded. Reading it twice does no harm."""
        body = tx.decode_body(operation) if type_ in _READ else None
        match body:
            case tx.SeriesDefine():
                self._series[body.id] = series_from_body(body)
            case tx.AccountOpen():
                self._owners[body.id] = body.owner
            case tx.RulesUpgrade():
                self._rules = RuleSet(max(body.version, self._rules.version))
            case tx.AuctionOpen() if series := self._series.get(body.series):
                opened = Book(body, series, self._genesis, self._rules, self._owners)
                self._books.setdefault(body.id, opened)
            case tx.Bid() | tx.BidReveal() if book := self._books.get(body.auction):
                book.bids[party, body.reference] = body
            case tx.AuctionClose() if book := self._books.get(body.auction):
                book.close = body
