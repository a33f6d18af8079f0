"""Explains a view change by the fault that affected the previous leader."""

from __future__ import annotations

from typing import Final, NamedTuple

from chainsim.results.events.history import History, ViewChange
from chainsim.support.text.moments import Clock
from scenarios.faults import traits_of

RECENT_US: Final = 10_000_000
"""Faults that ended longer ago than this are not cited as the cause of a view change."""
PAST: Final = {"is": "was", "has": "had"}


class Why(NamedTuple):
    """A view change's cause: a clause about the old leader, or a phrase like ``during clog``."""

    verb: str
    rest: str


def why(history: History, change: ViewChange, clock: Clock) -> Why | None:
    """The fault that affected the old leader when the change began, or shortly before."""
    at_us, node = change.started_us, change.before
    downs = [it for it in history.stops.get(node, ()) if it.state == "down" and it.from_us <= at_us]
    if downs and downs[-1].until_us > at_us:
        return Why("is", "down")
    effective = (it.as_carried_out() for it in reversed(history.faults) if not it.no_effect)
    faults = [it for it in effective if node in it.nodes and it.from_us <= at_us]
    acting = [it.kind for it in faults if it.until_us is None or it.until_us > at_us]
    if acting:
        named = (Why(*words) for kind in acting if (words := traits_of(kind).CONDITION))
        return next(named, Why("", f"during {acting[0]}"))
    if downs and downs[-1].until_us > at_us - RECENT_US:
        return Why("was", f"down until {clock.time(downs[-1].until_us)}")
    recent = (it for it in faults if (it.until_us or 0) > at_us - RECENT_US)
    return next((Why("", f"after {it.kind}") for it in recent), None)


def fault_words(leader: str, found: Why) -> str:
    """Describes the fault behind a past view change, as in ``as mof was down``."""
    verb = PAST.get(found.verb, found.verb)
    return f"as {leader} {verb} {found.rest}" if verb else found.rest
