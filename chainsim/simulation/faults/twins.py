"""Runs the second copy of a Byzantine validator, its *twin*, while a fault asks for it.

The behaviour ``twins`` runs two honest copies of a validator under one key. The twin of ``v0``
joins the world as the *host* (simulated machine) ``v0'``, with its own process, disk and links.
``twin_routes`` decides which copy talks to which peer.

- With ``named``, both copies reach all peers, and each fault hits only the copy that it names.
- Otherwise the peers are split between the copies, and the twin is a *shadow*: it is hit by the
  faults of its validator.

Either way, checks and results see one Byzantine validator. The run's trace lists the twin's
messages as that validator's, and has none of the twin's other steps. Those go to
``Twins.recorder``.

A ``Window`` is one active period of a fault.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any, Final, cast

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.trace_emitter import TraceEmitter
from chainsim.simulation.twin_routes import RandomSplit, Split, SplitByView
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Sent
from consensus.messages import Message
from consensus.misbehaviour import Misbehaviour
from consensus.support.cycles import break_cycles
from consensus.types import NodeId, original_of
from nodes.byzantine.wrapper import is_leading
from nodes.touched import DISTORTED
from scenarios.faults import Fault
from scenarios.faults.base import SENT
from scenarios.faults.byzantine import has_twins, named_twins
from scenarios.faults.primitives import Hostile


class TwinHost(SimHost):
    """The machine of a twin. Its process runs only while a fault asks for the twin."""

    __slots__ = ("window",)

    def __init__(self, world: Cluster, spec: NodeSpec) -> None:
        super().__init__(world, spec)
        self.window: Window | None = None
        """The active fault that asks for the twin, if any."""

    def boot(self, now_us: int) -> None:
        if self.window is not None:  # the end of a crash must not bring back a twin that has gone
            self.window.touched.chances += 1
            super().boot(now_us)


class Twins:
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

    def named(self) -> list[TwinHost]:
        """The hosts of the twins that have started, and that faults and tests can name."""
        return [twin for twin in self.hosts.values() if twin.shadow_of is None]

    def expect(self, faults: Sequence[Fault]) -> None:
        """Prepare for the twins that ``faults`` will start, and let all faults name them."""
        for name in named_twins(faults):
            self._world.latecomers[name] = name
        if any(map(has_twins, faults)):
            # A host that is simulated ahead of time would miss the twin's boot.
            self._world.network.allows_look_ahead = False

    def review(self, now_us: int) -> None:
        """Start and stop twins after a fault has begun or ended, or a validator has joined. Of
        several faults that ask for one twin, the first gets it."""
        wanted: dict[SimHost, Window] = {}
        for window in self._active:
            if has_twins(window.planned.fault):
                for host in window.hosts:
                    if host.kind == "validator" and host.runs_here:
                        wanted.setdefault(host, window)
        for id_, twin in self.hosts.items():
            validator = self._world.network.hosts[id_]
            if twin.window not in (None, wanted.get(validator)):
                self._stop(now_us, validator)
        for validator, window in wanted.items():
            if validator.id not in self._world.network.twins:
                self._start(now_us, validator, window)

    def _start(self, now_us: int, validator: SimHost, window: Window) -> None:
        """Boot the twin of ``validator`` from an empty disk."""
        world, id_, hostile = self._world, validator.id, next(window.of(Hostile))
        world.network.twins[id_] = self._split(validator, window, hostile)
        spec, is_new = self.spec_of(id_), id_ not in self.hosts
        if is_new:
            self.hosts[id_] = TwinHost(cast("Cluster", self._twins_world), spec)
        twin = self.hosts[id_]
        twin.window, twin.city, twin.shadow_of = window, spec.city, None
        if not hostile.named:
            twin.shadow_of = id_
            world.shadows[validator] = twin
        if is_new:
            world.join(now_us, spec, twin)
        else:
            twin.disk.format()
            world.start_joined(now_us, twin)

    def _split(self, validator: SimHost, window: Window, hostile: Hostile) -> Split:
        if hostile.named:
            return Split(validator.id)
        seats = self._world.validators[: self._world.seats]
        peers = [host.id for host in seats if host is not validator]
        if hostile.groups:
            return SplitByView(validator.id, peers, [*map(window.ids, hostile.groups)])
        return RandomSplit(validator.id, peers, window.stream(validator))

    def _stop(self, now_us: int, validator: SimHost) -> None:
        del self._world.network.twins[validator.id]
        self._world.shadows.pop(validator, None)
        twin = self.hosts[validator.id]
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
        # Hosts read these at each event, which would be slow through ``__getattr__``.
        self.network, self.faults, self.hosts = world.network, world.faults, world.hosts
        self.emitter: Final = _TwinsEmitter(cast("Cluster", self), world)
        recorder.messages = world.recorder.messages
        recorder.subscribe(Sent, self._on_sent, world.protocol.types)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._world, name)

    def accused(self, _now_us: int, _misbehaviour: Misbehaviour) -> None:
        """Ignore a twin's accusation. It is not in the trace, so no party submits it."""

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
        if message.sender:  # otherwise it only marks a new connection
            # An honest validator wouldn't send the messages of a second copy.
            touched, leads = host.window.touched, host.up and is_leading(host.node)
            touched.add(DISTORTED)
            touched.nodes[host.signs_as].add("added", now_us, is_attack=True, leads=leads)
        if SENT in self._awaited:
            self._world.faults.sent(now_us, host, message)
        self._main.record_signed(now_us, self._world.network.hosts[host.signs_as], message)
