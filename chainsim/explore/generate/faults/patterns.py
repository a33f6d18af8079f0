"""Generates coordinated groups of faults that would rarely coincide by chance, for a random search.

The patterns are power cuts while files are compacted, losses of messages in the first views, and
validators that leave one after another. A ``Mangle`` fault drops the messages that it selects, and
``at=1`` means from the first microsecond. Probabilities are in parts per million (ppm).

A ``Stream`` supplies random numbers. A ``Cast`` describes the scenario's validators, protocol and
time-out. A ``Draw`` bundles both with what has been drawn for the run so far.
"""

from typing import Any, Final

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.reconfiguration import (
    JOINER,
    LEAVING,
    departure_fields,
    leave,
    may_change,
    remaining_validators,
    removable,
)
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import Cast, FaultModel, last_beginning_us
from consensus.declaration import Declaration
from nodes.ledger.governance.validators import FEWEST
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.disk import PowerLoss, TornWrite
from scenarios.faults.membership import AddValidator
from scenarios.faults.network import Mangle
from scenarios.support.rng import PPM, Stream

OFTEN: Final = 1
"""The value of ``disk.rewrite_after`` for runs with power cuts; it compacts at every checkpoint."""
OUTAGE_CHANCE: Final = 60_000
"""Probability (ppm) that a run has power cuts during compaction."""
_CHECKPOINTS: Final = 4
"""A power cut waits for at most this many checkpoints, which suits the length of a search's
runs."""
_TIMEOUTS: Final = 8
"""Torn writes go on for this many time-outs after the latest possible start of another fault."""
VIEWS: Final = (2, 4)
"""Minimum and maximum number of initial views with message loss."""
RIVALS_CHANCE: Final = 300_000
"""Probability (ppm) that those losses are aimed at preparing two blocks for one slot."""
DEPARTURE_CHANCE: Final = 40_000
"""Probability (ppm) that validators leave one after another."""
DOUBLE_CHANCE: Final = 250_000
"""Probability (ppm) that a validator that leaves is both removed and has its licence revoked."""
JOINS: Final = "add-validator"
_INTERVAL: Final = (2, 8)
"""Range of the gap between two departures, in time-outs. An epoch change takes about two, so some
departures overlap."""


def draw_outages(stream: Stream, cast: Cast, model: FaultModel) -> list[Fault]:
    """Occasionally draw torn writes at all validators, plus two or three triggered power cuts.

    At a stable checkpoint a validator replaces two files in turn. It must survive a cut between the
    two, and another after the next boot; timed faults hardly ever hit those moments.
    """
    known = drawn_kinds(model)
    is_possible = {"power-loss", "torn-write"} <= set(known) and not cast.protocol.opaque
    if not is_possible or not stream.chance(OUTAGE_CHANCE):
        return []
    lasts_us = last_beginning_us(cast, model) + _TIMEOUTS * cast.timeout_us
    faults: list[Fault] = [TornWrite(nodes=cast.ids, at=1, for_=lasts_us)]
    # Sometimes drop CHECKPOINTs for a while, so that no new checkpoint replaces the files again.
    if stream.chance(PPM // 2) and cast.protocol.links != "ordered":
        begins = When(event="checkpoint-stable", count=stream.between(1, len(cast.ids) * 2))
        length_us = cast.timeout_us * stream.between(1, 6)
        faults.append(Mangle(type="checkpoint", drop=True, when=begins, for_=length_us))
    for _ in range(stream.between(2, 3)):
        count = stream.between(1, len(cast.ids))
        hit = sorted(stream.sample(cast.ids, count), key=cast.ids.index)
        event = stream.pick(("checkpoint-stable", "checkpoint-stable", "committed", "executed"))
        max_count = _CHECKPOINTS * (1 if event == "checkpoint-stable" else 3)
        node = stream.pick(hit)
        cut = PowerLoss(
            nodes=tuple(hit),
            boundary=stream.pick(("written", "written", "synced")),
            when=When(event=event, node=node, count=stream.between(1, max_count)),
            for_=cast.timeout_us * stream.between(1, 8) // 8,
        )
        faults.append(cut)
    return faults


def weighted_phases(protocol: Declaration) -> tuple[str, ...]:
    """The message types from which a round's lost type is picked. Votes are listed three times, to
    make them likelier than the proposal and the last message of a view change."""
    proposal, *votes = protocol.agreement
    return (*votes * 3, proposal, *protocol.moves[-1:])


def draw_rounds(draw: Draw) -> list[Fault]:
    """For each initial view, draw absent validators and a round that only a few complete.

    After ByzzFuzz (Winter et al., OOPSLA 2023). The validators that got furthest often miss the
    next view, because a view change may lose state that only a few hold.
    """
    stream, known = draw.stream, weighted_phases(draw.cast.protocol)
    faults: list[Fault] = []
    length_us = draw.cast.timeout_us * stream.between(3, 8)
    if draw.later is not None and draw.cast.f and draw.later.chance(RIVALS_CHANCE):
        return draw_rival_blocks(draw, 2 * length_us)
    few: tuple[str, ...] = ()
    for view in range(stream.between(*VIEWS)):
        lost: dict[str, Any] = {"view": view, "drop": True, "at": 1, "for_": length_us}
        # Some validators miss this view: they can't send, can't receive, or both.
        if view and stream.chance(700_000):
            absent = few if few and stream.chance(700_000) else draw.some(draw.cast.f)
            for end in stream.pick((("from_", "to"), ("from_", "to"), ("from_",), ("to",))):
                faults.append(Mangle(**{**lost, end: absent}))
        # One type of message reaches only a few validators, which so get further than the rest.
        if stream.chance(850_000):
            few = draw.some(draw.cast.f + 1)
            rest = tuple(id_ for id_ in draw.cast.ids if id_ not in few)
            faults.append(Mangle(type=stream.pick(known), to=rest, **lost))
    return faults


def draw_rival_blocks(draw: Draw, length_us: int, gap: int | None = None) -> list[Fault]:
    """Draw losses after which one view change must choose between two prepared blocks.

    A few validators prepare a block in view 0, and miss view 1. There the others prepare another,
    and perhaps some decide it. The leader of view 2 must then hear from both groups.

    With ``gap``, a sequence number, only that slot suffers losses in view 0. All validators prepare
    the later slots, so view 1 fills the gap with a null batch, which one validator then decides.
    """
    stream, ids, votes = draw.stream, draw.cast.ids, draw.cast.protocol.agreement[1:]

    def without(*excluded: str) -> tuple[str, ...]:
        return tuple(id_ for id_ in ids if id_ not in excluded)

    def lose(view: int, **fields: Any) -> Fault:
        return Mangle(view=view, drop=True, at=1, for_=length_us, **fields)

    if not votes:
        return []
    few = draw.ordered(stream.sample(without(draw.cast.leaders[1]), stream.between(1, draw.cast.f)))
    unheard = draw.ordered(stream.sample(without(draw.cast.leaders[2], *few), draw.cast.f))
    deciding = unheard[: 1 if gap else stream.below(2)]
    return [
        lose(0, type=votes[0], sequence=gap, to=without(*few)),  # only ``few`` prepare in view 0
        lose(1, from_=few),
        lose(1, to=few),
        lose(1, type=votes[-1], to=without(*deciding)),  # only ``deciding`` commit in view 1
        lose(2, from_=unheard),  # so that view 2's quorum must include ``few``
    ]


def draw_departures(stream: Stream, draw: Draw) -> list[Fault]:
    """Occasionally make honest validators leave one after another, down to the minimum of four.

    The last departure would leave fewer than four, so the ledger must refuse or defer it (PBFT rule
    28). If there are only four at first, one is added. Byzantine validators never exceed f.
    """
    kinds = tuple(kind for kind in LEAVING if kind in drawn_kinds(draw.model))
    if not kinds or not stream.chance(DEPARTURE_CHANCE):
        return []
    faults: list[Fault] = []
    at_us = 1 + stream.below(draw.begin_us)
    if (
        len(draw.cast.ids) == FEWEST
        and JOINS in drawn_kinds(draw.model)
        and may_change(draw, JOINS)
    ):
        draw.changes.append((JOINS, JOINER))
        faults.append(AddValidator(node=JOINER, at=at_us))
    honest = [id_ for id_ in removable(draw) if id_ not in draw.hostile]
    # The first leader leaves either first or last.
    honest.sort(key=lambda id_: id_ != draw.cast.leaders[0])
    leader, rest = honest[:1], honest[1:]
    stream.shuffle(rest)
    for victim in (*leader, *rest) if stream.chance(PPM // 2) else (*rest, *leader):
        kind = stream.pick(kinds)
        if kind == "revoke-licence" and victim not in draw.cast.firms:
            kind = "remove-validator"
        if not may_change(draw, kind):
            break
        members = len(remaining_validators(draw)) + len(draw.changes_of(JOINS))
        at_us += draw.cast.timeout_us * stream.between(*_INTERVAL)
        faults.append(FAULTS[kind](**leave(draw, kind, victim, at_us)))
        if members <= FEWEST:
            break
    return faults


def draw_double_departures(draw: Draw, drawn: list[Fault]) -> list[Fault]:
    """Sometimes pair a validator's removal with a revocation of its licence, or the reverse.

    The two come in either order, from one block to about an epoch apart.
    """
    stream, faults = draw.stream, list[Fault]()
    if not set(LEAVING) <= set(drawn_kinds(draw.model)):
        return faults
    for fault in drawn:
        victim = fault.selectors()[0] if fault.kind in LEAVING else ""
        if victim in draw.cast.firms and stream.chance(DOUBLE_CHANCE):
            gap_us = 2 * draw.cast.timeout_us >> stream.below(8)
            at_us = max(1, (fault.at or 0) + stream.between(0, 2 * gap_us) - gap_us)
            other = LEAVING[1] if fault.kind == LEAVING[0] else LEAVING[0]
            faults.append(FAULTS[other](**departure_fields(draw, other, victim, at_us)))
    return faults
