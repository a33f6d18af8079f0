"""Keeps random trades that a limit on a series' holders refused from counting as failures.

The workload ``trades`` draws its trades without regard to such limits, so the refusal is no failure
of the market, and the trade's row in the table of settlements becomes *void*. Later trades count on
the proceeds of the refused one. If they lack funds, they become void too.
"""

from collections.abc import Iterable, Sequence

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.ending import Ending
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import OVER_LIMIT, UNFUNDED
from scenarios.schema import Scenario
from scenarios.workload.trades import Trades


def void_limited_trades(
    rows: Sequence[Movement], steps: Iterable[RequestRow], scenario: Scenario
) -> Sequence[Movement]:
    """The rows, in which the random trades that a limit stopped, directly or not, are void."""
    workloads = {
        index for index, workload in enumerate(scenario.workload) if isinstance(workload, Trades)
    }
    if not workloads:
        return rows
    codes: dict[str, str] = {}  # by the trade's id, in the order of the plan
    for step in steps:
        if step.plan and step.plan.workload in workloads and step.code in (*OVER_LIMIT, *UNFUNDED):
            codes.setdefault(getattr(body_of(step.plan), "id", ""), step.code)
    trades = {row.reference: row for row in rows if row.kind == "trade" and row.reference in codes}
    short_accounts: set[str] = set()  # the cash accounts of the sides of void trades
    for id_, code in codes.items():
        row = trades.get(id_)
        if row is None:
            continue
        sides = row.sides(next(iter(row.amounts)))
        if code in OVER_LIMIT or short_accounts.intersection(sides):
            short_accounts.update(sides)
            trades[id_] = row.excused(Ending("beyond-limits", code))
    return [trades.get(row.reference, row) if row.kind == "trade" else row for row in rows]
