"""Applies a scenario's latencies and faults inside one child process of ``run --real``.

With ``--real``, nodes run in child processes and talk over sockets. To give them the scenario's
network, each child runs the simulator's model of it (a ``World``) on the real clock. Every message
from a socket passes through its simulated link before it reaches the node. Each link gets the
sender's full bandwidth, but a node's incoming links share its ``downlink``.

The parent process decides when faults begin and end, and the child reports back what they did. A
``Window`` is one period in which a fault is active. Its ``order`` identifies it, and its
``touched`` counts its effects, such as dropped messages.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, cast

from chainsim.processes.journal import FaultEffects, Traffic
from chainsim.processes.local.commands import ActiveFault
from chainsim.simulation.faults.windows import Planned, Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.scheduler import INSTANCE_SHIFT
from chainsim.simulation.settings import WorldSettings
from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from consensus.declaration import Declaration
from consensus.effects import Send, TimerKey
from consensus.messages import Message
from consensus.types import NodeId
from nodes.touched import Deeds
from scenarios.faults.primitives import FullDisk, PowerCut


class HostStandIn(SimHost):
    """A node's place in the simulated network. Unlike the simulator's host, it doesn't run the
    node, but hands arriving messages to the *driver*, which runs the real one."""

    deliver: Callable[[NodeId, Message, int], None]
    """The driver's delivery callback; set only if the node runs in this process."""

    send: Callable[[Send], None]
    """The driver's way to its sockets; set only if the node runs in this process."""

    @property
    def runs_here(self) -> bool:
        return self.up

    def arrive(self, now_us: int, event_id: int, message: Message) -> None:
        """Delivers a message after its link delay. The event id's top bits name the sender."""
        self.deliver(self._world.hosts[event_id >> INSTANCE_SHIFT].id, message, message.wire_size)

    def timer_expires(self, now_us: int, event_id: int, key: TimerKey) -> None:
        """Does nothing: the driver polls the timers."""

    def pause(self, now_us: int) -> None:
        """Does nothing: the parent pauses the process with SIGSTOP."""


class _Links(Network):
    """The simulated links, which messages pass on their arrival in this process.

    The second copy of a Byzantine validator, its *twin*, is a simulated host in that validator's
    process, and sends through that validator's sockets.
    """

    def unicast(self, now_us: int, sender: SimHost, to: NodeId, message: Message) -> None:
        if sender.kind == "twin" and to != sender.id:
            cast("HostStandIn", self.hosts[sender.signs_as]).send(Send(to, message))
        else:
            super().unicast(now_us, sender, to, message)

    def broadcast(
        self, now_us: int, sender: SimHost, to: tuple[NodeId, ...], message: Message
    ) -> None:
        for name in to:
            self.unicast(now_us, sender, name, message)


class Conditions(World):
    """Applies the faults that the parent process announces to the nodes of a child process."""

    MODELS_CONNECTIONS = False

    def __init__(self, settings: WorldSettings, recorder: Recorder, protocol: Declaration) -> None:
        super().__init__(settings, recorder, protocol)
        self.sites: Final[dict[NodeId, HostStandIn]] = {}
        self._active: Final = self.faults.active
        self._ended: Final[list[Window]] = []
        """Ended fault windows whose last effects aren't reported yet."""
        self._reported: Final[dict[tuple[int, int], dict[str, int]]] = {}
        """A window's ``order`` -> the counts of its effects that the parent already has."""
        self.interpreter: Final = self.faults.interpreter
        self._primary: NodeId = ""

    def _network(self, _declared: bool) -> Network:
        return _Links(self.scheduler, self.settings, self.draws, self.recorder)

    def _host(self, spec: NodeSpec) -> SimHost:
        site = self.sites[spec.id] = HostStandIn(self, spec)
        site.busy_until_us = 0
        return site

    def primary(self) -> SimHost:
        """Returns the node that the parent saw as the leader when the fault being added began."""
        return self.sites[self._primary]

    def follow(self, now_us: int, faults: Sequence[ActiveFault]) -> None:
        """Ends and begins fault windows so that exactly ``faults`` are active."""
        new = {fault.order: fault for fault in faults}
        # ``struck`` says that a power cut has already happened, and so must not be repeated.
        for window in list(self._active):
            if window.order in new:
                window.struck = new.pop(window.order).struck
            else:
                self._active.remove(window)
                self._ended.append(window)
                self.interpreter.change(now_us, window)
                self.faults.twins.review(now_us)
        for fault in new.values():
            planned = Planned(fault.order[0], fault.fault, fault.name)
            planned.windows, self._primary = fault.order[1], fault.primary
            window = Window(planned, self, fault.began_us)
            window.struck = fault.struck
            self._active.append(window)
            self._active.sort(key=lambda active: active.order)
            self.interpreter.change(now_us, window)
        self.faults.twins.review(now_us)

    def strikes(self, site: HostStandIn, boundary: str) -> bool:
        """Whether a disk fault kills the node at this point of a write. ``boundary`` is "full"
        before the write (a full disk), "written" after it, or "synced" after its fsync."""
        return site.disk_watched and any(
            site in window.hit(primitive.nodes)
            for window in self._active
            for primitive in window.planned.primitives
            if isinstance(primitive, FullDisk | PowerCut) and not window.struck
            if boundary == (primitive.boundary if isinstance(primitive, PowerCut) else "full")
        )

    def touched(self) -> Iterator[FaultEffects]:
        """Yields each fault's effects since the last call, such as the messages it dropped."""
        for window in (*self._ended, *self._active):
            touched, reported = window.touched, self._reported.get(window.order, {})
            # Deeds count a Byzantine validator's acts. Skip the validators that did nothing new.
            deeds = tuple(acts for acts in touched.nodes.values() if acts != Deeds(acts.node))
            has_more = touched.counts != reported or touched.chances or touched.covered
            if has_more or touched.why or deeds:
                added = {
                    what: count - reported.get(what, 0) for what, count in touched.counts.items()
                }
                yield FaultEffects(
                    window.order,
                    added,
                    touched.chances,
                    touched.covered,
                    touched.why,
                    touched.matches,
                    tuple(sorted(touched.unchanged)),
                    deeds,
                )
                # Start again from zero, because the parent adds up the reports.
                touched.nodes.update((acts.node, Deeds(acts.node)) for acts in deeds)
                self._reported[window.order] = dict(touched.counts)
                touched.chances, touched.covered, touched.why = 0, 0, ""
        self._ended.clear()

    def losses(self) -> Traffic:
        """Counts the messages that the simulated links have dropped."""
        traffic = Traffic()
        for (kind, cause), count in self.network.dropped.items():
            traffic.drop(kind.TYPE, cause, count)
        return traffic
