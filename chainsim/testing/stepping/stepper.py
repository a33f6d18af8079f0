"""Advances the simulation behind ``Cluster``, the class with which users write tests, step by step.

A test runs the simulation for a while (a *step*), adds requests or faults, and runs it further. The
``Recording`` holds the scenario with all these additions, so that a failed test can be saved and
replayed. A scenario can't act in the middle of a virtual microsecond, so a step always ends after
the last event of one. If the running simulation can't take an addition, it is rebuilt and replayed.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from chainsim.checks.suite import SPECIFICATION
from chainsim.results.history.request_log import RequestRow, Ticket
from chainsim.runs.build import build
from chainsim.runs.live_business.recording import Recording
from chainsim.simulation.mangling import Chooser
from chainsim.simulation.scheduler import END, FAULT
from chainsim.testing.stepping.history import History
from chainsim.testing.stepping.replayed_milestones import is_replayed
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MILESTONES, MessageMoved, Record
from chainsim.trace.records.transient import MessageHandled
from nodes.validator import Validator
from scenarios.derived_facts import has_specification


class Stepper:
    """The simulation of a ``Recording``, its history, and the time that it has reached."""

    def __init__(self, recording: Recording, *, messages: bool, memoise: bool) -> None:
        self.recording: Final = recording
        self._messages: Final = messages
        self._follows_outcomes = messages
        self._memoise: Final = memoise
        self.now_us = -1
        """The current virtual time; -1 before the first event."""
        self.watch: Callable[[Record], bool] | None = None
        """A predicate on trace records. The first match ends the step, and resets it to None."""
        self.stops_at_answer = False
        """Whether the step ends as soon as a client gets a result, or gives up on a request."""
        self.choosers: Final[dict[int, Chooser]] = {}
        """Fault index -> the test's function that selects the messages for that fault."""
        self.has_raised = False
        """Whether an exception has passed through the simulation."""
        self.ledgers_read: Final[set[str]] = set()
        """The validators whose ledgers the test has read; ``Cluster`` clears it when it waits."""
        self._read_flights: Final[set[int]] = set()
        """The set ``MessageTable.read_flights``, which must outlast a replay of the run."""
        self._is_stopping = False
        self._build()

    def advance(
        self,
        until_us: int,
        stop: Callable[[], bool] | None,
        observers: Sequence[Callable[[int], bool]],
    ) -> None:
        """Run to ``until_us``, with ``stop`` as for ``World.run``. Each of ``observers`` is called
        with the time after each event, and ends the step by returning True."""
        world = self.simulation.world
        world.scheduler.after_event = partial(self._after_event, observers) if observers else None
        self._is_stopping = False
        try:
            world.run(until_us, stop=stop)
        except BaseException:
            self.has_raised = True
            self.now_us = until_us  # so that a saved scenario runs far enough to raise it again
            raise
        self.now_us = world.now_us

    def rebuild(self, *, changes_past: bool = False) -> None:
        """Rebuild the simulation after its future faults have changed, and replay it up to now.

        Unless ``changes_past`` is set, the replay must give the same digest (hash of the trace).
        """
        before = self.simulation.recorder.digest()
        clients = self.simulation.clients, self.simulation.world.joined
        # The simulator skips rounds of empty blocks while idle. With a new fault, the replay
        # simulates the round that is being skipped, so its trace may differ.
        is_skipping = self.simulation.world.skipper.empty_blocks.is_running
        self.simulation.release_child()
        self._build()
        if self.now_us >= 0:
            self.simulation.world.run(self.now_us)
        # A new client changes the digest too, because its boot is traced.
        has_new_client = (self.simulation.clients, self.simulation.world.joined) != clients
        may_differ = changes_past or has_new_client or is_skipping
        assert may_differ or self.simulation.recorder.digest() == before, (
            "the replay diverged: the test changed a replica, or the protocol is nondeterministic"
        )

    def follow_outcomes(self) -> None:
        """Collect in ``history.messages.handled`` what the nodes do with messages from now on."""
        self._follows_outcomes = True
        world = self.simulation.world
        if world.recorder.has_subscribers(MessageHandled):
            return
        for source in (world.recorder, world.faults.twins.recorder):
            source.subscribe(MessageHandled, self.history.messages.handled.append)
        if self.now_us >= 0:
            for host in world.hosts[1:]:
                host.begin_to_report_outcomes()

    def last_ticket(self, party: str) -> Ticket:
        """The ticket (client, serial number) of the transaction just sent for ``party``."""
        simulation = self.simulation
        client = simulation.nodes.client_of(party)
        added_by_test = range(len(self.recording.base.workload), len(simulation.scenario.workload))
        # Search backwards: the scenario's own workloads may have sent more in the same microsecond.
        for number in range(simulation.measurement.log.tickets[client], 0, -1):
            row = simulation.measurement.log.rows.get((client, number))
            if row and (row.step is None or simulation.plan[row.step].workload in added_by_test):
                return client, number
        return client, 0  # the run had ended, and sent nothing

    def request(self, ticket: Ticket) -> RequestRow:
        """The state of a request so far."""
        return self.simulation.measurement.log.rows.get(ticket) or RequestRow(*ticket, self.now_us)

    def most_advanced(self) -> Validator | None:
        """The running honest validator with the longest chain."""
        nodes = map(self.simulation.world.node, sorted(self.simulation.context.honest))
        running = [node for node in nodes if isinstance(node, Validator)]
        return max(running, key=lambda node: node.ledger.height, default=None)

    def has_left_specification(self) -> bool:
        """Whether a validator has broken a rule of PBFT's specification so far."""
        suite = self.simulation.suite
        if not self.has_raised:  # otherwise a user's check may be what raised, or hung
            suite.catch_up()
        return any(check.name == SPECIFICATION and check.findings for check in suite.checks)

    def _build(self) -> None:
        recorder = Recorder()
        self.history = History(self._read_flights)
        kinds: tuple[type[Record], ...] = MILESTONES
        if self._messages:
            kinds += (MessageMoved,)
        for kind in kinds:
            recorder.subscribe(kind, self._on_record)
        for kind in (records.Final, records.Refused, records.Dropped, records.SeatDecided):
            recorder.subscribe(kind, self._on_answer)
        scenario = self.recording.whole()
        further = (SPECIFICATION,) if has_specification(scenario) else ()
        self.simulation = build(scenario, recorder, memoise=self._memoise, further=further)
        self.simulation.repeat_calls_at_end()
        self.simulation.world.emitter.keep_messages()  # ``Cluster.send`` may come at any time
        for kind in MILESTONES:
            self.simulation.world.faults.twins.recorder.subscribe(kind, self._on_twins_record)
        if self._follows_outcomes:
            self.follow_outcomes()
        self.simulation.measurement.forks.logs.expect_faults()
        self.simulation.world.faults.choosers = self.choosers
        self.recording.attach(self.simulation)
        recorder.after_seal = self._after_seal

    def _after_seal(self, recorder: Recorder) -> None:
        """Keep following the validators' chains after the scenario's end, when the recorder drops
        its subscribers (*seals*), but ``Cluster.run`` still lets open requests finish."""
        for kind in MILESTONES:
            recorder.subscribe(kind, self.history.follow)

    def _on_twins_record(self, record: Record) -> None:
        """Add the step of a validator's second copy to the history, if tests can name that copy."""
        if self.simulation.world.network.hosts[record.node].shadow_of is None:
            self._on_record(record)

    def _on_record(self, record: Record) -> None:
        """Add a record to the history, and note if it is only repeated by a node that restarts."""
        if type(record) is records.Reached:
            host = self.simulation.world.network.hosts[record.node]
            boot = host.boot_milestones
            if boot and is_replayed(record, boot, self.history.records):
                self.history.replayed.append(record)
        self.history.add(record)
        if self.watch is not None and self.watch(record):
            self.watch = None
            self.stop_after(record.at_us)

    def _on_answer(self, record: Record) -> None:
        if self.stops_at_answer:
            self.stop_after(record.at_us)

    def _after_event(self, observers: Sequence[Callable[[int], bool]]) -> None:
        scheduler = self.simulation.world.scheduler
        # The next entry is (time, phase, ...). The nodes boot in the phase ``FAULT`` of time 0.
        if scheduler.heap[0][:2] == (0, FAULT):  # some nodes have yet to boot
            return
        for ends_step in observers:
            if ends_step(scheduler.now_us):
                self.stop_after(scheduler.now_us)

    def stop_after(self, at_us: int) -> None:
        """End the step after the last event of the microsecond ``at_us``."""
        if not self._is_stopping:
            self._is_stopping = True
            scheduler = self.simulation.world.scheduler
            scheduler.push(at_us, END, 1, scheduler.finish)
