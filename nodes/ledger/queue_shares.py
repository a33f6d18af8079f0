"""Counts how much of the settlement queue the customers of each custodian (*firm*) occupy.

Payments and matched trades wait in a bounded queue for funds, and each takes one *place*. A firm
can register any number of customers, so the limit per party would not stop it from filling the
queue. From rules version 8 on, the ledger therefore keeps each firm's *share*: the number of places
that its current customers take.
"""

from nodes.ledger.context import TxContext
from nodes.ledger.store.indexes import SEPARATOR
from nodes.ledger.store.kinds import DVP, PARTY, PAYMENT, QUEUE, QUEUE_SHARE
from nodes.ledger.values.records import Party


def count(ctx: TxContext, party: str, places: int) -> None:
    """Add places to the share of the party's custodian, if it has one."""
    if ctx.rules.queue_shares:
        _add_to_share(ctx, ctx.existing((PARTY, party)).custodian, places)


def move(ctx: TxContext, customer: Party, firm: str) -> None:
    """Move a customer's places to the share of its new custodian."""
    if ctx.rules.queue_shares and (queued := ctx.get((QUEUE, customer.id))):
        _add_to_share(ctx, customer.custodian, -queued.waiting)
        _add_to_share(ctx, firm, queued.waiting)


def init_queue_shares(ctx: TxContext) -> None:
    """Compute the first shares from the waiting entries, when an upgrade introduces shares."""
    parties = [ctx.existing((PAYMENT, id_)).payer for id_ in ctx.group("queued")]
    # The index of matched trades lacks those of this block, so look at all live ones.
    for member in ctx.group("trades"):
        trade = ctx.existing((DVP, member.partition(SEPARATOR)[2]))
        if trade.arrival:
            parties.append(trade.counterparty)
    for party in parties:
        _add_to_share(ctx, ctx.existing((PARTY, party)).custodian, 1)


def _add_to_share(ctx: TxContext, firm: str, places: int) -> None:
    if firm and places:
        share = (ctx.get((QUEUE_SHARE, firm)) or 0) + places
        ctx.put((QUEUE_SHARE, firm), share or None)
