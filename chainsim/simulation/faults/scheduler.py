"""Starts and ends a scenario's faults, at their times or at the events that trigger them.

Each fault is kept as a ``Planned``, and each of its activations is a ``Window``. A fault consists
of *primitives* (basic actions, such as cutting a link), and names its targets with *selectors* such
as ``primary``. A ``stage`` fault is one step of a scripted schedule, and begins the next when it
ends.

``triggers`` matches the events that faults wait for; ``interpreter`` and ``processes`` apply the
faults. The simulator also asks here whether it may *skip idle time*: measure one period of an idle
network, and extrapolate from that sample. The world is *closed* once the scenario's duration is
over; the run may then go on to let faults end and requests finish.
"""

from collections.abc import Callable, Iterable, Mapping
from hashlib import sha256
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.environment import STEPPED
from chainsim.simulation.faults.interpreter import Interpreter
from chainsim.simulation.faults.miscalculations import Miscalculations
from chainsim.simulation.faults.orders import Orders
from chainsim.simulation.faults.outsiders import Outsiders
from chainsim.simulation.faults.processes import ENDS_PROCESSES, ProcessFaults
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.faults.sending.courier import Courier
from chainsim.simulation.faults.stages import CUES, ActiveStage, Cues
from chainsim.simulation.faults.standby import Standbys
from chainsim.simulation.faults.triggers import Triggers
from chainsim.simulation.faults.twins import Twins
from chainsim.simulation.faults.windows import Planned, Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.mangling import Chooser, Picker
from chainsim.simulation.network.gates import Gates
from chainsim.simulation.scheduler import COUNTER_SHIFT, FAULT
from chainsim.trace.records import FaultChanged
from consensus.effects import TimerKey
from consensus.encoding import encode
from consensus.messages import Message
from consensus.support.cycles import break_cycles
from consensus.types import NodeId
from nodes.touched import Deeds
from scenarios.faults import Fault
from scenarios.faults.base import SENT, STAGE_ENDED, is_picked_in_run
from scenarios.faults.byzantine import has_twins
from scenarios.faults.network import Mangle
from scenarios.faults.primitives import EVERYBODY, Gate, Hold, Intrude, Miscalculate, Slow, SlowDisk
from scenarios.faults.send_message import SendMessage
from scenarios.loading.cross_field_rules.fault_budget import is_planned_clock_fault

_BEGIN_BIT: Final = 1 << 34
_INDEX_SHIFT: Final = 20
"""An event's id packs the begin bit, the fault's index and the number of its activation. So at
equal times, ends come before beginnings, and the order doesn't depend on when they were
scheduled."""

NEAR_INTERVALS: Final = 600
"""After the scenario's duration, the run waits for a fault to end if that takes at most this many
heartbeat (status) intervals, or at most the scenario's duration again."""
DISTANT_INTERVALS: Final = 10_000
"""A fault that ends later still, but within this many intervals, is *distant*: the run waits for it
only if the service can't recover otherwise. A fault that ends after that counts as permanent."""

Watcher = Callable[[int, str, SimHost, int | None, Message | None], Iterable[Fault]]
"""A callback that returns faults to add, given (time, event, host, sequence, message)."""


class FaultScheduler:
    """Starts and ends a scenario's faults at their times or trigger events."""

    def __init__(self, world: Cluster) -> None:
        self._world = world
        self._planned: list[Planned] = []
        self.active: Final[list[Window]] = []
        """The active faults, in file order."""
        self.interpreter: Final = Interpreter(world, self.active)
        self.processes: Final = ProcessFaults(world, self.active, self._review_standbys)
        self.standbys: Final = Standbys(
            world, self.active, self.interpreter, self.processes, self._announce
        )
        self.miscalculations: Final = Miscalculations(world)
        self.twins: Final = Twins(world, self.active)
        self._outsiders: Final = Outsiders(world, self._announce)
        self._courier: Courier | None = None
        self._triggers: Final = Triggers(world)
        self._duplicates: dict[bytes, int] = {}
        """Hash of a fault's actions -> the number of faults with it, so that equal ones get
        different seeds."""
        self._windows: Final[list[Window]] = []
        self._cues: Final = Cues()
        self._stage: ActiveStage | None = None
        self._last_stage: Planned | None = None
        """The ``stage`` fault that was added last."""
        self.orders: Final = Orders()
        # The hooks that hosts call (``FaultHooks``).
        self.handler, self.freeze = self.interpreter.handler, self.interpreter.freeze
        self.writes, self.reaches = self.processes.writes, self.processes.reaches
        self.executed, self.in_force = self.orders.executed, self.orders.in_force
        self.awaited: Final = self._triggers.awaited
        self.ahead = 0
        """The number of things that the run must still wait for: scheduled starts and ends of
        faults, and hosts that are finishing slowed work."""
        self._beginnings = 0
        """The number of scheduled starts among ``ahead``."""
        self._closed_us = 0
        self.watcher: Watcher | None = None
        """A callback that may add faults; while it is set, no idle time is skipped."""
        self.choosers: Mapping[int, Chooser] = {}
        """Fault index -> a test's function that selects the messages that the fault hits. It
        replaces the fault's list of message numbers, ``picks``."""
        self.changes = 0
        """The number of times that a fault has begun or ended so far."""
        self.before_change: Callable[[int], None] | None = None
        """Called with the time before the beginning or end of a fault takes effect."""
        self.distant: Final[list[Window]] = []
        """The faults that end so late that the run doesn't normally wait for their end."""

    @property
    def are_planned(self) -> bool:
        """Whether the run has any fault."""
        return bool(self._planned)

    def courier(self) -> Courier:
        """The deliverer of crafted messages. The first call makes the run keep its messages."""
        self._courier = self._courier or Courier(self._world)
        return self._courier

    def add(self, fault: Fault) -> None:
        """Schedules one more fault. Raises ``SimulationError`` for an unknown node."""
        planned = self._plan(fault)
        if type(fault) is SendMessage:
            self.courier()
        begins_us = fault.begins_us()
        if begins_us is not None:
            self._schedule_begin(planned, begins_us)
        if fault.when is not None:
            self._await_trigger(planned, fault.when.event)
        if any(isinstance(primitive, Gate) for primitive in planned.primitives):
            self._last_stage = planned
            network = self._world.network
            network.gates = network.gates or Gates(network.transmission.touch)
            self._triggers.listen_for((STEPPED, *CUES))

    def withdraw(self) -> None:
        """Forget all faults, before the run starts. None of them may wait for an event."""
        assert not self.awaited
        self._world.scheduler.cancel(self._on_begin)
        self._planned.clear()
        self._duplicates.clear()
        self.ahead = self._beginnings = 0

    def watch(self, events: Iterable[str], watcher: Watcher) -> None:
        """Let ``watcher`` add faults at these trigger events, until ``self.watcher`` is cleared.

        A scenario that lists the added faults from the start must give the same run. So an added
        fault must either be triggered by the current event, or have matched no earlier message.
        """
        self.watcher = watcher
        self._triggers.listen_for(events)

    def _inject(self, now_us: int, fault: Fault) -> None:
        planned = self._plan(fault)
        if fault.when is not None:
            self._trigger(now_us, planned, fault.when.event)
        elif fault.at is not None and fault.at > now_us:
            self._schedule_begin(planned, fault.at)
        else:
            self._begin(now_us, planned)

    def _plan(self, fault: Fault) -> Planned:
        # The name seeds the fault's random numbers. Selectors are expanded first, so that naming a
        # city gives the same run as listing its nodes.
        actions = map(Selection(self._world, "").spelled_out, fault.primitives())
        fingerprint = sha256(
            encode([(type(action).__name__, action) for action in actions])
        ).digest()
        duplicate = self._duplicates.get(fingerprint, 0)
        self._duplicates[fingerprint] = duplicate + 1
        planned = Planned(len(self._planned), fault, f"fault/{fingerprint.hex()}/{duplicate}")
        # Resolve the selectors now, only to raise early for an unknown node.
        fixed = [name for name in fault.selectors() if name != "primary"]
        Selection(self._world, planned.name).hosts(fixed)
        self._planned.append(planned)
        if any(isinstance(action, Hold) and action.until_types for action in planned.primitives):
            self._triggers.listen_for([SENT])
        return planned

    def _await_trigger(self, planned: Planned, event: str) -> None:
        """Make a fault wait for ``event``. A stage waits for the previous stage, if there is
        one."""
        if event != STAGE_ENDED:
            self._triggers.add(planned, event)
        elif self._last_stage is None:
            self._schedule_begin(planned, 0)
        else:
            self._last_stage.successors.append(planned)

    def fault(self, index: int) -> Fault:
        return self._planned[index].fault

    def order(self, index: int, party: str, number: int) -> None:
        """Register the ledger request that carries out fault ``index``."""
        self.orders.add(party, number, self._planned[index])

    def hostile(self, until_us: int) -> frozenset[NodeId] | None:
        """Predict which validators the faults will make Byzantine by ``until_us``; None if that
        depends on the run. Scheduled clock errors are left out, since ``clocks_apart`` judges
        them."""
        byzantine: dict[NodeId, None] = {}
        for planned in self._planned:
            if not planned.fault.makes_hostile() or is_planned_clock_fault(planned.fault):
                continue
            begins_us = planned.fault.begins_us()
            if "primary" in planned.fault.selectors() and begins_us != 0:
                return None
            by_city = any(name.startswith("city:") for name in planned.fault.selectors())
            if by_city and self.standbys.hosts:  # it is not known yet who will be there
                return None
            for window in range(1, _max_windows(planned.fault, until_us) + 1):
                selection = Selection(self._world, f"{planned.name}/{window}", planned.fault)
                hosts = selection.hosts(planned.fault.selectors())
                byzantine.update((host.id, None) for host in hosts if host.kind == "validator")
        return frozenset(byzantine)

    def expect_no_more(self) -> None:
        """Declare that no more faults will be added. Nodes that no fault can crash may then skip
        the bookkeeping for crashes."""
        if self.watcher is not None:
            return
        selectors = {
            selector
            for planned in self._planned
            for primitive in planned.primitives
            if isinstance(primitive, ENDS_PROCESSES)
            for selector in getattr(primitive, "nodes", (EVERYBODY,))
        }
        if not any(map(is_picked_in_run, selectors)):
            targets = Selection(self._world, "").hosts(tuple(selectors))
            for host in self._world.validators:
                host.promised.may_crash = host in targets or host.standby is not None

    def on_joined(self, now_us: int, host: SimHost) -> None:
        """Apply the active faults to a host that has just joined the network."""
        self._announce(now_us)  # This keeps the current period from becoming a sample of idle time.
        for window in self.active:
            window.include(host)
            if any(window.of(Miscalculate)) and host in window.hosts and host.kind == "validator":
                self.miscalculations.begin([host.id], window.touched)
        if self.active:
            self.interpreter.joined(now_us, host)
            self.twins.review(now_us)

    def attackers_timers(self, host: SimHost) -> set[TimerKey]:
        """The keys of the timers that belong to the Byzantine wrappers around a host's node."""
        keys: set[TimerKey] = set()
        for window in self.active:
            if host.instance in window.wrappers:
                _, wrapper = window.wrappers[host.instance]
                keys.update(wrapper.timers())
        return keys

    def is_hostile(self, host: SimHost) -> bool:
        """Whether an active fault makes the node Byzantine."""
        return any(window.disguises_host(host) for window in self.active)

    def deeds(self) -> dict[int, tuple[Deeds, ...]]:
        """Fault index -> what its Byzantine validators did in its latest activation."""
        return {
            planned.index: planned.latest.deeds()
            for planned in self._planned
            if planned.latest is not None
        }

    def first_late_arrival_us(self, index: int) -> int | None:
        """When the first message arrives that a fault has delayed or replayed, if there is one."""
        windows = (window for window in self._windows if window.planned.index == index)
        return min(
            filter(None, (window.touched.late_arrival_us for window in windows)), default=None
        )

    def fired_at(self, index: int) -> set[NodeId]:
        """The validators at which a fault has made a timer expire."""
        windows = (window for window in self._windows if window.planned.index == index)
        return set().union(*(window.touched.fired_at for window in windows))

    def is_pending(self) -> bool:
        """Whether the run must wait for a fault to begin or end, or for a switch to a standby
        site."""
        now_us = self._world.now_us
        # After the scenario's end, a move is awaited for as long as the end of a fault would be.
        near_us = self._end_wait_limit_us(self._closed_us) if self._world.closed else None
        return bool(self.ahead) or self.standbys.is_waiting(now_us, near_us)

    def _end_wait_limit_us(self, closed_us: int) -> int:
        """How long after the scenario's end, at ``closed_us``, a fault's end is still awaited."""
        return max(closed_us, NEAR_INTERVALS * self._world.settings.status_interval_us)

    def _review_standbys(self, now_us: int) -> None:
        self.standbys.review(now_us)

    def is_steady(self) -> bool:
        """Whether the faults allow skipping idle time. Under random or Byzantine faults, skipping
        is inexact. It is then allowed only in a long run, while ``irregularities`` doesn't grow."""
        if self.watcher is not None or not all(window.is_steady for window in self.active):
            return False
        if self._world.settings.may_estimate(self._world.now_us):
            return True
        return not any(window.disguises or window.is_random for window in self.active) and not any(
            planned.is_waiting for planned in self._triggers.on_idle_events()
        )

    def spares_messages(self) -> bool:
        """Whether the faults leave running nodes' messages and timers alone, and don't count
        them."""
        if self.watcher is not None or self._world.network.gates or self._triggers.on_idle_events():
            return False
        if any(host.paused for host in self._world.hosts[1:]):  # A paused host buffers messages.
            return False
        return all(
            window.is_steady and not (window.rules or window.disguises) for window in self.active
        )

    def is_dormant(self) -> bool:
        """Whether no fault is active, and none waits for a trigger."""
        return not (self.watcher or self.active or self._triggers.is_waiting())

    def irregularities(self) -> int:
        """Count the faults' one-off acts, and the messages and timers that their triggers have
        counted. A period in which this number grows can't serve as a sample of idle time."""
        acts = sum(window.irregularities() for window in self.active)
        return acts + sum(planned.matches for planned in self._triggers.on_idle_events())

    def discard(self) -> None:
        for planned in self._planned:
            planned.latest = None
        self._stage = self.watcher = self._courier = None
        self.twins.discard()
        break_cycles(self.miscalculations, self.processes, self.standbys, self._outsiders, self)

    # Scheduling

    def close(self) -> None:
        """When the scenario's time is up, stop waiting for faults that start later or end far
        off."""
        self.ahead -= self._beginnings
        self._beginnings = 0
        now_us = self._closed_us = self._world.now_us
        interval_us = self._world.settings.status_interval_us
        for window in self.active:
            left_us = 0 if window.ends_us is None else window.ends_us - now_us
            if left_us > self._end_wait_limit_us(now_us) and window not in self.distant:
                self.ahead -= 1
                if left_us > DISTANT_INTERVALS * interval_us:
                    window.ends_us = None
                else:
                    self.distant.append(window)

    def _schedule_begin(self, planned: Planned, at_us: int) -> None:
        self.ahead += 1
        self._beginnings += 1
        number = _BEGIN_BIT | planned.index << _INDEX_SHIFT | planned.windows
        self._world.scheduler.push(at_us, FAULT, number << COUNTER_SHIFT, self._on_begin, planned)

    def _on_begin(self, now_us: int, _event_id: int, planned: Planned) -> None:
        if self._world.closed:
            return
        self.ahead -= 1
        self._beginnings -= 1
        self._begin(now_us, planned)
        fault = planned.fault
        if fault.every is not None:
            next_us = now_us + fault.every
            if fault.until is None or next_us < fault.until:
                self._schedule_begin(planned, next_us)

    def _begin(self, now_us: int, planned: Planned) -> None:
        fault = planned.fault
        planned.windows += 1
        if isinstance(fault, Mangle) and fault.picks is not None and planned.picker is None:
            picks = frozenset(fault.picks)
            choose = self.choosers.get(planned.index, lambda number, *_: number in picks)
            planned.picker = Picker(choose)
        window = Window(planned, self._world, now_us)
        planned.latest = window
        self._windows.append(window)
        self.active.append(window)
        self.active.sort(key=lambda other: other.order)
        end_us = self._end_us(now_us, fault)
        if end_us is not None:
            self._schedule_end(window, end_us)
        if any(window.of(Gate)):
            self._stage = ActiveStage(self._world, window, self.interpreter.change, self._hasten)
        self._record(now_us, window, True)
        self.interpreter.change(now_us, window)
        if has_twins(fault):
            self.twins.review(now_us)
        self.processes.strike(now_us, window)
        if any(window.of(Miscalculate)):
            nodes = [host.id for host in window.hosts if host.kind == "validator"]
            self.miscalculations.begin(nodes, window.touched)
        if any(window.of(Intrude)):
            self._outsiders.schedule(now_us, window)
        if type(fault) is SendMessage:
            self.courier().send(now_us, window)
        self.standbys.review(now_us)

    def end(self, index: int, ended: Fault) -> bool:
        """Replace the active fault ``index`` with ``ended``, a copy with an earlier ``until``.

        Returns False, and changes nothing, if the run so far may depend on the fault's end.
        """
        assert ended.until is not None
        planned = self._planned[index]
        window = planned.latest
        if window is None or window not in self.active or self._world.closed:
            return False
        # Slowed work gets its finishing time from the fault's end, and a stage can move its own
        # end.
        if any(isinstance(action, Slow | SlowDisk | Gate) for action in planned.primitives):
            return False
        if ended.primitives() != planned.primitives or self.changes_targets(index, ended):
            return False
        if window.ends_us is not None:  # the old event would interrupt the skipping of idle time
            self._world.scheduler.cancel(self._on_end, window)
            self.ahead -= 1
        planned.fault = ended
        self._schedule_end(window, ended.until)
        return True

    def changes_targets(self, index: int, ended: Fault) -> bool:
        """Whether replacing fault ``index`` with ``ended`` would change its targets. A name that is
        both a node and a party can stand for either, depending on the fault's times."""
        window = self._planned[index].latest
        return window is not None and window.selection.differs_in(ended)

    def _schedule_end(self, window: Window, at_us: int) -> None:
        self.ahead += 1
        window.ends_us = at_us
        number = window.planned.index << _INDEX_SHIFT | window.planned.windows
        self._world.scheduler.push(at_us, FAULT, number << COUNTER_SHIFT, self._on_end, window)

    def _hasten(self, window: Window, at_us: int) -> None:
        """Bring a fault's scheduled end forward to ``at_us``, if that is earlier."""
        if window.ends_us is not None and at_us < window.ends_us and window not in self.distant:
            self.ahead -= 1
            self._schedule_end(window, at_us)

    def _end_us(self, now_us: int, fault: Fault) -> int | None:
        if fault.ENDS_THEN:  # Such a fault begins at time 0, and ``at`` is its end.
            return fault.at
        length_us = fault.length_us()
        if length_us is not None:
            return now_us + length_us
        if fault.until is not None:
            return max(now_us, fault.until)
        return None

    def _on_end(self, now_us: int, _event_id: int, window: Window) -> None:
        if window.ends_us is not None and window in self.active:
            if window in self.distant:
                self.distant.remove(window)
            else:
                self.ahead -= 1
            self._end(now_us, window)

    def _end(self, now_us: int, window: Window) -> None:
        self.active.remove(window)
        window.processes_at_end = window.processes()
        self._record(now_us, window, False)
        self.interpreter.change(now_us, window)
        if has_twins(window.planned.fault):
            self.twins.review(now_us)
            self.interpreter.emit_impairments(now_us)  # the validator has lost its twin's links
        self.processes.release(now_us, window)
        if any(window.of(Intrude)):
            self._outsiders.stop(window)
        self.standbys.review(now_us)
        self._emit(now_us, window)
        # Save memory: keep one link, because from here on it only matters whether there were any.
        window.links = window.links and window.links[:1]
        if any(window.of(Gate)):
            self._stage = None
        for planned in () if self._world.closed else window.planned.successors:
            self._begin(now_us, planned)

    def _announce(self, now_us: int) -> None:
        """Count a change of the faults, and tell ``before_change`` before it takes effect."""
        self.changes += 1
        if self.before_change is not None:
            self.before_change(now_us)

    def _record(self, now_us: int, window: Window, active: bool) -> None:
        self._announce(now_us)
        planned = window.planned
        self._world.recorder.record(
            FaultChanged(now_us, "", planned.index, planned.kind, active, window.nodes)
        )

    def _emit(self, now_us: int, window: Window) -> None:
        """Write a trace record of the effects of a fault's activation, if they have changed."""
        outcome = window.outcome(now_us)
        if window.emitted is None or outcome != replace(window.emitted, at_us=now_us):
            window.emitted = outcome
            self._world.recorder.detail(outcome)

    def emit_all(self, now_us: int) -> None:
        """Record every fault's effects so far."""
        for window in self._windows:
            self._emit(now_us, window)
        for planned in self._planned:
            if planned.latest is None:
                self._world.recorder.detail(planned.not_begun(now_us))

    def sent(self, now_us: int, host: SimHost, message: Message) -> None:
        """Start or end the faults that wait for ``host`` to send this message."""
        self.interpreter.release_held(now_us, host, message)
        self.happened(now_us, SENT, host, *message.slot(), message)

    def happened(
        self,
        now_us: int,
        event: str,
        host: SimHost,
        view: int | None = None,
        sequence: int | None = None,
        message: Message | None = None,
    ) -> None:
        """Start or end the faults that ``event`` at ``host`` triggers."""
        if host.shadow_of is not None:
            # Faults know a twin without a name only by its messages, which are its validator's.
            if event != SENT:
                return
            host = self._world.network.hosts[host.shadow_of]
        if self.watcher is not None:
            for fault in self.watcher(now_us, event, host, sequence, message):
                self._inject(now_us, fault)
        if self._last_stage is not None:
            cue = self._cues.of(event, view, sequence)
            if self._stage is not None:
                self._stage.happened(now_us, cue or event, host)
        for planned in self._triggers.fired(now_us, event, host, view, sequence, message):
            if planned.fault.ENDS_THEN:
                for window in [active for active in self.active if active.planned is planned]:
                    self._end(now_us, window)
            elif not self._world.closed:
                self._trigger(now_us, planned, event)

    def _trigger(self, now_us: int, planned: Planned, event: str) -> None:
        if event == SENT:  # Begin a microsecond later, so that the message still leaves.
            self._schedule_begin(planned, now_us + 1)
        else:
            self._begin(now_us, planned)


def _max_windows(fault: Fault, until_us: int) -> int:
    """The maximum number of times that a fault can begin by ``until_us``."""
    if fault.every is None:
        return 1
    assert fault.at is not None, "every goes with at"
    last_us = until_us if fault.until is None else min(until_us, fault.until)
    return max(0, last_us - fault.at) // fault.every + 1
