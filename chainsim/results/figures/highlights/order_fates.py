"""Finds out why an authority's order, such as a freeze, did not stop a settlement.

An ``Escape`` is value that settled although the order blocks it in the same run without faults. The
explanation is the order's *fate*: ``unsent`` if the order was never sent, ``lifted`` if it was
executed but no longer in force when the value settled, and otherwise ``other``.
"""

from collections.abc import Sequence

from chainsim.results.figures.money.totals import escaped_rows
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.highlights import OrderFate
from chainsim.results.values.money.orders import AuthorityOrder, Escape
from chainsim.results.values.spans import NEVER_US
from nodes.ledger import transactions as tx
from scenarios.plan.order import body_of


def order_fate(escape: Escape, steps: Sequence[RequestRow], table: SettlementTable) -> OrderFate:
    """The fate of the order behind ``escape``. ``steps`` are the run's planned transactions; if
    several of them issue the order, ``unsent`` and ``lifted`` must hold for them all."""
    order = escape.order
    order_steps = [step for step in steps if _refers_to_order(step, order.type, order)]
    if order_steps and all(step.sent_us is None for step in order_steps):
        return "unsent"
    if not order_steps or order.type in ("FORCED_TRANSFER", "KEY_RECOVER"):  # nothing lifts these
        return "other"
    if order.type == "FREEZE":
        # A payment can pass a freeze that is still in force, if the account has enough other cash.
        # So "lifted" also requires an UNFREEZE for each FREEZE, or one of the whole order.
        lifts = [step for step in steps if _refers_to_order(step, "UNFREEZE", order)]
        if len(lifts) < len(order_steps) and not any(map(_lifts_whole_order, lifts)):
            return "other"
        order_steps += lifts
    escaped_us = min(
        row.settled_us or 0
        for row, _, escaped in escaped_rows(table)
        if (row.asset, escaped.family) == (escape.asset, order.family)
    )
    # The ledger enforces every order in force. So if the order was executed before the first value
    # escaped, it must have been lifted in between.
    came_first = all(
        step.succeeded and (step.executed_us or NEVER_US) < escaped_us for step in order_steps
    )
    return "lifted" if came_first else "other"


def _lifts_whole_order(step: RequestRow) -> bool:
    body = body_of(step.plan) if step.plan else None
    return isinstance(body, tx.UnfreezeOrder) and body.amount is None


def _refers_to_order(step: RequestRow, type_: str, order: AuthorityOrder) -> bool:
    """Whether ``step`` is a ``type_`` transaction by the order's authority, about the same order or
    series. An order without a reference matches every such transaction."""
    if not step.plan or (step.plan.type, step.plan.party) != (type_, order.authority):
        return False
    body = body_of(step.plan)
    return order.reference in ("", getattr(body, "order", ""), getattr(body, "series", ""))
