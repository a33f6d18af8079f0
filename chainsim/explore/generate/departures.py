"""Draws committees that shrink: validators leave one after another, until four are left.

The fault budget shrinks with the committee, and the order of primaries changes each time. The last
departure is one too many: the ledger must refuse it, or let it wait (PBFT rule 28).
"""

from __future__ import annotations

from typing import Any, Final

from chainsim.explore.generate.drawing import Draw, drawn_kinds
from chainsim.explore.generate.reconfiguration import (
    JOINER,
    LEAVING,
    leave,
    may_change,
    removable,
    sitting,
)
from scenarios.faults import FAULTS, Fault
from scenarios.rng import PPM, Stream
from scenarios.validation.fault_budget import FEWEST

CHANCE: Final = 40_000
"""The chance (ppm) that a run has such a committee."""
JOINS: Final = "add-validator"
_INTERVAL: Final = (2, 8)
"""How many time-outs lie between two departures. An epoch takes about two to end, so some come too
early."""


def draw_departures(stream: Stream, draw: Draw) -> list[Fault]:
    """Usually no faults. Those that leave are honest: the hostile ones that ``draw`` has already
    stay, as many as the smallest committee bears. Of four validators nobody could leave, so there
    somebody joins first."""
    kinds = tuple(kind for kind in LEAVING if kind in drawn_kinds(draw.model))
    if not kinds or not stream.chance(CHANCE):
        return []
    faults: list[Fault] = []
    at_us = 1 + stream.below(draw.begin_us)
    if (
        len(draw.cast.ids) == FEWEST
        and JOINS in drawn_kinds(draw.model)
        and may_change(draw, JOINS)
    ):
        draw.changes.append((JOINS, JOINER))
        joins: dict[str, Any] = {"node": JOINER, "at": at_us}
        faults.append(FAULTS[JOINS](**joins))
    honest = [id_ for id_ in removable(draw) if id_ not in draw.hostile]
    leader, rest = honest[:1], honest[1:]
    stream.shuffle(rest)
    for victim in (*leader, *rest) if stream.chance(PPM // 2) else (*rest, *leader):
        kind = stream.pick(kinds)
        if kind == "revoke-licence" and victim not in draw.cast.firms:
            kind = "remove-validator"
        if not may_change(draw, kind):
            break
        members = len(sitting(draw)) + len(draw.changes_of(JOINS))
        at_us += draw.cast.timeout_us * stream.between(*_INTERVAL)
        faults.append(FAULTS[kind](**leave(draw, kind, victim, at_us)))
        if members <= FEWEST:
            break
    return faults
