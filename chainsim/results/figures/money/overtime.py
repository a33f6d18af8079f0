"""Finds how long the business day had to stay open after its close for all settlements to finish.

That extra time is an ``Extension``, and a *row* is one settlement. The ledger accepts transactions
at any time, so an extension changes only when rows are due, and not when they settle. One run
therefore tells exactly what any other extension would have saved.
"""

from __future__ import annotations

from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.extension import Extension, Kind
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.money.totals import COLUMN_OF


def _is_no_better_without_faults(row: Movement, limit_us: int, tolerance_us: int) -> bool:
    """Whether a late or failed row fares no better in the run without faults: there it is as late,
    or has not settled by ``limit_us``, the end of the longest possible extension."""
    if row.outcome not in BREACHES:
        return False
    sooner_us = limit_us
    if row.settled_us is not None:
        sooner_us = min(limit_us, row.settled_us - tolerance_us)
    for twin in map(row.comparisons.get, row.amounts):
        if twin is None or twin.outcome not in BREACHES:
            return False
        if twin.settled_us is not None and twin.settled_us <= sooner_us:
            return False
    return True


def extension_of(table: SettlementTable) -> Extension | None:
    """The extension that a run used or needed; None if no row was outstanding at a close."""
    clock, hours = table.clock, table.clock.hours
    if hours is None:
        return None
    overruns_us: dict[int, int] = {}  # by the time of the close
    settled = undecided = lost = settled_within_us = 0
    for row in table.rows:
        overtime = row.due.overtime
        if overtime is None or overtime.close_us > table.until_us or row.outcome not in COLUMN_OF:
            continue
        if row.outcome == "open" and overtime.close_us > table.end_us:  # The run ends before it.
            continue
        if _is_no_better_without_faults(row, overtime.limit_us, table.tolerance_us):
            continue
        close_us, limit_us = overtime
        overrun_us = hours.extension_until(close_us, min(row.ended_us or table.until_us, limit_us))
        overruns_us[close_us] = max(overrun_us, overruns_us.get(close_us, 0))
        if row.settled_us is not None and row.settled_us <= limit_us:
            settled += len(row.amounts)
            settled_within_us = max(settled_within_us, overrun_us)
        elif row.ending is None and table.until_us < limit_us:
            undecided += len(row.amounts)
        else:
            lost += len(row.amounts)
    if not overruns_us:
        return None
    kind: Kind = "used" if settled_within_us <= clock.extension_us else "needed"
    worst_us = max(sorted(overruns_us), key=overruns_us.__getitem__)
    return Extension(
        kind="unknown" if undecided else "impossible" if lost else kind,
        date=clock.today(worst_us - 1) if clock.has_day_at(worst_us - 1) else None,
        days=len(overruns_us),
        outstanding=settled + undecided + lost,
        settled=settled,
        settled_within_us=settled_within_us,
        needed_us=None if lost or undecided else settled_within_us,
        allowed_us=clock.extension_us,
        used_us=min(overruns_us[worst_us], clock.extension_us),
    )
