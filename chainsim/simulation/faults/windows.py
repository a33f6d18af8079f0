"""The run-time state of faults: ``Planned`` for each fault, and ``Window`` for each activation.

A fault consists of *primitives* (basic actions, such as cutting a link), and names its targets with
*selectors* such as ``primary``. A *host* is the simulated machine of a node; its ``instance`` is
its index, and its ``incarnation`` changes whenever its process starts or ends. A *site* is a host
in one city. A host with a standby has two sites, and can move between them. A *stage* is a fault
that closes links as the protocol proceeds, with ``Gate`` primitives. A *shadow* is the host of a
validator's second copy (its twin) that faults can't name; it is hit whenever that validator is.

Each window tallies its effects in ``touched``, so that the summary can say what the fault did, or
why it did nothing (the texts in ``idle``).
"""

from collections.abc import Iterable, Iterator
from hashlib import sha256
from typing import Any, Final

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults import idle
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import RUN_REPLICAS
from chainsim.simulation.links import LinkRule, chance
from chainsim.simulation.mangling import Clogged, Flapping, Holding, Mangler, Picker, Ranks
from chainsim.trace.records import FaultTouched
from consensus.types import NodeId
from nodes.byzantine import Byzantine, Disguise, HostileNode
from nodes.touched import LOST, STOPPED, Deeds, Touched
from scenarios.faults import Fault
from scenarios.faults.primitives import (
    EVERYBODY,
    Clog,
    Corrupt,
    Cut,
    Down,
    Flap,
    Gate,
    Hold,
    Hostile,
    Link,
    Mangle,
    Partition,
    Primitive,
    Priorities,
)
from scenarios.support.rng import Stream


class Planned:
    """A fault of the scenario, and the windows in which it is active."""

    def __init__(self, index: int, fault: Fault, name: str) -> None:
        self.index: Final = index
        self.fault = fault
        self.kind = fault.kind
        self.primitives: Final = fault.primitives()
        self.name: Final = name
        """The name that seeds the fault's random numbers, so that other faults can't shift them."""
        self.picker: Picker | None = None
        self.windows = 0
        """The number of activations so far."""
        self.matches = 0
        """The number of trigger events so far, up to the required count."""
        self.latest: Window | None = None
        self.successors: Final[list[Planned]] = []
        """For a stage: the faults that begin when it ends."""

    @property
    def is_waiting(self) -> bool:
        """Whether the fault has a trigger that has not fired yet."""
        return self.fault.when is not None and self.matches < self.fault.when.count

    def not_begun(self, now_us: int) -> FaultTouched:
        """The trace record for a fault that never began."""
        why = idle.not_triggered(self.matches, self.fault.when.count if self.fault.when else 0)
        return FaultTouched(now_us, "", self.index, self.kind, None, {}, why)

    def salt(self, primitive: int) -> int:
        """The salt that separates a fault action's random numbers from those of the network."""
        digest = sha256(f"{self.name}/{primitive}".encode()).digest()
        # 0 and 1 are the network's own salts (``draws.FIRST`` and ``draws.AGAIN``).
        return 2 + int.from_bytes(digest[:8], "big") % ((1 << 64) - 2)


class Window:
    """One activation of a fault, with its selectors resolved at the start.

    A fault hits sites, not nodes. A node that moves to its standby escapes the faults at its old
    site. It is then hit by any fault that takes down or cuts off the new city, even one that began
    earlier. A fault with ``sites = "both"`` hits both sites of each of its nodes.
    """

    def __init__(self, planned: Planned, world: Cluster, now_us: int) -> None:
        self._world = world
        self.planned: Final = planned
        self.began_us: Final = now_us
        self.ends_us: int | None = None
        """None if no end is scheduled within the run."""
        self.touched: Final = Touched()
        self.order: Final = (planned.index, planned.windows)
        self.selection: Final = Selection(world, f"{planned.name}/{planned.windows}", planned.fault)
        self.hosts = self.selection.hosts(planned.fault.selectors())
        self._selectors: Final = planned.fault.selectors()
        absent = [
            self.selection.newcomer(name)
            for name in self._selectors
            if not self.selection.one(name)
        ]
        self.nodes: Final = (*(host.id for host in self.hosts), *filter(None, absent))
        """The ids of the selected nodes, including named ones that have not joined yet."""
        self._sites: Final[dict[str, frozenset[tuple[SimHost, str]]]] = {}
        for selector in self._selectors:
            self._sites_of(selector)  # resolve it now, before any host moves
        self._first_cities: Final = {host: host.city for host in world.hosts[1:] if host.standby}
        """Where the hosts with two sites were when the fault began."""
        self._has_moves = False
        """Whether any host has moved to its other site since the fault began."""
        self._incarnations: Final = {host: host.incarnation for host in self.hosts}
        self._ran: Final = {host for host in self.hosts if host.up and not host.paused}
        """The selected hosts that were running when the fault began."""
        if any(self.of(Hostile)):
            validators = [host.id for host in self.hosts if host.kind == "validator"]
            hosts = world.network.hosts
            self.touched.nodes.update((id_, Deeds(id_)) for id_ in validators)
            self.touched.virtual_us = lambda id_, local_us: _virtual_us(hosts[id_], local_us)
        self.held_down = {host.instance for down in self.of(Down) for host in self.hit(down.nodes)}
        """The indexes of the hosts that the fault keeps down, or did before they moved."""
        self.rules: Final = tuple(
            (primitive, rule)
            for number, primitive in enumerate(planned.primitives)
            if (rule := _link_rule(self, number, primitive, now_us)) is not None
        )
        self.links: list[tuple[int, int, LinkRule]] | None = None
        """The affected links as (sender, receiver, rule); None until computed."""
        self.processes_at_end: dict[NodeId, idle.Processes] | None = None
        self.is_steady: Final = (
            planned.fault.is_steady() and planned.kind not in world.settings.unsteady_faults
        )
        """Whether idle time may be skipped while this fault is active."""
        self.struck = False
        """Whether this ``power-loss`` fault has already cut the power."""
        self.disguises: Final[dict[int, Disguise | None]] = {}
        """Host index -> the factory of the wrapper that makes its node Byzantine; None for a
        validator that is Byzantine only by having a twin."""
        self.wrappers: Final[dict[int, tuple[int, HostileNode]]] = {}
        """Host index -> (incarnation of its process, the wrapper that makes it Byzantine)."""
        self._stopped: Final[set[int]] = set()
        self.emitted: FaultTouched | None = None
        """The last emitted record of the fault's effects."""
        self._streams: Final[list[tuple[str, Stream]]] = []

    def of[P: Primitive](self, kind: type[P]) -> Iterator[P]:
        """The fault's basic actions (such as cutting a link) of type ``kind``."""
        return (action for action in self.planned.primitives if isinstance(action, kind))

    @property
    def is_random(self) -> bool:
        """Whether the fault loses, copies or reorders messages at random."""
        return any(rule.loss or rule.duplicate or rule.reorder for _, rule in self.rules)

    def irregularities(self) -> int:
        """Count the fault's acts so far that are not periodic, such as random losses. The simulator
        skips idle time only while this count doesn't grow."""
        count = self.touched.counts.get(LOST, 0) if self.is_random else 0
        for _, rule in self.rules:
            if counter := rule.mangler or rule.ranks:
                count += counter.counted
        for _, wrapper in self.wrappers.values():
            if isinstance(wrapper, Byzantine):
                count += wrapper.behaviour.irregularities
        return count

    def hit(self, selectors: Iterable[str]) -> tuple[SimHost, ...]:
        """The hosts that ``at_sites`` finds, and then their shadows."""
        hosts = self.at_sites(selectors)
        if shadows := self._world.shadows:
            return (*hosts, *[shadows[host] for host in hosts if host in shadows])
        return hosts

    def at_sites(self, selectors: Iterable[str]) -> tuple[SimHost, ...]:
        """The hosts that are at a site which ``selectors`` matched when the fault began."""
        if not self._has_moves:
            return self.selection.hosts(tuple(selectors))
        by_instance: dict[int, SimHost] = {}
        for name in selectors:
            if name == EVERYBODY:  # wherever they are
                hosts = list(self.selection.one(name))
            else:
                hosts = [host for host, city in self._sites_of(name) if host.city == city]
            by_instance.update((host.instance, host) for host in hosts)
        return tuple(by_instance[instance] for instance in sorted(by_instance))

    def ids(self, selectors: tuple[str, ...]) -> tuple[NodeId, ...]:
        """The ids of the hosts that ``selectors`` match, and of named validators yet to start."""
        hosts = self.at_sites(selectors)
        return (*(host.id for host in hosts), *self.selection.awaited(selectors))

    @property
    def present(self) -> tuple[SimHost, ...]:
        """The hosts that are at one of the fault's sites now."""
        return self.at_sites(self._selectors) if self._has_moves else self.hosts

    def holds_down(self, host: SimHost) -> bool:
        """Whether the fault keeps a host down at its present site."""
        if host.instance not in self.held_down:
            return False
        return not self._has_moves or host in self.hit(self._selectors)

    def disguises_host(self, host: SimHost) -> bool:
        """Whether the fault makes a host Byzantine at its present site."""
        return host.instance in self.disguises and (not self._has_moves or host in self.present)

    def hits_site(self, host: SimHost, city: str) -> bool:
        """Whether the fault selects the site that a host has in ``city``."""
        return any((host, city) in self._sites_of(name) for name in self._selectors)

    def follow_moves(self) -> None:
        """Note that some host has moved, so that the affected links must be computed again."""
        self._has_moves = True
        # A stage applies to nodes wherever they are, and sets its links itself.
        if not any(self.of(Gate)):
            self.links = None

    def include(self, host: SimHost) -> None:
        """Extend the fault to a host that has just joined, if the fault names it. The outages and
        link faults of the host's city apply to it too."""
        fault = self.planned.fault
        by_place = bool(self.rules or fault.is_outage()) and not fault.makes_hostile()
        for selector in self.selection.include(host, by_place=by_place):
            self._sites[selector] = self._sites_of(selector) | {(host, host.city)}
        self.hosts = self.selection.hosts(self._selectors)
        self._incarnations[host] = host.incarnation
        if any(host in self.hit(down.nodes) for down in self.of(Down)):
            self.held_down.add(host.instance)
        if any(self.of(Hostile)) and host in self.hosts and host.kind == "validator":
            self.touched.nodes[host.id] = Deeds(host.id)
        for action, rule in self.rules:
            if isinstance(action, Priorities) and rule.ranks and host in self.hit(action.nodes):
                rule.ranks.add(host.instance)
        if host.shadow_of is None and not any(self.of(Gate)):  # a shadow has its validator's links
            self.links = None

    def _sites_of(self, selector: str) -> frozenset[tuple[SimHost, str]]:
        """The sites that a selector matches, each as its host and city."""
        if selector in self._sites:
            return self._sites[selector]
        sites = [(host, host.city) for host in self.selection.one(selector)]
        fault = self.planned.fault
        if fault.hits_both_sites:
            sites += [(host, host.spare_city) for host, _ in sites if host.standby]
        # An outage or a cut in a city also hits the standby sites there. Other faults don't: the
        # checks must know in advance which nodes get a faulty clock, disk or behaviour.
        if fault.is_outage() or fault.CUTS_LINKS:
            sites += [(host, host.spare_city) for host in self.selection.spare_sites(selector)]
        return self._sites.setdefault(selector, frozenset(sites))

    def side(self, partition: Partition, host: SimHost, city: str) -> int | None:
        """Return the index of the partition's group that contains a host's site in ``city``, or
        None if that site reaches all groups. Unlisted validators form one more group."""
        listed = [(None, partition.bridge), *enumerate(partition.groups)]
        for number, group in listed:
            if any((host, city) in self._sites_of(name) for name in group):
                return number
        is_spare = city != self._first_cities.get(host, city)
        if host.kind not in RUN_REPLICAS:
            party_node = self._world.network.hosts.get(host.house)
            if party_node is None or party_node is host:  # its party has no node, or none yet
                return None
            if not is_spare:  # an unlisted client is on the side of its party's node
                return self.side(partition, party_node, party_node.city)
        return self.main_side(partition) if is_spare else len(partition.groups)

    def main_side(self, partition: Partition) -> int:
        """Return the index of the group that stays connected to the rest of the world, including
        all standby sites. That is the group of the unlisted validators, if there are any. Otherwise
        it is the group with the most validators, and in a tie the last."""
        validators = set(self._world.validators) - set(self.selection.hosts(partition.bridge))
        groups = [
            validators.intersection(self.selection.hosts(group)) for group in partition.groups
        ]
        if validators.difference(*groups):
            return len(groups)
        return max(range(len(groups)), key=lambda number: (len(groups[number]), number))

    def is_apart(self, partition: Partition, host: SimHost, city: str) -> bool:
        """Whether a partition separates a host's site in ``city`` from the rest of the world."""
        return self.side(partition, host, city) not in (None, self.main_side(partition))

    def stream(self, host: SimHost) -> Stream:
        """A random stream specific to this activation and host."""
        name = f"{self.planned.name}/{self.planned.windows}/{host.id}"
        stream = Stream(self._world.settings.seed, name + self._world.reseeded)
        self._streams.append((name, stream))
        return stream

    def stops(self, host: SimHost) -> None:
        """Add ``host`` to the fault's tally of stopped nodes, at most once."""
        if host.instance not in self._stopped and host.shadow_of is None:
            self._stopped.add(host.instance)
            self.touched.add(STOPPED)

    def outcome(self, now_us: int) -> FaultTouched:
        """The record of the fault's effects so far, or of why it had none."""
        planned, touched = self.planned, dict(self.touched.counts)
        nothing = "" if touched else self._idle_reason()
        head = now_us, "", planned.index, planned.kind, self.began_us
        return FaultTouched(*head, touched, nothing, self.deeds())

    def deeds(self) -> tuple[Deeds, ...]:
        """The number and times of each Byzantine validator's acts so far under this fault."""
        copies = [
            replace(deeds, counts=dict(deeds.counts)) for deeds in self.touched.nodes.values()
        ]
        for deeds in copies:
            if not deeds.attacked:
                process = (self.processes_at_end or self.processes())[deeds.node]
                deeds.no_attack = idle.explain_no_attack(next(self.of(Hostile)), deeds, process)
        return tuple(copies)

    def _idle_reason(self) -> str:
        """Explain why the fault has had no effect."""
        touched = self.touched
        if touched.why:
            return touched.why
        has_no_links = self.rules and not self.links
        if has_no_links or (self.planned.fault.selectors() and not self.hosts):
            return idle.NOBODY
        if touched.covered:
            return idle.COVERED
        primitives = self.planned.primitives
        if not primitives:
            return idle.NOT_ORDERED
        states = (self.processes_at_end or self.processes()).values()
        return idle.reason(primitives[-1], touched, max(states, default=idle.Processes.DOWN))

    def processes(self) -> dict[NodeId, idle.Processes]:
        """For each selected node: whether it has been down, paused, running or leading since the
        fault began. That helps to explain why a fault had no effect."""
        return {host.id: self._process_state(host) for host in self.hosts}

    def _process_state(self, host: SimHost) -> idle.Processes:
        has_booted = host.incarnation != self._incarnations[host]
        if not (host in self._ran or has_booted or host.resumed_us > self.began_us):
            return idle.Processes.PAUSED if host.up else idle.Processes.DOWN
        leads = getattr(host.node, "leader", "") == host.id
        return idle.Processes.LEADING if leads else idle.Processes.RUNNING

    def reseed(self) -> None:
        """Reseed the fault's random streams after ``World.reseed``."""
        for name, stream in self._streams:
            stream.reseed(self._world.settings.seed, name + self._world.reseeded)


def _virtual_us(host: SimHost, local_us: int) -> int:
    """The virtual time of the event that a host is handling at ``local_us`` of its own clock."""
    return local_us if host.clock is None else host.clock.read_at_us


def _link_rule(window: Window, number: int, primitive: Primitive, now_us: int) -> LinkRule | None:
    """The link rule for one action of a fault; None if it doesn't affect links."""
    planned = window.planned
    head: dict[str, Any] = {
        "cause": planned.kind,
        "salt": planned.salt(number),
        "touched": window.touched,
    }
    match primitive:
        case Cut() | Partition():
            return LinkRule(**head, cut=True)
        case Gate(hold=hold):
            return LinkRule(**head, gate="hold" if hold else "lose")
        case Link():
            return LinkRule(
                **head,
                loss=chance(primitive.loss_ppm or 0),
                latency_us=primitive.latency_us,
                bandwidth_bps=primitive.bandwidth_bps,
                duplicate=_chance(primitive.duplicate_ppm),
                reorder=_chance(primitive.reorder_ppm),
            )
        case Flap(down_us=down_us, up_us=up_us):
            return LinkRule(**head, flapping=Flapping(now_us, down_us, up_us))
        case Corrupt(ppm=ppm):
            return LinkRule(**head, corrupt=chance(ppm))
        case Clog():
            return LinkRule(**head, clog=Clogged())
        case Priorities(nodes=nodes):
            order = [host.instance for name in nodes for host in window.hit((name,))]
            ranks = Ranks(primitive, list(dict.fromkeys(order)))
            return LinkRule(**head, ranks=ranks)
        case Mangle(ppm=ppm):
            holding = Holding(primitive.until_types) if isinstance(primitive, Hold) else None
            mangler = Mangler(primitive, chance(ppm), planned.picker)
            return LinkRule(**head, mangler=mangler, holding=holding)
    return None


def _chance(ppm: int | None) -> int | None:
    return None if ppm is None else chance(ppm)
