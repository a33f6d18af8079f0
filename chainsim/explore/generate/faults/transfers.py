"""Draws faults that disturb a state transfer, in which a lagging validator fetches a checkpoint.

A validator needs a transfer only if it lags by more than the *window*, the number of blocks that
may be agreed beyond the last checkpoint. That is rare, and a transfer takes only one or two round
trips, so independent faults almost never hit one. Here a validator is isolated under the smallest
window, and further faults begin with its transfer. ``draw`` holds the random stream and the number
of Byzantine validators still allowed (``budget``). A ``Mangle`` fault drops or delays messages.
"""

from typing import Any, Final

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.limits import (
    may_shrink_windows,
    with_short_window,
    with_small_pieces,
)
from chainsim.explore.generate.model import BYZANTINE, behaviours_of
from nodes.byzantine.forging.malformed import SHAPE
from scenarios.faults import Fault, When
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Isolate, Mangle
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

CHANCE: Final = 80_000
"""Probability (ppm) that a run has a disturbed transfer."""
FORGER: Final = "bogus-state"
"""The Byzantine behaviour that answers a state transfer with forged pieces."""


def draw_state_transfer(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Occasionally make a validator fetch a state in many pieces, which are forged, lost, late, or
    overtaken by blocks. The returned scenario then has a window of two blocks."""
    stream, cast, kinds = draw.stream, draw.cast, set(drawn_kinds(draw.model))
    honest = [id_ for id_ in cast.ids if id_ not in draw.hostile]
    # An opaque protocol's messages can't be read, so no fault could select those of a transfer.
    if cast.protocol.opaque or not {"isolate", "mangle"} <= kinds:
        return scenario, []
    if not cast.f or not honest or not stream.chance(CHANCE) or not may_shrink_windows(scenario):
        return scenario, []
    victim = stream.pick(honest)
    # First the victim misses blocks for one to four time-outs, from near the start of the run.
    away_us = cast.timeout_us * stream.between(2, 8) // 2
    away: dict[str, Any] = {"at": 1 + stream.below(cast.timeout_us // 4 + 1), "for_": away_us}
    # The other faults begin when the victim starts its transfer.
    during: dict[str, Any] = {
        "when": When(event="state-transfer-started", node=victim),
        "for_": cast.timeout_us * stream.between(2, 10),
        "to": (victim,),
    }
    faults: list[Fault] = []
    # Either delay only its blocks, so that they arrive during the transfer, or isolate the victim.
    if stream.chance(PPM // 3):
        steps = (*cast.protocol.agreement, "certified-batch")
        faults.append(Mangle(type=steps, to=(victim,), delay=away_us, **away))
        faults.append(Mangle(type="state", drop=True, **during))
    else:
        faults.append(Isolate(node=victim, **away))
        lost = stream.pick((PPM // 4, PPM // 2, PPM))
        troubles = (
            Mangle(type="state", drop=True, probability=lost, **during),
            Mangle(type="state", delay=cast.timeout_us, from_=draw.some(2), **during),
        )
        faults += [fault for fault in troubles if stream.chance(PPM // 2)]
    # Byzantine validators may also serve forged pieces. The option SHAPE makes them malformed.
    may_forge = BYZANTINE in kinds and FORGER in behaviours_of(draw.model)
    sources = tuple(id_ for id_ in honest if id_ != victim)
    if may_forge and (forger := draw.forger(sources)):
        chance, changes = stream.pick((PPM // 4, PPM)), stream.pick(((), (), (SHAPE,)))
        forgers = [forger]
        while draw.budget > 0:  # several forgers test that the victim remembers each bad source
            forgers.append(draw.make_byzantine(sources)["node"])
        for node in forgers:
            forgery = ByzantineFault(node=node, behaviour=FORGER, chance=chance, changes=changes)
            faults.append(forgery)
    return with_small_pieces(with_short_window(scenario, draw.model), draw.model), faults
