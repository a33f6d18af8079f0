"""The search strategy ``twins``: some validators run twice under one key, and each view has a
partition.

After Bano et al., "Twins: BFT Systems Made Robust" (2020). Two correct copies with one key
(*twins*) that see different peers act like one Byzantine validator. In each PBFT view, every
validator and copy is put on one of two random sides, and that view's messages don't cross between
the sides.

That requires dropping messages by their view, which is impossible if the protocol's messages can't
be parsed or its links deliver in order. The partitions then last for a period of time instead.

Below, ``doubled`` are the validators with a twin, ``single`` the others, and ``cast`` describes the
scenario's validators and protocol.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Budget, CantDraw
from chainsim.explore.generate.bursts import around_traffic
from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.environment import draw_environment, round_losses, with_faults
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of, last_beginning_us
from consensus.declaration import Declaration
from consensus.messages import Status
from consensus.types import quorum_size
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle, Partition
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

ROUNDS: Final = 4
"""The number of views that have a partition, from view 0 on."""
LENGTHS: Final = (4, 20)
"""Range of the partitions' duration, in view time-outs; four views take about fifteen."""
SILENCE: Final = 500_000
"""The chance (ppm) that the first primaries are silenced in turn, to force view changes."""
HIDDEN_DECISION: Final = 700_000
"""The chance (ppm) that timed partitions follow ``_hidden_decision``, and not one fixed split."""
CRASH: Final = 700_000
"""The chance (ppm) that the voters of a hidden decision crash; otherwise they are cut off."""

Sides = dict[tuple[str, int], int]
"""(validator, copy) -> its partition, 0 or 1. A validator without a twin has only copy 0."""


@around_traffic
def twins(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Duplicate one to f validators and partition each of the first views differently. In later
    views both copies reach all peers. Raises ``CantDraw`` if no validator may be Byzantine."""
    stream = Stream(seed, "explore/twins")
    scenario = draw_environment(base, model, seed, stream)
    cast, budget = cast_of(scenario), Budget(scenario).spare
    candidates = tuple(id_ for id_ in cast.ids if id_ not in cast.hostile) or cast.ids
    if cast.protocol.fault_model == "crash":
        raise CantDraw("twins needs a Byzantine validator, but the protocol tolerates only crashes")
    if not cast.f:
        needed = cast.protocol.fault_bound.fewest(1)
        raise CantDraw(
            f"twins needs a Byzantine validator, but {len(cast.ids)} validators tolerate none; "
            f"add --sizes {needed}"
        )
    if budget < 1:
        raise CantDraw(
            f"twins needs a Byzantine validator, but {len(cast.ids)} validators tolerate none "
            "beyond the scenario's own faults"
        )
    chosen = stream.sample(candidates, stream.between(1, budget))
    doubled = tuple(id_ for id_ in cast.ids if id_ in chosen)
    single = tuple(id_ for id_ in cast.ids if id_ not in doubled)
    # "mangle" is the kind of fault that drops messages by their type and view.
    if "mangle" in excluded_kinds(cast.protocol):
        return with_faults(scenario, _timed_partitions(Draw(stream, cast, model), single, doubled))
    rounds = [_draw_sides(stream, single, doubled) for _ in range(ROUNDS)]
    length_us = cast.timeout_us * stream.between(*LENGTHS)
    protocol = cast.protocol
    types = (*protocol.agreement, *protocol.moves, Status.TYPE)  # these name a view
    faults = [_twins_fault(id_, cast.ids, rounds) for id_ in doubled]
    for view, sides in enumerate(rounds):
        faults += _partition_view(types, view, sides, single, length_us)
    if stream.chance(SILENCE):
        turn_us = max(1_000, last_beginning_us(cast, model) // ROUNDS)
        faults += [
            _silence_primary(protocol, view, turn_us * (view + 1), length_us)
            for view in range(ROUNDS)
        ]
    return with_faults(scenario, faults)


def _timed_partitions(draw: Draw, single: tuple[str, ...], doubled: tuple[str, ...]) -> list[Fault]:
    """Partition the ``single`` validators for a while; each side gets one copy of each twin."""
    stream = draw.stream
    if stream.chance(HIDDEN_DECISION):
        return _hidden_decision(draw, single, doubled)
    first = draw.ordered(stream.sample(single, stream.between(1, len(single) - 1)))
    sides = _split(single, first)
    length_us = draw.cast.timeout_us * stream.between(*LENGTHS)
    at_us = stream.pick((1, draw.moment_us()))
    partition = Partition(groups=sides, bridge=doubled, at=at_us, for_=length_us)
    return [partition, *_twins_per_side(sides, doubled)]


def _hidden_decision(draw: Draw, single: tuple[str, ...], doubled: tuple[str, ...]) -> list[Fault]:
    """Let one honest validator decide, and hide that from the next quorum.

    At first, a minimal quorum is partitioned from the rest. As soon as one member (the decider)
    commits, the quorum's other honest members crash or are isolated. They return in a second
    partition, which has everyone except the decider. Only their locks on the block now prevent a
    conflicting decision. A fixed partition can't test that, as only one side ever has a quorum.
    """
    stream, cast = draw.stream, draw.cast
    quorum = quorum_size(len(cast.ids), cast.protocol.fault_bound)
    decider, *voters = stream.sample(single, quorum - len(doubled))
    switch_us = cast.timeout_us * stream.between(4, 8)
    length_us = switch_us + cast.timeout_us * stream.between(*LENGTHS)
    faults: list[Fault] = []
    for side, at_us, for_us in (
        ([decider, *voters], 1, switch_us),
        ([decider], switch_us + 1, length_us),
    ):
        sides = _split(single, draw.ordered(side))
        faults.append(Partition(groups=sides, bridge=doubled, at=at_us, for_=for_us))
        faults += (replace(twin, at=at_us, for_=for_us) for twin in _twins_per_side(sides, doubled))
    decided = When(event="committed", node=decider, count=stream.between(1, 3))
    kind = "crash" if "crash" in drawn_kinds(draw.model) and stream.chance(CRASH) else "isolate"
    stop = FAULTS[kind](nodes=draw.ordered(voters), when=decided, for_=switch_us)  # type: ignore[call-arg]
    return [*faults, stop]


def _split(ids: tuple[str, ...], first: tuple[str, ...]) -> tuple[tuple[str, ...], ...]:
    return first, tuple(id_ for id_ in ids if id_ not in first)


def _twins_per_side(sides: tuple[tuple[str, ...], ...], doubled: tuple[str, ...]) -> list[Fault]:
    """Build the ``twins`` faults that connect one copy to each side, and to the other twins."""
    faults: list[Fault] = []
    for id_ in doubled:
        others = tuple(other for other in doubled if other != id_)
        groups = tuple((*side, *others) for side in sides)
        faults.append(ByzantineFault(node=id_, behaviour="twins", groups=groups))
    return faults


def _silence_primary(protocol: Declaration, view: int, at_us: int, length_us: int) -> Fault:
    """Drop the proposals of ``view`` from ``at_us`` on. In the paper the leader changes with each
    round, but PBFT replaces a primary only if it fails to make progress."""
    return Mangle(type=protocol.proposal.TYPE, view=view, drop=True, at=at_us, for_=length_us)


def _draw_sides(stream: Stream, single: tuple[str, ...], doubled: tuple[str, ...]) -> Sides:
    """Randomly split the validators, counting duplicates separately, into two non-empty sides."""
    processes = [*((id_, 0) for id_ in single), *((id_, c) for id_ in doubled for c in (0, 1))]
    while True:
        sides = {process: stream.below(2) for process in processes}
        if len(set(sides.values())) == 2:
            return sides


def _twins_fault(id_: str, ids: tuple[str, ...], rounds: list[Sides]) -> Fault:
    """Build one validator's ``twins`` fault, listing each copy's peers per view. Two twins are
    connected if any of their copies share a partition."""
    others = tuple(other for other in ids if other != id_)
    groups: list[tuple[str, ...]] = []
    for sides in rounds:
        for copy in (0, 1):
            side = sides[id_, copy]
            met = {other for (other, _), other_side in sides.items() if other_side == side}
            groups.append(tuple(other for other in others if other in met))
    # There are two groups for each view, one for each copy. In later views, both reach all peers.
    return FAULTS[BYZANTINE](node=id_, behaviour="twins", groups=(*groups, others, others))  # type: ignore[call-arg]


def _partition_view(
    types: tuple[str, ...], view: int, sides: Sides, single: tuple[str, ...], length_us: int
) -> list[Fault]:
    """Return the faults that partition the unduplicated validators in one view."""
    first, second = (tuple(id_ for id_ in single if sides[id_, 0] == side) for side in (0, 1))
    links = [(first, second), (second, first)] if first and second else []
    return round_losses(types, view, links, length_us)
