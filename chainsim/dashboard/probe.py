"""Reads the state of machines and lines between two events, without changing it.

What no trace record says is here: the queues of CPUs and disks, which lines are cut right now,
what one validator holds in its log. Values are read when a frame is drawn.
"""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.simulation.host import Host
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.simulation.world import World
from consensus.types import NodeId
from scenarios.rng import PPM

OPEN: Final = "·"
CUT: Final = "✗"
IMPAIRED: Final = "~"


class NodeProbe(msgspec.Struct, frozen=True, kw_only=True):
    """One validator and its machine now."""

    id: NodeId
    up: bool
    paused: bool
    hostile: bool
    halted: bool
    """It stopped for good: what it holds contradicts what a quorum shows."""
    lying_disk: bool
    """Its disk only claims to make writes durable."""
    slow: int
    """Its CPU takes this many times as long; 1: as usual."""
    slow_disk: int
    """The same of its disk."""
    epoch: int
    """Of the newest committee that it knows."""
    view: int
    active: bool
    """False during a view change."""
    executed: int
    cpu_queue: int
    """Events that wait for its CPU."""
    disk_queue: int
    """Writes that no fsync has made durable yet."""


class Probe(msgspec.Struct, frozen=True):
    """The machines at one moment."""

    nodes: tuple[NodeProbe, ...]
    lines: tuple[str, ...]
    """A row per sender, a character per receiver: open, cut or impaired; a blank on the
    diagonal."""
    messages: int
    """Handed to the network so far, per receiver."""
    dropped: int
    causes: tuple[tuple[str, int], ...]
    """Why messages were dropped, the most frequent first."""

    def cut(self) -> frozenset[tuple[NodeId, NodeId]]:
        """Lines (from, to) on which nothing arrives."""
        ids = [node.id for node in self.nodes]
        return frozenset(
            (source, target)
            for source, row in zip(ids, self.lines, strict=True)
            for target, mark in zip(ids, row, strict=True)
            if mark == CUT
        )


def look(world: World) -> Probe:
    """Reads the world as it stands."""
    sent, causes = world.traffic()
    ranked = sorted(causes.items(), key=lambda item: (-item[1], item[0]))
    return Probe(
        tuple(_node(world, host) for host in world.validators),
        tuple(_line(world, host) for host in world.validators),
        sent,
        sum(causes.values()),
        tuple(ranked),
    )


def _node(world: World, host: Host) -> NodeProbe:
    node = host.node
    view, active, executed, _ = (0, True, 0, 0) if node is None else node.status()  # type: ignore[attr-defined]
    return NodeProbe(
        id=host.id,
        up=host.up,
        paused=host.paused,
        hostile=world.director.is_hostile(host),
        halted=bool(getattr(node, "halted", "")),
        lying_disk=host.disk.lies,
        slow=host.factor_ppm // PPM,
        slow_disk=host.fsync_factor_ppm // PPM,
        epoch=0 if node is None else node.committee.epoch,  # type: ignore[attr-defined]
        view=view,
        active=active,
        executed=executed,
        cpu_queue=host.ingress.waiting,
        disk_queue=host.disk.appended - host.disk.synced if host.up else 0,
    )


def _line(world: World, host: Host) -> str:
    return "".join(
        " " if other is host else _mark(world.now_us, host.rules.get(other.instance, ()))
        for other in world.validators
    )


def _mark(now_us: int, rules: tuple[LinkRule, ...]) -> str:
    for rule in rules:
        flapping = rule.flapping
        down = flapping is not None and flapping.is_down(now_us)
        if rule.cut or rule.clog is not None or down or rule.loss >> CHANCE_BITS:
            return CUT
    return IMPAIRED if rules else OPEN
