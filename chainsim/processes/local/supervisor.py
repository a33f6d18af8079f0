"""Starts, kills and pauses the child processes of ``run --real``, and reads their trace files.

Each group of nodes always has a process. A killed one is replaced at once by an idle one, so that a
node's boot time excludes Python's start-up. The listening sockets belong to the parent, so ports
stay the same and no other program takes one.
"""

import signal
import socket
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from chainsim.processes.endpoint import LOOPBACK
from chainsim.processes.journal import (
    Connected,
    DiskFaultTriggered,
    Entry,
    Report,
    Snapshot,
    Traffic,
)
from chainsim.processes.local.child import Child, ProcessFailed
from chainsim.processes.local.commands import REPORT_US, Prepare, Start
from chainsim.processes.local.merge import Merge
from chainsim.support import wall_clock
from chainsim.trace.records import NodeChanged, Record
from consensus.settings import UNCHANGED
from consensus.types import NodeId
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario

SILENT_US: Final = 300_000_000
"""A child that reports nothing for this long has failed, however busy the machine is."""
PAUSE_THRESHOLD_US: Final = 1_000_000
"""Unplanned pauses of a process are recorded from this length on; shorter ones are normal on a busy
machine. If half a protocol time-out is shorter, that is the threshold instead, because a pause of
one time-out can already cause a view change."""


class Supervisor:
    """Manages the child processes of one run, and merges their trace records by time."""

    def __init__(self, scenario: Scenario, folder: Path, on_entry: Callable[[Entry], None]) -> None:
        """``on_entry`` is called with each entry of a child's trace file as soon as it is read."""
        self._scenario: Final = scenario
        self._folder: Final = folder
        self._on_entry: Final = on_entry
        self._sockets: Final[dict[NodeId, socket.socket]] = {}
        self._children: Final[dict[NodeId, Child]] = {}
        self._spawned = 0
        self.merge: Final = Merge()
        """Sorts the records of all children by time. For each running child, ``merge.sources`` has
        the time up to which it has reported."""
        self.origin_ns: int | None = None
        """The run's time 0 on the monotonic clock; None before the start."""
        self._past = Traffic()
        """Message counts of terminated processes."""
        self._epoch, self._settings = 0, UNCHANGED  # the newest that a validator has reported
        self._polled_us = 0
        self.stood_us = 0
        """The longest unplanned pause of a process, as when the machine slept."""

    @property
    def now_us(self) -> int:
        """The time since the network began."""
        if self.origin_ns is None:
            return 0
        return max(0, wall_clock.common_ns() - self.origin_ns) // 1000

    @property
    def children(self) -> list[Child]:
        return list(dict.fromkeys(self._children.values()))

    def of(self, node: NodeId) -> Child:
        """Returns the child process that runs a node, or will run it once started."""
        return self._children[node]

    @property
    def traffic(self) -> Traffic:
        """Message counts of all current and terminated processes."""
        return sum((_traffic(child) for child in self.children), self._past)

    def launch(self, groups: Iterable[tuple[NodeId, ...]]) -> None:
        """Starts a process for each group of nodes."""
        for node in all_ledger_nodes(self._scenario):
            self._sockets[node.id] = socket.create_server((LOOPBACK, 0), backlog=socket.SOMAXCONN)
        for nodes in groups:
            self._spawn(nodes)

    def _spawn(self, nodes: tuple[NodeId, ...]) -> None:
        ports = {id_: server.getsockname()[1] for id_, server in self._sockets.items()}
        listener = self._sockets[nodes[0]].fileno() if nodes[0] in ports else None
        self._spawned += 1
        prepare = Prepare(self._scenario, nodes, self._folder, ports, listener)
        child = Child(prepare, self._folder / f"_{self._spawned}.journal")
        self._children.update(dict.fromkeys(nodes, child))

    def start(self, child: Child) -> None:
        """Commands a child to boot its nodes."""
        assert self.origin_ns is not None
        child.started = True
        self.merge.advance(child, self.now_us)
        child.send(Start(self.origin_ns, again=self.now_us > 0))

    def kill(self, node: NodeId) -> None:
        """Kills a node's process, reads the rest of its trace, and spawns an idle replacement."""
        child = self._dedicated_child(node)
        if child.opened:  # else it is still an idle replacement, which can stay
            if child.process.poll() not in (None, -signal.SIGKILL):
                raise child.failure()
            child.kill()
            self._read_trace(child)
            child.journal.unlink()
            self.merge.remove(child)
            self._past += _traffic(child)
            self._spawn(child.nodes)

    def pause(self, node: NodeId) -> None:
        """Suspends a node's process with SIGSTOP."""
        child = self._dedicated_child(node)
        if child.started:  # else it boots when the pause is over
            child.process.send_signal(signal.SIGSTOP)
        self._read_trace(child)
        self.merge.remove(child)

    def resume(self, node: NodeId) -> None:
        child = self._dedicated_child(node)
        if child.started:
            self.merge.advance(child, self.now_us)
        child.process.send_signal(signal.SIGCONT)

    def _dedicated_child(self, node: NodeId) -> Child:
        child = self._children[node]
        assert child.nodes == (node,), "a fault's target has a process of its own"
        return child

    def poll(self) -> None:
        """Reads new trace entries, and raises ``ProcessFailed`` if a child has died or hangs."""
        before_us, self._polled_us = self._polled_us, self.now_us
        if self._polled_us - before_us >= PAUSE_THRESHOLD_US:  # the parent stalled
            self.stood_us = max(self.stood_us, self._polled_us - before_us)
        for child in self.children:
            is_gone = child.process.poll() is not None
            self._read_trace(child)
            if is_gone and child.struck is None:  # no disk fault made it kill itself
                raise child.failure()
            if self.now_us - self.merge.sources.get(child, self.now_us) > SILENT_US:
                raise ProcessFailed(f"{child} has not reported for {SILENT_US // 10**6} s")
            child.send()  # writes any commands that didn't fit into the pipe before

    def _read_trace(self, child: Child) -> None:
        for entry in child.reader.more():
            match entry:
                case Record():
                    self.merge.add(entry)
                case Report():
                    if child in self.merge.sources:
                        self._record_unplanned_pause(child, entry)
                        self.merge.advance(child, entry.at_us)
                    child.report = entry
                    for node in entry.nodes.values():
                        if node.status.epoch > self._epoch:
                            self._epoch, self._settings = node.status.epoch, node.settings
                case Connected():
                    child.connected = True
                case Snapshot():
                    child.snapshot = entry
                    child.pending_reads -= 1
                case DiskFaultTriggered():
                    child.struck = entry
            self._on_entry(entry)

    def _record_unplanned_pause(self, child: Child, report: Report) -> None:
        """Records a pause if the time since the child's last report is much more than the reporting
        interval plus its CPU time. Then the machine slept, or the child got no CPU. The checks
        treat this like a ``pause`` fault."""
        if child.report is None:
            return
        since_us = self.merge.sources[child]
        paused_us = report.at_us - since_us - REPORT_US - (report.cpu_us - child.report.cpu_us)
        timeout_us = min(
            self._settings.request_timeout_us or self._scenario.consensus.request_timeout,
            self._settings.view_change_timeout_us or self._scenario.consensus.view_change_timeout,
        )
        if paused_us >= min(PAUSE_THRESHOLD_US, timeout_us // 2):
            self.stood_us = max(self.stood_us, paused_us)
            for node in child.nodes:
                self.merge.add(NodeChanged(since_us, node, "paused"))
                self.merge.add(NodeChanged(report.at_us, node, "resumed"))

    def close(self) -> None:
        """Ends all processes, and closes the sockets."""
        for child in self.children:
            child.kill()
        for server in self._sockets.values():
            server.close()


def _traffic(child: Child) -> Traffic:
    traffic = None if child.report is None else child.report.traffic
    return Traffic() if traffic is None else traffic
