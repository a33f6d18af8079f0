"""Skips time in which all nodes only repeat themselves, so that simulating days takes seconds.

An idle node *declares* its state and its repeating timers (``consensus.idle``). A *look* is a
periodic check whether all nodes are idle, and a *sample* is a snapshot taken at a look.

    watching ── all are idle ──> sampling ── the same a period later ──> suspended
       ^                            │ something changed                      │ another event is due
       └────────────────────────────┴────────────────────────────────────────┘

While suspended, the repeating timers are out of the event queue. Before the next event of any other
kind, they move ahead by whole periods, which keeps their phases, and the rest (less than two
periods) is simulated. The traffic and work of the sampled period count once for each skipped one.

If the network loses messages, the result is an estimate. Only a period without losses serves as a
sample, since a loss may be the reason why nothing changed. To get such a period, ``loss_pause``
suspends random loss while no client waits. Inexact skips, which include those under a Byzantine
fault, are made only once a run is long (``may_estimate``), so that short runs stay exact and keep
the digest (hash) of their trace. A run is long after an hour, or after ``long_stall`` messages that
changed nothing during faults. The latter comes first in large networks.

Skipping never depends on future events, on where ``World.run`` pauses, or on observers. So a run
whose faults and submissions are added while it runs equals one that had them from the start.

The period is normally 32 status intervals. Compared with ``skip_idle = false``:

- Times of blocks and finality are equal if latencies are fixed. With jitter, later STATUS messages
  and retransmissions get other random draws.
- Message counts, bytes, busy times, the effects of faults and ``costs`` are exact if all validators
  have reached their longest retry interval. Otherwise they can be off by one repetition per period.
- One ``skipped`` record replaces the timers and messages in the trace, so the digest differs.
"""

from heapq import heapify
from math import lcm
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from chainsim.simulation import status
from chainsim.simulation.backlog import Backlog
from chainsim.simulation.cluster import Cluster
from chainsim.simulation.devices.clock import RIGHT, Clock
from chainsim.simulation.empty_blocks import EmptyBlocks
from chainsim.simulation.faults.scheduler import FaultScheduler
from chainsim.simulation.host import SimHost
from chainsim.simulation.loss_pause import LossPause
from chainsim.simulation.repetition import Repetition, Totals
from chainsim.simulation.retransmissions import Retransmissions
from chainsim.simulation.scheduler import HALT, INSTANCE_SHIFT, KERNEL, TIMER, Entry, is_activity
from chainsim.trace.records import Persisted, Skipped
from consensus.effects import TimerKey
from consensus.idle import Idle, Skip, shorten
from scenarios.support.rng import PPM

LOOK_INTERVALS: Final = 4
"""The number of status intervals between two checks whether a busy world has become idle."""
RETRY_SHARE_PPM: Final = 618_034
"""The part of a status interval after which the check for idleness is repeated if messages were in
flight. It is the golden ratio, so that checks can't stay in step with periodic traffic."""
MILD_DRIFT_PPM: Final = 100_000
"""The largest error of clock rates at which a follower still tolerates one missing heartbeat."""


class IdleSnapshot(NamedTuple):
    """A snapshot of an idle simulation's timers and counters."""

    at_us: int
    declared: dict[SimHost, Idle]
    """The nodes' declarations, with ``timers`` and ``until_us`` converted to virtual time."""
    due_us: dict[tuple[SimHost, TimerKey], int]
    """The expiry times of all running timers."""
    totals: Totals

    @property
    def period_us(self) -> int:
        """The shortest skippable period that suits every node, and in which each timer fires."""
        unit_us = lcm(*(idle.period_us for idle in self.declared.values()))
        periods_us = [
            timer_us for idle in self.declared.values() for timer_us in idle.timers.values()
        ]
        periods_us += [_clock(host).delay(idle.period_us) for host, idle in self.declared.items()]
        return -(-max(periods_us) // unit_us) * unit_us

    @property
    def drift_ppm(self) -> int:
        """The largest error of a node's clock rate."""
        return max(abs(_clock(host).rate_ppm - PPM) for host in self.declared)

    def moves_us(self, host: SimHost, length_us: int) -> dict[TimerKey, int]:
        """The distance by which each repeating timer of a host moves in a skip of ``length_us``."""
        timers = self.declared[host].timers
        if not self.declared[host].knows_periods:  # equal moves keep the order of all expiries
            return dict.fromkeys(timers, length_us)
        # Rounding up to whole periods keeps a timer's phase, but can leave out one heartbeat. With
        # much clock drift, followers would then time out, so the leader's timers aren't rounded.
        if getattr(host.node, "leader", "") == host.id and self.drift_ppm > MILD_DRIFT_PPM:
            return dict.fromkeys(timers, length_us)
        return {key: -(-length_us // period_us) * period_us for key, period_us in timers.items()}


class Suspension(NamedTuple):
    """A skip in progress: the idle period that was sampled, and the timer events set aside."""

    first: IdleSnapshot
    last: IdleSnapshot
    entries: list[Entry]
    backlogs: list[Backlog]


class Skipper:
    """Skips idle time: suspends the repeating timers, and resumes them before any other event."""

    def __init__(self, world: Cluster, faults: FaultScheduler) -> None:
        self._world = world
        self._faults = faults
        self._interval_us: Final = world.settings.status_interval_us
        self._repetition: Final = Repetition(world, faults)
        self.empty_blocks: Final = EmptyBlocks(world, faults)
        self.retransmissions: Final = Retransmissions(world, faults, self._repetition)
        self._loss_pause: Final = LossPause(world, faults)
        self._looks = 0
        self._activity: tuple[int, ...] = ()
        """Counters of faults, disk writes and losses at the last look; idle time changes none."""
        self._simulated = 0
        """The number of messages that had been simulated at the last look."""
        self._stall_messages = 0
        """The number of those that were sent between looks at a stalled network."""
        self._first: IdleSnapshot | None = None
        """The sample at the start of the period that is being watched, if any."""
        self._suspension: Suspension | None = None
        self._periods = 0
        """The number of skipped periods whose traffic is already counted in the current skip."""

    @property
    def looks(self) -> int:
        """The number of events so far that only watched for idle time, or ended it."""
        return self._looks + self.empty_blocks.looks

    def start(self) -> None:
        """Begin to watch for idle time; on an unreliable network, only once the run is long."""
        recorder, settings = self._world.recorder, self._world.settings
        from_us = settings.estimates_from_us if settings.is_unreliable else 0
        if from_us is None:
            return
        self._repetition.listen()
        self._world.network.transmission.is_loss_paused = self._loss_pause.is_active
        self._faults.before_change = self.retransmissions.release_all
        # A disk write spoils the sample. End it at once, rather than collect detailed records for
        # it.
        if recorder.messages or recorder.work:
            recorder.subscribe(Persisted, lambda _: self._repetition.end_sample())
        # ``empty_blocks`` is a separate shortcut that also takes over the timers, so only one can
        # be in use. If empty blocks are rare, the gaps between them are skipped here instead.
        if settings.has_frequent_empty_blocks and settings.estimates_from_us is not None:
            self.empty_blocks.start(from_us)
        self._schedule_idle_check(from_us + LOOK_INTERVALS * self._interval_us)

    # Watching and sampling

    def _schedule_idle_check(self, at_us: int) -> None:
        self._world.scheduler.push_own(at_us, KERNEL, self._check_for_idle)

    def _check_for_idle(self, now_us: int, _event_id: int, _payload: None) -> None:
        self._looks += 1
        world = self._world
        world.scheduler.now_us = now_us
        first, self._first = self._first, None
        self.retransmissions.review(now_us)
        if world.settings.network.loss:
            # One idle validator suffices, since the losses may be what keeps the others busy.
            is_any_idle = any(self._idle_declaration(now_us, host) for host in world.validators)
            self._loss_pause.review(may_skip=is_any_idle and self._faults.is_steady())
        before = self._activity
        faults, writes = self._faults, sum(host.disk.appended for host in world.validators)
        changes = faults.changes + self.retransmissions.changes
        # Overflows don't count as activity: a paused node's full queue overflows in every period.
        self._activity = (
            changes,
            writes,
            world.network.lost - world.network.overflows,
            faults.irregularities(),
        )
        self._measure_stall(now_us, is_unchanged=self._activity == before)
        declared = self._idle_declarations(now_us) if self._activity == before else None
        self._repetition.end_sample()
        if declared is None:
            self._schedule_idle_check(now_us + LOOK_INTERVALS * self._interval_us)
        elif status.is_working(world, now_us, declared):
            self._schedule_idle_check(now_us + 1 + self._interval_us * RETRY_SHARE_PPM // PPM)
        else:
            last = self._sample(now_us, declared)
            if first is not None and self._is_repetition(first, last):
                self._suspend_timers(first, last)
            else:
                self._first = last
                self._repetition.begin_sample()
                self._schedule_idle_check(now_us + last.period_us)

    def _measure_stall(self, now_us: int, *, is_unchanged: bool) -> None:
        """Count the messages that changed nothing during a fault, and allow estimates from now on
        if there have been too many."""
        world, settings = self._world, self._world.settings
        before = self._simulated
        self._simulated = sum(world.network.sent.values()) - world.network.skipped
        if settings.long_stall is None or settings.may_estimate(now_us):
            return
        if not (is_unchanged and self._faults.active):
            return
        if any(self._idle_declaration(now_us, host) for host in world.validators):
            self._stall_messages += self._simulated - before
            if self._stall_messages > settings.long_stall:
                world.settings = replace(settings, estimates_from_us=now_us)

    def _idle_declarations(self, now_us: int) -> dict[SimHost, Idle] | None:
        """The ``Idle`` declaration of each node that has timers; None unless all are idle."""
        if not self._faults.is_steady() or now_us <= self.empty_blocks.busy_until_us:
            return None
        declared = {}
        for host in self._world.hosts[1:]:
            if host.paused:
                continue
            if host.timers.ids or (host.kind == "validator" and host.up):
                if (idle := self._idle_declaration(now_us, host)) is not None:
                    declared[host] = idle
                elif not self._has_stopped(now_us, host):
                    return None
        return declared or None

    def _idle_declaration(self, now_us: int, host: SimHost) -> Idle | None:
        """A node's declaration in virtual time; None unless it is idle and may be skipped."""
        declare = getattr(host.node, "idle", None)
        idle = declare(_clock(host).peek(now_us)) if declare else None
        if idle is None or not (idle.knows_periods or self._world.settings.may_estimate(now_us)):
            return None
        return _in_virtual_time(idle, _clock(host), now_us)

    def _has_stopped(self, now_us: int, host: SimHost) -> bool:
        """Whether a node has halted for good, as it may after a fork, and so can be ignored like
        one that is down. Always False in short runs."""
        is_halted = bool(getattr(host.node, "halted", "")) and not host.timers.ids
        return is_halted and self._world.settings.may_estimate(now_us)

    def _sample(self, now_us: int, declared: dict[SimHost, Idle]) -> IdleSnapshot:
        due_us = {(host, key): at for host in declared for key, at in host.timers.due_us.items()}
        if self._world.settings.may_estimate(now_us):  # short runs keep their digests
            declared = shorten(declared)
        return IdleSnapshot(now_us, declared, due_us, self._repetition.totals(now_us))

    def _is_repetition(self, first: IdleSnapshot, last: IdleSnapshot) -> bool:
        """Whether two samples of an idle simulation show the same state, one period apart. If
        latencies are fixed and no clock drifts, the timers must have kept periods and phases."""
        if _unchanging_part(first) != _unchanging_part(last):
            return False
        settings, length_us = self._world.settings, last.at_us - first.at_us
        if any(length_us % idle.period_us for idle in last.declared.values()):
            return False
        knows_periods = all(idle.knows_periods for idle in last.declared.values())
        if not (settings.has_fixed_latencies and knows_periods) or last.drift_ppm:
            return last.period_us <= 2 * length_us
        return first.declared == last.declared and all(
            last.due_us.get((host, key)) == due_us + length_us
            for (host, key), due_us in first.due_us.items()
            if length_us % first.declared[host].timers.get(key, length_us + 1) == 0
        )

    # Skipping

    def _suspend_timers(self, first: IdleSnapshot, last: IdleSnapshot) -> None:
        """Take the repeating timers out of the queue, and drop the events of cancelled ones."""
        heap, hosts = self._world.scheduler.heap, self._world.hosts
        kept: list[Entry] = []
        taken: list[Entry] = []
        # An entry is (time, priority, event id, action, payload); a timer's payload is its key.
        for entry in heap:
            host = hosts[entry[2] >> INSTANCE_SHIFT]
            if entry[1] != TIMER or host.paused:
                kept.append(entry)
            elif host.timers.runs(entry[4], entry[2]):
                (taken if entry[4] in last.declared[host].timers else kept).append(entry)
        heap[:] = kept
        heapify(heap)
        network, period_us = self._world.network, last.at_us - first.at_us
        backlogs = [
            Backlog(network, host, first.at_us, period_us) for host in hosts[1:] if host.paused
        ]
        self._suspension, self._periods = Suspension(first, last, taken, backlogs), 0
        self.arm()

    @property
    def is_suspended(self) -> bool:
        return self._suspension is not None

    def time_left_us(self, host: SimHost, key: TimerKey) -> int:
        """The time until a running timer expires. A suspended timer stands still."""
        since_us = self._world.now_us
        if self._suspension is not None:
            idle = self._suspension.last.declared.get(host)
            if idle is not None and key in idle.timers:
                since_us = self._suspension.last.at_us
        return max(0, host.timers.due_us[key] - since_us)

    def next_event_us(self) -> int | None:
        """The time of the next event, which ends the skipping of idle time; None if unknown."""
        assert self._suspension is not None
        last = self._suspension.last
        times_us = [entry[0] for entry in self._world.scheduler.heap if is_activity(entry)]
        for idle in last.declared.values():
            if idle.until_us is not None:
                times_us.append(max(last.at_us, idle.until_us))
        return min(times_us, default=None)

    def arm(self) -> None:
        """Schedule the end of the current skip; call it before each scheduler run or step."""
        self.empty_blocks.yield_to_events(self._world.now_us)
        if self._suspension is not None and (at_us := self.next_event_us()) is not None:
            self._world.scheduler.push(at_us, HALT, 1, self._on_event_due)

    def _on_event_due(self, now_us: int, _event_id: int, _payload: None) -> None:
        self._looks += 1
        self.resume(now_us)

    def resume(self, at_us: int) -> None:
        """Stop skipping idle time, and run the repeating events that are due before ``at_us``."""
        self.empty_blocks.resume(at_us)
        self.count(at_us)
        suspension, self._suspension = self._suspension, None
        if suspension is None:
            return
        self._loss_pause.end()  # From here on, messages are lost at random again.
        first, last, entries, _ = suspension
        sampled_us = last.at_us - first.at_us
        world, length_us = self._world, self._periods * sampled_us
        periods = {
            host.id: {key: -(-length_us // period_us) for key, period_us in idle.timers.items()}
            for host, idle in last.declared.items()
        }
        moved_us = {host: last.moves_us(host, length_us) for host in last.declared}
        for due_us, _, event_id, action, key in entries:
            host = world.hosts[event_id >> INSTANCE_SHIFT]
            moved = host.timers.due_us[key] = due_us + moved_us[host][key]
            world.scheduler.push(moved, TIMER, event_id, action, key)
        if length_us:
            world.recorder.note(Skipped(last.at_us + length_us, "", last.at_us))
            for host, own_us in moved_us.items():
                node: Any = host.node
                local = _clock(host).elapses
                local_us = {key: local(us) for key, us in own_us.items()}
                node.skip(
                    Skip(
                        length_us=local(length_us),
                        moved_us=local_us,
                        periods=periods,
                        sampled_us=local(sampled_us),
                    )
                )
        self._schedule_idle_check(at_us + LOOK_INTERVALS * self._interval_us)
        world.scheduler.run_overdue(at_us)

    def count(self, now_us: int) -> None:
        """Add the messages and CPU work of the idle periods skipped so far to the counters."""
        if self._suspension is None:
            return
        first, last, _, backlogs = self._suspension
        period_us = last.at_us - first.at_us
        # A timer with another period is moved by more than the skipped time, because of rounding.
        # So skip one period less, or it could overshoot the next event.
        spare = any(set(idle.timers.values()) - {period_us} for idle in last.declared.values())
        times = (now_us - last.at_us) // period_us - spare - self._periods
        if times <= 0:
            return
        since_us = last.at_us + self._periods * period_us
        for backlog in backlogs:
            backlog.repeat(self._periods, times)
        self._periods += times
        self._repetition.repeat(first.totals, last.totals, since_us, times)

    def report_pause(self, now_us: int) -> None:
        """Tell the checks that a skip is in progress. Otherwise a waiting client would seem to have
        stopped retransmitting."""
        if self._suspension is None:
            return
        last = self._suspension.last
        for host in last.declared:
            if host.kind == "client":
                self._world.recorder.detail(Skipped(now_us, host.id, last.at_us))


def _clock(host: SimHost) -> Clock:
    return host.clock or RIGHT


def _in_virtual_time(idle: Idle, clock: Clock, now_us: int) -> Idle:
    """Convert a declaration's ``timers`` and ``until_us`` from the node's clock to virtual time.
    ``period_us`` is not converted, or the nodes' periods would have no short common multiple."""
    if clock is RIGHT:
        return idle
    if idle.until_us is not None:
        idle = replace(idle, until_us=now_us + clock.delay(idle.until_us - clock.peek(now_us)))
    return replace(idle, timers={key: clock.delay(us) for key, us in idle.timers.items()})


def _unchanging_part(sample: IdleSnapshot) -> object:
    """The part of a sample that stays the same while idle: node states and non-repeating timers."""
    states = [(host, idle.state, tuple(idle.timers)) for host, idle in sample.declared.items()]
    other_timers = {
        (host, key): at_us
        for (host, key), at_us in sample.due_us.items()
        if key not in sample.declared[host].timers
    }
    return states, other_timers
