"""The parent's stand-ins for the nodes that ``run --real`` runs in child processes.

The simulator's fault code acts on hosts. ``Machine`` is such a host, but it kills or pauses a real
process, and damages real files. ``Remote`` stands in for the node on that host.
"""

from pathlib import Path
from typing import Final

from chainsim.checks.context import NodeStatus
from chainsim.processes.journal import NodeReport
from chainsim.processes.local.commands import GiveUpRequest, Orders, TimedOrder
from chainsim.processes.local.disk import RealDisk
from chainsim.processes.local.supervisor import Supervisor
from chainsim.simulation import user
from chainsim.simulation.devices.disk import Survival
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.world import World
from chainsim.trace import records
from chainsim.trace.records import NodeChanged, Record, Refused, Submitted
from consensus.effects import Effect
from consensus.events import Event
from consensus.types import Committee, NodeId, Sequence, View
from nodes.durable import Found

BOOTING: Final = NodeReport(
    NodeStatus(up=False, view=0, active=False, executed=0, waits_for="its process to boot")
)


class Remote:
    """Answers status queries about a node in another process, from its latest report."""

    def __init__(self, id_: NodeId, report: NodeReport, committee: Committee) -> None:
        self.id: Final = id_
        self.report: Final = report
        self.committee: Final = committee
        self.changing: Final = report.changing
        self.halted = self.stopped = report.halted
        self.height: Final = report.status.executed
        self.turn: Final = report.status.turn
        self.leader: Final = report.status.leader

    def status(self) -> tuple[View, bool, Sequence, Sequence]:
        status = self.report.status
        return status.view, status.active, status.executed, status.stable

    def held(self) -> dict[str, int]:
        """Returns the peak size of each of the node's buffers, by name."""
        return dict(self.report.status.held)

    def waits_for(self) -> str:
        return self.report.status.waits_for

    def handle(self, event: Event) -> list[Effect]:
        raise AssertionError("this node's events are handled in its own process")


class Machine(SimHost):
    """A host that controls one node's process, files and pending transactions."""

    REMOTE = True
    node: Remote | None
    disk: RealDisk
    first: Committee
    """The committee of the genesis block; set before the first boot."""

    def __init__(self, world: World, spec: NodeSpec, folder: Path, processes: Supervisor) -> None:
        super().__init__(world, spec)
        self._recorder: Final = world.recorder
        self._processes: Final = processes
        self.disk = RealDisk(folder / spec.id, spec.id, spec.formats)
        self.busy_until_us = 0
        self.orders: Final[dict[int, TimedOrder]] = {}
        """The transactions that this client has yet to sign, by *ticket*: their serial number at
        this client, counted from 1."""
        self.planned = 0
        """The number of transactions that the child process was given at launch."""
        self._offered = 0  # the ticket of the last transaction that has become due

    # The process

    def _start(self, now_us: int, contents: Found) -> None:
        """Marks the node as booting; its process writes the trace record of the start itself."""
        self.node = Remote(self.id, BOOTING, self.first)

    def kill(self, now_us: int, survival: Survival) -> None:
        """Kills the node's process. ``survival`` says which of its writes stay on the disk."""
        self._processes.kill(self.id)
        self.incarnation += 1
        self.kept = self.buffer_peaks()
        self.node, self.paused = None, False
        self.disk.crash(survival)
        self._changed("down")

    def pause(self, now_us: int) -> None:
        self.paused = True
        self._processes.pause(self.id)
        self._changed("paused")

    def resume(self, now_us: int) -> None:
        self.paused = False
        self._changed("resumed")
        self._processes.resume(self.id)

    def _changed(self, state: str) -> None:
        self._recorder.record(NodeChanged(self._processes.now_us, self.id, state))

    def on_report(self, report: NodeReport) -> None:
        """Updates the parent's copy of a node's status from its process's report."""
        assert self.node is not None
        committee = self.node.committee
        if report.members and report.status.epoch != committee.epoch:
            committee = committee.successor(report.status.epoch, report.members, report.settings)
        self.node = Remote(self.id, report, committee)
        # Mirror the child's queues: events that it hasn't handled, and writes that aren't synced.
        self.ingress.waiting = report.events
        self.disk.appended = self.disk.synced + report.writes

    # Client transactions, tracked across restarts

    def submit(self, now_us: int, event_id: int, order: user.Order) -> None:
        """Sends a transaction to the child process, unless it was already sent at launch."""
        ticket = self._offered = self._offered + 1
        if ticket > self.planned:
            operation, cosigners, _via = order  # real runs refuse entry nodes
            self.orders[ticket] = TimedOrder(now_us, self.id, ticket, operation, cosigners)
            child = self._processes.of(self.id)
            if child.started:
                child.send(Orders((self.orders[ticket],)))

    def give_up(self, now_us: int, event_id: int, number: int) -> None:
        if self.up and (child := self._processes.of(self.id)).started:
            child.send(GiveUpRequest(self.id, number))

    def follow(self, record: Record) -> None:
        """Updates pending requests and disk counters from a trace record of the child process."""
        match record:
            case Submitted():
                del self.orders[next(iter(self.orders))]  # a client signs the oldest order first
                self.user.signed_us[record.number] = record.at_us
            case records.Final():
                del self.user.signed_us[record.number]
            case Refused():
                self.orders.pop(record.ticket, None)
                self.user.signed_us.pop(record.number, None)
            case records.Persisted():
                self.disk.synced += record.records
                self.disk.appended = max(self.disk.appended, self.disk.synced)

    def has_orders(self) -> bool:
        """Whether a request awaits its result, or a transaction is due but not signed yet."""
        return bool(self.user.signed_us) or next(iter(self.orders), 1 << 62) <= self._offered
