"""The timers of one simulated machine, which follow its clock even if a fault makes that drift."""

from typing import Final, NamedTuple

import nodes.host
from chainsim.simulation.devices.clock import RIGHT, Clock
from chainsim.simulation.host_base import HostBase
from chainsim.simulation.scheduler import TIMER, Action
from consensus.effects import TimerKey


class NamedTimer(NamedTuple):
    """A wait that a test or a fault can name."""

    key: TimerKey
    """The running timer that the wait depends on."""
    further_us: int
    """The time by which the wait outlasts that timer, which may be only its first stage."""


class Timers(nodes.host.Timers):
    """The running timers by key, each with its own scheduler event."""

    __slots__ = ("_host", "_on_expiry", "ids")

    def __init__(self, host: HostBase, on_expiry: Action) -> None:
        super().__init__()
        self._host = host
        self._on_expiry = on_expiry
        self.ids: Final[dict[TimerKey, int]] = {}
        """Timer key -> the id of its pending event. Older events stay in the heap, and are
        ignored."""

    def set(self, now_us: int, key: TimerKey, delay_us: int) -> None:
        """(Re)arms ``key`` to expire after ``delay_us`` of the node's local clock."""
        host = self._host
        if host.clock is not None:
            delay_us = host.clock.delay(delay_us)
        at_us = self.due_us[key] = now_us + delay_us
        self.ids[key] = host.push(at_us, TIMER, self._on_expiry, key)

    def forget(self, key: TimerKey) -> None:
        self.ids.pop(key, None)
        self.due_us.pop(key, None)

    def runs(self, key: TimerKey, event_id: int) -> bool:
        """Whether ``event_id`` is the pending event of the timer ``key``, and not a stale one."""
        return self.ids.get(key) == event_id

    def clear(self) -> None:
        """Cancel all timers when the process ends."""
        self.ids.clear()
        self.due_us.clear()

    def discard(self) -> None:
        """Break reference cycles, so that the timers are freed without garbage collection."""
        self.clear()
        del self._host, self._on_expiry

    def follow(self, now_us: int, clock: Clock | None, unnoticed_us: int) -> None:
        """Reschedule the timers after a fault replaced the host's clock; ``clock`` is the old one.

        Each timer keeps its remaining local time, less ``unnoticed_us`` if the clock jumped
        ahead."""
        # ``RIGHT`` is a clock without drift. A heap entry begins (time, kind, event id).
        before, after = clock or RIGHT, self._host.clock or RIGHT
        if before.rate_ppm == after.rate_ppm and not unnoticed_us:
            return
        due = {entry[2]: entry[0] for entry in self._host.heap}
        for key, event_id in list(self.ids.items()):
            if event_id in due:  # else it has expired and waits for the CPU
                left_us = before.elapses(due[event_id] - now_us) - unnoticed_us
                self.set(now_us, key, max(0, left_us))
