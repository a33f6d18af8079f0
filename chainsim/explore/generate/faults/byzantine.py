"""Draws Byzantine validators, their behaviours and their targets."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

import msgspec

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.drawing import drawn_kinds, message_types
from chainsim.explore.generate.model import (
    BYZANTINE,
    LATER,
    RARE,
    UNCOMMON,
    FaultModel,
    behaviours_of,
    cast_of,
    possible,
)
from consensus.messages import FetchProof, Request
from consensus.messages.proofs import (
    BalanceProof,
    FetchBalance,
    FetchHeaders,
    FetchReceipts,
    Headers,
    ReceiptProof,
)
from consensus.protocol import declaration_of
from nodes.byzantine import BEHAVIOURS, COALITION
from nodes.byzantine.forging.one_change import changes_in
from scenarios.faults import FAULTS, Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.rng import PPM, Stream
from scenarios.schema import Scenario

WEIGHTS: Final = {"equivocate": 2, "bogus-new-view": 2, "random-mutation": 2}
"""Relative frequencies of behaviours (default 1)."""

DELAYING: Final = ("delay-proposals", "bad-block-time")
"""The behaviours that use the option ``delay``."""

RARE_CHANCE: Final = 50_000
"""The chance (ppm) that one of ``RARE`` replaces the drawn behaviour."""
LATER_CHANCE: Final = 200_000
"""Probability (ppm) that one of ``LATER`` replaces the drawn behaviour."""
COALITIONS: Final = 100_000
"""The chance (ppm) that the Byzantine validators form a coalition."""

SINGLE_CHANGE: Final = 500_000
"""Probability (ppm) that an equivocator or replayer makes only one kind of change."""
SINGLE: Final = 400_000
"""The chance (ppm) that a Byzantine validator also sends messages with one wrong field."""
USURPS: Final = 150_000
"""Probability (ppm) that a Byzantine validator also announces views that it doesn't lead."""
FORGES: Final = 500_000
"""Probability (ppm) that a Byzantine validator also forges proposal justifications."""
REPLAYS: Final = 300_000
"""Probability (ppm) that a Byzantine validator also replays messages inside proofs."""
FORGERIES: Final = (
    ("signers", 1),
    ("prepared_view", 1),
    ("prepared_view", 1),
    ("prepared_view", -1),
)
"""Field and step of ``mutate-round``."""
ONE_IN: Final = 16
"""A ``wrong-field`` validator makes about one in this many of all possible field changes."""
IGNORED_TYPES: Final = tuple(
    f"{kind.TYPE}."
    for kind in (
        Request,
        FetchProof,
        FetchHeaders,
        Headers,
        FetchReceipts,
        ReceiptProof,
        FetchBalance,
        BalanceProof,
    )
)
"""Messages of clients and observers, and answers to observers: validators don't listen to them."""


def draw_hostile(draw: Draw) -> list[Fault]:
    """Generate faults that make up to ``draw.budget`` validators Byzantine from the start."""
    if draw.budget < 1 or not draw.stream.chance(draw.model.byzantine):
        return []
    byzantine = [_byzantine(draw) for _ in range(draw.stream.between(1, draw.budget))]
    named = any(name in LATER for name in behaviours_of(draw.model))  # else others were asked for
    if named and len(byzantine) > 1 and draw.later is not None and draw.later.chance(COALITIONS):
        members = draw.ordered([id_ for fault in byzantine for id_ in fault.selectors()])
        return [FAULTS[BYZANTINE](nodes=members, behaviour=COALITION)]  # type: ignore[call-arg]
    return byzantine


def _byzantine(draw: Draw) -> Fault:
    stream = draw.stream
    known = possible(behaviours_of(draw.model), draw.cast.protocol) or ("silent",)
    rare = [name for name in known if name in RARE]
    later = [name for name in known if name in LATER]
    common = [name for name in known if name not in UNCOMMON]
    common = common or [*rare, *later] or list(known)
    weighted = [name for name in common for _ in range(WEIGHTS.get(name, 1))]
    behaviour = stream.pick(weighted)
    id_ = draw.make_byzantine(_leading(draw, behaviour))["node"]
    fields = _options(draw, behaviour, id_)
    if rare and draw.rare.chance(RARE_CHANCE):
        fields = {"node": id_, "behaviour": draw.rare.pick(rare)}
    if later and draw.later is not None and draw.later.chance(LATER_CHANCE):
        fields = {"node": id_, **_later(draw, draw.later, later)}
    return FAULTS[BYZANTINE](**fields)


def draw_behaviour(draw: Draw, behaviour: str, id_: str) -> Fault:
    """Build a fault that gives validator ``id_`` a Byzantine behaviour with random options."""
    fields = _options(draw, behaviour, id_) | _later(draw, draw.stream, [behaviour])
    return FAULTS[BYZANTINE](**fields)


def _options(draw: Draw, behaviour: str, id_: str) -> dict[str, Any]:
    """Return the fields of a Byzantine fault, with random options for the common behaviours."""
    stream = draw.stream
    fields: dict[str, Any] = {"node": id_, "behaviour": behaviour}
    others = [other for other in draw.cast.ids if other != id_]
    if behaviour in ("equivocate", "twins") and stream.chance(700_000):
        fields["groups"] = _groups(draw, others, both=behaviour == "equivocate")
    if behaviour == "withhold" and stream.chance(700_000):
        fields["receivers"] = draw.ordered(stream.sample(others, 1 + stream.below(len(others))))
    has_types = not draw.cast.protocol.opaque
    if behaviour in ("withhold", "silent") and has_types and stream.chance(600_000):
        fields["types"] = tuple(
            sorted(stream.sample(message_types(draw.cast.protocol), 1 + stream.below(3)))
        )
    if behaviour in ("stale-replay", "random-mutation", "bogus-view-change"):
        fields["chance"] = stream.pick((20_000, 100_000, 400_000, PPM))
    if behaviour == "bogus-state":  # a transfer has few pieces
        fields["chance"] = PPM
    return fields


def _later(draw: Draw, stream: Stream, names: list[str]) -> dict[str, Any]:
    """Pick one of the Byzantine behaviours ``names``; return fault fields with random options."""
    fields: dict[str, Any] = {"behaviour": stream.pick(names)}
    if fields["behaviour"] == "delay-proposals":  # to just under the time-out, and beyond it
        fields["delay"] = draw.cast.timeout_us * stream.pick((2, 3, 5)) // 4
    if fields["behaviour"] == "bad-block-time":
        fields["chance"] = stream.pick((0, PPM // 2, PPM))
        fields["delay"] = draw.cast.timeout_us * stream.pick((1, 16, 64)) // 4
    return fields


def _leading(draw: Draw, behaviour: str) -> tuple[str, ...]:
    """Return candidates for a Byzantine validator: half of the time the first primaries, since most
    attacks need that role. View 0 has no NEW-VIEW to forge."""
    if not draw.stream.chance(500_000):
        return draw.cast.ids
    return draw.cast.ids[behaviour == "bogus-new-view" : draw.cast.f + 2]


def _groups(draw: Draw, others: list[str], *, both: bool) -> tuple[tuple[str, ...], ...]:
    """Split a validator's peers into two groups, which may overlap if ``both`` is set."""
    stream = draw.stream
    stream.shuffle(others)
    cut = 1 + stream.below(len(others) - 1)
    shared = cut - stream.below(cut) if both and stream.chance(400_000) else 0
    return draw.ordered(others[:cut]), draw.ordered([*others[cut:], *others[:shared]])


def with_minimal_deviations(
    faults: list[Fault], scenario: Scenario, model: FaultModel, *, losses: bool = True
) -> list[Fault]:
    """Give the Byzantine validators in ``faults`` subtle extra misbehaviour, chosen at random.

    Examples are one wrong message field, a usurped view, a forged justification or a replayed
    proof. No further validator becomes Byzantine. Network faults are added only with ``losses``.
    """
    stream = Stream(scenario.seed, "explore/single-lies")
    replays = Stream(scenario.seed, "explore/replays")
    result = [
        _with_one_change(fault, stream) if isinstance(fault, ByzantineFault) else fault
        for fault in faults
    ]
    byzantine = dict.fromkeys(f.node for f in faults if isinstance(f, ByzantineFault) and f.node)
    protocol = declaration_of(scenario.consensus.protocol)
    known = possible(behaviours_of(model), protocol)
    ids = [validator.id for validator in scenario.validators]
    for node in byzantine:
        if "wrong-field" in known and stream.chance(SINGLE):
            options: dict[str, Any] = {
                "changes": single_changes(scenario.consensus.protocol, stream)
            }
            if stream.chance(PPM // 2):
                others = [id_ for id_ in ids if id_ != node]
                some = stream.sample(others, 1 + stream.below(len(others)))
                options["receivers"] = tuple(id_ for id_ in others if id_ in some)
            result.append(ByzantineFault(node=node, behaviour="wrong-field", **options))
        if "usurp-view" in known and stream.chance(USURPS):
            result.append(ByzantineFault(node=node, behaviour="usurp-view"))
        if protocol.justification and "wrong-field" in known and stream.chance(FORGES):
            field, step = stream.pick(FORGERIES)
            result.append(
                ByzantineFault(node=node, behaviour="mutate-round", field=field, step=step)
            )
        if "replay-proofs" in known and replays.chance(REPLAYS):
            result += _replayed_proofs(node, scenario, model, replays)[: None if losses else 1]
    return result


def _replayed_proofs(
    node: str, scenario: Scenario, model: FaultModel, stream: Stream
) -> list[Fault]:
    """Draw a fault in which ``node`` builds proofs from messages of other rounds. Often drop early
    votes too, because justifications are sent only after a view change."""
    chance = stream.pick((PPM // 10, PPM // 2, PPM))
    faults: list[Fault] = [ByzantineFault(node=node, behaviour="replay-proofs", chance=chance)]
    if "mangle" in drawn_kinds(model) and stream.chance(PPM * 3 // 4):
        cast = cast_of(scenario)
        length_us = cast.timeout_us * stream.between(4, 12)
        for view in range(stream.between(1, 2)):
            lost = stream.pick(cast.protocol.votes).TYPE
            faults.append(Mangle(type=lost, view=view, drop=True, at=1, for_=length_us))
    return faults


def _with_one_change(fault: ByzantineFault, stream: Stream) -> ByzantineFault:
    """With even odds, limit an equivocation or replay fault to one way of altering messages."""
    if fault.behaviour not in ("equivocate", "stale-replay") or not stream.chance(SINGLE_CHANGE):
        return fault
    change = stream.pick(BEHAVIOURS[fault.behaviour].CHANGES)
    return msgspec.structs.replace(fault, changes=(change,))


def single_changes(protocol: str, stream: Stream) -> tuple[str, ...]:
    """Pick a random sample of the ways in which a Byzantine node can corrupt one message field."""
    several = _changes(protocol)
    drawn = {stream.below(len(several)) for _ in range(len(several) // ONE_IN)}
    return tuple(several[place] for place in sorted(drawn))


@cache
def _changes(protocol: str) -> tuple[str, ...]:
    return tuple(
        name for name in changes_in(declaration_of(protocol)) if not name.startswith(IGNORED_TYPES)
    )
