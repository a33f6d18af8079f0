"""Draws temporary faults that hinder a lagging validator (the *laggard*) while it catches up.

The laggard fetches a checkpoint's state in *pieces* from its honest peers, the *sources*, and then
the blocks after it. Each private function draws one obstacle, and its docstring says what then
happens. A ``Mangle`` fault drops or delays the messages that it selects.
"""

from __future__ import annotations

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
    """The f peers that later stop voting."""
    sources: tuple[str, ...]
    """The honest peers."""
    at_us: int
    until_us: int


def draw_obstacles(draw: Draw, absence: Absence) -> list[Fault]:
    """Draw one to three different obstacles."""
    known = _slow_pieces, _lapsed_lease, _crash, _no_proof, _late_blocks, _new_views, _new_epochs
    chosen = draw.stream.sample(known, draw.stream.between(1, 3))
    return [fault for obstacle in chosen for fault in obstacle(draw, absence)]


def _in_transfer(draw: Draw, absence: Absence, timeouts: int) -> dict[str, Any]:
    """The timing of a fault that begins with one of the laggard's first requests for a piece."""
    count = draw.stream.pick((1, 2, 4, 8))
    when = When(event=SENT, type="fetch-state", node=absence.laggard, count=count)
    return {"when": when, "for_": timeouts * draw.cast.timeout_us}


def _slow_pieces(draw: Draw, absence: Absence) -> list[Fault]:
    """Later checkpoints become stable during the transfer, and blocks pile up behind it."""
    delay_us = draw.cast.timeout_us * draw.stream.between(1, 6) // 2
    return [Mangle(type="state", delay=delay_us, **_in_transfer(draw, absence, 8))]


def _lapsed_lease(draw: Draw, absence: Absence) -> list[Fault]:
    """The sources hear nothing from the laggard for so long that they may discard the state that it
    is fetching, which they keep only for ``LEASE_INTERVALS``."""
    during = _in_transfer(draw, absence, LEASE_INTERVALS + 2)
    return [Mangle(from_=(absence.laggard,), drop=True, **during)]


def _crash(draw: Draw, absence: Absence) -> list[Fault]:
    """The laggard or honest sources crash during the transfer."""
    nodes = draw.stream.pick(((absence.laggard,), absence.sources[:1], absence.sources))
    return [Crash(nodes=nodes, **_in_transfer(draw, absence, draw.stream.between(1, 6)))]


def _no_proof(draw: Draw, absence: Absence) -> list[Fault]:
    """The laggard gets no proofs of checkpoints, and so learns of states only from single
    CHECKPOINTs, often fewer than a quorum."""
    length_us = draw.cast.timeout_us * draw.stream.between(3, 8)
    lost: dict[str, Any] = {"to": (absence.laggard,), "at": absence.until_us, "for_": length_us}
    return [Mangle(type="state-proof", drop=True, **lost)]


def _late_blocks(draw: Draw, absence: Absence) -> list[Fault]:
    """Checkpoints overtake the blocks that the laggard needs after its first state."""
    types = (*draw.cast.protocol.agreement, "certified-batch")
    delay_us = draw.cast.timeout_us * draw.stream.between(2, 6)
    during = _in_transfer(draw, absence, 8)
    return [Mangle(type=types, to=(absence.laggard,), delay=delay_us, **during)]


def _new_views(draw: Draw, absence: Absence) -> list[Fault]:
    """The others change views over an unfinished block, at about the time of the return."""
    lost, timeout_us = draw.stream.pick(draw.cast.protocol.agreement), draw.cast.timeout_us
    at_us = absence.until_us + timeout_us * draw.stream.between(-2, 2)
    return [Mangle(type=lost, drop=True, at=at_us, for_=timeout_us * draw.stream.between(2, 8))]


def _new_epochs(draw: Draw, absence: Absence) -> list[Fault]:
    """Sources change their keys, so the laggard needs the proofs of later validator sets."""
    times_us = absence.at_us, (absence.at_us + absence.until_us) // 2
    nodes = absence.sources[: draw.stream.between(1, 2)]
    return [RotateKey(node=node, at=at_us) for node, at_us in zip(nodes, times_us, strict=False)]
