"""Finds out why an authority's order, such as a freeze, did not stop a settlement.

Value *escapes* an order if it settles with the faults, but is blocked in the run without them. The
order's *fate* is ``unsent``, ``lifted`` (before the value settled) or ``other``. A *step* is a
planned transaction.
"""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.results.figures.money.totals import escaped_rows
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.highlights import OrderFate
from chainsim.results.values.money.orders import AuthorityOrder, Escape
from chainsim.results.values.spans import NEVER_US
from scenarios.plan.order import body_of


def order_fate(escape: Escape, steps: Sequence[RequestRow], table: SettlementTable) -> OrderFate:
    """The fate that all orders behind an escape share, or else ``other``."""
    order = escape.order
    order_steps = [step for step in steps if _cites(step, order.type, order)]
    if order_steps and all(step.sent_us is None for step in order_steps):
        return "unsent"
    if not order_steps or order.type in ("FORCED_TRANSFER", "KEY_RECOVER"):  # nothing lifts these
        return "other"
    if order.type == "FREEZE":  # with more cash, a payment can also pass a freeze that stands
        lifts = [step for step in steps if _cites(step, "UNFREEZE", order)]
        if len(lifts) < len(order_steps):
            return "other"
        order_steps += lifts
    first_us = min(
        row.settled_us or 0
        for row, _, escaped in escaped_rows(table)
        if (row.asset, escaped.family) == (escape.asset, order.family)
    )
    # The ledger enforces an executed order, so one that came first no longer stood.
    came_first = all(
        step.succeeded and (step.executed_us or NEVER_US) < first_us for step in order_steps
    )
    return "lifted" if came_first else "other"


def _cites(step: RequestRow, type_: str, order: AuthorityOrder) -> bool:
    """Whether a step has this type, and the authority and any reference of ``order``."""
    if not step.plan or (step.plan.type, step.plan.party) != (type_, order.authority):
        return False
    body = body_of(step.plan)
    return order.reference in ("", getattr(body, "order", ""), getattr(body, "series", ""))
