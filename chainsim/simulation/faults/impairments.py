"""Summarises which nodes and links the active faults impair, for the liveness checks.

No progress is required of an impaired CPU, disk or link. A fault impairs no link until it has
affected a message. A link that is only slower, or loses up to half of its messages, isn't impaired;
the record gives the worst such latency and loss.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import Host
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.simulation.mangling import Flapping
from chainsim.trace.records import FlappingLinks, Hindered
from scenarios.faults.primitives import Slow, SlowDisk
from scenarios.rng import PPM

CERTAIN: Final = 1 << CHANCE_BITS
"""Probability 1, in the units of link rules."""
MAX_LOSS: Final = CERTAIN // 2
"""A link with a higher loss rate counts as impaired."""


def hindered(
    now_us: int, world: Cluster, active: Iterable[Window], occupied: Iterable[Host] = ()
) -> Hindered:
    """The record of nodes and links that the ``active`` faults impair. ``occupied`` hosts still
    count, because they are finishing work that began while they were slow."""
    machines: dict[str, None] = dict.fromkeys(host.id for host in occupied)
    impaired: dict[tuple[int, int], None] = {}
    cut: dict[tuple[int, int], None] = {}
    lost: dict[tuple[int, int], int] = {}
    flapping: dict[Flapping, list[tuple[int, int]]] = {}
    by_fault: dict[int, list[tuple[int, int]]] = {}
    latency_us = 0
    for window in active:
        if window.links and any(host.kind == "client" for host in window.hosts):
            by_fault[window.planned.index] = [entry[:2] for entry in window.links]
        for primitive in window.planned.primitives:
            if isinstance(primitive, Slow | SlowDisk) and primitive.factor_ppm > PPM:
                machines.update((host.id, None) for host in window.hit(primitive.nodes))
        for rule, entries in groupby(window.links or (), itemgetter(2)):
            links = [entry[:2] for entry in entries]
            chance = max(rule.loss, rule.corrupt)
            if rule.cut or rule.gate or rule.clog or chance >= CERTAIN:
                for source, target in links:
                    cut[source, target] = None
                    if world.network.ORDERED:
                        cut[target, source] = None
            if rule.flapping:
                flapping.setdefault(rule.flapping, []).extend(links)
            if not window.touched.counts:
                continue
            impairs, rule_us = _impairs(rule), _latency_us(rule)
            for link in links:
                if impairs or link in cut:
                    impaired[link] = None
                    continue
                latency_us = max(latency_us, rule_us)
                if chance:
                    arrives = CERTAIN - lost.get(link, 0)
                    lost[link] = CERTAIN - arrives * (CERTAIN - chance) // CERTAIN
    impaired.update((link, None) for link, chance in lost.items() if chance > MAX_LOSS)
    names = ["", *(host.id for host in world.hosts[1:])]

    def named(links: Iterable[tuple[int, int]]) -> tuple[tuple[str, str], ...]:
        return tuple([(names[source], names[target]) for source, target in links])

    return Hindered(
        now_us,
        "",
        tuple(machines),
        named(impaired),
        latency_us,
        max((chance for link, chance in lost.items() if link not in impaired), default=0)
        * PPM
        // CERTAIN,
        named(cut),
        tuple(
            FlappingLinks(named(links), it.since_us, it.down_us, it.up_us)
            for it, links in flapping.items()
        ),
        {index: named(links) for index, links in by_fault.items()},
    )


def _impairs(rule: LinkRule) -> bool:
    """Whether a fault's link rule makes the link too unreliable to require progress over it."""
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
