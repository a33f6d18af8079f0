"""Draws Byzantine validators, their behaviours and their targets, for a random search.

A *behaviour* is a named way to misbehave, such as ``silent`` or ``wrong-field``. Its ``SAMPLING``
says how often it is drawn and which of its options vary. A *change* names one alteration of a
message field, such as "prepare.view=next". A *coalition* is a group of Byzantine validators that
share their keys. ``draw.budget`` is the number of validators that may still become Byzantine.

``draw.stream``, ``draw.rare`` and ``draw.later`` are independent random streams. Uncommon
behaviours use the last two, so that they don't change what the main stream draws for a seed.
"""

from functools import cache
from typing import Any, Final

import msgspec

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds, message_types
from chainsim.explore.generate.model import FaultModel, behaviours_of, cast_of, drawn_as, possible
from consensus.declaration import Declaration
from consensus.declaring.lookup import declaration_of
from consensus.messages import FetchProof, Request
from consensus.messages.proofs import (
    BalanceProof,
    FetchBalance,
    FetchHeaders,
    FetchReceipts,
    Headers,
    ReceiptProof,
)
from nodes.byzantine import BEHAVIOURS, behaviour_traits
from nodes.byzantine.behaviours.silent import Silent
from nodes.byzantine.forging.one_change import protocol_corruptions
from nodes.byzantine.sampling import Drawn
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.market.committee import keyless_committee
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

RARE_CHANCE: Final = 50_000
"""Probability (ppm) that a behaviour that is drawn ``RARELY`` replaces the main one."""
SOMETIMES_CHANCE: Final = 200_000
"""Probability (ppm) that a behaviour that is drawn ``SOMETIMES`` replaces the main one."""
COALITIONS: Final = 100_000
"""Probability (ppm), per eligible behaviour, that the Byzantine validators form a coalition."""

SINGLE_CHANGE: Final = 500_000
"""Probability (ppm) that an equivocator or replayer makes only one kind of change."""
SINGLE: Final = 400_000
"""Probability (ppm) that a Byzantine validator also sends messages with one wrong field."""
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
"""The (field, step) pairs for the behaviour ``mutate-round``, which adds the step to that field of
a proposal's justification. They are weighted by repetition."""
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
"""The message types that are not worth altering, because they concern only clients and
observers."""


def draw_hostile(draw: Draw) -> list[Fault]:
    """Generate faults that make up to ``draw.budget`` validators Byzantine from the start."""
    if draw.budget < 1 or not draw.stream.chance(draw.model.byzantine):
        return []
    byzantine = [_draw_byzantine(draw) for _ in range(draw.stream.between(1, draw.budget))]
    joint = coalition_behaviours(draw.model, draw.cast.protocol)
    chance = COALITIONS * len(joint)
    if joint and len(byzantine) > 1 and draw.later is not None and draw.later.chance(chance):
        members = draw.ordered([id_ for fault in byzantine for id_ in fault.selectors()])
        return [ByzantineFault(nodes=members, behaviour=draw.later.pick(joint))]
    return byzantine


def draw_attack(draw: Draw, behaviour: str) -> list[Fault]:
    """Like ``draw_hostile``, but the first Byzantine validator has ``behaviour``. If that works
    with shared keys, all Byzantine validators may run it as a coalition."""
    if draw.budget < 1:
        return []
    traits = behaviour_traits(behaviour)
    needs_coalition = traits.SAMPLING.drawn is Drawn.IN_COALITION
    if draw.budget > 1 and traits.SHARES_KEYS and (needs_coalition or draw.stream.chance(PPM // 2)):
        members = [draw.make_byzantine(_attacker_candidates(draw, behaviour))["node"]]
        members += [draw.make_byzantine()["node"] for _ in range(draw.budget)]
        return [ByzantineFault(nodes=draw.ordered(members), behaviour=behaviour)]
    others = draw.stream.below(draw.budget)
    id_ = draw.make_byzantine(_attacker_candidates(draw, behaviour))["node"]
    return [draw_behaviour(draw, behaviour, id_), *(_draw_byzantine(draw) for _ in range(others))]


def coalition_behaviours(model: FaultModel, protocol: Declaration) -> tuple[str, ...]:
    """The behaviours that all Byzantine validators may have together, with shared keys."""
    allowed = behaviours_of(model)
    fitting = possible(allowed, protocol)
    # Add the behaviours that only coalitions have, unless the user has narrowed the choice.
    if drawn_as(Drawn.SOMETIMES, allowed):
        fitting += drawn_as(Drawn.IN_COALITION, BEHAVIOURS)
    return tuple(name for name in fitting if behaviour_traits(name).SHARES_KEYS)


def _draw_byzantine(draw: Draw) -> Fault:
    """Make one more validator Byzantine, with a random behaviour."""
    known = possible(behaviours_of(draw.model), draw.cast.protocol) or (Silent.NAME,)
    rare = drawn_as(Drawn.RARELY, known)
    occasional = drawn_as(Drawn.SOMETIMES, known)
    main = drawn_as(Drawn.USUALLY, known) or (*rare, *occasional) or known
    weighted = [name for name in main for _ in range(behaviour_traits(name).SAMPLING.weight)]
    behaviour = draw.stream.pick(weighted)
    id_ = draw.make_byzantine(_attacker_candidates(draw, behaviour))["node"]
    # An occasional behaviour gets random options only from its own stream, below.
    options = {} if behaviour in occasional else _draw_options(draw, draw.stream, behaviour, id_)
    # A rare or occasional behaviour may replace the first choice.
    if rare and draw.rare.chance(RARE_CHANCE):
        behaviour = draw.rare.pick(rare)
        options = _draw_options(draw, draw.rare, behaviour, id_)
    if occasional and draw.later is not None and draw.later.chance(SOMETIMES_CHANCE):
        behaviour = draw.later.pick(occasional)
        options = _draw_options(draw, draw.later, behaviour, id_)
    return ByzantineFault(node=id_, behaviour=behaviour, **options)


def draw_behaviour(draw: Draw, behaviour: str, id_: str) -> Fault:
    """Build a fault that gives validator ``id_`` a Byzantine behaviour with random options."""
    options = _draw_options(draw, draw.stream, behaviour, id_)
    return ByzantineFault(node=id_, behaviour=behaviour, **options)


def _draw_options(draw: Draw, stream: Stream, behaviour: str, id_: str) -> dict[str, Any]:
    """Draw the options that the behaviour's ``SAMPLING`` names, except ``changes``."""
    sampling = behaviour_traits(behaviour).SAMPLING
    options: dict[str, Any] = {}
    others = [other for other in draw.cast.ids if other != id_]
    if "groups" in sampling.varies and stream.chance(700_000):
        options["groups"] = _split_peers(draw, stream, others, both=sampling.groups_overlap)
    if "receivers" in sampling.varies and stream.chance(700_000):
        options["receivers"] = draw.ordered(stream.sample(others, 1 + stream.below(len(others))))
    if "types" in sampling.varies and not draw.cast.protocol.opaque and stream.chance(600_000):
        types = stream.sample(message_types(draw.cast.protocol), 1 + stream.below(3))
        options["types"] = tuple(sorted(types))
    if sampling.chances_ppm:
        options["chance"] = stream.pick(sampling.chances_ppm)
    if sampling.delay_quarters:
        options["delay"] = draw.cast.timeout_us * stream.pick(sampling.delay_quarters) // 4
    return options


def _attacker_candidates(draw: Draw, behaviour: str) -> tuple[str, ...]:
    """Return the validators from which to pick an attacker. Half of the time these are the first
    primaries, since most attacks need that role, and otherwise all validators."""
    if not draw.stream.chance(500_000):
        return draw.cast.ids
    return draw.cast.leaders[behaviour_traits(behaviour).SAMPLING.first_view : draw.cast.f + 2]


def _split_peers(
    draw: Draw, stream: Stream, others: list[str], *, both: bool
) -> tuple[tuple[str, ...], ...]:
    """Split a validator's peers into two groups, which may overlap if ``both`` is set."""
    stream.shuffle(others)
    cut = 1 + stream.below(len(others) - 1)
    # The first ``shared`` members of the first group are also in the second.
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
    committee = keyless_committee(scenario)
    ids, leaders = committee.ids, committee.leaders
    for node in byzantine:
        if "wrong-field" in known and stream.chance(SINGLE):
            options: dict[str, Any] = {
                "changes": draw_field_changes(scenario.consensus.protocol, stream)
            }
            if stream.chance(PPM // 2):
                others = [id_ for id_ in ids if id_ != node]
                some = stream.sample(others, 1 + stream.below(len(others)))
                options["receivers"] = tuple(id_ for id_ in others if id_ in some)
            result.append(ByzantineFault(node=node, behaviour="wrong-field", **options))
        # Always do this to a validator that is not a listed leader, to test that the list is
        # enforced.
        if "usurp-view" in known and (stream.chance(USURPS) or node not in leaders):
            result.append(ByzantineFault(node=node, behaviour="usurp-view"))
        if protocol.justification and "wrong-field" in known and stream.chance(FORGES):
            field, step = stream.pick(FORGERIES)
            result.append(
                ByzantineFault(node=node, behaviour="mutate-round", field=field, step=step)
            )
        if "replay-proofs" in known and replays.chance(REPLAYS):
            replay, *drops = _replayed_proofs(node, scenario, model, replays)
            result += [replay, *drops] if losses else [replay]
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
    if "changes" not in fault.traits.SAMPLING.varies or not stream.chance(SINGLE_CHANGE):
        return fault
    change = stream.pick(fault.traits.CHANGES)
    return msgspec.structs.replace(fault, changes=(change,))


def draw_field_changes(protocol: str, stream: Stream) -> tuple[str, ...]:
    """Pick a random sample of the ways in which a Byzantine node can corrupt one message field."""
    all_changes = _changes(protocol)
    drawn = {stream.below(len(all_changes)) for _ in range(len(all_changes) // ONE_IN)}
    return tuple(all_changes[index] for index in sorted(drawn))


@cache
def _changes(protocol: str) -> tuple[str, ...]:
    return tuple(
        name
        for name in protocol_corruptions(declaration_of(protocol))
        if not name.startswith(IGNORED_TYPES)
    )
