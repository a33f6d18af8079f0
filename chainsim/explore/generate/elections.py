"""Draws crashes and cuts around elections, and the loss of a leader, for electing protocols.

Safety then rests on what a voter remembers between two candidates, and on what a new leader does
with the entries of the last. Timed faults hardly ever hit those moments.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from chainsim.explore.generate.draw import Draw
from chainsim.explore.generate.drawing import drawn_kinds
from consensus.declaration import LEADER_ELECTED
from consensus.types import quorum_size
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.base import SENT

CHANCE: Final = 450_000
"""Probability (ppm) that a run has one of these patterns."""
LOSS_CHANCE: Final = 200_000
"""Probability (ppm) that a run loses validators for good."""


def draw_elections(draw: Draw) -> list[Fault]:
    """Often draw one pattern whose fault kinds the model allows."""
    kinds = set(drawn_kinds(draw.model))
    patterns = [pattern for pattern, needs in _PATTERNS if needs <= kinds]
    is_possible = patterns and draw.cast.protocol.elects and len(draw.cast.ids) > 2
    if not is_possible or not draw.stream.chance(CHANCE):
        return []
    return draw.stream.pick(patterns)(draw)


def draw_lost_leader(draw: Draw) -> list[Fault]:
    """Sometimes crash or cut off the leader for good, and at times its successors too.

    The progress bound of an opaque protocol is longer than any temporary fault, so a protocol that
    waits for its leader to return would pass without this. The fault budget keeps a quorum.
    """
    stream, cast = draw.stream, draw.cast
    kinds = [kind for kind in ("crash", "isolate") if kind in drawn_kinds(draw.model)]
    if not cast.protocol.opaque or not (kinds and cast.f and stream.chance(LOSS_CHANCE)):
        return []
    faults, at_us = [], draw.moment_us()
    for _ in range(stream.between(1, cast.f)):
        victim = stream.pick(("primary", "primary", stream.pick(cast.ids)))
        faults.append(_fault(stream.pick(kinds), node=victim, at=at_us))
        at_us += _term_us(draw)
    return faults


def _two_candidates(draw: Draw) -> list[Fault]:
    """Let two groups share only the voters in the overlap of their quorums. Those restart after
    their vote, and the winner is cut off before the other group hears of it."""
    stream, cast = draw.stream, draw.cast
    ids = stream.sample(cast.ids, len(cast.ids))
    side = max(1, len(ids) - quorum_size(len(ids), cast.protocol.fault_model))
    groups = draw.ordered(ids[:side]), draw.ordered(ids[side : 2 * side])
    voters = draw.ordered(ids[2 * side :])
    elected = When(event=LEADER_ELECTED)
    length_us = cast.timeout_us * stream.between(4, 12)
    faults = [
        _fault("partition", groups=groups, bridge=voters, at=1, for_=length_us),
        _fault("isolate", node="primary", when=elected, for_=length_us),
    ]
    for voter in voters:  # with PreVote, the vote is its second message
        voted = When(event=SENT, node=voter, count=stream.between(1, 2))
        when = stream.pick((elected, voted))
        faults.append(_fault("crash", node=voter, when=when, for_=_blink_us(draw)))
    return faults


def _blackouts(draw: Draw) -> list[Fault]:
    """Crash all validators at once, one to three times, mostly at a protocol step. One of them may
    stay down for longer, so that the others must do without what it knows."""
    stream, cast = draw.stream, draw.cast
    faults = []
    for _ in range(stream.between(1, 3)):
        start = draw.start()
        faults.append(_fault("crash", nodes=cast.ids, for_=_blink_us(draw), **start))
        if stream.chance(500_000):
            late = stream.pick(("primary", *cast.ids))
            faults.append(_fault("crash", node=late, for_=_term_us(draw), **start))
    return faults


def _short_reigns(draw: Draw) -> list[Fault]:
    """Cut off or crash several leaders in a row, so that logs hold uncommitted entries of several
    terms (figure 8 of the Raft paper)."""
    stream = draw.stream
    kind = stream.pick(("isolate", "isolate", "crash"))
    faults = [_fault(kind, node="primary", for_=_term_us(draw), **draw.start())]
    for count in range(2, stream.between(3, 6)):
        when = When(event=LEADER_ELECTED, count=count)
        kind = stream.pick(("isolate", "crash"))
        faults.append(_fault(kind, node="primary", when=when, for_=_term_us(draw)))
    return faults


def _blink_us(draw: Draw) -> int:
    """A downtime that is over before the next election."""
    return max(1_000, draw.cast.timeout_us >> draw.stream.between(3, 8))


def _term_us(draw: Draw) -> int:
    """A downtime in which the others can elect a leader."""
    return draw.cast.timeout_us * draw.stream.between(2, 6)


def _fault(kind: str, **fields: Any) -> Fault:
    return FAULTS[kind](**fields)


_PATTERNS: Final[tuple[tuple[Callable[[Draw], list[Fault]], set[str]], ...]] = (
    (_two_candidates, {"crash", "isolate", "partition"}),
    (_blackouts, {"crash"}),
    (_short_reigns, {"crash", "isolate"}),
)
"""Each pattern, with the fault kinds that the model must allow for it."""
