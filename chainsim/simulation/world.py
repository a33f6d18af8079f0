"""The simulated world: nodes on their machines, the network between them, and faults.

    world = World(settings, recorder)
    world.add_node(NodeSpec("mof", factory, "validator", "ministry", "islamabad"))
    …
    world.add_faults(scenario.faults)
    world.submit(1_000_000, "exchange-a", operation)
    world.run(until_us, stop=world.settled)

A ``World`` only connects its parts: ``scheduler`` (event order), ``draws`` (randomness),
``network``, ``host`` (process life cycle), ``processor`` (CPU), ``devices``, ``faults``,
``dispatch`` (when clients get their submissions) and ``skipping`` (idle time).

One seed gives one run, however often the caller pauses it to look. Without that, a failure could
not be replayed. So nothing here reads a real clock, and observing never changes the order of
events.

A *host* is the simulated machine of one node. A *verb* is a scenario's action, such as ``admit``,
which can bring a new node into a running world. An *outsider* is an attacker that is not a node.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import ClassVar, Final, cast

from chainsim.simulation import status
from chainsim.simulation.cluster import Adversary, Council, Intruder
from chainsim.simulation.dispatch.driver import DispatchDriver
from chainsim.simulation.dispatch.interface import Answer
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.draws import Draws
from chainsim.simulation.faults.scheduler import FaultScheduler
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.inbox import Inbox
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.scheduler import FAULT, INSTANCES, KERNEL, Scheduler
from chainsim.simulation.settings import SimulationError, WorldSettings
from chainsim.simulation.skipping import Skipper
from chainsim.simulation.status import MessageCounts, Progress, WorldKind
from chainsim.simulation.trace_emitter import TraceEmitter
from chainsim.simulation.work_log import WorkLog
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Record
from consensus.accountability.rejections import Rejection
from consensus.crypto import Signer
from consensus.declaration import Declaration
from consensus.declaring.lookup import DEFAULT, declaration_of
from consensus.messages import Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.support.cycles import break_cycles
from consensus.types import Committee, FaultBound, NodeId
from nodes.node import Node
from nodes.touched import SLOW_FSYNCS
from scenarios.faults import Fault
from scenarios.support.rng import PPM
from scenarios.workload.base import Submission

Prosecutor = Callable[[int, Misbehaviour], tuple[int, NodeId, bytes] | None]
"""Called with (now_us, misbehaviour). Returns (when to submit the evidence, which client does, the
operation), or None."""

MIN_LOOK_AHEAD_NODES: Final = 16
"""The minimum number of validators for which ``enable_look_ahead`` has an effect."""
STOP_CHECK_US: Final = 50_000
"""Virtual time between two checks whether the run may end."""


class World:
    """One simulated network. Build it, ``run`` it (in one go or in steps), read it.

    Nodes are added validators first, in proposer order. All boot at time 0, except those that
    ``join`` later.
    """

    KIND: ClassVar[WorldKind] = "simulated"
    MODELS_CONNECTIONS: ClassVar[bool] = True
    """False where nodes have real connections, and the network only applies faults."""

    def __init__(
        self, settings: WorldSettings, recorder: Recorder, protocol: Declaration | None = None
    ) -> None:
        self.settings = settings
        self.recorder = recorder
        self.protocol = protocol or declaration_of(DEFAULT)
        self.scheduler = Scheduler()
        self.draws: Final = Draws(settings.seed)
        self.reseeded = ""
        """A suffix for the names of all random streams; see ``reseed``."""
        self.network: Final = self._network(protocol is not None and protocol.links == "ordered")
        self.faults: Final[FaultScheduler] = FaultScheduler(self)
        self.emitter: Final[TraceEmitter] = TraceEmitter(
            self, self.protocol, self.faults.miscalculations.record
        )
        self.fault_bound: FaultBound = protocol.fault_bound if protocol else FaultBound()
        self.first_committee: Committee | None = None
        """The committee of the genesis, used to name the leader while no validator runs."""
        self.chain = b""
        """The hash of the genesis, which every message carries."""
        self.plain = False
        """Whether to disable all fast paths. Tests use it to check that they change no result."""
        self.hosts: list[SimHost] = [cast("SimHost", None)]
        """Indexed by instance number; index 0 is a placeholder for the world itself."""
        self.validators: list[SimHost] = []
        """Ledger nodes: the first committee in proposer order, then non-members."""
        self.seats = 0
        """Size of the first committee."""
        self.latecomers: dict[str, NodeId] = {}
        """Name -> node id, for nodes that will ``join`` later, so that faults can name them now."""
        self.admissions: dict[NodeId, int] = {}
        """Node that a verb will admit -> the time of that verb. Until then, the node's name means
        the client of the party with that name. The time is 0 if there is no such earlier client."""
        self.entrants: set[NodeId] = set()
        """The nodes that verbs admit, whether they join during the run or boot at its start."""
        self.joined: set[NodeId] = set()
        """The nodes that have joined during the run."""
        self.shadows: dict[SimHost, SimHost] = {}
        """Validator -> its running twin, if faults can't name that twin and so hit both."""
        self.adversary: Adversary | None = None
        """Builds the wrappers of Byzantine validators."""
        self.intruder: Intruder | None = None
        """Builds the attacks of Byzantine clients."""
        self.council: Council | None = None
        """Builds the co-signed transaction that rotates a validator's key."""
        self.signer_of: Callable[[NodeId], Signer] | None = None
        """Derives the key of an outsider from its name."""
        self.last_proposal: Proposal | None = None
        """The proposal that was sent last, which an outsider overhears."""
        self.work_log: WorkLog | None = None
        """If set before the run, it logs the traffic and CPU work until ``close``."""
        self.rejected: Counter[Rejection] = Counter()
        """The forgeries that nodes have rejected, once per receiver. The count doesn't affect the
        hash of the run's trace."""
        self.prosecutors: Final[list[Prosecutor]] = []
        """Callbacks that build parties' transactions with evidence of misbehaviour."""
        self.dispatch: Final = DispatchDriver(self)
        self.skipper: Final = Skipper(self, self.faults)
        self.closed = False
        """Whether new submissions and faults have stopped; see ``close``."""
        self._stop: Callable[[], bool] | None = None
        self._closed_us = 0
        self._stop_checks = 0
        self._stepping = False
        """Whether ``step`` drives the run, so that the caller may add events between steps."""
        self._checking = False
        """Whether a check of the stop condition is scheduled."""
        self._started = False

    # Building

    def _network(self, declared: bool) -> Network:
        """Build the network model. ``declared``: the protocol itself asks for ordered links; its
        validators are then told when a connection opens or closes."""
        scheduler, settings, recorder = self.scheduler, self.settings, self.recorder
        if self.MODELS_CONNECTIONS and settings.network.transport == "tcp":
            from chainsim.simulation.network.tcp import TcpNetwork

            return TcpNetwork(scheduler, settings, self.draws, recorder, reports=declared)
        if self.MODELS_CONNECTIONS and (declared or settings.network.transport == "ordered"):
            from chainsim.simulation.network.ordered import OrderedNetwork

            return OrderedNetwork(scheduler, settings, self.draws, recorder, reports=declared)
        return Network(scheduler, settings, self.draws, recorder)

    def add_node(self, spec: NodeSpec, host: SimHost | None = None) -> None:
        """Add a node, on ``host`` or else an ordinary one. Raises ``SimulationError`` for a
        duplicate name, an unknown city, too many nodes, or a first validator after other kinds."""
        id_, kind, party, city = spec.id, spec.kind, spec.party, spec.city
        assert not self._started or id_ in self.joined, "a node must join a running world"
        namesake = self.network.hosts.get(id_)
        if namesake is not None and namesake.id == id_:
            raise SimulationError(f'two nodes are called "{id_}"')
        if len(self.hosts) >= INSTANCES:
            raise SimulationError(f"a simulation can have at most {INSTANCES - 1} nodes")
        # Hosts are numbered in the order of adding, and the first committee takes the first
        # numbers.
        if kind == "validator" and spec.seat and len(self.validators) < len(self.hosts) - 1:
            raise SimulationError(f'validator "{id_}" must be added before other kinds of node')
        host = host or self._host(spec)
        if not self.settings.latency.knows(city):
            raise SimulationError(f'node "{id_}": the latency matrix has no city "{city}"')
        self.hosts.append(host)
        if spec.standby is not None:
            self.faults.standbys.hosts.append(host)
        self.network.has_downlinks |= host.downlink is not None
        self.network.hosts[id_] = host
        if namesake is not None:  # the name meant a party's client, and now means its node
            self.network.operator_clients[id_] = namesake.id
        # Replies are addressed to a party, so its name must lead to its client. If a node has that
        # name already, the client is noted separately.
        if party in self.network.hosts and party != id_:
            self.network.operator_clients[party] = id_
        elif party:
            self.network.hosts[party] = host
        if kind == "validator":
            self.validators.append(host)
            self.seats += spec.seat

    def join(self, now_us: int, spec: NodeSpec, host: SimHost | None = None) -> None:
        """Add a node to the running world, and boot it unless an active fault keeps it down. It
        gets the next instance number, so the random draws of the others don't change."""
        self.joined.add(spec.id)
        self.entrants.add(spec.id)
        self.add_node(spec, host)
        self.start_joined(now_us, self.hosts[-1])

    def start_joined(self, now_us: int, host: SimHost) -> None:
        """Apply the active faults to a host that has joined or returned, and boot it."""
        self.network.relocated()  # senders have cached whom each name stands for
        self.faults.on_joined(now_us, host)
        self.boot_unless_held(now_us, host)

    def _host(self, spec: NodeSpec) -> SimHost:
        return SimHost(self, spec)

    def add_faults(self, faults: Sequence[Fault]) -> None:
        """Schedule faults in file order. Raises ``SimulationError`` for an unknown node."""
        self.faults.twins.expect(faults)
        for fault in faults:
            self.faults.add(fault)

    def submit(
        self,
        at_us: int,
        node: NodeId,
        operation: bytes,
        cosigners: tuple[str, ...] = (),
        via: str = "",
    ) -> None:
        """Submit an operation to a client at ``at_us``, without waiting for any planned step.
        Raises ``KeyError`` for an unknown node."""
        host = self.network.hosts[node]
        # Even this goes through the dispatcher, which matches a client's answers to its submissions
        # by their order, and would be misled by one that it hadn't seen.
        if not self.closed:
            self.dispatch.add(
                DispatchStep(host.id, Submission(at_us, node, "", operation, cosigners, via=via))
            )

    def answered(self, record: Record) -> None:
        """Note that a client has signed a submission, has its result, or has given it up."""
        assert isinstance(record, Answer)
        self.dispatch.handle(record)

    def accused(self, now_us: int, misbehaviour: Misbehaviour) -> None:
        """Submit reported misbehaviour as EVIDENCE from each party that is set up to do so."""
        for prosecutor in self.prosecutors:
            charge = prosecutor(now_us, misbehaviour)
            if charge is not None:
                self.submit(*charge)

    # Running

    def enable_look_ahead(self) -> None:
        """Speed up the run by letting CPUs process queued messages early, with the same result. No
        effect if records are needed in order. Not for runs that are stepped or get more faults."""
        recorder = self.recorder
        # Processing early gives the same result only if nothing changes a node unexpectedly, and
        # only for the simple CPU that ``Inbox`` models. It records a delivery already when the
        # message is sent, which a fault could prove wrong.
        is_traced = recorder.messages or recorder.work
        if (
            self._started
            or self.plain
            or not self.network.allows_look_ahead
            or self.faults.standbys.hosts
            or recorder.arriving
            or (is_traced and (recorder.in_order or self.faults.are_planned))
            or not all(host.verify_us for host in self.validators)
            or any(host.cores or host.downlink for host in self.validators)
        ):
            return
        if len(self.validators) >= MIN_LOOK_AHEAD_NODES and not self.faults.awaited:
            for host in self.validators:
                host.inbox = Inbox(self.scheduler, host, recorder)
            self.faults.interpreter.set_reach()  # how far ahead each validator may work

    def run(
        self,
        until_us: int,
        *,
        stop: Callable[[], bool] | None = None,
        progress: Callable[[Progress], None] | None = None,
    ) -> None:
        """Runs up to and including ``until_us``, or until ``stop()`` holds at a check.

        ``stop`` (usually ``world.settled``) is called every 50 ms of virtual time in which an event
        ran, and ``progress`` every few thousand events. Neither may change the world.
        """
        scheduler = self.scheduler
        self._start()
        self._stop, self._stepping = stop, False
        if stop is not None and not self._checking:
            self._check_later(scheduler.now_us)
        on_chunk = None if progress is None else lambda: progress(self.progress())
        if until_us >= scheduler.now_us:
            self.skipper.arm()  # if idle time is being skipped, schedule the end of that skip
        try:
            scheduler.run(until_us, on_chunk)
        finally:  # an interrupted run is judged too
            self.skipper.retransmissions.count(scheduler.now_us)
        # The run may stop in the middle of skipped idle time. Count the messages and CPU work of
        # that time so far, and tell the checks why waiting clients have been silent.
        self.skipper.count(scheduler.now_us)
        self.skipper.report_pause(scheduler.now_us)
        self.skipper.empty_blocks.count()

    def reseed(self, name: str) -> None:
        """Reseed the random numbers of the network, disks and Byzantine nodes from ``name``.
        Submissions, fault times and fault targets stay the same. Call it between two calls of
        ``run``."""
        self.reseeded = f"/reseeded/{name}"
        self.draws.reseed(self.settings.seed, self.reseeded)
        for window in self.faults.active:
            window.reseed()

    @property
    def events(self) -> int:
        """The number of events run so far, excluding those that only check whether the run may
        stop, or watch for idle time."""
        return self.scheduler.events - self._stop_checks - self.skipper.looks

    def step(self) -> bool:
        """Run the next event; return False if it only checked whether the run may stop. The timer
        events at the end of skipped idle time count as one step."""
        self._start()
        self._stepping = True
        self.skipper.arm()
        priority = self.scheduler.step()
        self.skipper.retransmissions.count(self.now_us)
        return priority != KERNEL

    def _start(self) -> None:
        """On the first call, schedule the boot of all nodes."""
        if not self._started:
            self._started = True
            # Boots are events, so that a fault at time 0 can keep a node from starting.
            for host in self.hosts[1:]:
                self.scheduler.push(0, FAULT, host.id_base, self._boot, host)
            if self.settings.skip_idle and self.KIND == "simulated":
                self.skipper.start()

    def _check_later(self, now_us: int) -> None:
        """Schedule the next check of the stop condition, at a multiple of ``STOP_CHECK_US``."""
        self._checking = True
        # After ``close``, open requests may take days of virtual time to settle, and the exact end
        # doesn't affect the trace's digest. So the gaps grow by 0.5 % of the time since then.
        slack_us = (now_us - self._closed_us) // 200 if self.closed else 0
        at_us = ((now_us + slack_us) // STOP_CHECK_US + 1) * STOP_CHECK_US
        self.scheduler.push_own(at_us, KERNEL, self._check)

    def _check(self, now_us: int, event_id: int, payload: None) -> None:
        """End the run if the stop condition holds; otherwise schedule the next check."""
        self._stop_checks += 1
        self._checking = False
        if self._stop is None:
            return
        self.scheduler.now_us = now_us  # the stop condition may read it
        self.skipper.count(now_us)
        if self._stop():
            self.scheduler.finish(now_us, event_id, payload)
        if not self._stepping and not self.closed:
            # Nothing changes before the next event, so checks until then would be wasted. That is
            # not so once the world is closed, when a deadline can pass without any event.
            now_us = max(now_us, self.scheduler.heap[0][0] - 1)
        self._check_later(now_us)

    def _boot(self, now_us: int, _event_id: int, host: SimHost) -> None:
        self.boot_unless_held(now_us, host)

    def boot_unless_held(self, now_us: int, host: SimHost) -> None:
        """Boot a host that is down, unless an active fault keeps it down."""
        if not host.up and not self.faults.processes.holds_down(host):
            host.boot(now_us)
        elif not host.up:
            self.faults.processes.stays_down(host)

    # Reading

    @property
    def now_us(self) -> int:
        """Virtual time; exact whenever ``run`` isn't under way."""
        return self.scheduler.now_us

    @property
    def submissions_ahead(self) -> int:
        """The number of submissions that clients have yet to get."""
        return self.dispatch.unsent

    def node(self, id_: NodeId) -> Node | None:
        """The running node, or None while it is down. Raises ``KeyError`` for an unknown id."""
        return self.network.hosts[id_].node

    def primary(self) -> SimHost:
        """The current leader: that of the highest active view in the newest epoch."""
        return self.emitter.elected or status.primary(self)

    def committee(self) -> Committee | None:
        """The newest committee known to a running validator, or None."""
        return status.committee(self)

    def epoch_entered(self) -> None:
        """Adopt the newest epoch's time scales, for measuring delays and skipping empty blocks."""
        committee = self.committee()
        if committee is None:
            return
        settings = self.settings.under(committee.settings.over(self.settings.parameters))
        if settings.timeout_us != self.settings.timeout_us:
            meters = [self.network.waits]
            for host in self.hosts[1:]:
                meters += host.cpu_meter, host.link_meter, host.disk_meter
                if host.downlink:
                    meters.append(host.downlink.meter)
            for meter in meters:
                meter.scale_to(settings.timeout_us)
        self.settings = settings

    def settled(self) -> bool:
        """Whether all requests are final and no fault or view change is pending."""
        return status.settled(self)

    def progress(self) -> Progress:
        """The current time, height, view and message count."""
        return status.progress(self, self.KIND)

    def messages(self) -> MessageCounts:
        """Counts of sent, delivered, dropped and in-flight messages."""
        return status.messages(self)

    def resources(self) -> tuple[ResourceUse, ...]:
        """The load on all validators' resources so far, and on other nodes' saturated ones."""
        return tuple(
            meter.read(self.now_us)
            for host in self.hosts[1:]
            for meter in host.meters()
            if host.kind == "validator" or meter.saturated_us(self.now_us)
        )

    def traffic(self) -> tuple[int, dict[str, int]]:
        """(messages sent, messages dropped by cause); cheaper than ``messages``."""
        causes: dict[str, int] = {}
        for (_, cause), count in self.network.dropped.items():
            causes[cause] = causes.get(cause, 0) + count
        return sum(self.network.sent.values()), causes

    def close(self) -> None:
        """End the scenario: stop new submissions and faults, and emit all withheld records. Active
        faults end as planned. The run may continue, to settle open requests."""
        self.skipper.resume(self.now_us + 1)
        self.skipper.retransmissions.release_all(self.now_us)
        if self.work_log is not None and not self.closed:
            self.work_log.close(self.now_us)
        self.closed, self._closed_us = True, self.now_us
        self.faults.close()
        # Records wait for the disk, in case a crash undoes their step. Without this, the checks
        # would miss the last steps of the run.
        for host in self.validators:
            host.outbox.emit_all(self.now_us)
        self.emit_fault_outcomes()

    def emit_fault_outcomes(self) -> None:
        """Record what each fault has done so far, or why it did nothing."""
        self.faults.emit_all(self.now_us)

    def discard(self) -> None:
        """Break the world's reference cycles to free it at once; it is unusable afterwards."""
        self.scheduler.discard()
        for host in self.hosts[1:]:
            host.discard()
        self.hosts.clear()
        self.validators.clear()
        self.shadows.clear()
        self.network.discard()
        self.faults.discard()
        skipper = self.skipper
        break_cycles(skipper.empty_blocks, skipper.retransmissions, skipper, self.dispatch)
        self.emitter.effects.clear()
        self.adversary = self.intruder = self.council = self._stop = None

    # Called by hosts

    def fsync_us(self, host: SimHost, mark: int) -> int:
        """Duration of the fsync that makes a host's first ``mark`` writes durable."""
        min_us = host.machine.disk.fsync
        if not min_us:
            return 0
        # The time is between one and two times the minimum. The draw is named after the host and
        # the write, so it doesn't depend on how many other draws came before it.
        time_us = min_us + self.draws.below(b"fsync/%d/%d" % (host.instance, mark), min_us + 1)
        for touched in host.fsyncs_slowed_by:  # tells each fault that slows this disk that it acted
            touched.add(SLOW_FSYNCS)
        return time_us * host.fsync_factor_ppm // PPM
