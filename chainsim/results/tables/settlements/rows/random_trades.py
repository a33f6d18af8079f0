"""Voids the random trades that limits on holders stop.

The workload ``trades`` draws without regard to the limits, so such a refusal is no failure of the
market. Later draws count on the proceeds of the refused trade, and may then lack funds.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.ending import Ending
from scenarios.plan.order import body_of
from scenarios.plan.remedies import OVER_LIMIT, UNFUNDED
from scenarios.schema import Scenario
from scenarios.workload.trades import Trades


def without_limited_trades(
    rows: Sequence[Movement], steps: Iterable[RequestRow], scenario: Scenario
) -> Sequence[Movement]:
    """The rows, in which the random trades that a limit stopped, directly or not, are void."""
    workloads = {index for index, it in enumerate(scenario.workload) if isinstance(it, Trades)}
    if not workloads:
        return rows
    codes: dict[str, str] = {}  # by the trade's id, in the order of the plan
    for step in steps:
        if step.plan and step.plan.workload in workloads and step.code in (*OVER_LIMIT, *UNFUNDED):
            codes.setdefault(getattr(body_of(step.plan), "id", ""), step.code)
    trades = {row.reference: row for row in rows if row.kind == "trade" and row.reference in codes}
    short: set[str] = set()  # the cash accounts of the sides of void trades
    for id_, code in codes.items():
        row = trades.get(id_)
        if row is None:
            continue
        sides = row.sides(next(iter(row.amounts)))
        if code in OVER_LIMIT or short.intersection(sides):
            short.update(sides)
            trades[id_] = row.excused(Ending("beyond-limits", code))
    return [trades.get(row.reference, row) if row.kind == "trade" else row for row in rows]
