"""Draws random faults that order validators to start a view change, and delay messages meanwhile.

A view change by time-out happens only after the old view has gone quiet. An ordered one (a
*request*) can come in the middle of a vote, so that the old view's messages meet those of the new
one. ``Draw`` holds the search's random stream, and its ``cast`` describes validators and protocol.
"""

from typing import Any, Final

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.rare_faults import CHANGE_VIEW, is_drawn
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from scenarios.faults import Fault
from scenarios.faults.network import Mangle
from scenarios.faults.process import ChangeView
from scenarios.support.rng import PPM

MAX_REQUESTS: Final = 3
"""The most requests in a row; a later one may interrupt the view change that is under way."""
HOLD_CHANCE: Final = 750_000
"""Probability (ppm) that messages are held across the requests."""


def draw_view_changes(draw: Draw) -> list[Fault]:
    """Occasionally tell validators to leave their view, mostly while some messages are held."""
    stream, protocol = draw.stream, draw.cast.protocol
    if not protocol.leaves_on_request or not is_drawn(draw, CHANGE_VIEW):
        return []
    # Trigger it by a protocol event, whose exact moment a random time would almost always miss.
    if stream.chance(PPM // 4):
        return [ChangeView(nodes=_draw_requesters(draw), when=draw.trigger({}))]
    held = None
    if "mangle" in drawn_kinds(draw.model) and stream.chance(HOLD_CHANCE):
        # Hold a message type of the normal case (``agreement``) or of a view change (``moves``).
        held = stream.pick((*protocol.agreement, *protocol.moves))
    return requests_across_hold(draw, held)


def requests_across_hold(draw: Draw, held: str | None) -> list[Fault]:
    """Draw requests for a view change. Messages of the type ``held``, if there is one, are kept
    from some validators from before the first request until after the last."""
    stream, cast = draw.stream, draw.cast
    at_us = start_us = draw.moment_us()
    faults: list[Fault] = []
    for _ in range(stream.between(1, MAX_REQUESTS)):
        at_us += _gap_us(draw)
        faults.append(ChangeView(nodes=_draw_requesters(draw), at=at_us))
    if held is None:
        return faults
    receivers = stream.pick((cast.ids, draw.some(len(cast.ids))))
    release: dict[str, Any] = {"hold": True}
    # Sometimes release the messages only when the receiver votes in a later view.
    if cast.protocol.votes and stream.chance(PPM // 3):
        release = {"hold_until": stream.pick(cast.protocol.agreement[1:])}
    length_us = at_us + _gap_us(draw) - start_us
    return [Mangle(type=held, to=receivers, at=start_us, for_=length_us, **release), *faults]


def _draw_requesters(draw: Draw) -> tuple[str, ...]:
    """Draw the validators that ask for the view change. Their number is 1 (too few to make the
    others join), f + 1 (just enough), or all."""
    ids = draw.cast.ids
    count = draw.stream.pick((1, draw.cast.f + 1, draw.cast.f + 1, len(ids)))
    return draw.ordered(draw.stream.sample(ids, count))


def _gap_us(draw: Draw) -> int:
    """Draw 1/16 of a time-out to a whole one, so that most requests precede any time-out."""
    return max(1, draw.cast.timeout_us >> draw.stream.below(5))
