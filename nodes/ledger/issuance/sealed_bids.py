"""The ledger's transactions for sealed bids in a bond auction: BID_COMMIT and BID_REVEAL.

Until the auction's ``closes_at``, dealers send only hashes, so validators cannot read the bids.
From then until the transaction AUCTION_CLOSE, dealers reveal them. A bid that isn't revealed is
void. A dealer's ``reference`` number links the two transactions of one bid.

Each transaction has a class for its content and a function that executes it. The upper-case class
attributes don't affect the ledger, and only tell reports how to show the transaction. For example,
``LINE`` is a template for its description, and the trait "ruling" lists it among a run's events.
``Body`` and ``Trait`` explain them all.
"""

from hashlib import sha256
from typing import Annotated

import msgspec

from consensus.encoding import encode
from nodes.ledger.context import TxContext
from nodes.ledger.issuance.auction import check_bidding_open, enter_bid, for_bids
from nodes.ledger.issuance.auction_book import BidTerms, note
from nodes.ledger.store.kinds import COMMITMENT, KeyOf
from nodes.ledger.values.bodies import Body, DealStep, Digest, Index, Name
from nodes.ledger.values.codes import E_DUP, E_LATE, E_REVEAL, Refused
from nodes.ledger.values.market_records import Auction

__all__ = ["BidCommit", "BidReveal"]

DOMAIN = "chainsim sealed bid"
"""Included in the hash, so that it can't equal a hash that was made for another purpose."""


def commitment_to(dealer: str, body: BidReveal) -> bytes:
    """The hash that a dealer sends: SHA-256 over its name and everything that it will reveal."""
    fields = (getattr(body, name) for name in body.__struct_fields__)
    return sha256(encode((DOMAIN, dealer, *fields))).digest()


class BidCommit(Body, frozen=True, kw_only=True, tag="BID_COMMIT"):
    """Submits a sealed bid: the hash of its later BID_REVEAL (``sealed_bids.commitment_to``)."""

    DEAL = DealStep("bid", "opens", "auction")
    LINE = "submit sealed bid {reference} in auction {auction}"
    TRAITS = ("ruling", "neutral")
    NOUN = "sealed bid"
    RESTRAINT = None

    auction: Name
    reference: Index
    commitment: Digest


def commit(ctx: TxContext, body: BidCommit) -> None:
    """BID_COMMIT: store the hash of a sealed bid while the bidding window is open."""
    auction = for_bids(ctx, body.auction, sealed=True)
    check_bidding_open(ctx, auction)
    key = _bid_hash_key(ctx, auction, body.reference)
    if ctx.get(key) is not None:
        raise Refused(E_DUP, f"bid {body.reference} of {ctx.sender.id} exists")
    ctx.put(key, body.commitment.hex())
    note(ctx, auction=auction.id, reference=body.reference)


class BidReveal(BidTerms, frozen=True, kw_only=True, tag="BID_REVEAL"):
    """Reveals a bid that BID_COMMIT sealed."""

    DEAL = DealStep("bid", "advances", "auction")
    LINE = (
        "reveal a bid for {amount} in auction {auction}[ at a price of {price_e4}][ at {rate_e4} %]"
    )
    TRAITS = ("ruling", "neutral")
    NOUN = "revealed bid"
    RESTRAINT = None

    salt: Annotated[bytes, msgspec.Meta(min_length=16, max_length=32)]
    """At least 128 secret bits, so that the bid cannot be guessed from its hash."""


def reveal(ctx: TxContext, body: BidReveal) -> None:
    """BID_REVEAL: enter a bid that matches its hash, between ``closes_at`` and AUCTION_CLOSE."""
    auction = for_bids(ctx, body.auction, sealed=True)
    assert auction.closes_at_us is not None, "a sealed auction has a time"
    if auction.status != "OPEN":
        raise Refused(E_LATE, "the auction is closed")
    if not ctx.has_passed(auction.closes_at_us, auction.stopped_us):
        raise Refused(E_REVEAL, "bids are still sealed")
    committed = ctx.get(_bid_hash_key(ctx, auction, body.reference))
    if committed != commitment_to(ctx.sender.id, body).hex():
        raise Refused(E_REVEAL, f"not what {ctx.sender.id} committed to as {body.reference}")
    enter_bid(ctx, auction, body)


def _bid_hash_key(ctx: TxContext, auction: Auction, reference: int) -> KeyOf[str, str, str, str]:
    """The key under which the ledger's state stores the hash of the sender's bid."""
    return (COMMITMENT, auction.id, ctx.sender.id, str(reference))
