"""Carries out a simulated node's effects: its disk writes, messages, timers and trace records.

``nodes.host`` decides their order: a message waits until all earlier writes are durable. This
module adds the time that an fsync takes. Trace records wait for the fsync too (see ``emit``), and
are written just before the messages. A fault can be triggered by an effect; if it ends the process,
the remaining effects are dropped. ``host.incarnation`` changes whenever that happens.
"""

from collections.abc import Callable
from typing import Any, Final

import nodes.host
from chainsim.simulation.devices.slowdown import finish_us
from chainsim.simulation.environment import STEPPED, Environment
from chainsim.simulation.host_base import HostBase
from chainsim.simulation.scheduler import DISK
from chainsim.simulation.twin_routes import addressees, receivers
from chainsim.trace.records import Claimed, Persisted, Sent, Withheld
from consensus import effects as do

Action = Callable[[int, Any, Any], None]
"""Carries out an effect: (now_us, host, effect)."""
_WRITES: Final = (do.Persist, do.Compact, do.Buffer)


class Outbox:
    """Carries out the effects of one host in order."""

    __slots__ = (
        "_awaited_events",
        "_disk",
        "_host",
        "_on_early_sync",
        "_queue",
        "_table",
        "_waiting_us",
        "_world",
        "is_applying",
        "synced_at_us",
    )

    def __init__(
        self,
        world: Environment[Any],
        host: HostBase,
        timers: nodes.host.Timers,
        on_early_sync: Callable[[], None],
    ) -> None:
        self._world: Final = world
        """The names of the events that would trigger some fault."""
        self._awaited_events: Final = world.faults.awaited
        self._host = host
        self._on_early_sync = on_early_sync
        """Called if an fsync starts while the host's CPU work is simulated ahead of time."""
        self._disk: Final = host.disk
        self._queue: Final = nodes.host.EffectHost(host.disk, timers)
        self.synced_at_us = 0
        """When the last fsync that was started ends."""
        self.is_applying = False
        """Whether the effects of the last event are still being carried out."""
        self._waiting_us: int | None = None
        """Time of the oldest write that waits for the running fsync to end."""
        write = self._write if host.kind != "client" else self._store
        self._table: Final[dict[type[do.Effect], Action]] = {
            **world.emitter.effects,
            do.Send: self._send,
            do.Broadcast: self._send,
            do.Claim: self._record_claim,
            do.Persist: write,
            do.Compact: write,
            do.Buffer: self._buffer_write,
        }

    def died(self, now_us: int, outlives: int) -> None:
        """Handle a crash in which the first ``outlives`` disk writes survive. Emit the trace
        records that waited only for those writes, and drop all other pending output."""
        self._waiting_us, self.is_applying = None, False
        for what in self._queue.end(outlives):
            self._world.emitter.emit(now_us, self._host, what)

    def discard(self) -> None:
        """Break the reference cycles with the host, so that it is freed."""
        del self._host, self._on_early_sync
        self._table.clear()
        self._queue.end()

    def apply(self, now_us: int, effects: list[do.Effect]) -> None:
        """Carry out all effects of an event, unless the process dies in between."""
        host = self._host
        incarnation, appended = host.incarnation, self._disk.appended
        table = self._table
        self.is_applying = True
        for effect in self._queue.apply(now_us, effects):
            table[type(effect)](now_us, host, effect)
            if host.incarnation != incarnation:
                return  # the effect triggered a crash
        self.is_applying = False
        if self._disk.appended != appended and host.promised.may_crash:
            host.promised.note()  # remember what the node must restore if it crashes now
        if STEPPED in self._awaited_events and any(type(effect) in _WRITES for effect in effects):
            self._world.faults.happened(now_us, STEPPED, host)
        if self._disk.appended != self._disk.started:
            self._sync(now_us)

    def release(self, now_us: int) -> None:
        """Release messages whose writes are durable now; start an fsync for later writes."""
        for effect in self._queue.release():
            self._table[type(effect)](now_us, self._host, effect)
        self._queue.arm_synced(now_us)
        if self._disk.appended != self._disk.started:
            self._sync(now_us)

    def emit(self, now_us: int, what: do.Effect | do.TimerKey) -> None:
        """Add an effect or a timer to the trace once all earlier writes are durable. After a power
        cut before then, no node shows any sign of the step, so the trace omits it too."""
        if self._queue.withhold(what):
            recorder = self._world.recorder
            if recorder.withheld:
                recorder.detail(Withheld(now_us, self._host.id))
        else:
            self._world.emitter.emit(now_us, self._host, what)

    def emit_all(self, now_us: int) -> None:
        """Emit all withheld records at the end of the run, when no crash can undo them."""
        for what in self._queue.disclose(self._disk.appended):
            self._world.emitter.emit(now_us, self._host, what)

    def _send(self, now_us: int, host: HostBase, effect: do.Send | do.Broadcast) -> None:
        world, message = self._world, effect.message
        if world.network.twins:
            self._send_among_twins(now_us, host, effect)
            return
        world.emitter.signed(now_us, host, message)
        if message.TYPE in world.recorder.sent:
            to = (effect.to,) if type(effect) is do.Send else effect.to
            world.recorder.leaves(Sent(now_us, host.id, to, message))  # type: ignore[arg-type]
        if type(effect) is do.Send:
            world.network.unicast(now_us, host, effect.to, message)
        else:
            world.network.broadcast(now_us, host, effect.to, message)  # type: ignore[arg-type]

    def _send_among_twins(
        self, now_us: int, host: HostBase, effect: do.Send | do.Broadcast
    ) -> None:
        """Send a message while some validator has a *twin*, a second copy on another host."""
        world, message = self._world, effect.message
        network = world.network
        to = addressees(network.twins, now_us, host, effect)
        if not to:
            return
        world.emitter.signed(now_us, host, message)
        if message.TYPE in world.recorder.sent:
            world.recorder.leaves(Sent(now_us, host.id, to, message))
        names = receivers(network.twins, now_us, host, to, message)
        if type(effect) is do.Send:
            for name in names:
                network.unicast(now_us, host, name, message)
        elif names:
            network.broadcast(now_us, host, names, message)

    def _record_claim(self, now_us: int, host: HostBase, effect: do.Claim) -> None:
        self._world.recorder.detail(Claimed(now_us, host.id, effect))

    # The disk

    def _write(self, now_us: int, host: HostBase, effect: do.Persist | do.Compact) -> None:
        if host.disk_watched:  # a fault is waiting to strike at a write or fsync
            self._world.faults.writes(now_us, host, effect)
        else:
            self._disk.append(effect)

    def _buffer_write(self, _now_us: int, _host: HostBase, effect: do.Buffer) -> None:
        self._disk.buffer(effect.write)

    def _store(self, now_us: int, host: HostBase, effect: do.Persist | do.Compact) -> None:
        """Write to a client's disk. The write is durable at once; its duration isn't modelled."""
        incarnation = host.incarnation
        self._write(now_us, host, effect)
        if host.incarnation == incarnation:
            self._disk.complete(self._disk.start())
            if host.disk_watched:
                self._world.faults.reaches(now_us, host, "synced")

    def _sync(self, now_us: int) -> None:
        """Start an fsync of all writes so far, or note that they wait for the one in progress."""
        mark = self._queue.sync()
        if not mark:
            if self._waiting_us is None:
                self._waiting_us = now_us
            return
        host = self._host
        done_us = now_us + self._world.fsync_us(host, mark)
        if host.fsync_recoveries:
            done_us = finish_us(done_us, host.fsync_recoveries)
        self.synced_at_us = done_us
        host.disk_meter.work(now_us, now_us, done_us)
        if self._waiting_us is not None:
            host.disk_meter.wait(now_us, max(self._waiting_us, host.resumed_us), now_us, "disk")
            self._waiting_us = None
        host.push(done_us, DISK, self._on_synced, mark)
        if host.begun_us > now_us:
            self._on_early_sync()

    def _on_synced(self, now_us: int, _event_id: int, mark: int) -> None:
        """End the fsync of the first ``mark`` writes, and release what waited for it."""
        disk = self._disk
        if mark <= disk.synced:
            return  # the process died meanwhile
        host, world = self._host, self._world
        count = disk.complete(mark)
        world.recorder.record(Persisted(now_us, host.id, count))
        if host.disk_watched:
            world.faults.reaches(now_us, host, "synced")
        for what in self._queue.disclose():
            world.emitter.emit(now_us, host, what)
        if "persisted" in world.faults.awaited:
            world.faults.happened(now_us, "persisted", host)
        if not host.paused:
            self.release(now_us)
