"""Says whether an authority's order, such as a freeze, would have stopped a settlement.

A fault can delay a freeze, so that a payment which it should have stopped settles first. The
payment then *escapes*. The ledger's state can't show this, since the freeze was not yet in force.
So each type of order declares whose business it stops (``RESTRAINT``), and this module applies that
to a
*row* of the run's table of settlements. A row has *legs*, each moving one asset between two
accounts.

This is only a first filter, so a doubtful row counts as stopped. A comparison with a run without
faults then measures what really escaped.
"""

from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.blocking import claims_needed
from chainsim.results.tables.settlements.table import SettlementTable
from nodes.ledger import transactions as tx
from nodes.ledger.values.records import LIMITS
from scenarios.plan.refusal_causes import UNFUNDED

_BETWEEN_PARTIES: Final = ("transfer", "payment", "trade", "allotment")
"""The kinds of row that an order against the receiver also stops. A coupon, say, is still paid."""
_HALTED: Final = (*_BETWEEN_PARTIES, "mint", "buy-back")
"""The kinds of row that a halt of their series stops."""


def stopped_party(order: RequestRow, body: tx.Body, row: Movement, table: SettlementTable) -> str:
    """The party whose business in a settled row the order would have stopped; else empty."""
    assert order.plan is not None
    if isinstance(body, tx.SeriesRestrict):
        return _limited_buyer(body, order.plan.party, row, table)
    if isinstance(body, tx.SeriesHalt):
        return _halted_party(body, row, table)
    for account in row.amounts:
        legs = list(row.legs(account))
        if row.kind not in _BETWEEN_PARTIES:
            # Test only the row's main payment. Its side legs, such as withheld tax or the return of
            # redeemed securities, take place even under a freeze.
            legs = [Leg(*row.sides(account), row.asset, row.value(account) or 0)]
        for leg in legs:
            if _order_forbids_leg(order, body, row, leg, table):
                return table.owner(leg.source or leg.target)
    return ""


def _order_forbids_leg(
    order: RequestRow, body: tx.Body, row: Movement, leg: Leg, table: SettlementTable
) -> bool:
    """Whether ``order``, whose transaction is ``body``, forbids one leg of a row."""
    assert body.RESTRAINT is not None
    target = getattr(body, "party", "") or table.owner(getattr(body, "account", ""))
    giver, taker = table.owner(leg.source), table.owner(leg.target)
    request = row.plan.origin.plan if row.plan.origin else None
    is_business = row.kind in _BETWEEN_PARTIES
    match body.RESTRAINT.stops, body:
        case "market", _:
            return True
        case "payer", _:
            return giver == target
        case "party", _:
            return giver == target or (is_business and taker == target)
        case "firm", _:
            accounts = (table.accounts.get(leg.source), table.accounts.get(leg.target))
            firms = [account.custodian or account.owner for account in accounts if account]
            return is_business and target in firms and not _settles_anyway(order, row, table)
        case "holding", tx.ForcedTransfer(source=source, amount=seized):
            # A seizure is harmed only if the account no longer held enough to seize.
            left = table.closing.get((source, seized.asset, "free"), 0)
            is_short = order.code in UNFUNDED or (not order.succeeded and left < seized.amount)
            return is_short and (leg.source, leg.asset) == (source, seized.asset)
        case "claim", tx.ClaimRevoke():  # a *claim* is a credential that a party needs to trade
            needed = claims_needed(giver, taker, leg, table.rules.get(leg.asset))
            return is_business and (body.subject, body.topic, body.scope) in needed
        case "key", tx.KeyRecover():
            # Simulated parties always sign with their first key, so replacing that key stops them.
            is_replaced = table.first_keys.get(target, body.public_key) != body.public_key
            return is_replaced and request is not None and request.party == target
        case "minting", tx.MinterRevoke():
            is_minted = row.kind == "mint" and leg.asset == body.currency
            return is_minted and request is not None and request.party == target
    raise AssertionError(f"say what {order.type} stops")


def _settles_anyway(order: RequestRow, row: Movement, table: SettlementTable) -> bool:
    """Whether a deal was agreed before its exchange's suspension, and may still settle."""
    origin = row.plan.origin
    is_earlier = origin is not None and origin.due_us <= order.due_us
    return table.suspended_deals_settle and row.kind in ("trade", "allotment") and is_earlier


def _halted_party(order: tx.SeriesHalt, row: Movement, table: SettlementTable) -> str:
    """The party whose business in a series the halt would have stopped; else empty."""
    is_stopped_redemption = row.kind == "burn" and order.redemptions == "stop"
    if row.kind not in _HALTED and not is_stopped_redemption:
        return ""
    for account in row.amounts:
        for leg in row.legs(account):
            giver, taker = table.owner(leg.source), table.owner(leg.target)
            if leg.asset == order.series and giver != taker:
                return giver or taker
    return ""


def _limited_buyer(
    order: tx.SeriesRestrict, issuer: str, row: Movement, table: SettlementTable
) -> str:
    """The buyer in a row, if a limit on holders that the order sets applies to it; else empty."""
    limited = {LIMITS[field].binds for field, value in order.changes.items() if value is not None}
    for account in row.amounts:
        leg = row.delivery(account)
        buyer = table.parties.get(table.owner(leg.target)) if leg else None
        if not (leg and buyer) or leg.asset != order.series or table.owner(leg.source) == buyer.id:
            continue
        is_abroad = issuer in table.parties and buyer.country != table.parties[issuer].country
        if "buyer-abroad" in limited and is_abroad:
            return buyer.id
        if "investor" in limited and buyer.role == "investor":
            return buyer.id
    return ""
