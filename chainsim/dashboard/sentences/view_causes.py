"""Explains a view change by the fault that affected the previous leader."""

from typing import Final

from chainsim.dashboard.model.scene import Scene
from chainsim.report.wording.network.effects import labels
from chainsim.results.history.run_history import ViewChange
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault

RECENT_US: Final = 10_000_000
"""Faults that ended longer ago than this are not cited as the cause of a view change."""
_STATES: Final = {"isolate": "isolated", "pause": "frozen"}


def view_change_cause(scene: Scene, change: ViewChange) -> str:
    """The fault that affected the old leader when the change began, or shortly before, as in ``as
    mof was down``; empty if there was none."""
    history, clock, leader = scene.model.history, scene.info.clock, scene.info.name(change.before)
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
        states = (_state_under(scene.scenario.faults[line.index]) for line in acting)
        named = (f"as {leader} was {state}" for state in states if state)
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


def _state_under(fault: Fault) -> str:
    if fault.effects():
        return f"impaired ({labels(fault)[0]})"
    return "Byzantine" if isinstance(fault, ByzantineFault) else _STATES.get(fault.kind, "")
