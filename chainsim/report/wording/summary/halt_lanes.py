"""Builds the timeline's *lanes* (rows) that show when an authority had halted a series' trading."""

from collections import defaultdict
from collections.abc import Sequence

from chainsim.report.wording.summary.lanes import Lane, axis_end_us, clock_time
from chainsim.results.values.acts import Act
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import first_few, join_with_and


def halt_lanes(summary: RunSummary) -> list[Lane]:
    """A lane for each series that was halted, the earliest first."""
    orders = defaultdict[str, list[Act]](list)
    acts = (summary.highlights and summary.highlights.acts) or ()
    for act in sorted(acts, key=lambda act: act.first_us or 0):
        is_order = act.kind == "ruling" and act.type in ("SERIES_HALT", "SERIES_RESUME")
        if is_order and act.series and act.first_us is not None:
            orders[act.series].append(act)
    lanes = (_lane(summary, series, of_series) for series, of_series in orders.items())
    return [lane for lane in lanes if lane.halts_us]


def _lane(summary: RunSummary, series: str, orders: Sequence[Act]) -> Lane:
    """Builds a series' lane from its orders to halt and to resume, which are sorted by time."""
    # A summary merges many similar orders into one, and keeps only their first and last time.
    is_merged = any(order.count > 1 for order in orders)
    periods = _periods(orders)
    if is_merged and periods:
        periods = [(periods[0][0], periods[-1][1])]
    times, halts_us = [], []
    for from_us, until_us in periods:
        until = "the end" if until_us is None else clock_time(summary, until_us, from_us)
        times.append(f"{clock_time(summary, from_us)} to {until}")
        halts_us.append((from_us, axis_end_us(summary) if until_us is None else until_us))
    what = "trading halted repeatedly" if is_merged else "trading halted"
    return Lane(series, what, join_with_and(first_few(times)), halts_us=halts_us)


def _periods(orders: Sequence[Act]) -> list[tuple[int, int | None]]:
    """The start and the end of each halt. A halt that was never lifted has no end."""
    changes = []
    for order in orders:
        for at_us in {order.first_us, order.last_us}:
            if at_us is not None:
                changes.append((at_us, order.type == "SERIES_HALT"))
    periods: list[tuple[int, int | None]] = []
    for at_us, halts in sorted(changes, key=lambda change: change[0]):
        is_halted = bool(periods) and periods[-1][1] is None
        if halts and not is_halted:
            periods.append((at_us, None))
        elif periods and not halts:
            periods[-1] = periods[-1][0], at_us
    return periods
