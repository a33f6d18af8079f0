"""Runs a real node from the folder that ``chainsim deploy`` made for it.

To the event loop in ``Driver``, this adds the folder's lock, the connections to its listed peers,
and periodic status reports. These go to the *journal*, a trace file that is new for each start.
"""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Final, Self

import trio

from chainsim.processes import log
from chainsim.processes.deployed.diagnosis import WITHOUT_QUORUM
from chainsim.processes.deployed.folder import DATA, Folder, Unusable
from chainsim.processes.deployed.members import MemberTracker
from chainsim.processes.driver import Amnesia, Driver, Role, node_reports, snapshot
from chainsim.processes.journal import Journal, Report
from chainsim.support import wall_clock
from consensus.types import NodeId

REPORT_US: Final = 1_000_000
"""Interval between status reports in the journal."""
STEP_US: Final = 250_000
"""A larger jump of the wall clock between two reports means that the clock was set."""


def amnesia(folder: Folder, id_: NodeId, reason: str) -> Unusable:
    """The error for a node whose vote log is lost or outdated."""
    return Unusable(
        f"{folder.path / DATA / id_}: {reason}. {id_} may have lost the record of its votes. If "
        "its current disk is merely unmounted, mount it. If it is lost, it needs another key: "
        f"chainsim node {folder.quoted} --new-key. {WITHOUT_QUORUM}"
    )


class DeployedDriver(Driver):
    """Driver of a deployed node. Timers and records use the monotonic clock; the node's event
    times, and thus block times, use the wall clock."""

    def __init__(self, folder: Folder, role: Role, journal: Journal) -> None:
        self.folder: Final = folder
        # Choose the monotonic clock's origin so that it agrees with the wall clock at start-up.
        origin_ns = wall_clock.common_ns() - self.clock_us(0) * 1000
        super().__init__(
            role,
            folder.path / DATA / role.node.id,
            journal,
            lambda: (wall_clock.common_ns() - origin_ns) // 1000,
        )
        self._offset_us = 0
        """Lead of the wall clock over the monotonic clock at the last report."""
        self._reported: object = None
        """The state in the last report. To save space, a report omits a state that is unchanged."""

    @classmethod
    @contextmanager
    def opened(cls, folder: Folder, role: Role) -> Iterator[Self]:
        """Locks and opens the node's files. Raises ``Unusable`` and ``OSError``."""
        id_ = role.node.id
        with folder.locked(id_) as path, closing(Journal(path)) as journal:
            cls._prepare(folder.path / DATA / id_, id_)
            try:
                driver = cls(folder, role, journal)
            except Amnesia as error:
                raise amnesia(folder, id_, str(error)) from None
            yield driver

    @staticmethod
    def _prepare(disk: Path, id_: NodeId) -> None:
        """Hook for subclasses, called before the node's files are read."""

    def clock_us(self, now_us: int) -> int:
        """Returns the wall-clock time since the network began; the monotonic ``now_us`` is
        unused."""
        return wall_clock.calendar_us() - self.folder.began_us

    def start(self, nursery: trio.Nursery) -> None:
        """Boots the node and starts its tasks. Call ``stop`` after cancelling the nursery."""
        self.boot(self.now_us())
        nursery.start_soon(self.run)
        nursery.start_soon(self._report_loop)
        # The tracker starts its own task, which connects to validators that join later.
        MemberTracker(self.folder, self, nursery)
        # `role.calls` lists the peers to which this node opens the connection.
        for peer in filter(self.folder.addresses.__contains__, self.role.calls):
            connect = partial(trio.open_tcp_stream, *self.folder.addresses[peer])
            nursery.start_soon(self.endpoint.call, peer, connect)

    def stop(self) -> None:
        super().stop()
        self._reported = None
        self._report()
        self.journal.add(snapshot([self]))
        self.journal.flush()

    async def _report_loop(self) -> None:
        while True:
            self._report()
            await self.publish()
            await trio.sleep(REPORT_US / 1e6)

    def _report(self) -> None:
        now_us, nodes = self.now_us(), node_reports([self])
        # (monotonic time, wall-clock time, CPU time), all in microseconds
        times = now_us, self.clock_us(now_us), wall_clock.cpu_ns() // 1000
        step_us = times[1] - now_us - self._offset_us
        self._offset_us += step_us
        if abs(step_us) > STEP_US:
            log.warning("clock-set", by_ms=step_us // 1000)
        changed = nodes != self._reported
        self.journal.add(Report(*times, nodes, self.traffic) if changed else Report(*times))
        self._reported = nodes
