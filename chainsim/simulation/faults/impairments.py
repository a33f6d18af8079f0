"""Summarises which nodes and links the active faults impair, for the liveness checks.

The checks require no progress of an impaired CPU, disk or link. A link counts as impaired only once
its fault has affected a message. A link that is merely slower, or loses at most half of its
messages, isn't impaired; the summary gives the worst such latency and loss instead.

A ``Window`` is one active period of a fault, and a ``LinkRule`` its effect on one link. A link is a
pair of host numbers, (sender, receiver). A rule's ``mangler`` acts only on selected messages.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby, product
from operator import itemgetter
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.links import CERTAIN, LinkRule
from chainsim.simulation.mangling import Flapping
from chainsim.simulation.network.paths import cuts_link
from chainsim.trace.records import FlappingLinks, Hindered
from consensus.messages import Message, Reply, Request
from consensus.types import TWIN
from scenarios.faults.primitives import PICKED, Slow, SlowDisk
from scenarios.support.rng import PPM

_Link = tuple[int, int]
MAX_LOSS: Final = CERTAIN // 2
"""A link with a higher loss rate counts as impaired."""
_CLIENT_MESSAGES: Final[tuple[type[Message], ...]] = (Request, Reply)
"""The message type that a client sends, and the one that it receives."""


def impairment_record(
    now_us: int, world: Cluster, active: Iterable[Window], occupied: Iterable[SimHost] = ()
) -> Hindered:
    """Return the record of what the ``active`` faults impair. ``occupied`` are hosts whose fault
    has ended, but that are still finishing slow work; they count as impaired too."""
    machines: dict[str, None] = dict.fromkeys(host.id for host in occupied)
    links = _LinkEffects(world)
    for window in active:
        clients = {host.instance for host in window.present if host.kind == "client"}
        links.add_client_links(window, clients)
        for primitive in window.planned.primitives:
            if isinstance(primitive, Slow | SlowDisk) and primitive.factor_ppm > PPM:
                machines.update((host.id, None) for host in window.at_sites(primitive.nodes))
        for rule, entries in groupby(window.links or (), itemgetter(2)):
            pairs = [(sender, receiver) for sender, receiver, _ in entries]
            links.add_blockages(window.planned.index, rule, pairs)
            if window.touched.counts:  # the fault has affected a message
                links.add_impairments(rule, pairs, clients)
    return links.record(now_us, tuple(machines))


class _LinkEffects:
    """Collects the fields of ``Hindered`` that concern links; that class documents each of them."""

    def __init__(self, world: Cluster) -> None:
        self.world = world
        self.impaired: dict[_Link, tuple[str, ...] | None] = {}  # message types; None means all
        self.cut: dict[_Link, None] = {}
        self.lost: dict[_Link, int] = {}
        self.flapping: dict[Flapping, list[_Link]] = {}
        self.by_fault: dict[int, list[_Link]] = {}
        self.filtered: list[_Link] = []
        self.degraded: list[_Link] = []
        self.dropped: list[tuple[tuple[str, ...], list[_Link]]] = []
        self.losses: list[tuple[int, tuple[str, ...], list[_Link]]] = []
        self.delayed: list[tuple[tuple[str, ...], list[_Link]]] = []
        self.latency_us = self.shared_us = 0
        self.shared: set[_Link] = set()

    def add_client_links(self, window: Window, targeted_clients: set[int]) -> None:
        for client, link, rule in _faulty_client_links(self.world, window):
            if _filters_all(rule):
                self.filtered.append(link)
            if client in targeted_clients:
                self.degraded.append(link)
        if window.links and targeted_clients:
            self.by_fault[window.planned.index] = [entry[:2] for entry in window.links]

    def add_blockages(self, fault: int, rule: LinkRule, links: list[_Link]) -> None:
        types = rule.mangler.action.types if rule.mangler else ()
        if blocks_all_messages(rule) or rule.flapping or _filters_all(rule):
            self.losses.append((fault, types, links))
        if blocks_all_messages(rule):
            # An ordered connection needs both directions, so a cut in one stops the other too.
            if self.world.network.ORDERED:
                self.losses.append((fault, (), [(b, a) for a, b in links]))
            for source, target in links:
                self.cut[source, target] = None
                if self.world.network.ORDERED:
                    self.cut[target, source] = None
        withholds = rule.mangler and (rule.mangler.action.drop or rule.holds_until_end)
        if withholds and _filters_all(rule):
            self.dropped.append((types, links))
        if rule.flapping:
            self.flapping.setdefault(rule.flapping, []).extend(links)

    def add_impairments(self, rule: LinkRule, links: list[_Link], clients: set[int]) -> None:
        types = rule.mangler.action.types if rule.mangler else ()
        if self.world.network.ORDERED and rule.holds_until_end:
            types = ()  # messages of all types wait behind a held one
        if types and rule.mangler and rule.mangler.action.delay_us:
            self.delayed.append((types, links))
        impairs, rule_us, chance = _impairs(rule), _latency_us(rule), max(rule.loss, rule.corrupt)
        for link in links:
            if impairs or link in self.cut:
                known = self.impaired.get(link, ())
                self.impaired[link] = (*known, *types) if types and known is not None else None
                continue
            self.latency_us = max(self.latency_us, rule_us)
            if clients.isdisjoint(link):
                self.shared_us = max(self.shared_us, rule_us)
                self.shared.add(link)
            if chance:  # Several faults on one link lose messages independently of each other.
                arrives = CERTAIN - self.lost.get(link, 0)
                self.lost[link] = CERTAIN - arrives * (CERTAIN - chance) // CERTAIN

    def record(self, now_us: int, machines: tuple[str, ...]) -> Hindered:
        impaired, lost = self.impaired, self.lost
        impaired.update((link, None) for link, chance in lost.items() if chance > MAX_LOSS)
        names = ["", *(host.id for host in self.world.hosts[1:])]
        # A twin that faults can't name is in no link of theirs.
        has_twins = any(host.kind == "twin" and not host.shadow_of for host in self.world.hosts[1:])

        def named(links: Iterable[_Link]) -> tuple[tuple[str, str], ...]:
            pairs = tuple([(names[source], names[target]) for source, target in links])
            return _between_originals(pairs, self.world) if has_twins else pairs

        def loss_ppm(links: Iterable[_Link]) -> int:
            chances = (lost.get(link, 0) for link in links if link not in impaired)
            return max(chances, default=0) * PPM // CERTAIN

        return Hindered(
            now_us,
            "",
            machines,
            named(impaired),
            self.latency_us,
            loss_ppm(lost),
            named(self.cut),
            tuple(
                FlappingLinks(named(links), rhythm.since_us, rhythm.down_us, rhythm.up_us)
                for rhythm, links in self.flapping.items()
            ),
            {index: named(links) for index, links in self.by_fault.items()},
            named(self.filtered),
            named(self.degraded),
            (self.shared_us, loss_ppm(self.shared)),
            tuple((types, named(links)) for types, links in self.dropped),
            tuple(
                (names[source], names[target], types)
                for (source, target), types in impaired.items()
                if types and (source, target) not in lost
            ),
            tuple((index, types, named(links)) for index, types, links in self.losses),
            tuple((types, named(links)) for types, links in self.delayed),
        )


def _between_originals(
    links: tuple[tuple[str, str], ...], world: Cluster
) -> tuple[tuple[str, str], ...]:
    """Reduce affected links to those between nodes that the checks know. They see a validator and
    its *twin*, a second copy, as one node, whose link is affected only if that of each copy is."""
    twins = {id_: id_ + TWIN for id_ in world.network.twins}
    for validator in world.shadows:
        del twins[validator.id]
    affected = set(links)
    kept = []
    for link in links:
        copies = [(name, twins.get(name, name)) for name in link]
        has_twin = any(name.endswith(TWIN) for name in link)
        if not has_twin and affected.issuperset(product(*copies)):
            kept.append(link)
    return tuple(kept)


def withheld_messages(
    world: Cluster, active: Iterable[Window]
) -> dict[tuple[str, str], dict[tuple[str, int], int]]:
    """Return what the ``active`` faults have withheld, as ``RunEnd.withheld`` describes it. A rule
    that lets a repetition through doesn't count."""
    withheld: dict[tuple[str, str], dict[tuple[str, int], int]] = {}
    for window in active:
        for _, rule in window.rules:
            blocks_link = world.network.ORDERED and rule.holding is not None
            if rule.mangler is None or not (blocks_link or withholds_always(rule)):
                continue
            for (sender, receiver), selected in rule.mangler.selections.items():
                known = withheld.setdefault((world.hosts[sender].id, world.hosts[receiver].id), {})
                for kind, at_us in selected.items():
                    known[kind] = max(at_us, known.get(kind, 0))
    return withheld


def withholds_always(rule: LinkRule) -> bool:
    """Whether a rule drops, holds or damages all that its filter selects, and not just one message
    or a random share."""
    if rule.mangler is None:
        return False
    action = rule.mangler.action
    withholds = action.drop or action.field is not None or rule.holding is not None
    return withholds and action.ppm == PPM and action.nth in (None, PICKED)


def blocks_all_messages(rule: LinkRule) -> bool:
    """Whether no message passes a link while the rule applies."""
    return bool(rule.gate) or cuts_link(rule)


def _faulty_client_links(world: Cluster, window: Window) -> Iterator[tuple[int, _Link, LinkRule]]:
    """Yield (client, link, rule) wherever a fault may lose or delay requests or replies."""
    for rule, entries in groupby(window.links or (), itemgetter(2)):
        loses = rule.cut or rule.gate or rule.loss or rule.corrupt
        if not (loses or rule.clog or _impairs(rule) or _latency_us(rule)):
            continue
        # A client is at end 0 of the link for its requests, and at end 1 for its replies.
        ends = [end for end, kind in enumerate(_CLIENT_MESSAGES) if _acts_on(rule, kind)]
        for sender, receiver, _ in entries:
            link = sender, receiver
            for end in ends:
                if world.hosts[link[end]].kind == "client":
                    yield link[end], link, rule


def _acts_on(rule: LinkRule, kind: type[Message]) -> bool:
    """Whether a rule can affect messages of this type."""
    if rule.mangler is None:
        return True
    action = rule.mangler.action
    has_type = not action.types or kind.__struct_config__.tag in action.types
    return has_type and action.field in (None, *kind.__struct_fields__)


def _filters_all(rule: LinkRule) -> bool:
    """Whether a ``mangle`` rule drops, holds or corrupts every message of its types."""
    if rule.mangler is None or not _impairs(rule):
        return False
    action = rule.mangler.action
    return action.ppm == PPM and (action.nth, action.view, action.sequence) == (None, None, None)


def _impairs(rule: LinkRule) -> bool:
    """Whether a fault's link rule makes the link too unreliable to require progress over it."""
    mangles = rule.mangler is not None and (
        rule.mangler.action.drop or rule.mangler.action.field is not None
    )
    return bool(rule.flapping or rule.bandwidth_bps is not None or mangles or rule.holding)


def _latency_us(rule: LinkRule) -> int:
    """The longest delay that a fault's rule gives a message."""
    latency_us = rule.latency_us or 0
    if rule.mangler is not None:
        latency_us = max(latency_us, rule.mangler.action.delay_us)
    if rule.ranks is not None:
        latency_us = max(latency_us, rule.ranks.longest_us)
    return latency_us
