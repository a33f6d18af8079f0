"""Resolves the *selectors* by which a fault names its targets to simulated hosts.

A selector is a node's name, or an expression such as ``primary``, ``city:NAME``, ``role:exchange``
or ``random:f`` (as many random validators as the protocol tolerates).

A scenario can ``admit`` a party, such as a bank, as a validator during the run. The new node takes
the party's name. So a selector may name a node that doesn't exist yet, and the name is ambiguous:
it can also mean the party's client. ``world.hosts[0]`` is a placeholder, hence the ``[1:]`` below.
"""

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
from scenarios.values.client_ids import MONITOR, client_id


def _clients_named_by(world: Cluster, fault: Fault) -> dict[str, NodeId]:
    """Party name -> its client, for the names that mean a client and not a node in ``fault``.

    The name of a party with a planned ``admit`` means its client if the fault ends before the
    admission. Otherwise it means the new node, which the fault hits as soon as that node starts. An
    ``admit`` that a user types during the run is not planned, so active faults stay on the client.
    """
    return {
        party: client_id(party, (party,))
        for party, at_us in world.admissions.items()
        if party not in world.joined and is_over_by(fault, at_us)
    }


class Selection:
    """Resolves selectors such as ``primary`` to hosts, and caches each result so that it is stable.

    ``name`` selects the random stream for ``random:`` selectors. ``fault`` is the fault whose
    selectors are resolved.
    """

    def __init__(self, world: Cluster, name: str, fault: Fault | None = None) -> None:
        self._world = world
        self._name = name
        self._clients = _clients_named_by(world, fault) if fault else {}
        self._known: dict[str, tuple[SimHost, ...]] = {}

    def hosts(self, selectors: Sequence[str]) -> tuple[SimHost, ...]:
        """The hosts that the selectors match, without duplicates, in order of instance.

        Raises ``SimulationError`` for an unknown name.
        """
        by_instance = {host.instance: host for name in selectors for host in self.one(name)}
        return tuple(by_instance[instance] for instance in sorted(by_instance))

    def one(self, selector: str) -> tuple[SimHost, ...]:
        """The hosts that one selector matches. Raises like ``hosts``."""
        if selector not in self._known:
            self._known[selector] = self._resolve(selector)
        return self._known[selector]

    def newcomer(self, selector: str) -> NodeId | None:
        """The node that a selector names, if it is one that joins during the run."""
        return self._world.latecomers.get(self._clients.get(selector, selector))

    def awaited(self, selectors: Iterable[str]) -> list[NodeId]:
        """The validators that the selectors name, and whose planned ``admit`` is still to come."""
        names = (name for name in selectors if name in self._world.admissions)
        return [name for name in names if name not in self._clients and not self.one(name)]

    def differs_in(self, fault: Fault) -> bool:
        """Whether a name that is already resolved would mean a client instead in ``fault``, a copy
        of this fault with another end time."""
        changed = _clients_named_by(self._world, fault).keys() - self._clients.keys()
        return not changed.isdisjoint(self._known)

    def include(self, host: SimHost, *, by_place: bool) -> list[str]:
        """Add a host that has just joined to the selectors that name it, and return those
        selectors. With ``by_place``, also add it to the selectors of its city and of all nodes."""
        changed: list[str] = []
        if host.shadow_of is not None:  # no selector matches it; see ``Window.hit``
            return changed
        for selector, hosts in self._known.items():
            is_named = self.newcomer(selector) == host.id
            if is_named or (by_place and selector in (EVERYBODY, f"city:{host.city}")):
                self._known[selector] = (*hosts, host)
                changed.append(selector)
        return changed

    def spare_sites(self, selector: str) -> tuple[SimHost, ...]:
        """For ``city:NAME``, the hosts that have an idle standby site in that city; else none."""
        kind, _, city = selector.partition(":")
        if kind != "city":
            return ()
        return tuple(host for host in self._world.hosts[1:] if host.spare_city == city)

    def spelled_out(self, value: object) -> object:
        """Copy a fault's action, or a field of one, with city and role selectors replaced by node
        ids."""
        if isinstance(value, Primitive):
            return replace(
                value, **{k: self.spelled_out(field) for k, field in asdict(value).items()}
            )
        if not isinstance(value, tuple):
            return value
        items: list[object] = []
        for item in value:
            if isinstance(item, str) and item.startswith(("city:", "role:")):
                # Leave out nodes that joined later. The copy is saved in a scenario file, and they
                # don't exist yet when that file's faults are loaded.
                items += (host.id for host in self.one(item) if host.id not in self._world.joined)
            else:
                items.append(self.spelled_out(item))
        return tuple(items)

    def _resolve(self, selector: str) -> tuple[SimHost, ...]:
        world = self._world
        if selector == EVERYBODY:
            return tuple([host for host in world.hosts[1:] if host.shadow_of is None])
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
            # The monitor stands for any user, so no city's trouble is its own.
            in_city = (host for host in self._resolve(EVERYBODY) if host.city == value)
            return tuple(host for host in in_city if host.is_in_city and host.id != MONITOR)
        newcomer = self.newcomer(selector)
        if newcomer is not None and newcomer not in world.joined:
            return ()
        host = world.network.hosts.get(self._clients.get(selector, selector))
        if host is None:
            raise SimulationError(f'no node is called "{selector}"')
        return (host,)
