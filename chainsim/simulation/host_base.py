"""The state of a simulated machine that persists while its process is down.

``NodeSpec`` describes a node to ``World.add_node``. ``HostBase`` is the base class of every host,
and the part that the network and the faults work with.
"""

from collections.abc import Callable, Mapping
from heapq import heappush
from typing import Any, Final, Literal, NamedTuple

from chainsim.simulation.devices.clock import Clock
from chainsim.simulation.devices.disk import Disk
from chainsim.simulation.devices.downlink import Downlink, ns_per_kbyte
from chainsim.simulation.devices.key_ring import KeyRing
from chainsim.simulation.devices.slowdown import Recoveries
from chainsim.simulation.draws import Occurrences
from chainsim.simulation.environment import Environment
from chainsim.simulation.links import LinkRule, Plan, Target
from chainsim.simulation.meter import Meter
from chainsim.simulation.promise_log import PromiseLog
from chainsim.simulation.scheduler import INSTANCE_SHIFT, NEXT_EVENT, RECEIVER_SHIFT
from chainsim.simulation.send_queue import SendQueue
from consensus.effects import Area
from consensus.types import NodeId, original_of
from nodes.durable import FORMATS, Format
from nodes.node import Node
from nodes.touched import Touched
from scenarios.support.rng import PPM
from scenarios.tables.standby_spec import Standby

Kind = Literal["validator", "client", "observer", "twin"]
"""A *twin* is the second copy of a Byzantine validator."""
RUN_REPLICAS: Final = ("validator", "twin")
"""The kinds of host that take part in consensus."""


class NodeSpec(NamedTuple):
    """A node's identity, location and factory.

    A validator has ``status() -> (view, active, executed, stable)``. A client has ``outstanding``,
    its number of requests that aren't final. A light observer has ``height``, its verified height,
    and ``stopped``, the reason why it halted.
    """

    id: NodeId
    factory: Callable[[], Node]
    """Creates the node at each boot."""
    kind: Kind
    role: str = ""
    city: str = ""
    party: str = ""
    """A client's party. Messages to that name are routed to the client (only REPLYs, if a validator
    has the same name)."""
    house: NodeId = ""
    """The validator that a client is co-located with; partitions keep them together."""
    keys: KeyRing | None = None
    seat: bool = True
    """Whether the node belongs to the first validator set."""
    formats: Mapping[Area, Format] = FORMATS
    standby: Standby | None = None
    entry_nodes: tuple[NodeId, ...] = ()
    """The nodes through which a client sends; none if it talks to all validators."""
    is_in_city: bool = True
    """False if ``city`` decides only the node's latencies, so that the city's faults spare it."""


class HostBase:
    """A host's identity, clock, disk and network state, which outlive its process."""

    # fmt: off
    __slots__ = (
        "begun_us",
        "card_free_ns",
        "city",
        "clock",
        "cpu_meter",
        "disk",
        "disk_meter",
        "disk_watched",
        "downlink",
        "fsync_factor_ppm",
        "fsync_recoveries",
        "fsyncs_slowed_by",
        "heap",
        "home_city",
        "house",
        "id",
        "id_base",
        "incarnation",
        "instance",
        "is_in_city",
        "keys",
        "kind",
        "last_event",
        "last_plan",
        "last_to",
        "link_meter",
        "machine",
        "ns_per_kbyte",
        "occurrences",
        "packed",
        "party",
        "paused",
        "plans",
        "promised",
        "resumed_us",
        "role",
        "rules",
        "send_queue",
        "shadow_of",
        "signs_as",
        "spare_city",
        "standby",
        "targets",
        "word",
    )
    # fmt: on

    def __init__(self, world: Environment[Any], spec: NodeSpec) -> None:
        instance = len(world.hosts)
        self.instance: Final = instance
        """The host's index in the world. Unlike ``id``, it differs between two copies of a node."""
        self.id: Final = spec.id
        self.kind: Final[Kind] = spec.kind
        self.role, self.city, self.party, self.house = spec.role, spec.city, spec.party, spec.house
        self.home_city: Final = spec.city
        """The city in which the node starts; ``city`` is where it is now."""
        self.is_in_city: Final = spec.is_in_city
        self.standby: Final = spec.standby
        self.spare_city = spec.standby.city if spec.standby else ""
        """The city of the site that is not in use, if any. A switch of sites swaps it with
        ``city``."""
        self.keys: Final = spec.keys
        self.signs_as = spec.party if spec.kind == "client" and spec.party else original_of(spec.id)
        """The ``sender`` of the node's own messages; for a client, its party."""
        self.shadow_of: NodeId | None = None
        """For a twin that faults can't name (a *shadow*): the validator whose faults it shares."""
        # An event id packs the scheduling host, a counter and the receiver into one integer.
        self.id_base: Final = instance << INSTANCE_SHIFT
        self.packed: Final = instance << RECEIVER_SHIFT
        """This host's index, shifted to the receiver's bit position in an event id."""
        self.word: Final = instance - 1
        """A broadcast draws one random word for each receiver; this is the index of this host's."""
        self.last_event = self.id_base
        """The id of the last event that this host scheduled; it survives restarts."""
        self.heap: Final = world.scheduler.heap
        self.incarnation = 0
        """A counter that changes whenever the node's process starts or ends."""
        self.paused = False
        self.resumed_us = 0
        """End of the last pause. Waiting during a pause is not queueing delay."""
        self.begun_us = 0
        """When the CPU began its current work, whose messages and writes are still held back."""
        self.clock: Clock | None = None
        """The local clock; None if it shows virtual time."""
        self.disk = Disk(spec.id, spec.formats)
        self.promised: Final = PromiseLog(self.disk)
        """What the replica had committed itself to at each disk write, to check it after a
        crash."""
        self.fsync_factor_ppm = PPM
        """The duration of an fsync, relative to normal speed."""
        self.fsync_recoveries: Recoveries = ()
        """(end time, slow-down factor) of each fault that slows the disk."""
        self.fsyncs_slowed_by: tuple[Touched, ...] = ()
        """Effect counters of the faults that slow the disk."""
        self.disk_watched = False
        """Whether a fault waits for the disk's next write or fsync."""
        timeout_us, emit = world.settings.timeout_us, world.recorder.detail
        self.cpu_meter: Final = Meter(self.id, "cpu", timeout_us, emit)
        self.link_meter: Final = Meter(self.id, "link", timeout_us, emit)
        self.disk_meter: Final = Meter(self.id, "disk", timeout_us, emit)
        # Network state, kept here to save a look-up per message.
        self.occurrences: Final = Occurrences()
        """Counts how often this host has sent each message to each receiver."""
        self.machine: Final = world.settings.machine(original_of(spec.id))
        self.ns_per_kbyte: Final = ns_per_kbyte(self.machine.network.bandwidth)
        """The time that the network card takes to send 1,000 bytes; 0: no limit."""
        self.downlink: Downlink | None = None
        if downlink_bps := self.machine.network.downlink:
            self.downlink = Downlink(downlink_bps, Meter(self.id, "downlink", timeout_us, emit))
        self.card_free_ns = 0
        """The time at which the network card has sent all that is queued."""
        self.send_queue: Final = SendQueue()
        self.rules: dict[int, tuple[LinkRule, ...]] = {}
        """Receiver's instance -> the rules of the faults on the link to it."""
        self.plans: Final[dict[tuple[NodeId, ...], Plan]] = {}
        """Receivers of a broadcast -> the precomputed links to them."""
        self.targets: Final[dict[str, Target]] = {}
        self.last_to: tuple[NodeId, ...] | None = None
        """The receivers of the latest broadcast. With ``last_plan``, it saves a look-up in
        ``plans``."""
        self.last_plan: Any = None

    def push(
        self,
        at_us: int,
        priority: int,
        action: Callable[[int, int, Any], None],
        payload: Any = None,
    ) -> int:
        """Schedule an event caused by this host, and return its id."""
        event_id = self.last_event = self.last_event + NEXT_EVENT
        heappush(self.heap, (at_us, priority, event_id, action, payload))
        return event_id

    def meters(self) -> tuple[Meter, ...]:
        """The meters of the host's limited resources."""
        meters = self.cpu_meter, self.link_meter, self.disk_meter
        return meters if self.downlink is None else (*meters, self.downlink.meter)

    def forget_links(self) -> None:
        """Drop all references to other hosts."""
        self.rules = {}
        self.forget_latencies()

    def forget_latencies(self) -> None:
        """Drop the precomputed links, whose latencies depend on the cities of both ends."""
        self.plans.clear()
        self.targets.clear()
        self.last_to = self.last_plan = None
