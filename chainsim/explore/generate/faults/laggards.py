"""Generates random faults that make one validator lag, and leave it only one way to catch up.

A lagging validator (the *laggard*, or ``victim``) normally gets votes, blocks and state snapshots
from every peer. A bug in one of these ways stays hidden, because another makes up for it. So these
faults block the other ways until the liveness check's deadline for catching up has passed.

The search for bugs calls this with a ``Draw``: the random stream, and facts about the cluster
(``cast``). ``cast.busy_us`` is when the last transaction is sent. A ``Mangle`` fault drops
messages.
"""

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
from nodes.byzantine.forging.one_change import protocol_corruptions
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Isolate, Mangle, Partition
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

CHANCE: Final = 130_000
"""The probability of a laggard, in parts per million, if the run has no other test of recovery."""
MAX_VALIDATORS: Final = 6
"""The largest set that gets a laggard. A larger one tests nothing new, and takes many more
messages."""
FORGED_COPIES: Final = 24
"""The number of different forgeries that a Byzantine peer sends. Each alters one message field."""
_ANSWERS: Final = tuple(f"{kind.TYPE}." for kind in (CertifiedBatch, StateProof, State))
"""The prefixes that select the forgeries of catch-up messages: blocks, states and their proofs."""


def draw_laggard(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """With probability ``CHANCE``, isolate a validator and then restrict how it can catch up.

    It is left with one honest peer, or only blocks, or only snapshots. Returns the scenario and the
    new faults. To force a state transfer, the scenario's log window may be cut to two blocks.
    """
    stream, cast, kinds = draw.stream, draw.cast, set(drawn_kinds(draw.model))
    honest = [id_ for id_ in cast.ids if id_ not in draw.hostile]
    if not {"isolate", "partition"} <= kinds or len(honest) < 3 or len(cast.ids) > MAX_VALIDATORS:
        return scenario, []
    if not cast.f or not stream.chance(CHANCE) or not may_shrink_windows(scenario):
        return scenario, []
    victim, source, *others = stream.sample(honest, len(honest))
    # The victim is isolated at a random time, which the shift biases towards the start. It returns
    # a few time-outs later, or after the last transaction.
    at_us = 1 + stream.below(draw.begin_us >> stream.below(6) or 1)
    if stream.chance(PPM // 5):  # miss only the last blocks, so no later block reveals the gap
        at_us = max(1, cast.busy_us - cast.timeout_us // 2)
    until_idle_us = max(0, cast.busy_us - at_us) + cast.timeout_us * stream.between(2, 4)
    away_us = stream.pick((until_idle_us, cast.timeout_us * stream.between(1, 6)))
    faults: list[Fault] = [Isolate(node=victim, at=at_us, for_=away_us)]
    during: dict[str, Any] = {"at": at_us, "for_": away_us + cast.timeout_us * stream.between(2, 8)}
    # For a protocol whose messages chainsim can't read (``opaque``), there is no such deadline.
    if cast.protocol.opaque:
        return scenario, [*faults, Partition(groups=((victim,),), bridge=(source,), **during)]

    deadline_us = intervals_per_step(len(cast.ids)) * scenario.consensus.status_interval
    during["for_"] = until_idle_us + deadline_us * 3 // 2  # outlast the deadline by half
    forgeries = _draw_forgeries(draw, victim, tuple(others)) if stream.chance(PPM // 2) else []
    needs_state = stream.chance(PPM * 2 // 3) and draw.model.small_limits != 0
    has_one_source = "mangle" not in kinds or stream.chance(PPM * 2 // 3)
    # Either only the ``bridge`` nodes reach the victim, or some message types are dropped, or both.
    if has_one_source:
        bridge = draw.ordered([source, *(id_ for fault in forgeries for id_ in fault.selectors())])
        faults.append(Partition(groups=((victim,),), bridge=bridge, **during))
    if "mangle" in kinds and (not has_one_source or stream.chance(PPM // 2)):
        # BY_BLOCKS and BY_STATE are the message types of each way to catch up.
        other_way = BY_BLOCKS - BY_STATE if needs_state else BY_STATE - BY_BLOCKS
        lost = (*cast.protocol.agreement, Checkpoint.TYPE)
        lost += tuple(sorted(other_way)) if stream.chance(PPM // 2) else ()
        faults.append(Mangle(type=lost, to=(victim,), drop=True, **during))
    if needs_state:
        scenario = with_small_pieces(with_short_window(scenario, draw.model), draw.model)
    return scenario, [*faults, *forgeries]


def _draw_forgeries(draw: Draw, victim: str, candidates: tuple[str, ...]) -> list[Fault]:
    """Pick a Byzantine peer that sends forged copies ahead of its real answers to ``victim``."""
    known = possible(behaviours_of(draw.model), draw.cast.protocol)
    if BYZANTINE not in drawn_kinds(draw.model) or not {"wrong-field", "bogus-state"} <= set(known):
        return []
    forger = draw.forger(candidates) if draw.model.byzantine else None
    if forger is None:
        return []
    changes = [
        name for name in protocol_corruptions(draw.cast.protocol) if name.startswith(_ANSWERS)
    ]
    sampled = tuple(sorted(draw.stream.sample(changes, min(len(changes), FORGED_COPIES))))
    return [
        ByzantineFault(node=forger, behaviour="wrong-field", changes=sampled, receivers=(victim,)),
        ByzantineFault(node=forger, behaviour="bogus-state", changes=(SHAPE,), chance=PPM // 2),
    ]
