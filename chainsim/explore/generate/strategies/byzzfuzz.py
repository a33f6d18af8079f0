"""The search strategy ``byzzfuzz``: a few faults, each limited to one round of the protocol.

After Winter et al., "Randomized Testing of Byzantine Fault Tolerant Algorithms" (OOPSLA 2023). A
*round* consists of the messages of one phase in one view. A run has a few network faults (a
partition in one round) and a few process faults (one validator's messages of one round, slightly
changed for some receivers by the behaviour ``mutate-round``).

This needs readable messages. For a protocol whose messages are *opaque* to the simulator, the
strategy ``stages`` is used instead, with a Byzantine validator that alters messages or is silent.

A ``Draw`` holds the random stream, and its ``cast`` describes the validators and their protocol.
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Budget, CantDraw
from chainsim.explore.generate.bursts import around_traffic
from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.environment import draw_environment, round_losses, with_faults
from chainsim.explore.generate.faults.byzantine import with_minimal_deviations
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from chainsim.explore.generate.strategies.schedules import schedule, schedule_kinds
from consensus.declaration import Declaration
from consensus.messages import Checkpoint
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import FAULTS, Fault
from scenarios.faults.byzantine import ALTER
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

CHANGE_FIELDS: Final = (
    "prepared",
    "prepared",
    "stable",
    "checkpoints",
    "pre_prepares",
    "view_changes",
    "view",
)
"""Fields of view-change messages that ``mutate-round`` may alter, weighted by repetition."""
WITHOUT_VIEW: Final = (Checkpoint.TYPE,)
"""The message types that name no view."""
VIEWS: Final = 4
"""Faults are limited to this many views, from the first one on."""
MAX_NETWORK: Final = 3
"""Maximum number of network faults per run."""
MAX_PROCESS: Final = 3
"""Maximum number of process faults per run, all at one validator."""
LENGTHS: Final = (3, 16)
"""Minimum and maximum duration of network faults, in time-outs."""


def weighted_phases(protocol: Declaration) -> tuple[str, ...]:
    """Return the message types that a network fault may drop, with votes weighted double."""
    proposal, *votes = protocol.agreement
    return (proposal, *votes * 2, *protocol.moves)


def mutable_fields(protocol: Declaration) -> dict[str, tuple[str, ...]]:
    """Map each message type to the fields that ``mutate-round`` may alter."""
    proposal, *votes = protocol.agreement
    moves = {
        kind.TYPE: (*(name for name in CHANGE_FIELDS if name in kind.__struct_fields__), "all")
        for kind in protocol.changes
    }
    return {
        proposal: ("batch", "batch", "sequence", "view", "all"),
        **dict.fromkeys(votes, ("digest", "digest", "sequence", "view", "all")),
        **moves,
        Checkpoint.TYPE: ("digest", "sequence", "all"),
    }


@around_traffic
def byzzfuzz(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Draw one to six faults, each confined to one protocol round of the first views."""
    protocol = protocol_declaration(base)
    if protocol.opaque and protocol.fault_model == "byzantine":
        return schedule(base, replace(model, behaviours=(ALTER, "silent"), byzantine=PPM), seed)
    if reason := excluded_kinds(protocol).get("mangle"):
        raise CantDraw(f"byzzfuzz drops single types of a protocol's messages, but {reason}")
    stream = Stream(seed, "explore/byzzfuzz")
    scenario = draw_environment(base, model, seed, stream)
    if len(scenario.validators) < 2:
        raise CantDraw("byzzfuzz needs at least two validators")
    draw = Draw(stream, cast_of(scenario), model)
    draw.budget = min(draw.budget, Budget(scenario).spare)
    process_faults = stream.between(0, MAX_PROCESS) if draw.budget > 0 else 0
    network_faults = stream.between(0 if process_faults else 1, MAX_NETWORK)
    length_us = draw.cast.timeout_us * stream.between(*LENGTHS)
    faults: list[Fault] = []
    for view in _views(stream, network_faults):
        faults += _network_fault(draw, view, length_us)
    if process_faults:
        # Choose among the first leaders, since the faults affect only the first views.
        attacker = draw.make_byzantine(draw.cast.leaders[: draw.cast.f + 2])
        faults += [_process_fault(draw, attacker, view) for view in _views(stream, process_faults)]
    return with_faults(scenario, with_minimal_deviations(faults, scenario, model, losses=False))


def byzzfuzz_kinds(base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``byzzfuzz`` can generate."""
    return (
        ("mangle", BYZANTINE)
        if protocol_declaration(base).shows_votes
        else schedule_kinds(base, model)
    )


def _views(stream: Stream, count: int) -> list[int]:
    """Draw a non-decreasing view number for each of ``count`` faults, favouring view 0."""
    views: list[int] = []
    for _ in range(count):
        last = views[-1] if views else 0
        views.append(min(VIEWS - 1, last + stream.below(2 if views else 3) * stream.below(2)))
    return views


def _network_fault(draw: Draw, view: int, length_us: int) -> list[Fault]:
    """Draw a partition that drops the messages of one type in one view."""
    kind = draw.stream.pick(weighted_phases(draw.cast.protocol))
    first, second = draw.split()
    links = [(first, second), (second, first)]
    # Sometimes the partition blocks only one direction.
    if draw.stream.chance(300_000):
        links = links[:1]
    return round_losses(kind, view, links, length_us)


def _process_fault(draw: Draw, attacker: dict[str, Any], view: int) -> Fault:
    """Draw a Byzantine fault that alters one message type in one view, for some or all peers."""
    stream = draw.stream
    known = mutable_fields(draw.cast.protocol)
    kind = stream.pick(tuple(known))
    fields: dict[str, Any] = {**attacker, "behaviour": "mutate-round", "types": (kind,)}
    fields["field"] = stream.pick(known[kind])
    fields["step"] = stream.pick((-1, 1))
    if kind not in WITHOUT_VIEW:
        fields["view"] = view
    others = [id_ for id_ in draw.cast.ids if id_ != attacker["node"]]
    if stream.chance(800_000):
        fields["receivers"] = draw.ordered(stream.sample(others, 1 + stream.below(len(others))))
    return FAULTS[BYZANTINE](**fields)
