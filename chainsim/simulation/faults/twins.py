"""Runs the second copy of a Byzantine validator on a machine of its own, which faults can name.

The behaviour ``twins`` runs two honest copies of a validator under one key. Normally they share a
*host*, the simulated machine of a node, and ``nodes.byzantine.twins`` divides the peers between
them. With ``named``, the second copy (the *twin*) joins the world as the host ``v0'``. It then has
its own process, disk and links, on which faults act as on any others. Peers know only ``v0``, so a
message to that name is sent to both hosts.

Either way, checks and results see one Byzantine validator. The run's trace lists the twin's
messages as that validator's, and has none of the twin's other steps. Those go to
``NamedTwins.recorder``.

A ``Window`` is one active period of a fault.
"""

from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Any, Final, cast

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.trace_emitter import TraceEmitter
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Sent
from consensus.messages import Message
from consensus.support.cycles import break_cycles
from consensus.types import TWIN, NodeId, original_of
from nodes.byzantine.twins import count_sends
from scenarios.faults import Fault
from scenarios.faults.base import SENT
from scenarios.faults.byzantine import named_twins
from scenarios.faults.primitives import Hostile


class TwinHost(SimHost):
    """The machine of a twin. Its process runs only while a fault asks for the twin."""

    __slots__ = ("window",)

    def __init__(self, world: Cluster, spec: NodeSpec, window: Window) -> None:
        super().__init__(world, spec)
        self.window: Window | None = window
        """The active fault that asks for the twin, if any."""

    def boot(self, now_us: int) -> None:
        if self.window is not None:  # the end of a crash must not bring back a twin that has gone
            super().boot(now_us)


class NamedTwins:
    """Starts and stops the twins that the active faults ask for."""

    spec_of: Callable[[NodeId], NodeSpec]
    """Describes the twin of a validator. It is set when the nodes are added to the world."""

    def __init__(self, world: Cluster, active: list[Window]) -> None:
        self._world: Final = world
        self._active: Final = active
        self.hosts: Final[dict[NodeId, TwinHost]] = {}
        """Validator -> the host of its twin, once that has started."""
        self.recorder: Final = Recorder()
        """Publishes the twins' own steps, such as the blocks that they execute."""

    def expect(self, faults: Iterable[Fault]) -> None:
        """Let all faults name the twins that ``faults`` will start."""
        for name in named_twins(faults):
            self._world.latecomers[name] = name
            # A host that is simulated ahead of time would miss the twin's boot.
            self._world.network.allows_look_ahead = False

    def review(self, now_us: int) -> None:
        """Start and stop twins after a fault has begun or ended, or a validator has joined."""
        wanted: dict[NodeId, Window] = {}
        for window in self._active:
            if any(hostile.named for hostile in window.of(Hostile)):
                for host in window.hosts:
                    wanted.setdefault(host.id, window)
        for id_, twin in self.hosts.items():
            if twin.window is not None and id_ not in wanted:
                self._stop(now_us, id_)
        for id_, window in wanted.items():
            self._start(now_us, id_, window)

    def _start(self, now_us: int, id_: NodeId, window: Window) -> None:
        """Boot the twin of ``id_`` from an empty disk, unless it has started already."""
        world = self._world
        world.network.twins[id_] = id_ + TWIN
        twin = self.hosts.get(id_)
        if twin is None:
            spec = self.spec_of(id_)
            twin = self.hosts[id_] = TwinHost(cast("Cluster", self._twins_world), spec, window)
            world.join(now_us, spec, twin)
            return
        is_back = twin.window is None
        twin.window = window
        if is_back:
            twin.disk.format()
            world.boot_unless_held(now_us, twin)

    def _stop(self, now_us: int, id_: NodeId) -> None:
        del self._world.network.twins[id_]
        twin = self.hosts[id_]
        twin.window = None
        if twin.up:
            twin.kill(now_us, "synced")

    @cached_property
    def _twins_world(self) -> _TwinsWorld:
        return _TwinsWorld(self._world, self.recorder)

    def discard(self) -> None:
        """Break reference cycles, so that the run is freed without garbage collection."""
        if self.hosts:
            for twin in self.hosts.values():
                twin.window = None
            break_cycles(self._twins_world.emitter, self._twins_world)
        break_cycles(self.recorder, self)


class _TwinsWorld:
    """The world as the hosts of twins see it: the same one, but with their own recorder."""

    def __init__(self, world: Cluster, recorder: Recorder) -> None:
        self._world: Final = world
        self.recorder: Final = recorder
        self.emitter: Final = _TwinsEmitter(cast("Cluster", self), world)
        recorder.messages = world.recorder.messages
        recorder.subscribe(Sent, self._on_sent, world.protocol.types)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._world, name)

    def _on_sent(self, record: Sent) -> None:
        recorder = self._world.recorder
        if record.message.TYPE in recorder.sent:
            recorder.leaves(replace(record, node=original_of(record.node)))


class _TwinsEmitter(TraceEmitter):
    """Keeps the twins' steps out of the run's trace, and ascribes their messages to the validators
    whose keys they use."""

    def __init__(self, twins_world: Cluster, world: Cluster) -> None:
        super().__init__(twins_world, world.protocol, twins_world.recorder.record)
        self._main: Final = cast("TraceEmitter", world.emitter)

    def signed(self, now_us: int, host: SimHost, message: Message) -> None:
        assert isinstance(host, TwinHost)
        assert host.window is not None
        count_sends(host.window.touched, host.signs_as, now_us, 1, host.node)
        if SENT in self._awaited:
            self._world.faults.sent(now_us, host, message)
        self._main.record_signed(now_us, self._world.network.hosts[host.signs_as], message)
