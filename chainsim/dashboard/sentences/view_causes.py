"""Explains a view change by the fault that affected the previous leader."""

from __future__ import annotations

from typing import Final

from chainsim.results.history.run_history import History, ViewChange
from chainsim.support.text.moments import Clock
from scenarios.faults import fault_class

RECENT_US: Final = 10_000_000
"""Faults that ended longer ago than this are not cited as the cause of a view change."""
PAST: Final = {"is": "was", "has": "had"}


def view_change_cause(history: History, change: ViewChange, clock: Clock, leader: str) -> str:
    """The fault that affected the old ``leader`` when the change began, or shortly before, as in
    ``as mof was down``; empty if there was none."""
    at_us, node = change.started_us, change.before
    # In this order: the leader was down, a fault was active, it had been down, or a fault had
    # ended.
    downs = [
        stop
        for stop in history.stops.get(node, ())
        if stop.state == "down" and stop.from_us <= at_us
    ]
    if downs and downs[-1].until_us > at_us:
        return f"as {leader} was down"
    effective = (
        fault.as_carried_out() for fault in reversed(history.faults) if not fault.no_effect
    )
    faults = [fault for fault in effective if node in fault.nodes and fault.from_us <= at_us]
    acting = [fault for fault in faults if fault.until_us is None or fault.until_us > at_us]
    if acting:
        # A `CONDITION` is a verb and the rest of a clause that describes the fault's victim.
        conditions = filter(None, (fault_class(fault.kind).CONDITION for fault in acting))
        named = (f"as {leader} {PAST[verb]} {rest}" for verb, rest in conditions)
        # The caller puts these words after the time of the takeover. A fault that had ended by
        # then gets "after" instead of "during".
        ended_us = acting[0].until_us
        if ended_us is not None and ended_us <= (change.entered_us or at_us):
            return next(named, f"after the {acting[0].kind} fault ended at {clock.at(ended_us)}")
        return next(named, f"during the {acting[0].kind} fault")
    if downs and downs[-1].until_us > at_us - RECENT_US:
        return f"as {leader} was down until {clock.time(downs[-1].until_us)}"
    recent = (fault for fault in faults if (fault.until_us or 0) > at_us - RECENT_US)
    return next((f"after the {fault.kind} fault" for fault in recent), "")
