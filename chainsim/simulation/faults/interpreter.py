"""Applies the active faults to the simulated world.

Whenever a fault begins or ends, link rules, CPU and disk speeds, and the paused and Byzantine nodes
are recomputed from the active faults. Nothing is undone step by step, so overlapping faults combine
and ended ones leave nothing behind.

A ``Window`` is one active period of a fault, and ``window.touched`` counts its effects. A fault
consists of *primitives*, such as ``Slow`` (CPU), ``Step`` and ``Pace`` (a clock's offset and
drift), ``Freeze`` (a pause) and ``Hostile``. The last makes a node Byzantine, by putting a
*wrapper* around its honest code; a *disguise* is the function that builds that wrapper.

``world.hosts[0]`` is a placeholder, hence the ``[1:]`` below.
"""

from collections.abc import Callable
from itertools import product
from typing import Final

import msgspec

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.devices.clock import Clock
from chainsim.simulation.devices.clock import Pace as ClockPace
from chainsim.simulation.faults.impairments import blocks_all_messages, impairment_record
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.links import LinkRule
from chainsim.simulation.mangling import Arrival, Holding
from chainsim.simulation.scheduler import INSTANCE_SHIFT, KERNEL
from chainsim.simulation.settings import SimulationError
from consensus.effects import Effect, TimerKey
from consensus.events import Event
from consensus.messages import Message
from consensus.types import NodeId
from nodes.byzantine import Options, behaviour_traits
from nodes.hostile_clients import Tactics
from nodes.node import Node
from nodes.touched import WITHHELD
from scenarios.faults.primitives import (
    BOTH_WAYS,
    EVERYBODY,
    Freeze,
    FullDisk,
    Hostile,
    HostileClient,
    HostileInRound,
    LyingDisk,
    Pace,
    Partition,
    PowerCut,
    Primitive,
    Priorities,
    Slow,
    SlowDisk,
    Step,
    TornDisk,
)
from scenarios.support.rng import PPM


class Interpreter:
    """Applies the active faults to links, hosts and clocks. The scheduler maintains the ``active``
    list, in scenario-file order."""

    def __init__(self, world: Cluster, active: list[Window]) -> None:
        self._world: Final = world
        self._active: Final = active
        self._occupied: dict[int, int] = {}
        """Host index -> when the host finishes the work that it began during a slow-down."""
        world.network.transmission.struck = self.emit_impairments

    def change(self, now_us: int, window: Window) -> None:
        """Update links, hosts and clocks after a fault began or ended."""
        if window.rules:
            self._update_links(now_us, window)
        kinds = {type(primitive) for primitive in window.planned.primitives}
        if kinds & {Slow, SlowDisk}:
            self._set_speeds()
            if window not in self._active:
                self._report_until_free(now_us, window)
        if kinds & {LyingDisk, TornDisk, FullDisk, PowerCut}:
            self._apply_disk_faults()
        if kinds & {Step, Pace}:
            self._set_clocks(now_us, window)
        if kinds & {Hostile, HostileInRound, HostileClient}:
            for host in window.hosts:
                self._update_wrapper(now_us, window, host)
        if Freeze in kinds:
            for host in (*window.hosts, *self._world.shadows.values()):
                self.freeze(now_us, host)
        if window.rules or kinds & {Slow, SlowDisk}:
            self.emit_impairments(now_us)
        self.set_reach()

    def moved(self, now_us: int, host: SimHost) -> None:
        """Give a host the links, speeds, disk faults and clock of the site that it has moved to."""
        self._set_rules(now_us)
        self._set_speeds()
        self._apply_disk_faults()
        host.set_clock(now_us, self._clock(host))
        self.emit_impairments(now_us)

    def joined(self, now_us: int, host: SimHost) -> None:
        """Apply the active faults to a new host, before it boots."""
        self.moved(now_us, host)
        for window in self._active:
            if host in window.hosts:
                self._update_wrapper(now_us, window, host)

    def _report_until_free(self, now_us: int, window: Window) -> None:
        """Keep reporting a slow-down that has ended, until its hosts finish the work that they
        began during it. ``faults.ahead`` counts the fault events that are still to come."""
        for host in window.hosts:
            if host.up and not host.paused and host.occupied_until_us > now_us:
                until_us = self._occupied[host.instance] = host.occupied_until_us
                self._world.faults.ahead += 1
                self._world.scheduler.push_own(until_us, KERNEL, self._on_free, host)

    def _on_free(self, now_us: int, _event_id: int, _host: SimHost) -> None:
        self._world.faults.ahead -= 1
        self.emit_impairments(now_us)

    def count_withheld(self, now_us: int, client: NodeId) -> None:
        """Count a transaction that a cut-off client doesn't even try to send. It is an effect of
        the faults that cut the client off, just as the lost message would have been."""
        sender = self._world.network.hosts[client].instance
        for window in self._active:
            rules = (entry[2] for entry in window.links or () if entry[0] == sender)
            if any(map(blocks_all_messages, rules)):
                self._world.network.transmission.touch(now_us, window.touched, WITHHELD)

    def emit_impairments(self, now_us: int) -> None:
        """Record which nodes and links the faults impair now, for the liveness checks."""
        hosts = self._world.hosts
        occupied = [hosts[index] for index, until_us in self._occupied.items() if until_us > now_us]
        self._world.recorder.detail(impairment_record(now_us, self._world, self._active, occupied))

    def set_reach(self) -> None:
        """Set how far ahead of virtual time each validator may process its messages.

        Running ahead is an optimisation (see ``inbox``). It is safe for as long as no new message
        can reach the validator, which is its minimum link latency. It is turned off (0) if the
        validator is Byzantine, if a disk write may crash a process, or if sending a message may
        release held ones.
        """
        world = self._world
        times_us = [
            rule.latency_us
            for window in self._active
            for _, rule in window.rules
            if rule.latency_us is not None
        ]
        is_holding = any(rule.holding for window in self._active for _, rule in window.rules)
        if is_holding or any(host.disk_watched for host in world.hosts[1:]):
            times_us.append(0)
        for host in world.validators:
            if host.inbox is not None:
                least_us = 0 if world.faults.is_hostile(host) else world.network.least_us(host)
                host.inbox.reach_us = min([least_us, *times_us])

    # Links

    def _set_rules(self, now_us: int) -> None:
        """Rebuild each host's table of the rules on its outgoing links."""
        rules: dict[int, dict[int, list[LinkRule]]] = {}
        for window in self._faults_by_start():
            if window.links is None:
                window.links = [
                    (source, target, rule)
                    for primitive, rule in window.rules
                    for source, target in self._affected_links(window, primitive)
                ]
            for source, target, rule in window.links:
                rules.setdefault(source, {}).setdefault(target, []).append(rule)
        # A twin that faults can't name has the links of its validator, in both directions.
        for validator, shadow in self._world.shadows.items():
            for targets in rules.values():
                if validator.instance in targets:
                    targets[shadow.instance] = targets[validator.instance]
            rules[shadow.instance] = dict(rules.get(validator.instance, {}))
        for host in self._world.hosts[1:]:
            links = rules.get(host.instance, {})
            host.rules = {target: tuple(several) for target, several in links.items()}
        self._world.network.rules_changed(now_us)

    def _update_links(self, now_us: int, window: Window) -> None:
        """Update the link rules. If the fault has ended, release the messages that it held back."""
        self._set_rules(now_us)
        for _, rule in window.rules:
            if rule.gate and window not in self._active and self._world.network.gates:
                self._world.network.gates.open(now_us)
            if (buffer := rule.clog or rule.holding) is None:
                continue
            if window in self._active:
                self._world.network.transmission.clogs.append(buffer)
            else:
                self._world.network.transmission.clogs.remove(buffer)
                self._release(now_us, buffer.held)

    def release_held(self, now_us: int, sender: SimHost, message: Message) -> None:
        """Release the messages that were held until ``sender`` sends ``message``, just after it."""
        for buffer in self._world.network.transmission.clogs:
            if isinstance(buffer, Holding):
                self._release(now_us + 1, buffer.released_by(sender.instance, message))

    def _faults_by_start(self) -> list[Window]:
        """The active faults by start time. An effect of several faults is credited to the first."""
        return sorted(self._active, key=lambda window: (window.began_us, window.order))

    def _release(self, now_us: int, arrivals: list[Arrival]) -> None:
        for arrival in arrivals:
            sender = self._world.hosts[arrival[1] >> INSTANCE_SHIFT]
            self._world.network.transmission.release(now_us, sender, arrival)

    def _affected_links(self, window: Window, primitive: Primitive) -> list[tuple[int, int]]:
        """The links that one action of a fault affects, as (sender, receiver) host numbers."""
        if isinstance(primitive, Partition):
            sides = self._partition_sides(window, primitive)
            return [
                (source, target)
                for source, side in sides.items()
                for target, other in sides.items()
                if side != other and (side == 0 or not primitive.one_way)
            ]
        if isinstance(primitive, Priorities):
            sources, targets = window.at_sites((EVERYBODY,)), window.at_sites(primitive.nodes)
        else:
            sources = window.at_sites(primitive.sources)  # type: ignore[attr-defined]
            targets = window.at_sites(primitive.targets)  # type: ignore[attr-defined]
        pairs = list(product(sources, targets))
        if getattr(primitive, "targets", None) == BOTH_WAYS:
            links = product(window.at_sites((EVERYBODY,)), repeat=2)
            pairs = [(one, other) for one, other in links if one in sources or other in sources]
        return [(one.instance, other.instance) for one, other in pairs if one is not other]

    def _partition_sides(self, window: Window, partition: Partition) -> dict[int, int]:
        """Map each node in a partition's groups, by instance number, to the index of its group."""
        sides: dict[int, int] = {}
        for host in self._world.hosts[1:]:
            side = window.side(partition, host, host.city)
            if side is not None and host.shadow_of is None:
                sides[host.instance] = side
        return sides

    # Machines

    def _set_speeds(self) -> None:
        """Set the speed of CPUs and disks. The factors of several faults are multiplied."""
        for host in self._world.hosts[1:]:
            host.factor_ppm = host.fsync_factor_ppm = PPM
            host.slowed_by = host.fsyncs_slowed_by = ()
            host.recoveries = host.fsync_recoveries = ()
        for window in self._active:
            factors = [slow.factor_ppm for slow in window.of(Slow)]
            if factors + [slow.factor_ppm for slow in window.of(SlowDisk)] == [PPM]:
                window.touched.why = "its factor is 1"
                continue
            for slow in window.of(Slow):
                for host in window.hit(slow.nodes):
                    host.factor_ppm = max(1, host.factor_ppm * slow.factor_ppm // PPM)
                    host.slowed_by += (window.touched,)
            for disk in window.of(SlowDisk):
                for host in window.hit(disk.nodes):
                    host.fsync_factor_ppm = max(1, host.fsync_factor_ppm * disk.factor_ppm // PPM)
                    host.fsyncs_slowed_by += (window.touched,)
        if not self._world.settings.work_stays_slow:
            self._set_recoveries()

    def _set_recoveries(self) -> None:
        """Tell the hosts when each slow-down ends. A task's duration is computed when it begins,
        so the host must know in advance when it gets its speed back."""
        for window in sorted(self._active, key=lambda window: window.ends_us or 0):
            if window.ends_us is None:
                continue
            for slow in window.of(Slow):
                for host in window.hit(slow.nodes):
                    host.recoveries += ((window.ends_us, slow.factor_ppm),)
            for disk in window.of(SlowDisk):
                for host in window.hit(disk.nodes):
                    host.fsync_recoveries += ((window.ends_us, disk.factor_ppm),)

    def _set_clocks(self, now_us: int, changed: Window) -> None:
        """Update the clocks of a fault's hosts. A jump forwards may also bring timers forward."""
        for host in changed.hit(changed.planned.fault.selectors()):
            sign = 1 if changed in self._active else -1
            steps = [sign * step.by_us for step in changed.of(Step) if step.with_timers]
            host.set_clock(now_us, self._clock(host), max(0, *steps, 0))

    def _clock(self, host: SimHost) -> Clock | None:
        """The clock that the active faults give a host; None if it is exact."""
        ahead_us, paces, because = 0, [], []
        for window in self._active:
            for step in window.of(Step):
                if host in window.hit(step.nodes):
                    ahead_us += step.by_us
                    because.append(window.touched)
            for pace in window.of(Pace):
                if host in window.hit(pace.nodes):
                    paces.append(ClockPace(window.began_us, pace.rate_ppm))
                    because.append(window.touched)
        return Clock(ahead_us, tuple(paces), tuple(because)) if ahead_us or paces else None

    def _apply_disk_faults(self) -> None:
        """Apply the active disk faults. A *watched* disk is one at which a write may crash the
        host."""
        for host in self._world.hosts[1:]:
            host.disk.lies = host.disk_watched = False
            host.disk.tears = None
        for window in reversed(self._faults_by_start()):
            for primitive in window.planned.primitives:
                if not isinstance(primitive, LyingDisk | TornDisk | FullDisk | PowerCut):
                    continue
                for host in window.hit(primitive.nodes):
                    if isinstance(primitive, LyingDisk):
                        host.disk.lies = True
                        host.disk.liar = window.touched
                    elif isinstance(primitive, TornDisk):
                        host.disk.tears = window.stream(host)
                        host.disk.torn_effects = window.touched
                    elif host.shadow_of is None:  # such a twin's writes trigger no fault
                        host.disk_watched = True

    def freeze(self, now_us: int, host: SimHost) -> None:
        """Pause a node if an active fault freezes it, and resume it otherwise."""
        if not host.up:
            return
        freezing = [
            window
            for window in self._faults_by_start()
            if any(host in window.hit(freeze.nodes) for freeze in window.of(Freeze))
        ]
        if freezing:
            freezing[0].stops(host)
        if freezing and not host.paused:
            host.pause(now_us)
        elif host.paused and not freezing:
            host.resume(now_us)

    # Byzantine nodes

    def _update_wrapper(self, now_us: int, window: Window, host: SimHost) -> None:
        """Install or remove the Byzantine wrapper that ``window`` puts on a validator or client."""
        forget: tuple[TimerKey, ...] = ()  # the timers of a removed wrapper, to be cancelled
        if window in self._active:
            for hostile in window.of(Hostile):
                if host.kind == "validator":
                    self._prepare_validator(window, hostile, host)
            for attack in window.of(HostileClient):
                if host.kind == "client":
                    self._prepare_client(window, attack, host)
        elif host.instance in window.wrappers:
            incarnation, wrapper = window.wrappers.pop(host.instance)
            if incarnation == host.incarnation:
                forget = wrapper.timers()
        if host.up and not host.REMOTE:
            host.set_handler(self.handler(host), forget)
            # Some attacks act unprompted, so their timers must fire at once.
            takes_lead = any(
                behaviour_traits(hostile.behaviour).TAKES_LEAD for hostile in window.of(Hostile)
            )
            starts_at_once = takes_lead or any(window.of(HostileClient))
            if starts_at_once and host.instance in window.wrappers:
                for key in window.wrappers[host.instance][1].timers():
                    host.timers.set(now_us, key, 0)

    def _prepare_validator(self, window: Window, hostile: Hostile, host: SimHost) -> None:
        if behaviour_traits(hostile.behaviour).HAS_TWIN:
            window.disguises[host.instance] = None
            return
        adversary = self._world.adversary
        if adversary is None:
            raise SimulationError("this world has nobody who could be hostile (World.adversary)")
        options = Options(
            groups=tuple(map(window.ids, hostile.groups)),
            receivers=window.ids(hostile.receivers),
            types=hostile.types,
            chance_ppm=hostile.chance_ppm,
            clients=hostile.clients,
            transactions=hostile.transactions,
            delay_us=hostile.delay_us,
            changes=hostile.changes,
            members=tuple(h.id for h in window.hosts if h.kind == "validator"),
        )
        if isinstance(hostile, HostileInRound):
            options = msgspec.structs.replace(
                options, view=hostile.view, field=hostile.field, step=hostile.step
            )
        window.disguises[host.instance] = adversary(
            host.id, hostile.behaviour, options, window.stream(host)
        )

    def _prepare_client(self, window: Window, attack: HostileClient, host: SimHost) -> None:
        intruder = self._world.intruder
        if intruder is None:
            raise SimulationError("this world has no hostile clients (World.intruder)")
        tactics = Tactics(
            interval_us=attack.interval_us,
            receivers=window.ids(attack.receivers),
        )
        number, turn = window.order
        window.disguises[host.instance] = intruder(
            host.id, attack.attack, tactics, window.stream(host), ("attack", f"{number}.{turn}")
        )

    def handler(self, host: SimHost) -> Callable[[Event], list[Effect]]:
        """A running node's event handler, including any Byzantine wrappers. That of the scenario's
        first fault is the innermost."""
        assert host.node is not None
        node: Node = host.node
        for window in self._active:
            if not window.disguises_host(host):
                continue
            disguise = window.disguises[host.instance]
            if disguise is None:
                continue
            incarnation, wrapper = window.wrappers.get(host.instance, (0, None))
            if wrapper is None or incarnation != host.incarnation:
                wrapper = disguise(node)
                window.wrappers[host.instance] = host.incarnation, wrapper
            wrapper.inner = node
            wrapper.touched = window.touched
            node = wrapper
        return node.handle
