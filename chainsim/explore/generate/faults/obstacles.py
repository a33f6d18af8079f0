"""Draws temporary faults that hinder a lagging validator (the *laggard*) while it catches up.

The random search uses these *obstacles* to test state transfer. In a transfer, the laggard fetches
a checkpoint's state in *pieces* from its honest peers, the *sources*, and then the blocks after it.

Each function below draws one kind of obstacle, and returns its faults. A ``Mangle`` fault drops or
delays the messages that it selects. Lengths are multiples of the time-out of the scenario's
protocol.
"""

from typing import Any, NamedTuple

from chainsim.explore.generate.faults.draw import Draw
from consensus.common.leases import LEASE_INTERVALS
from scenarios.faults import Fault, When
from scenarios.faults.base import SENT
from scenarios.faults.membership import RotateKey
from scenarios.faults.network import Mangle
from scenarios.faults.process import Crash


class Absence(NamedTuple):
    """The period in which a validator falls behind, and the roles of its peers."""

    laggard: str
    deserters: tuple[str, ...]
    """The f peers that later stop voting, so that a quorum needs the laggard."""
    sources: tuple[str, ...]
    """The honest peers."""
    at_us: int
    until_us: int


def draw_obstacles(draw: Draw, absence: Absence) -> list[Fault]:
    """Draw one to three different obstacles."""
    kinds = _slow_pieces, _lapsed_lease, _crash, _lost_proofs, _late_blocks, _new_views, _new_epochs
    chosen = draw.stream.sample(kinds, draw.stream.between(1, 3))
    return [fault for obstacle in chosen for fault in obstacle(draw, absence)]


def _timing_in_transfer(draw: Draw, absence: Absence, timeouts: int) -> dict[str, Any]:
    """Return the arguments for a fault that begins when the laggard sends its 1st, 2nd, 4th or 8th
    request for a piece, and lasts for ``timeouts`` time-outs."""
    count = draw.stream.pick((1, 2, 4, 8))
    when = When(event=SENT, type="fetch-state", node=absence.laggard, count=count)
    return {"when": when, "for_": timeouts * draw.cast.timeout_us}


def _slow_pieces(draw: Draw, absence: Absence) -> list[Fault]:
    """Delay the pieces, so that newer checkpoints and blocks pile up during the transfer."""
    delay_us = draw.cast.timeout_us * draw.stream.between(1, 6) // 2
    return [Mangle(type="state", delay=delay_us, **_timing_in_transfer(draw, absence, 8))]


def _lapsed_lease(draw: Draw, absence: Absence) -> list[Fault]:
    """Drop the laggard's messages for so long that the sources may discard the state that it is
    fetching. They keep that state for only ``LEASE_INTERVALS`` after a request."""
    during = _timing_in_transfer(draw, absence, LEASE_INTERVALS + 2)
    return [Mangle(from_=(absence.laggard,), drop=True, **during)]


def _crash(draw: Draw, absence: Absence) -> list[Fault]:
    """Crash the laggard, one source or all sources during the transfer."""
    nodes = draw.stream.pick(((absence.laggard,), absence.sources[:1], absence.sources))
    return [Crash(nodes=nodes, **_timing_in_transfer(draw, absence, draw.stream.between(1, 6)))]


def _lost_proofs(draw: Draw, absence: Absence) -> list[Fault]:
    """Drop the proofs of stable checkpoints on their way to the returning laggard. It then learns
    of newer states only from single CHECKPOINT messages, often from fewer than a quorum."""
    length_us = draw.cast.timeout_us * draw.stream.between(3, 8)
    lost: dict[str, Any] = {"to": (absence.laggard,), "at": absence.until_us, "for_": length_us}
    return [Mangle(type="state-proof", drop=True, **lost)]


def _late_blocks(draw: Draw, absence: Absence) -> list[Fault]:
    """Delay the blocks that the laggard needs after the state, so that newer checkpoints arrive
    before them."""
    types = (*draw.cast.protocol.agreement, "certified-batch")
    delay_us = draw.cast.timeout_us * draw.stream.between(2, 6)
    during = _timing_in_transfer(draw, absence, 8)
    return [Mangle(type=types, to=(absence.laggard,), delay=delay_us, **during)]


def _new_views(draw: Draw, absence: Absence) -> list[Fault]:
    """Drop one type of consensus message at about the time when the laggard returns, so that the
    others change views while a block is unfinished."""
    lost, timeout_us = draw.stream.pick(draw.cast.protocol.agreement), draw.cast.timeout_us
    at_us = absence.until_us + timeout_us * draw.stream.between(-2, 2)
    return [Mangle(type=lost, drop=True, at=at_us, for_=timeout_us * draw.stream.between(2, 8))]


def _new_epochs(draw: Draw, absence: Absence) -> list[Fault]:
    """Rotate the keys of one or two sources during the absence. Each rotation changes the validator
    set, so the laggard needs the proofs of these changes too."""
    times_us = absence.at_us, (absence.at_us + absence.until_us) // 2
    nodes = absence.sources[: draw.stream.between(1, 2)]
    return [RotateKey(node=node, at=at_us) for node, at_us in zip(nodes, times_us, strict=False)]
