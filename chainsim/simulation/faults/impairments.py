"""Which active faults hold up a node, to judge whether it owes progress.

A held CPU, disk or line isn't to be relied on. A fault that hasn't touched a message yet holds no
line. Neither does one that makes a link slower or loses up to half of its messages; the record then
says how slow and how lossy the worst line is.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from chainsim.simulation.faults.windows import Window
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.trace.records import Hindered
from scenarios.faults.primitives import Slow, SlowDisk
from scenarios.rng import PPM

if TYPE_CHECKING:
    from chainsim.simulation.cluster import Cluster
    from chainsim.simulation.host import Host

CERTAIN: Final = 1 << CHANCE_BITS
"""The chance of what always happens, as lines count it."""
MOST_LOST: Final = CERTAIN // 2
"""A line that loses more is held."""


def hindered(
    now_us: int, world: Cluster, active: Iterable[Window], occupied: Iterable[Host] = ()
) -> Hindered:
    """What the ``active`` windows hold from now on; ``occupied`` machines are still at work that
    began while they were slow."""
    machines: dict[str, None] = dict.fromkeys(host.id for host in occupied)
    held: dict[tuple[int, int], None] = {}
    cut: dict[tuple[int, int], None] = {}
    lost: dict[tuple[int, int], int] = {}
    latency_us = 0
    for window in active:
        for primitive in window.planned.primitives:
            if isinstance(primitive, Slow | SlowDisk) and primitive.factor_ppm > PPM:
                machines.update((host.id, None) for host in window.hit(primitive.nodes))
        for source, target, rule in window.lines or ():
            line = (source, target)
            if rule.cut or rule.clog or max(rule.loss, rule.corrupt) >= CERTAIN:
                cut[line] = None
            if not window.touched.counts:
                continue
            if line in cut or _holds(rule):
                held[line] = None
                continue
            latency_us = max(latency_us, _latency_us(rule))
            chance = max(rule.loss, rule.corrupt)
            if chance:
                arrives = CERTAIN - lost.get(line, 0)
                lost[line] = CERTAIN - arrives * (CERTAIN - chance) // CERTAIN
    held.update((line, None) for line, chance in lost.items() if chance > MOST_LOST)
    names = ["", *(host.id for host in world.hosts[1:])]
    return Hindered(
        now_us,
        "",
        tuple(machines),
        tuple((names[source], names[target]) for source, target in held),
        latency_us,
        max((chance for line, chance in lost.items() if line not in held), default=0)
        * PPM
        // CERTAIN,
        tuple((names[source], names[target]) for source, target in cut),
    )


def _holds(rule: LinkRule) -> bool:
    """Whether nothing is owed over a link under this rule."""
    mangles = rule.mangler is not None and (
        rule.mangler.action.drop or rule.mangler.action.field is not None
    )
    return bool(rule.flapping or rule.bandwidth_bps is not None or mangles)


def _latency_us(rule: LinkRule) -> int:
    latency_us = rule.latency_us or 0
    if rule.mangler is not None:
        latency_us = max(latency_us, rule.mangler.action.delay_us)
    if rule.ranks is not None:
        latency_us = max(latency_us, rule.ranks.longest_us)
    return latency_us
