"""The parent's side of ``run --real``: it applies a scenario to nodes in child processes.

In the simulator, a ``World`` holds the hosts, the network and the schedule of faults. ``RealWorld``
keeps that schedule, but follows the real clock. Each of its hosts is a ``Machine``, which stands
for a node in a child process.

The parent tells the children which fault *windows* (periods in which a fault is active) are open.
It reads their *journals* (trace files) for results, and for events that trigger further faults.
"""

from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from chainsim.checks.context import NodeStatus
from chainsim.processes.journal import DiskFaultTriggered, Entry, FaultEffects, Report, Synced
from chainsim.processes.local.child import Child
from chainsim.processes.local.commands import ActiveFault, Faults, Open, Orders, TimedOrder
from chainsim.processes.local.machine import Machine
from chainsim.processes.local.supervisor import Supervisor
from chainsim.runs.assembly.setup import Setup
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.settings import WorldSettings
from chainsim.simulation.status import MessageCounts
from chainsim.simulation.world import World
from chainsim.support import wall_clock
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Record
from consensus.declaration import Declaration
from consensus.types import NodeId
from scenarios.faults.primitives import Down, Freeze, FullDisk, HostileClient, PowerCut
from scenarios.schema import Scenario

LEAD_NS: Final = 100_000_000
"""The delay between sending the start command and the run's time 0."""
_PARENT_RECORDS: Final = (
    records.AccessChanged,
    records.Awaited,
    records.Deferred,
    records.Dropped,
    records.SeatDecided,
    records.LaneEnded,
    records.FaultChanged,
    records.FaultTouched,
    records.Held,
    records.Hindered,
    records.NodeChanged,
    records.Offered,
    records.Reached,
)
"""Record types that the parent emits itself."""


class RealWorld(World):
    """Runs a scenario's nodes as child processes. Call ``launch``, poll until ``is_ready``,
    ``begin``, and keep polling."""

    KIND = "processes"
    MODELS_CONNECTIONS = False

    def __init__(
        self,
        scenario: Scenario,
        folder: Path,
        settings: WorldSettings,
        _recorder: Recorder,
        protocol: Declaration,
    ) -> None:
        """``_recorder`` is unused. The parent's own records go to a private recorder, from which
        they are merged by time with the children's."""
        super().__init__(settings, Recorder(), protocol)
        self.folder: Final = folder
        self.machines: Final[dict[NodeId, Machine]] = {}
        self.processes: Final = Supervisor(scenario, folder, self._on_entry)
        self._windows: Final[dict[tuple[int, int], Window]] = {}
        """Every fault window that was announced to the children."""
        self._triggers: Final[deque[Record]] = deque()
        """Unprocessed records that may trigger faults."""
        self.access_changes: Final[list[records.AccessChanged]] = []
        """All changes so far to the list of joining nodes that may receive blocks. They are kept
        because a restarted child must be sent all of them."""
        for kind in _PARENT_RECORDS:
            self.recorder.subscribe(kind, self.processes.merge.add)

    def _host(self, spec: NodeSpec) -> SimHost:
        machine = self.machines[spec.id] = Machine(self, spec, self.folder, self.processes)
        return machine

    def launch(self, setup: Setup) -> None:
        """Starts the processes, and hands out the planned transactions (``TimedOrder``) that can be
        sent without waiting for others. Their clients then never wait for the parent process."""
        for machine in self.machines.values():
            machine.first = setup.genesis.committee
        # Parties that must be fed during the run: one of their steps waits for other steps (it has
        # a ``place``), or is a verb, whose later transactions depend on the results of earlier
        # ones.
        dependent = {s.party for s, place in zip(setup.plan, setup.places, strict=True) if place}
        dependent.update(step.party for step in setup.plan if step.verb)
        for step in setup.plan:
            if step.at_us <= setup.scenario.duration and step.party not in dependent:
                machine = self.machines[setup.nodes.client_of(step.party)]
                ticket = machine.planned = machine.planned + 1
                order = TimedOrder(step.at_us, machine.id, ticket, step.operation, step.cosigners)
                machine.orders[ticket] = order
        self.processes.launch(self._groups(setup.scenario))
        for child in self.processes.children:
            self._open(child)

    def _groups(self, scenario: Scenario) -> Iterator[tuple[NodeId, ...]]:
        """Groups nodes into processes. Each validator gets its own, as does each client that may
        crash, pause or attack; the other clients share one."""
        targets = [
            host
            for fault in scenario.faults
            for primitive in fault.primitives()
            if isinstance(primitive, Down | Freeze | FullDisk | PowerCut | HostileClient)
            for host in Selection(self, "", fault).hosts(primitive.nodes)
        ]
        targets.sort(key=lambda host: host.instance)
        alone = dict.fromkeys(host.id for host in (*self.validators, *targets))
        yield from ((id_,) for id_ in alone)
        if others := tuple(id_ for id_ in self.machines if id_ not in alone):
            yield others

    def is_ready(self) -> bool:
        """Whether all children have connected to their peers."""
        return all(child.connected for child in self.processes.children)

    def begin(self) -> None:
        """Applies the faults due at time 0, and starts the clock and the nodes."""
        self._start()
        self.scheduler.catch_up(0)
        for machine in self.machines.values():
            if not machine.up:
                self.processes.kill(machine.id)
        self.processes.origin_ns = wall_clock.common_ns() + LEAD_NS
        self._update_children()

    def poll(self) -> None:
        """Reads the children's traces and applies due faults. Raises ``ProcessFailed``."""
        self.processes.poll()
        for child in self.processes.children:
            if child.struck is not None and self.processes.of(child.struck.node) is child:
                self._strike(child.struck)
        while self._triggers:
            self._react(self._triggers.popleft())
        self.scheduler.catch_up(self.processes.now_us)
        self._update_children()

    # Commands to children

    def _open(self, child: Child) -> None:
        """Tells a child to open its files, with its keys and the requests that it has signed."""
        keys = self.machines[child.nodes[0]].keys
        requests = {id_: self.machines[id_].user.signed_us for id_ in child.nodes}
        child.opened = True
        child.send(Open(child.journal, () if keys is None else keys.generations, requests))

    def _update_children(self) -> None:
        """Sends new faults and access changes to each child, and boots those that should be up."""
        self._windows.update((window.order, window) for window in self.faults.active)
        faults = tuple(map(self._active, self.faults.active))
        for child in self.processes.children:
            machine = self.machines[child.nodes[0]]
            if not machine.up or (machine.paused and not child.started):
                continue
            if not child.opened:
                self._open(child)
            if child.faults != faults:
                child.faults = faults
                child.send(Faults(faults))
            if unsent := self.access_changes[child.access_changes :]:
                child.access_changes += len(unsent)
                child.send(*unsent)
            if not child.started:
                orders = (o for id_ in child.nodes for o in self.machines[id_].orders.values())
                child.send(Orders(tuple(sorted(orders))))
                self.processes.start(child)

    def _active(self, window: Window) -> ActiveFault:
        """Describes an open fault window for the children."""
        fault = window.planned.fault
        primary = window.hit(("primary",))[0].id if "primary" in fault.selectors() else ""
        # ``struck`` tells the child that a one-off disk fault must not fire (again). That includes
        # a power cut that is still pending when the scenario's duration is over (``closed``).
        struck = window.struck or (self.closed and any(window.of(PowerCut)))
        return ActiveFault(
            window.order, fault, window.planned.name, window.began_us, primary, struck
        )

    # Journal entries from children

    def _on_entry(self, entry: Entry) -> None:
        match entry:
            case Record():
                self.machines[entry.node].follow(entry)
                self._triggers.append(entry)
            case Report():
                for id_, report in entry.nodes.items():
                    self.machines[id_].on_report(report)
            case Synced():
                self.machines[entry.node].disk.marks = entry.marks
            case FaultEffects():  # add a child's counts to the totals of what the fault did
                touched = self._windows[entry.window].touched
                is_first = bool(entry.counts) and not touched.counts
                for what, count in entry.counts.items():
                    touched.add(what, count)
                touched.chances += entry.chances
                touched.covered += entry.covered
                touched.matches = max(touched.matches, entry.matches)
                touched.unchanged.update(entry.unchanged)
                touched.why = entry.why or touched.why
                for deeds in entry.deeds:
                    touched.nodes[deeds.node].merge(deeds)
                if is_first:  # the fault has just had its first effect
                    self.network.transmission.struck(self.processes.now_us)

    def _strike(self, struck: DiskFaultTriggered) -> None:
        """Applies the disk fault that made a child kill itself; it may crash other nodes too."""
        machine, now_us = self.machines[struck.node], self.processes.now_us
        if struck.boundary == "full":
            self.faults.processes.fills(now_us, machine)
        else:
            self.faults.processes.reaches(now_us, machine, struck.boundary)
        if machine.up:  # the fault has ended meanwhile, but the process is dead, so restart it
            machine.kill(now_us, "written")
            machine.boot(now_us)

    def _react(self, record: Record) -> None:
        """Passes a child's record to the fault scheduler, since it may trigger a fault."""
        faults, host, now_us = self.faults, self.machines[record.node], self.processes.now_us
        match record:
            case records.Reached():
                if record.event == "epoch-entered":
                    faults.orders.in_force(record.sequence)
                faults.happened(now_us, record.event, host, record.view, record.sequence)
            case records.Executed(block=block, replayed=False) if block is not None:
                faults.orders.executed(block)
                self.dispatch.on_executed(record)  # at once, without waiting for the merged trace
                for event in ("executed", "height"):
                    faults.happened(now_us, event, host, block.certificate.view, record.sequence)
            case records.Submitted() | records.Final() | records.Refused():
                self.answered(record)
            case records.TimerExpired():
                faults.happened(now_us, "timer-fired", host)
            case records.Persisted() if host.kind == "validator":
                faults.happened(now_us, "persisted", host)
            case records.Accused(evidence=evidence) if evidence is not None:
                self.accused(now_us, evidence)

    # Status

    def running(self) -> list[Child]:
        """Returns the children that have been started and are not paused."""
        return [child for child in self.processes.children if child in self.processes.merge.sources]

    def standings(self) -> dict[NodeId, NodeStatus]:
        """Returns the latest reported status of each node that keeps a ledger."""
        down = NodeStatus(up=False, view=0, active=False, executed=0)
        return {
            id_: msgspec.structs.replace(
                down if machine.node is None else machine.node.report.status,
                held=machine.buffer_peaks(),
            )
            for id_, machine in self.machines.items()
            if machine.kind == "validator"
        }

    def settled(self) -> bool:
        return all(child.report is not None for child in self.running()) and super().settled()

    def messages(self) -> MessageCounts:
        return self.processes.traffic.counts()

    def traffic(self) -> tuple[int, dict[str, int]]:
        traffic = self.processes.traffic
        return sum(traffic.sent.values()), traffic.causes
