"""Finds how long the business day had to stay open after its close for all settlements to finish.

That extra time is an ``Extension``. The ledger accepts transactions at any time, so keeping the day
open longer would only move the deadlines, and not the times at which settlements execute. One run
is therefore enough to compute the shortest extension with which none would have been late.

A *row* is a ``Movement``: one settlement, or several like ones with an entry each in ``amounts``.
"""

from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.extension import Extension, Kind
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.money.totals import COLUMN_OF


def _is_no_better_without_faults(row: Movement, limit_us: int, tolerance_us: int) -> bool:
    """Whether a row is late or failed, and did just as badly in the same run without faults.

    It did better there if it settled in time, or if it settled both by ``limit_us`` (the end of the
    longest possible extension) and at least ``tolerance_us`` earlier than with the faults.
    """
    if row.outcome not in BREACHES:
        return False
    better_by_us = limit_us
    if row.settled_us is not None:
        better_by_us = min(limit_us, row.settled_us - tolerance_us)
    for baseline in map(row.comparisons.get, row.amounts):
        if baseline is None or baseline.outcome not in BREACHES:
            return False
        if baseline.settled_us is not None and baseline.settled_us <= better_by_us:
            return False
    return True


def extension_of(table: SettlementTable) -> Extension | None:
    """The extension that a run used or needed; None if no row was outstanding at a close."""
    clock, hours = table.clock, table.clock.hours
    if hours is None:
        return None
    overruns_us: dict[int, int] = {}  # time of a day's close -> the longest wait after that close
    settled = undecided = lost = settled_within_us = 0
    for row in table.rows:
        overtime = row.due.overtime
        # Skip rows that no extension can affect, and rows that were never due.
        if overtime is None or overtime.close_us > table.until_us or row.outcome not in COLUMN_OF:
            continue
        if row.outcome == "open" and overtime.close_us > table.end_us:  # the run ended first
            continue
        tolerance_us = table.normal_wait.at(overtime.close_us)
        if _is_no_better_without_faults(row, overtime.limit_us, tolerance_us):
            continue
        close_us, limit_us = overtime
        overrun_us = hours.extension_until(close_us, min(row.ended_us or table.until_us, limit_us))
        overruns_us[close_us] = max(overrun_us, overruns_us.get(close_us, 0))
        if row.settled_us is not None and row.settled_us <= limit_us:
            settled += len(row.amounts)
            settled_within_us = max(settled_within_us, overrun_us)
        elif row.ending is None and table.until_us < limit_us:  # it could still settle in time
            undecided += len(row.amounts)
        else:
            lost += len(row.amounts)
    if not overruns_us:
        return None
    kind: Kind = "used" if settled_within_us <= clock.extension_us else "needed"
    worst_close_us = max(sorted(overruns_us), key=overruns_us.__getitem__)
    return Extension(
        kind="unknown" if undecided else "impossible" if lost else kind,
        # A close may be at midnight, so the microsecond before it tells which day it ends.
        date=clock.today(worst_close_us - 1) if clock.has_day_at(worst_close_us - 1) else None,
        days=len(overruns_us),
        outstanding=settled + undecided + lost,
        settled=settled,
        settled_within_us=settled_within_us,
        needed_us=None if lost or undecided else settled_within_us,
        allowed_us=clock.extension_us,
        used_us=min(overruns_us[worst_close_us], clock.extension_us),
    )
