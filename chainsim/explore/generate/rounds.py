"""Draws faults that are tied to rounds of the protocol: one in each of the first views.

After ByzzFuzz (Winter et al., OOPSLA 2023). If faults are drawn by round instead of by time, a view
more often begins while work of an earlier view is half done.
"""

from __future__ import annotations

from typing import Any, Final

from chainsim.explore.generate.drawing import Draw
from consensus.declaration import Declaration
from scenarios.faults import FAULTS, Fault

VIEWS: Final = (2, 4)
"""How many views are drawn for, at least and at most, from view 0 on."""


def phases(protocol: Declaration) -> tuple[str, ...]:
    """The round in which a view is disturbed; votes are drawn more often than the messages that
    start a view."""
    proposal, *votes = protocol.agreement
    return (*votes * 3, proposal, *protocol.moves[-1:])


def draw_rounds(draw: Draw) -> list[Fault]:
    """For each of the first views: validators that take no part, and a round that only a few
    complete. Those that got furthest in one view often miss the next one, because a view change may
    lose what only few validators know."""
    stream, known = draw.stream, phases(draw.cast.protocol)
    faults: list[Fault] = []
    length_us = draw.cast.timeout_us * stream.between(3, 8)
    few: tuple[str, ...] = ()
    for view in range(stream.between(*VIEWS)):
        lost: dict[str, Any] = {"view": view, "drop": True, "at": 1, "for_": length_us}
        if view and stream.chance(700_000):
            absent = few if few and stream.chance(700_000) else draw.some(draw.cast.f)
            for end in stream.pick((("from_", "to"), ("from_", "to"), ("from_",), ("to",))):
                faults.append(FAULTS["mangle"](**{**lost, end: absent}))
        if stream.chance(850_000):
            few = draw.some(draw.cast.f + 1)
            rest = tuple(id_ for id_ in draw.cast.ids if id_ not in few)
            broken: dict[str, Any] = {
                **lost,
                "type": stream.pick(known),
                "to": rest,
            }
            faults.append(FAULTS["mangle"](**broken))
    return faults
