"""Draws the permanent loss of a leader, for a random search of an *opaque* protocol: one whose
messages and timers the simulator can't read."""

from typing import Final

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from scenarios.faults import FAULTS, Fault

LOSS_CHANCE: Final = 200_000
"""Probability (ppm) that a run loses validators for good."""


def draw_lost_leader(draw: Draw) -> list[Fault]:
    """Sometimes crash or cut off the leader for good, and at times its successors too.

    The liveness check gives an opaque protocol more time than any temporary fault lasts. Without a
    permanent loss, a protocol that just waits for its leader to return would pass. At most f
    validators are lost, so a quorum remains.
    """
    stream, cast = draw.stream, draw.cast
    kinds = [kind for kind in ("crash", "isolate") if kind in drawn_kinds(draw.model)]
    if not cast.protocol.opaque or not (kinds and cast.f and stream.chance(LOSS_CHANCE)):
        return []
    faults, at_us = [], draw.moment_us()
    for _ in range(stream.between(1, cast.f)):
        victim = stream.pick(("primary", "primary", stream.pick(cast.ids)))
        faults.append(FAULTS[stream.pick(kinds)](node=victim, at=at_us))  # type: ignore[call-arg]
        at_us += cast.timeout_us * stream.between(2, 6)  # the others elect a successor
    return faults
