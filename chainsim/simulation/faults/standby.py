"""Moves a node to its standby site once faults have kept it down or cut off for long enough.

    running ── down or cut off ──> waiting ── ``after`` has passed, other site works ──> moved
       ^                              │
       └───────── repaired ───────────┘

A move is a crash and a boot from the same disk in another city. So the new site has all that was
durable, and the two never run at once. The site that is not in use is the *spare*. A ``Window`` is
an active fault; it stays with the site that it hit, so a move can escape it.

Under a ``partition`` fault that doesn't name the spare's city, the spare is in the group of the
unlisted validators, or else in the largest group. A client moves only if its own site is hit, and
not if just the node through which it sends has failed.
"""

from collections.abc import Callable, Iterator
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.impairments import blocks_all_messages
from chainsim.simulation.faults.interpreter import Interpreter
from chainsim.simulation.faults.processes import ProcessFaults
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.scheduler import FAULT
from chainsim.trace.availability import Availability
from chainsim.trace.records import Moved
from scenarios.faults.primitives import Down, Freeze, Partition


class Standbys:
    """Times the outages of the nodes that have a standby site, and moves them."""

    def __init__(
        self,
        world: Cluster,
        active: list[Window],
        interpreter: Interpreter,
        processes: ProcessFaults,
        announce: Callable[[int], None],
    ) -> None:
        """``announce`` is called with the time before a move takes effect."""
        self._world: Final = world
        self._active: Final = active
        self._interpreter: Final = interpreter
        self._processes: Final = processes
        self._announce: Final = announce
        self.hosts: Final[list[SimHost]] = []
        """The hosts that have a standby site."""
        self.availability: Availability
        """Tracks whether these hosts can use the service. Set before the run, if there are any."""
        self._due_us: Final[dict[SimHost, int]] = {}
        """For each host that is down or cut off, the time from which it may move."""

    def is_waiting(self, now_us: int, within_us: int | None = None) -> bool:
        """Whether a move is still to come, in at most ``within_us`` if that is given."""
        waits_us = [due_us - now_us for due_us in self._due_us.values() if due_us >= now_us]
        return bool(waits_us) and (within_us is None or min(waits_us) <= within_us)

    def review(self, now_us: int) -> None:
        """Start or stop the hosts' timers; call it whenever faults may have changed their state."""
        for host in self.hosts:
            assert host.standby is not None
            if not self._is_site_unavailable(host):
                self._due_us.pop(host, None)
                continue
            if host not in self._due_us:
                due_us = self._due_us[host] = now_us + host.standby.after
            elif self._due_us[host] < now_us and not any(self._outages_of_spare(host)):
                due_us = self._due_us[host] = now_us  # the other site has just been repaired
            else:
                self._record_blocked_switch(now_us, host)
                continue
            # A host's events follow the faults of the same instant, so a node that is repaired
            # just in time stays where it is.
            host.push(due_us, FAULT, self._on_due, host)

    def _on_due(self, now_us: int, _event_id: int, host: SimHost) -> None:
        if self._due_us.get(host) != now_us:
            return
        # Mark the move as overdue, so that `review` makes it as soon as the spare is repaired.
        self._due_us[host] = now_us - 1
        if any(self._outages_of_spare(host)):
            self._record_blocked_switch(now_us, host)
            return
        del self._due_us[host]
        self._move(now_us, host)
        self.review(now_us)

    def _record_blocked_switch(self, now_us: int, host: SimHost) -> None:
        """If faults at the spare site block an overdue move, record that among their effects, so
        that the report doesn't call them harmless."""
        if self._due_us[host] < now_us:
            for window in self._outages_of_spare(host):
                is_first = not window.touched.counts
                if window.planned.fault.hits_both_sites and not is_first:
                    continue  # its effect on this node has been counted at the present site
                window.stops(host)
                if is_first and window.rules:
                    # This is the fault's first effect, from which its links count as impaired.
                    self._world.network.transmission.struck(now_us)

    def _move(self, now_us: int, host: SimHost) -> None:
        world = self._world
        self._announce(now_us)
        # A validator's twin moves with it, unless faults can name that twin.
        copies = [host, world.shadows[host]] if host in world.shadows else [host]
        new_city, host.spare_city = host.spare_city, host.city
        for copy in copies:
            if copy.up:
                copy.kill(now_us, "synced")
            copy.city = new_city
        world.network.relocated()
        faults = []
        for window in self._active:
            window.follow_moves()
            if host in window.present:
                faults.append(window.planned.index)
        world.recorder.record(Moved(now_us, host.id, host.city, tuple(faults)))
        self._interpreter.moved(now_us, host)
        for copy in copies:
            copy.boot(now_us)

    def _is_site_unavailable(self, host: SimHost) -> bool:
        """Whether a fault keeps the host's present site down, paused or cut off."""
        if host.paused or (not host.up and self._processes.holds_down(host)):
            return True
        # Only cuts at the host's own site count. A move wouldn't help against those elsewhere.
        is_hit = any(self._cuts_off(window, host, host.city) for window in self._active)
        # A client is out if the service is unusable for it. If the validators are voting and it can
        # use them, it is fine even without links to a quorum.
        if is_hit and host.id in self.availability.clients:
            obstacle = self.availability.obstacles().get(host.id)
            if obstacle and obstacle.kind != "degraded":
                return True
            if self.availability.voting.working:
                return False
        return is_hit and not self.availability.voting.reach.is_linked_to_quorum(host.id)

    def _outages_of_spare(self, host: SimHost) -> Iterator[Window]:
        """Yield the active faults that keep the host's other site from taking over."""
        city = host.spare_city
        for window in self._active:
            # Whether the fault crashes or pauses nodes, or keeps this one from restarting.
            stops = any(window.of(Down)) or any(window.of(Freeze))
            stops = stops or host.instance in window.held_down
            if (stops and window.hits_site(host, city)) or self._cuts_off(window, host, city):
                yield window

    def _cuts_off(self, window: Window, host: SimHost, city: str) -> bool:
        """Whether a fault that cuts links is aimed at one of the host's sites."""
        for primitive, rule in window.rules:
            if isinstance(primitive, Partition):
                if window.is_apart(primitive, host, city):
                    return True
            elif blocks_all_messages(rule) and not rule.gate and window.hits_site(host, city):
                return True
        return False
