"""Names the notable events of a run, such as "a coupon is paid" or "a fault begins".

The dashboard's playback slows down at these events, and the key ``n`` jumps to the next one.
"""

from collections.abc import Mapping
from typing import Final

from chainsim.checks.results import all_receipts
from chainsim.trace.records import FaultChanged, Moved, Reached, Record
from nodes.block import Block

MARKET_EVENTS: Final = {
    "AUCTION_OPEN": "an auction opens",
    "AUCTION_CLOSE": "an auction closes",
    "AUCTION_ALLOT": "an auction is allotted",
    "AUCTION_SETTLE": "an auction settles",
    "OFFER_OPEN": "an offer opens",
    "OFFER_CLOSE": "an offer closes",
    "OFFER_SETTLE": "an offer settles",
    "COUPON_PAY": "a coupon is paid",
    "REDEEM": "a series is redeemed",
}
LARGE_PERCENT: Final = 5
"""The share of an asset's supply above which a settlement is large."""


def notable_event_in(block: Block, issued: Mapping[str, int]) -> str:
    """Names the notable event in a block, if any. ``issued`` is the supply of each asset."""
    receipts = [receipt for receipt in all_receipts(block) if receipt.code == "OK"]
    for receipt in receipts:
        if receipt.type in MARKET_EVENTS:
            return MARKET_EVENTS[receipt.type]
        if receipt.type == "PAY_DUE" and receipt.postings:  # On most days it pays nothing.
            return "a declared payment is made"
    # A posting is a change of one balance. Only transfers between accounts count.
    is_large = any(
        100 * posting.delta > LARGE_PERCENT * issued.get(posting.asset, 0)
        for receipt in receipts
        if len({posting.account for posting in receipt.postings}) > 1
        for posting in receipt.postings
    )
    return "a large settlement" if is_large else ""


def notable_event_of(record: Record) -> str:
    """Names a fault's start or end, a switch to a standby site, or a change of leader; else ""."""
    if isinstance(record, FaultChanged):
        return "a fault begins" if record.active else "a fault ends"
    if isinstance(record, Moved):
        return "a standby takes over"
    if isinstance(record, Reached) and record.event in ("view-change-started", "new-view-entered"):
        return "a change of leader"
    return ""
