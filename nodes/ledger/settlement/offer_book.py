"""Lists the issuer's unsettled fixed-price offers, and withdraws investors' placements from them.

An offer sells securities or buys them back. A *placement* is an investor's subscription or tender
in an offer, and reserves the cash or the securities that the investor would give.
"""

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.store.kinds import OFFER, PLACEMENT
from nodes.ledger.values.market_records import Offer


def live_offers(ctx: TxContext) -> list[Offer]:
    """The offers that aren't completely settled, in order of id."""
    return [ctx.existing((OFFER, id_)) for id_ in ctx.group("offers")]


def withdraw_for_order(ctx: TxContext, account: str, asset: str, wanted: int) -> int:
    """Withdraw an account's subscriptions or tenders, by offer id, to free ``wanted`` for a freeze
    or forced transfer. Return the amount that is still missing."""
    for id_ in list(ctx.group("placed", account)):
        placement = ctx.existing((PLACEMENT, id_, account))
        if wanted <= 0 or placement.asset != asset:
            continue
        offer = ctx.existing((OFFER, id_))
        ctx.put((PLACEMENT, offer.id, account), None)
        ctx.move(asset, placement.reserved, (account, "reserved"), (account, "free"))
        if offer.status == "OPEN":
            ctx.put((OFFER, offer.id), replace(offer, demand=offer.demand - placement.amount))
        ctx.note("offer", offer.id)
        wanted -= placement.reserved
    return wanted
