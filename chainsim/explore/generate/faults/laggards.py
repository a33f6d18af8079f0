"""Draws a lagging validator (a *laggard*) that has only one way to catch up.

Once faults end, a laggard gets votes, blocks and states from every peer, and any of these ways
makes up for a defect in the others. Here the spare ways stay closed until the liveness check's
deadline for catching up has passed.
"""

from __future__ import annotations

from typing import Any, Final

from chainsim.checks.liveness.single_source_catch_up import BY_BLOCKS, BY_STATE, intervals_per_step
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.limits import (
    may_shrink_windows,
    with_short_window,
    with_small_pieces,
)
from chainsim.explore.generate.model import BYZANTINE, behaviours_of, possible
from consensus.messages import CertifiedBatch, Checkpoint, State, StateProof
from nodes.byzantine.forging.malformed import SHAPE
from nodes.byzantine.forging.one_change import changes_in
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Isolate, Mangle, Partition
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

CHANCE: Final = 130_000
"""Probability (ppm) of such a laggard in a run that has no other pattern of recovery."""
MAX_VALIDATORS: Final = 6
"""The largest set that gets a laggard. A larger one tests nothing new, and takes many more
messages."""
FORGED_COPIES: Final = 24
"""The number of single-field changes that a forger makes to blocks, states and their proofs."""
_ANSWERS: Final = tuple(f"{kind.TYPE}." for kind in (CertifiedBatch, StateProof, State))
"""The prefixes of the names of changes to the messages with which a peer answers a laggard."""


def draw_laggard(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Occasionally isolate a validator, and then leave it one honest source, or only blocks, or
    only states. To make it need a state, the returned scenario has a window of two blocks."""
    stream, cast, kinds = draw.stream, draw.cast, set(drawn_kinds(draw.model))
    honest = [id_ for id_ in cast.ids if id_ not in draw.hostile]
    if not {"isolate", "partition"} <= kinds or len(honest) < 3 or len(cast.ids) > MAX_VALIDATORS:
        return scenario, []
    if not cast.f or not stream.chance(CHANCE) or not may_shrink_windows(scenario):
        return scenario, []
    victim, source, *others = stream.sample(honest, len(honest))
    # The victim is cut off, mostly early. It returns a few time-outs later, or after all traffic.
    at_us = 1 + stream.below(draw.begin_us >> stream.below(6) or 1)
    if stream.chance(PPM // 5):  # it is idle, and nothing follows the blocks that it misses
        at_us = max(1, cast.busy_us - cast.timeout_us // 2)
    until_rest_us = max(0, cast.busy_us - at_us) + cast.timeout_us * stream.between(2, 4)
    away_us = stream.pick((until_rest_us, cast.timeout_us * stream.between(1, 6)))
    faults: list[Fault] = [Isolate(node=victim, at=at_us, for_=away_us)]
    during: dict[str, Any] = {"at": at_us, "for_": away_us + cast.timeout_us * stream.between(2, 8)}
    # A protocol whose messages can't be read promises no way to catch up, and so has no deadline.
    if cast.protocol.opaque:
        return scenario, [*faults, Partition(groups=((victim,),), bridge=(source,), **during)]

    deadline_us = intervals_per_step(len(cast.ids)) * scenario.consensus.status_interval
    during["for_"] = until_rest_us + deadline_us * 3 // 2
    forgeries = _forgeries(draw, victim, tuple(others)) if stream.chance(PPM // 2) else []
    needs_state = stream.chance(PPM * 2 // 3) and draw.model.small_limits != 0
    has_one_source = "mangle" not in kinds or stream.chance(PPM * 2 // 3)
    # Either only the ``bridge`` reaches the victim, or types of message are withheld, or both.
    if has_one_source:
        bridge = draw.ordered([source, *(id_ for fault in forgeries for id_ in fault.selectors())])
        faults.append(Partition(groups=((victim,),), bridge=bridge, **during))
    if "mangle" in kinds and (not has_one_source or stream.chance(PPM // 2)):
        # BY_BLOCKS and BY_STATE are the message types of each way to catch up.
        spare = BY_BLOCKS - BY_STATE if needs_state else BY_STATE - BY_BLOCKS
        lost = (*cast.protocol.agreement, Checkpoint.TYPE)
        lost += tuple(sorted(spare)) if stream.chance(PPM // 2) else ()
        faults.append(Mangle(type=lost, to=(victim,), drop=True, **during))
    if needs_state:
        scenario = with_small_pieces(with_short_window(scenario, draw.model), draw.model)
    return scenario, [*faults, *forgeries]


def _forgeries(draw: Draw, victim: str, candidates: tuple[str, ...]) -> list[Fault]:
    """Draw a Byzantine source, which sends forged copies ahead of its answers to ``victim``."""
    known = possible(behaviours_of(draw.model), draw.cast.protocol)
    if BYZANTINE not in drawn_kinds(draw.model) or not {"wrong-field", "bogus-state"} <= set(known):
        return []
    forger = draw.forger(candidates) if draw.model.byzantine else None
    if forger is None:
        return []
    changes = [name for name in changes_in(draw.cast.protocol) if name.startswith(_ANSWERS)]
    some = tuple(sorted(draw.stream.sample(changes, min(len(changes), FORGED_COPIES))))
    return [
        ByzantineFault(node=forger, behaviour="wrong-field", changes=some, receivers=(victim,)),
        ByzantineFault(node=forger, behaviour="bogus-state", changes=(SHAPE,), chance=PPM // 2),
    ]
