"""Says whether an authority's order, such as a freeze, would have stopped a settlement.

A fault can delay an order, so that a settlement *escapes* it. Each type of order declares whose
business it stops (``RESTRAINT``), and this module applies that declaration to a row of the table of
settlements. The ledger's state can't give the answer, since the row settled before the order took
effect. (``blocking`` explains the rows that an order did stop.)

In doubt, a row counts as stopped. The run then asks for a comparison with a run without faults,
which measures what escaped.
"""

from __future__ import annotations

from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.blocking import claims_needed
from chainsim.results.tables.settlements.table import SettlementTable
from nodes.ledger import transactions as tx
from nodes.ledger.values.records import LIMITS
from scenarios.plan.refusal_causes import UNFUNDED

_BETWEEN_PARTIES: Final = ("transfer", "payment", "trade", "allotment")
"""The kinds of row in which both sides must be allowed to do business, unlike a coupon's holder."""
_HALTED: Final = (*_BETWEEN_PARTIES, "mint", "buy-back")
"""The kinds of row that a halt of their series stops."""


def stopped_party(order: RequestRow, body: tx.Body, row: Movement, table: SettlementTable) -> str:
    """The party whose business in a settled row the order would have stopped; else empty."""
    assert order.plan is not None
    if isinstance(body, tx.SeriesRestrict):
        return _bound_buyer(body, order.plan.party, row, table)
    if isinstance(body, tx.SeriesHalt):
        return _halted_party(body, row, table)
    for account in row.amounts:
        legs = list(row.legs(account))
        if row.kind not in _BETWEEN_PARTIES:
            # A redemption takes even frozen securities, and tax is withheld from any holder.
            legs = [Leg(*row.sides(account), row.asset, row.value(account) or 0)]
        for leg in legs:
            if _stops(order, body, row, leg, table):
                return table.owner(leg.source or leg.target)
    return ""


def _stops(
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
            # A seizure that still found its amount has lost nothing to the row.
            left = table.closing.get((source, seized.asset, "free"), 0)
            is_short = order.code in UNFUNDED or (not order.succeeded and left < seized.amount)
            return is_short and (leg.source, leg.asset) == (source, seized.asset)
        case "claim", tx.ClaimRevoke():
            needed = claims_needed(giver, taker, leg, table.rules.get(leg.asset))
            return is_business and (body.subject, body.topic, body.scope) in needed
        case "key", tx.KeyRecover():
            # The party's client keeps the key that it has from the start.
            is_replaced = table.first_keys.get(target, body.public_key) != body.public_key
            return is_replaced and request is not None and request.party == target
        case "minting", tx.MinterRevoke():
            is_minted = row.kind == "mint" and leg.asset == body.currency
            return is_minted and request is not None and request.party == target
    raise AssertionError(f"say what {order.type} stops")


def _settles_anyway(order: RequestRow, row: Movement, table: SettlementTable) -> bool:
    """Whether a policy lets a deal settle that was made before its exchange lost the licence."""
    origin = row.plan.origin
    is_earlier = origin is not None and origin.due_us <= order.due_us
    return table.suspended_deals_settle and row.kind in ("trade", "allotment") and is_earlier


def _halted_party(order: tx.SeriesHalt, row: Movement, table: SettlementTable) -> str:
    """The party whose delivery or issue of a series the halt would have stopped; else empty."""
    if row.kind not in _HALTED:
        return ""
    for account in row.amounts:
        for leg in row.legs(account):
            giver, taker = table.owner(leg.source), table.owner(leg.target)
            if leg.asset == order.series and giver != taker:
                return giver or taker
    return ""


def _bound_buyer(
    order: tx.SeriesRestrict, issuer: str, row: Movement, table: SettlementTable
) -> str:
    """A party that got the series in a row, and that a limit of the order binds; else empty."""
    bound = {LIMITS[field].binds for field, value in order.changes.items() if value is not None}
    for account in row.amounts:
        leg = row.delivery(account)
        buyer = table.parties.get(table.owner(leg.target)) if leg else None
        if not (leg and buyer) or leg.asset != order.series or table.owner(leg.source) == buyer.id:
            continue
        is_abroad = issuer in table.parties and buyer.country != table.parties[issuer].country
        if "buyer-abroad" in bound and is_abroad:
            return buyer.id
        if "investor" in bound and buyer.role == "investor":
            return buyer.id
    return ""
