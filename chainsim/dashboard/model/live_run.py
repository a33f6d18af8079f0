"""The run behind the dashboard: it can be paused between any two events, changed, and rewound.

The user changes it with faults, and with *verbs* (actions such as ``pay``). Both are appended to
the scenario, of which ``Recording`` keeps the parts. A live fault starts at the next microsecond,
before any other event of that time, so its time and index determine its effect.

Rewinding starts a new *execution*: the scenario runs again from the start, with all that was added.
A change is made *in place* if it can be added to the current execution, and otherwise needs a new
one. Either way, running ``scenario`` afresh gives exactly the same events.

The simulation advances in *slices* of a few milliseconds, so that the screen stays responsive.
"""

import gc
from collections.abc import Callable, Collection, Iterable
from contextlib import AbstractContextManager, nullcontext
from typing import ClassVar, Final

import msgspec

from chainsim.dashboard.model.facts import BlockRow, planned_faults, run_info
from chainsim.dashboard.model.lanes import LaneLog
from chainsim.dashboard.model.view_model import ViewModel
from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.service.periods import Period, Service, append_uncovered
from chainsim.runs.build import Simulation
from chainsim.runs.follow_ups.needs import for_summary
from chainsim.runs.legacy import CURRENT, Legacy
from chainsim.runs.live_business.live_plan import extend_plan
from chainsim.runs.live_business.recording import Recording
from chainsim.simulation.scheduler import Entry
from chainsim.support import wall_clock
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Installed, Record, Sent
from chainsim.trace.voting import Voting
from consensus.types import NodeId
from nodes.ledger.execution import Ledger
from nodes.ledger.memo import ExecutionMemo
from nodes.validator import Validator
from scenarios.faults import Fault
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import LASTING
from scenarios.loading.checking.implied import with_workloads
from scenarios.loading.cross_field_rules.fault_budget import relax_safety_if_over_f
from scenarios.loading.reading.applied_changes import changed_by_hand
from scenarios.loading.reading.shipped_expectations import DROPPED_KEYS
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect
from scenarios.verbs.outcome import VerbOutcome
from scenarios.verbs.spec import Verb
from scenarios.workload import Workload

SLICE_NS: Final = 8_000_000
"""Target wall-clock duration of one simulation slice."""
MIN_SLICE_US: Final = 100
MAX_SLICE_US: Final = 5_000_000
"""Maximum virtual time that one slice may cover."""
EXTRA_TIME_US: Final = 60_000_000
"""The minimum time for which a finished run goes on after a command."""

Condition = Callable[[Record], bool]
"""Predicate on a trace record: whether to stop after the event that emitted it."""


class Goal(msgspec.Struct, frozen=True):
    """Where a jump through the run stops: a virtual time, and optionally an event count."""

    at_us: int
    events: int | None = None
    """Total number of events at which to stop; None runs all events at ``at_us``."""
    back: bool = False
    """Whether the seek re-executes the run from its start."""


class LiveRun:
    """An interactively controlled run of a scenario, with its live faults.

    ``make_recorder`` supplies a recorder for each execution, which restarts the trace file.
    ``legacy`` selects the behaviour of an earlier release, for a replay. ``is_lengthened`` says
    that the duration was raised so that the user can keep watching. ``cut_us`` interrupts the run
    at that time, for the replay of an interrupted one. ``own_expect`` has the expectations that
    remain after a typed command; by default, all do.

    A caller that uses ``gc_disabled`` must create the run inside that block. Otherwise
    ``gc.freeze`` covers the objects of the first execution, and no rewind frees them.
    """

    REAL: ClassVar[bool] = False
    """Whether the run uses real processes, which can't be paused or rewound."""

    def __init__(
        self,
        scenario: Scenario,
        make_recorder: Callable[[], Recorder],
        legacy: Legacy = CURRENT,
        *,
        is_lengthened: bool = False,
        cut_us: int | None = None,
        own_expect: Expect | None = None,
    ) -> None:
        self.scenario = scenario
        self._own_expect: Final = own_expect or scenario.expect
        self.recording: Final = Recording(scenario)
        self._undo: Final[list[tuple[str, Scenario, list[Fault], list[Verb]]]] = []
        """The name of each change, with the recording's base, faults and verbs before it."""
        self.receipt_blocks: Final[dict[int, BlockRow]] = {}
        """By height, the blocks with the results of the user's verbs. ``model`` drops old
        blocks."""
        self._ended_us = 0
        self._is_lengthened: Final = is_lengthened
        self._cut_us: Final = cut_us
        self._reached_us = 0
        """The latest time that any execution has reached."""
        self._legacy: Final = legacy
        self.given: Final = scenario.faults
        """The faults of the original scenario, which precede the live ones."""
        self._make_recorder: Final = make_recorder
        self._slice_us = 20_000
        """Estimated virtual time that can be simulated in one slice of wall time."""
        self.stop_when: Condition | None = None
        self.working_on: Callable[[str], AbstractContextManager[object]] = nullcontext
        """Encloses work that can't be done in slices, so that the screen can name it first."""
        self.goal: Goal | None = None
        self.result: RunResult | None = None
        """The result; None until the run is over."""
        self.halted_by: Record | None = None
        """The record that matched ``stop_when``; cleared when the run resumes."""
        self.executions = 0
        self.simulation: Simulation
        self.model: ViewModel
        self.lanes: LaneLog
        self._build()

    # State

    @property
    def now_us(self) -> int:
        return self.simulation.world.now_us

    @property
    def next_us(self) -> int:
        """When a change takes effect. The clock of a finished run may have passed its end."""
        return (self._ended_us if self.over else self.now_us) + 1

    @property
    def _last_us(self) -> int:
        return self.scenario.duration if self._cut_us is None else self._cut_us

    @property
    def saved_end_us(self) -> int | None:
        """Where to cut off the scenario if it is saved now; None to keep its full duration."""
        return self._reached_us if self._is_lengthened and not self.over else None

    @property
    def over(self) -> bool:
        return self.result is not None

    @property
    def place(self) -> tuple[int, ...]:
        """A value that changes whenever the run moves; it begins with the execution's number."""
        events, steps = self.simulation.world.events, len(self.simulation.plan)
        return self.executions, self.now_us, events, steps, self.over

    @property
    def live_faults(self) -> tuple[Fault, ...]:
        """The faults injected from the dashboard, in order."""
        return self.scenario.faults[len(self.given) :]

    @property
    def voting(self) -> Voting:
        """Who can vote now, and why the other validators can't."""
        return self.simulation.measurement.service.voting

    def service(self) -> Service:
        """The periods so far in which clients were served, and those of overload or outage."""
        if self.result is not None:
            # The lanes show what happened in this run, so they leave out the probe.
            return msgspec.structs.replace(
                self.result.service, probe=msgspec.UNSET, combined=msgspec.UNSET
            )
        service = self.simulation.measurement.service.read(self.now_us)
        if service.periods and self._needs_no_leader_yet(service):
            *earlier, last = service.periods
            periods = append_uncovered(earlier, [Period("serving", last.from_us, last.until_us)])
            return msgspec.structs.replace(service, periods=tuple(periods))
        return service

    def _needs_no_leader_yet(self, service: Service) -> bool:
        """Whether the last period blames a missing leader too early. The others can still decide a
        block that it proposed in time, and a request in a decided block waits only for replies."""
        last, model = service.periods[-1], self.model
        leader = model.history.leads[-1].node
        if (last.reason.kind, last.reason.nodes) != ("leader-out", (leader,)):
            return False
        # After a view change or the leader's return, the outage is real, and lasts until a reply.
        absence = service.voters.absent_at(self.now_us).get(leader) if service.voters else None
        if not absence or any(change.started_us >= last.from_us for change in model.view_changes):
            return False
        ballot = model.ballots.of_block(model.height + 1)
        is_proposed = ballot is not None and ballot.start_us < absence.from_us
        return is_proposed or self.simulation.suite.cluster.requests.unordered_since() is None

    def ledger(self, without: Collection[NodeId] = ()) -> Ledger | None:
        """The ledger of the most advanced honest validator, except those in ``without``; None if
        all are down."""
        ids = sorted(set(self.simulation.context.honest).difference(without))
        nodes = map(self.simulation.world.node, ids)
        ledgers = [node.ledger for node in nodes if isinstance(node, Validator)]
        return max(ledgers, key=lambda ledger: ledger.height, default=None)

    # Running

    def advance(self, until_us: int, deadline_ns: int) -> None:
        """Runs up to ``until_us``, until ``stop_when`` holds, to the end of the run, or until the
        wall clock passes ``deadline_ns``."""
        world = self.simulation.world
        until_us = min(until_us, self._last_us)
        self.halted_by = None
        while not self.over and self.halted_by is None:
            start_ns = wall_clock.now_ns()
            if start_ns >= deadline_ns or world.now_us >= until_us:
                break
            slice_us = min(self._slice_us + self._idle_us(), until_us - world.now_us)
            world.run(world.now_us + slice_us, stop=self._stop)
            self._end_slice(wall_clock.now_ns() - start_ns, slice_us)

    def _idle_us(self) -> int:
        """The virtual time from now to the next event, if idle time is being skipped; else 0."""
        skipper, end_us = self.simulation.world.skipper, self._last_us
        if not skipper.is_suspended:
            return 0
        return max(0, min(skipper.next_event_us() or end_us, end_us) - 1 - self.now_us)

    def step(self) -> Entry | None:
        """Runs the next event and returns it; None if the run has ended instead."""
        self.halted_by = None
        while not self.over:
            if event := self._step():
                return event
        return None

    def _step(self) -> Entry | None:
        """Runs the next event or ends the run; None if the event was internal to the kernel."""
        world = self.simulation.world
        heap = world.scheduler.heap
        event = None
        if idle_us := self._idle_us():
            world.run(self.now_us + idle_us, stop=self._stop)
        # An entry of the scheduler's heap begins with its time.
        elif heap and heap[0][0] <= self._last_us:
            first = heap[0]
            event = first if world.step() else None
        else:
            world.run(self._last_us, stop=self._stop)
        self._end_slice(0, 0)
        return event

    def _end_slice(self, took_ns: int, slice_us: int) -> None:
        """Adapts the size of the next slice, and concludes the run if it has reached its end."""
        # Aim at `SLICE_NS` per slice, but shrink at most to a quarter, and grow at most to double.
        if slice_us == self._slice_us or took_ns > SLICE_NS:
            wanted_us = self._slice_us * SLICE_NS // max(1, took_ns)
            damped_us = min(max(wanted_us, self._slice_us // 4), self._slice_us * 2)
            self._slice_us = min(max(damped_us, MIN_SLICE_US), MAX_SLICE_US)
        world = self.simulation.world
        if len(world.validators) > len(self.model.info.nodes):  # a newcomer has started
            self.model.info = run_info(self.simulation)
        heap = world.scheduler.heap
        self._reached_us = max(self._reached_us, self.now_us)
        has_no_more_events = not heap or heap[0][0] > self._last_us
        if self._settled or (self.now_us >= self._last_us and has_no_more_events):
            with self.working_on("the run's results"):
                self._conclude()

    def _conclude(self) -> None:
        """Ends the run and judges it, which may take follow-up runs."""
        is_whole = self._settled or self.now_us >= self.scenario.duration
        if is_whole:
            self.simulation.await_steps()  # so that a saved session includes that time
        self._ended_us = self.now_us
        self.result = self.simulation.conclude() if is_whole else self.leave()
        self.goal = None

    def _stop(self) -> bool:
        """Whether the run has no work left (is *settled*); polled every 50 ms of virtual time."""
        self._settled = self.simulation.may_stop()
        return self._settled

    def leave(self) -> RunResult:
        """Returns the run's result, first ending the run as interrupted if it is not over."""
        return self.simulation.finish("interrupted") if self.result is None else self.result

    # Seeking

    def seek(self, deadline_ns: int) -> bool:
        """Runs towards the time that the user jumped to; True once there, or if the run is over."""
        goal = self.goal
        if goal is not None:
            # To reach an event, run to the preceding microsecond and then single-step.
            near_us = goal.at_us if goal.events is None else goal.at_us - 1
            self.advance(near_us, deadline_ns)
            if self.now_us < near_us and self.result is None and self.halted_by is None:
                return False
            while self.result is None and self._is_before(goal):
                self._step()
        self.goal = None
        return True

    def _is_before(self, goal: Goal) -> bool:
        return goal.events is not None and self.simulation.world.events < goal.events

    def go_to(self, at_us: int) -> None:
        """Starts a seek to ``at_us``; a time in the past re-executes the run from its start."""
        at_us = max(0, min(at_us, self._last_us))
        back = at_us < self.now_us
        if back:
            self._build()
        self.goal = Goal(at_us, back=back)

    # Changes

    def inject(self, fault: Fault) -> None:
        """Adds a fault that begins in the future."""
        self._remember(fault.kind)
        self.recording.faults.append(fault)
        # Two kinds of fault depend on the past, and so need a new execution. One with a trigger
        # (``when``) counts events from time 0. One with ``ENDS_THEN`` is in force from time 0.
        reaches_back = fault.when or fault.ENDS_THEN
        is_in_place = self.simulation.can_add(fault) and not (reaches_back or self.over)
        if is_in_place:
            self.simulation.world.add_faults((fault,))
        # A fault that needs its own client changes the run's events from the start.
        may_add_client = isinstance(fault, ClientFault) or fault.kind in LASTING
        self._apply(is_in_place, keeps_past=not (reaches_back or may_add_client))

    def end_live(self, *indices: int) -> None:
        """Ends the faults with these indices at the next microsecond."""
        faults, is_in_place = self.recording.faults, True
        self._remember(f"the end of {', '.join(faults[index].kind for index in indices)}")
        for index in indices:
            end_us = max(self.next_us, (faults[index].at or 0) + 1)
            ended = msgspec.structs.replace(faults[index], for_=None, until=end_us)
            is_in_place &= self.recording.end_fault(index, ended)
        self._apply(is_in_place, keeps_past=True)

    def send(self, verb: Verb) -> None:
        """Starts a verb, which the caller has validated, at the next microsecond without one."""
        self._remember(str(verb))
        verbs, at_us = self.recording.verbs, self.next_us
        while any(other.at == at_us for other in verbs):
            at_us += 1
        is_in_place = False
        # A verb can be added in place only to a running execution, and only as the last one.
        if self.over or any((other.at or 0) > at_us for other in verbs):
            verbs.append(msgspec.structs.replace(verb, at=at_us))
            verbs.sort(key=lambda other: other.at or 0)  # after a rewind, it is not the last
        elif self.recording.add_verb(at_us, verb):
            sent, scenario = self.recording.sent[-1], relax_safety_if_over_f(self.recording.whole())
            sent.on_done = self._keep_block
            is_in_place = extend_plan(self.simulation, scenario, sent.submissions, len(verbs) - 1)
        self._apply(is_in_place, keeps_past=False)

    def replace_workloads(self, name: str, workloads: Iterable[Workload]) -> None:
        """Replaces the scenario's own workloads by ones that the caller has validated. They are
        planned before a run, so this needs a new execution. ``name`` is for ``undo``."""
        self._remember(name)
        self.recording.base = with_workloads(self.recording.base, workloads)
        self._apply(False, keeps_past=False)

    def undo(self) -> str | None:
        """Takes back the last change, if any, and re-executes the run; returns its name."""
        if not self._undo:
            return None
        name = self._restore()
        self._execute_again()
        return name

    def with_own_expectations(self, scenario: Scenario) -> Scenario:
        """The scenario as changed by hand: without the expectations of a shipped scenario."""
        own = {key: getattr(self._own_expect, key) for key in DROPPED_KEYS}
        expect = msgspec.structs.replace(scenario.expect, **own)
        return changed_by_hand(msgspec.structs.replace(scenario, expect=expect))

    def drop_shipped_expectations(self) -> bool:
        """Drops them after a change by hand, and says if there were any. An undo restores them."""
        before, own = self.recording.base.expect, self._own_expect
        dropped = [key for key in DROPPED_KEYS if getattr(before, key) != getattr(own, key)]
        self.recording.base = self.with_own_expectations(self.recording.base)
        self._adopt_recording()
        self.simulation.measurement.adopt(self.scenario)
        # The checks read these two expectations before the run, so it must be executed again.
        if ("sometimes" in dropped or "within" in dropped) and not self.REAL:
            self._execute_again()
        return bool(dropped)

    def continued(self) -> Scenario:
        """The scenario, with time for a further command if the run is over."""
        if not self.over:
            return self.scenario
        return self.recording.up_to(max(self.scenario.duration, self._ended_us + EXTRA_TIME_US))

    def _remember(self, name: str) -> None:
        """Saves the state before a change, for ``undo``."""
        recording = self.recording
        self._undo.append((name, recording.base, recording.faults.copy(), recording.verbs.copy()))

    def _restore(self) -> str:
        recording = self.recording
        name, recording.base, recording.faults[:], recording.verbs[:] = self._undo.pop()
        self._adopt_recording()
        return name

    def _apply(self, is_in_place: bool, *, keeps_past: bool) -> None:
        """Puts a recorded change into effect, by a new execution unless it was made in place.
        ``keeps_past`` says that the events so far stay the same, so the new execution can stop at
        exactly the present event."""
        if self.over:
            longer, base = self.continued(), self.recording.base
            self.recording.base = msgspec.structs.replace(
                base, duration=longer.duration, plan_until=longer.plan_until, stop_early=False
            )
        self._adopt_recording()
        if self.over:
            self._execute_again()
        elif not is_in_place:
            self._execute_again(self.simulation.world.events if keeps_past else None)
        else:
            self.simulation.judge_by(self.scenario)

    def _adopt_recording(self) -> None:
        """Updates the scenario; safety is no longer expected if too many nodes fail."""
        self.scenario = relax_safety_if_over_f(self.recording.whole())
        rows = planned_faults(self.scenario.faults)
        self.model.info = msgspec.structs.replace(self.model.info, faults=rows)

    def _execute_again(self, events: int | None = None) -> None:
        """Starts a new execution, which seeks the present time, or this number of ``events``."""
        goal = Goal(self.next_us - 1, events, back=True)
        if self.goal is not None and self.goal.back:  # the run is not yet where the user was
            goal = self.goal
        self._build()
        self.goal = goal

    def _keep_block(self, outcome: VerbOutcome) -> None:
        for block in self.model.blocks:
            if outcome.receipt and block.height == outcome.receipt.height:
                self.receipt_blocks[block.height] = block

    # Executing

    def _build(self) -> None:
        """Starts a new execution of the scenario, at time 0."""
        recorder = self._make_recorder()
        self.simulation = Simulation(
            self.scenario, recorder, memo=ExecutionMemo(), legacy=self._legacy
        )
        self.simulation.needs = for_summary(self.scenario)
        self.simulation.repeat_calls_at_end()
        self.simulation.measurement.forks.logs.expect_faults()
        self._follow()
        self.recording.attach(self.simulation)
        self.receipt_blocks.clear()
        for sent in self.recording.sent:
            sent.on_done = self._keep_block
        self.result = self.halted_by = self.goal = None
        self._settled = False
        self.executions += 1
        # Boots the nodes, and installs the kernel's periodic stop test, as in a normal run.
        self.simulation.world.run(0, stop=self._stop)
        if self.executions > 1 and not gc.isenabled():
            # Free the previous execution, which has reference cycles.
            gc.collect()

    def _follow(self) -> None:
        """Subscribes the dashboard's models to the trace of the current execution."""
        info = run_info(self.simulation)
        self.model = ViewModel(info, self.simulation.measurement.log, self.simulation.context)
        self.lanes = LaneLog(self.simulation)
        if votes := self.model.ballots.signed_steps[1:]:
            self.simulation.recorder.subscribe(Sent, self.model.ballots.on_sent, votes)
        self.simulation.recorder.subscribe(Installed, self.model.ballots.on_installed)
        for kind, read in self.model.readers.items():
            self.simulation.recorder.subscribe(kind, read)
            self.simulation.recorder.subscribe(kind, self._watch)

    def _watch(self, record: Record) -> None:
        """Halts the run if a record matches ``stop_when``, except during a rewind."""
        condition = self.stop_when
        if condition is None or self.halted_by is not None or (self.goal and self.goal.back):
            return
        if condition(record):
            self.halted_by = record
            self.simulation.world.scheduler.halt(record.at_us)
