"""Stops and restarts processes for crashes, power cuts, full disks and key rotations.

The fault scheduler calls it when a fault begins or ends, and hosts call it at each disk write. A
``Window`` is one activation of a fault. ``window.of(Down)`` yields its actions of one type,
``window.hit`` resolves their targets to hosts, and ``window.touched`` records what effect it had.
A host with a *standby* has a spare site in another city, to which it can move.
"""

from collections.abc import Callable
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.devices.disk import Survival
from chainsim.simulation.faults import idle
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.scheduler import TIMER
from chainsim.simulation.status import is_committee_changing
from nodes.host import Write
from nodes.touched import ERASED, STARTED
from scenarios.faults.primitives import (
    Down,
    Expire,
    FullDisk,
    Leave,
    NewKey,
    PowerCut,
    RecoverNext,
    Rot,
)

_SURVIVAL: Final[dict[str, Survival]] = {
    "durable": "synced",
    "amnesia": "nothing",
    "rejoins": "unnoticed",
    "restart": "written",
}
"""The mode of a crash -> what survives on the host's disk: the synced data, nothing, nothing but
without the node noticing the loss, or all that was written."""
ENDS_PROCESSES: Final = (Down, FullDisk, NewKey, PowerCut, RecoverNext)
"""The basic actions that may kill a process."""


class ProcessFaults:
    """Applies faults that stop or restart processes or damage their disks."""

    def __init__(
        self, world: Cluster, active: list[Window], on_stop: Callable[[int], None]
    ) -> None:
        """``on_stop`` is called with the current time when a disk write sets off a crash."""
        self._on_stop: Final = on_stop
        self._world: Final = world
        self._active: Final = active
        self._next_recovery = 0
        """Whose turn it is for proactive recovery, as an index into the validators sorted by id."""

    def strike(self, now_us: int, window: Window) -> None:
        """Apply a fault's crashes, key rotations, time-outs and disk damage when it begins."""
        for down in window.of(Down):
            for host in window.hit(down.nodes):
                self._take_down(now_us, window, host, down.mode)
            if down.mode == "amnesia":
                self._lose_spare_disks(window)
        for new_key in window.of(NewKey):
            for host in window.hit(new_key.nodes):
                self.rotate_key(now_us, host)
        if any(window.of(RecoverNext)):
            window.touched.why = self._recover_next(now_us, window)
        for leave in window.of(Leave):
            for host in window.hit(leave.nodes):
                # Schedule this as a separate event. The node may not have booted yet, or may still
                # be handling the event that triggered the fault.
                host.push(now_us, TIMER, host.request_view_change, window.touched)
        for expire in window.of(Expire):
            for host in window.hit(expire.nodes):
                host.push(now_us, TIMER, host.force_timer, (expire.timer, window.touched))
        for rot in window.of(Rot):
            for host in window.hit(rot.nodes):
                host.disk.rot(rot.area, rot.records, window.stream(host), window.touched)

    def holds_down(self, host: SimHost) -> bool:
        """Whether an active fault keeps this node down."""
        return any(window.holds_down(host) for window in self._active)

    def _has_lost_disk(self, host: SimHost, city: str) -> bool:
        """Whether an active fault has destroyed the disk of a host's site in ``city``."""
        return any(
            window.hits_site(host, city) and any(down.mode == "amnesia" for down in window.of(Down))
            for window in self._active
        )

    def _lose_spare_disks(self, window: Window) -> None:
        """Erase the data of each host that has lost the disks at both of its sites."""
        for host in self._world.hosts[1:]:
            is_hit = host.standby is not None and window.hits_site(host, host.spare_city)
            if is_hit and not host.up and self._has_lost_disk(host, host.city):
                host.disk.crash("nothing")

    def _take_down(self, now_us: int, window: Window, host: SimHost, mode: str) -> None:
        """Crash a running host. If it is down already, only its disk is affected, or it
        restarts."""
        survival = _SURVIVAL[mode]
        if mode == "amnesia" and host.standby and not self._has_lost_disk(host, host.spare_city):
            survival = "synced"  # the other site has a copy of all that was durable
        if host.up:
            window.stops(host)
            host.kill(now_us, survival)
        elif mode == "restart":
            # The node is down already, so an explicit restart overrides the faults that keep it so.
            for other in self._active:
                if other.holds_down(host):
                    other.held_down.discard(host.instance)
            host.boot(now_us)
            if host.node is not None:
                window.touched.add(STARTED)
            else:
                window.touched.why = idle.NO_BOOT
        else:
            host.disk.crash(survival)
            if survival in ("nothing", "unnoticed"):
                window.touched.add(ERASED)

    def rotate_key(self, now_us: int, host: SimHost) -> None:
        """Rotate the node's key and restart its process, unless a fault keeps it down."""
        if host.kind != "twin":  # a twin boots with the keys of its validator
            assert host.keys is not None, f"{host.id} signs no votes"
            committee = self._world.committee()
            is_member = committee is not None and host.id in committee
            host.keys.rotate(committee.public_key(host.id) if committee and is_member else None)
        if host.up:
            host.kill(now_us, "written")
        if not self.holds_down(host):
            host.boot(now_us)

    def _recover_next(self, now_us: int, window: Window) -> str:
        """Restart the next validator with a new key (proactive recovery, PBFT rule 26), if a quorum
        stays up meanwhile. Returns the reason for skipping it, or an empty string."""
        world = self._world
        committee = world.committee()
        members = [h for h in world.validators if committee is not None and h.id in committee]
        if committee is None or world.council is None:
            return "nobody could order the new key"
        if is_committee_changing(world):
            return "put off: another change of the committee was under way"
        down = sum(1 for host in members if not host.up or host.paused)
        if down >= committee.n - committee.quorum:
            return "put off: as many were down as the network can miss"
        members.sort(key=lambda host: host.id)
        first = self._next_recovery % len(members)
        turns = members[first:] + members[:first]
        host = next((member for member in turns if member.up and member.keys is not None), None)
        if host is None:
            return "put off: nobody was up"
        assert host.keys is not None
        self._next_recovery = members.index(host) + 1
        window.stops(host)
        self.rotate_key(now_us, host)
        client, operation, cosigners = world.council(
            host.id, host.keys.newest.public_key, committee
        )
        world.submit(now_us, client, operation, cosigners)
        return ""

    def release(self, now_us: int, window: Window) -> None:
        """At a fault's end, boot its nodes unless another fault keeps them down."""
        for instance in sorted(window.held_down):
            host = self._world.hosts[instance]
            if host.up or not window.holds_down(host):
                continue
            if self.holds_down(host):
                self.stays_down(host)
            else:
                host.boot(now_us)

    def stays_down(self, host: SimHost) -> None:
        """Record that a boot was prevented, as an effect of the earliest fault that prevents it."""
        holding = [window for window in self._active if window.holds_down(host)]
        min(holding, key=lambda window: (window.began_us, window.order)).stops(host)

    def writes(self, now_us: int, host: SimHost, write: Write) -> None:
        """Append to a host's disk, crashing it if a full-disk or power-cut fault applies."""
        self.fills(now_us, host)
        if host.up:
            host.disk.append(write)
            self.reaches(now_us, host, "written")

    def fills(self, now_us: int, host: SimHost) -> None:
        """Stop the host's process if a full-disk fault is active; called at each of its writes."""
        for window in self._active:
            if any(host in window.hit(full.nodes) for full in window.of(FullDisk)):
                window.held_down.add(host.instance)
                if host.up:
                    window.stops(host)
                    host.kill(now_us, "written")
                    self._on_stop(now_us)

    def reaches(self, now_us: int, host: SimHost, boundary: str) -> None:
        """Trigger any power cut that waits for ``host`` to reach this ``boundary``: "written" after
        a disk write, or "synced" after an fsync. No power cut fires once the scenario's time is
        up."""
        for window in () if self._world.closed else self._active:
            for cut in window.of(PowerCut):
                if window.struck or cut.boundary != boundary or host not in window.hit(cut.nodes):
                    continue
                window.struck = True
                for victim in window.hit(cut.nodes):
                    window.held_down.add(victim.instance)
                    self._take_down(now_us, window, victim, "durable")
                self._on_stop(now_us)
