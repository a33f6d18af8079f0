"""Helps to check that a simulated validator remembers its votes after a crash.

A validator that forgets a vote could contradict it. ``Promises`` is a snapshot of all that a
replica has committed itself to. The simulator takes one after each disk write. After a restart, it
compares the last snapshot whose writes survived the crash with what the replica has restored.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from chainsim.simulation.devices.disk import Disk, Survival
from consensus.replica_state.promises import Promises


class PromiseLog:
    """A replica's commitments (``Promises``) after each disk write since the last synced one."""

    __slots__ = ("_disk", "_log", "_read", "may_crash")

    def __init__(self, disk: Disk) -> None:
        self._disk: Final = disk
        self._read: Callable[[], Promises] | None = None
        self._log: Final[deque[tuple[int, Promises]]] = deque()
        """(number of writes so far, promises), oldest first."""
        self.may_crash = True
        """False if the process never crashes in this run, so that nothing needs recording."""

    def follow(self, replica: object) -> None:
        """Start recording the commitments of a newly booted replica, if it has ``promises()``."""
        self._read = getattr(replica, "promises", None)

    def note(self) -> None:
        """Record the replica's commitments, once all effects of the last event are carried out."""
        if self.may_crash and self._read is not None:
            log = self._log
            log.append((self._disk.appended, self._read()))
            while len(log) > 1 and log[1][0] <= self._disk.synced:
                log.popleft()

    def crashed(self, survival: Survival) -> None:
        """Keep the last commitments whose writes survive a crash; call before ``Disk.crash``."""
        assert self.may_crash, "a fault that ends processes is missing from ENDS_PROCESSES"
        disk = self._disk
        # The number of writes that survive. With -1, the disk is lost and nothing has to survive.
        durable = {"synced": disk.synced, "written": disk.appended}.get(survival, -1)
        surviving = [entry for entry in self._log if entry[0] <= durable]
        self._log.clear()
        self._log.extend(surviving[-1:])
        self._read = None

    def booted(self) -> tuple[Promises, Promises] | None:
        """After a boot: (commitments that had to survive, restored commitments), if recorded."""
        if self._read is None or not self._log:
            return None
        return self._log[0][1], self._read()
