"""Resolves ``primary``, ``random:f`` or ``role:exchange`` when a fault begins."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import asdict, replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.host import SimHost
from chainsim.simulation.settings import SimulationError
from consensus.types import NodeId, max_faulty
from scenarios.faults import Fault
from scenarios.faults.primitives import EVERYBODY, Primitive
from scenarios.faults.windows import is_over_by
from scenarios.support.rng import Stream
from scenarios.values.client_ids import client_id


def _clients_meant(world: Cluster, fault: Fault) -> dict[str, NodeId]:
    """The names that mean a party's client, in a fault that is over before the party's planned
    ``admit``.

    In any other fault such a name means the new node, and a fault that began earlier hits that node
    when it starts. A typed ``admit`` leaves the faults that are already active on the client.
    """
    return {
        party: client_id(party, (party,))
        for party, at_us in world.admissions.items()
        if party not in world.joined and is_over_by(fault, at_us)
    }


class Selection:
    """Resolves selectors such as ``primary`` to hosts, and caches each result so that it is stable.

    ``name`` keys the draws of random selectors. ``fault`` is the fault that they belong to.
    """

    def __init__(self, world: Cluster, name: str, fault: Fault | None = None) -> None:
        self._world = world
        self._name = name
        self._clients = _clients_meant(world, fault) if fault else {}
        self._known: dict[str, tuple[SimHost, ...]] = {}

    def hosts(self, selectors: Sequence[str]) -> tuple[SimHost, ...]:
        """The hosts that the selectors match, without duplicates, in order of instance.

        Raises ``SimulationError`` for an unknown name.
        """
        found = {host.instance: host for name in selectors for host in self.one(name)}
        return tuple(found[instance] for instance in sorted(found))

    def one(self, selector: str) -> tuple[SimHost, ...]:
        """The hosts that one selector matches. Raises like ``hosts``."""
        if selector not in self._known:
            self._known[selector] = self._resolve(selector)
        return self._known[selector]

    def newcomer(self, selector: str) -> NodeId | None:
        """The node that a selector names, if it is one that joins during the run."""
        return self._world.latecomers.get(self._clients.get(selector, selector))

    def awaited(self, selectors: Iterable[str]) -> list[NodeId]:
        """The validators that the selectors name, and that a planned verb has yet to start."""
        names = (name for name in selectors if name in self._world.admissions)
        return [name for name in names if name not in self._clients and not self.one(name)]

    def differs_in(self, fault: Fault) -> bool:
        """Whether a name that has been resolved would mean a client instead in ``fault``."""
        changed = _clients_meant(self._world, fault).keys() - self._clients.keys()
        return not changed.isdisjoint(self._known)

    def include(self, host: SimHost, *, by_place: bool) -> list[str]:
        """Add a host that has just joined to the selectors that awaited it by name, and return the
        changed ones. With ``by_place``, so do the selectors of its city and of all nodes."""
        changed = []
        for selector, hosts in self._known.items():
            is_named = self.newcomer(selector) == host.id
            if is_named or (by_place and selector in (EVERYBODY, f"city:{host.city}")):
                self._known[selector] = (*hosts, host)
                changed.append(selector)
        return changed

    def spare_sites(self, selector: str) -> tuple[SimHost, ...]:
        """The hosts whose unused site is in the city that a selector names, if it names one."""
        kind, _, city = selector.partition(":")
        if kind != "city":
            return ()
        return tuple(host for host in self._world.hosts[1:] if host.spare_city == city)

    def spelled_out(self, value: object) -> object:
        """A fault's action, or a field of one, with the ids of the nodes of each city and role."""
        if isinstance(value, Primitive):
            return replace(value, **{k: self.spelled_out(it) for k, it in asdict(value).items()})
        if not isinstance(value, tuple):
            return value
        items: list[object] = []
        for item in value:
            if isinstance(item, str) and item.startswith(("city:", "role:")):
                # A saved scenario adds its faults before any node has joined.
                items += (host.id for host in self.one(item) if host.id not in self._world.joined)
            else:
                items.append(self.spelled_out(item))
        return tuple(items)

    def _resolve(self, selector: str) -> tuple[SimHost, ...]:
        world = self._world
        if selector == EVERYBODY:
            return tuple(world.hosts[1:])
        if selector == "primary":
            return (world.primary(),)
        kind, _, value = selector.partition(":")
        if kind == "random" and value:
            seats = world.validators[: world.seats]
            count = max_faulty(world.seats, world.fault_bound) if value == "f" else int(value)
            stream = Stream(world.settings.seed, f"{self._name}/{selector}")
            return tuple(stream.sample(seats, count))
        if kind == "role" and value:
            return tuple(host for host in world.validators if host.role == value)
        if kind == "city" and value:
            return tuple(host for host in world.hosts[1:] if host.city == value)
        newcomer = self.newcomer(selector)
        if newcomer is not None and newcomer not in world.joined:
            return ()
        host = world.network.hosts.get(self._clients.get(selector, selector))
        if host is None:
            raise SimulationError(f'no node is called "{selector}"')
        return (host,)
