"""Takes a snapshot (a *probe*) of the simulated hosts and links, for a frame of the dashboard.

It covers state that the run's trace lacks, such as CPU and disk queues and the links that are
currently cut. It is taken between two events, and changes nothing.
"""

from typing import Final

import msgspec

from chainsim.simulation.host import SimHost
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.simulation.world import World
from consensus.accountability.rejections import Rejection
from consensus.types import NodeId
from nodes.touched import Deeds

OPEN: Final = "·"
CUT: Final = "✗"
IMPAIRED: Final = "~"


class NodeProbe(msgspec.Struct, frozen=True, kw_only=True):
    """A snapshot of one validator and its host."""

    id: NodeId
    up: bool
    paused: bool
    byzantine: bool
    diverged: bool = False
    """Whether its ledger is wrong. Its votes then help only until the next checkpoints."""
    epoch: int
    """Epoch of the newest committee that the validator knows."""
    view: int
    active: bool
    """False during a view change."""
    executed: int
    """The height of the last block that it has executed."""
    cpu_queue: int
    """Number of events waiting for the CPU."""
    disk_queue: int
    """Writes that no fsync has made durable yet."""
    moved_to: str = ""
    """The city of the validator's standby site while it is there; otherwise empty."""


class NetworkProbe(msgspec.Struct, frozen=True):
    """A snapshot of all validators and the links between them."""

    nodes: tuple[NodeProbe, ...]
    links: tuple[str, ...]
    """Link matrix: a string per sender, with ``OPEN``, ``CUT`` or ``IMPAIRED`` per receiver."""
    messages: int
    """Messages sent so far, counted once per receiver."""
    dropped: int
    causes: tuple[tuple[str, int], ...]
    """(cause, count) of dropped messages, most frequent first."""
    deeds: dict[int, tuple[Deeds, ...]] = {}
    """Index of a fault -> the attacks of its Byzantine validators since it last became active."""
    rejected: dict[Rejection, int] = {}
    """The forgeries that validators have rejected so far, by reason."""


def take_probe(world: World) -> NetworkProbe:
    """Takes a snapshot of the world's validators and links."""
    sent, causes = world.traffic()
    ranked = sorted(causes.items(), key=lambda item: (-item[1], item[0]))
    return NetworkProbe(
        tuple(_probe_node(world, host) for host in world.validators),
        tuple(_links_from(world, host) for host in world.validators),
        sent,
        sum(causes.values()),
        tuple(ranked),
        world.faults.deeds(),
        dict(world.rejected),
    )


def _probe_node(world: World, host: SimHost) -> NodeProbe:
    node = host.node
    view, active, executed, _ = (0, True, 0, 0) if node is None else node.status()  # type: ignore[attr-defined]
    return NodeProbe(
        id=host.id,
        up=host.up,
        paused=host.paused,
        byzantine=world.faults.is_hostile(host),
        diverged=world.faults.miscalculations.has_diverged(host.id),
        epoch=0 if node is None else node.committee.epoch,  # type: ignore[attr-defined]
        view=view,
        active=active,
        executed=executed,
        cpu_queue=host.ingress.waiting,
        disk_queue=host.disk.appended - host.disk.synced if host.up else 0,
        moved_to=host.city if host.city != host.home_city else "",
    )


def _links_from(world: World, host: SimHost) -> str:
    return "".join(
        " " if other is host else _link_symbol(world.now_us, host.rules.get(other.instance, ()))
        for other in world.validators
    )


def _link_symbol(now_us: int, rules: tuple[LinkRule, ...]) -> str:
    """The symbol of a link, given the rules that faults have put on it."""
    for rule in rules:
        flapping = rule.flapping
        down = flapping is not None and flapping.is_down(now_us)
        # A clog holds all messages back. `loss` is a probability in units of 2**-CHANCE_BITS, so
        # the shift leaves something only if every message is lost.
        if rule.cut or rule.clog is not None or down or rule.loss >> CHANCE_BITS:
            return CUT
    return IMPAIRED if rules else OPEN
