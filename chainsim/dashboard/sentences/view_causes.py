"""Explains a view change by the fault that affected the previous leader."""

from __future__ import annotations

from typing import Final

from chainsim.results.history.run_history import History, ViewChange
from chainsim.support.text.moments import Clock
from scenarios.faults import traits_of

RECENT_US: Final = 10_000_000
"""Faults that ended longer ago than this are not cited as the cause of a view change."""
PAST: Final = {"is": "was", "has": "had"}


def why(history: History, change: ViewChange, clock: Clock, leader: str) -> str:
    """The fault that affected the old ``leader`` when the change began, or shortly before, as in
    ``as mof was down``; empty if there was none."""
    at_us, node = change.started_us, change.before
    downs = [it for it in history.stops.get(node, ()) if it.state == "down" and it.from_us <= at_us]
    if downs and downs[-1].until_us > at_us:
        return f"as {leader} was down"
    effective = (it.as_carried_out() for it in reversed(history.faults) if not it.no_effect)
    faults = [it for it in effective if node in it.nodes and it.from_us <= at_us]
    acting = [it for it in faults if it.until_us is None or it.until_us > at_us]
    if acting:
        conditions = filter(None, (traits_of(fault.kind).CONDITION for fault in acting))
        named = (f"as {leader} {PAST[verb]} {rest}" for verb, rest in conditions)
        # The words follow the time of the takeover, which a fault may have delayed until its end.
        ended_us = acting[0].until_us
        if ended_us is not None and ended_us <= (change.entered_us or at_us):
            return next(named, f"after the {acting[0].kind} fault ended at {clock.at(ended_us)}")
        return next(named, f"during the {acting[0].kind} fault")
    if downs and downs[-1].until_us > at_us - RECENT_US:
        return f"as {leader} was down until {clock.time(downs[-1].until_us)}"
    recent = (it for it in faults if (it.until_us or 0) > at_us - RECENT_US)
    return next((f"after the {it.kind} fault" for it in recent), "")
