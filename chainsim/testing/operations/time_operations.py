"""The methods with which a test advances the virtual time of its simulated ``Cluster``.

Time passes only inside these calls. The simulation emits a *trace* of records, and
``self._stepper`` advances it event by event. To wait for something, ``run_until`` gives the stepper
a *watch*, which is a predicate on records. The stepper sets ``watch`` to None once a record has
matched.

A *milestone* is any record of progress, such as an executed block, as opposed to the record of a
message being sent or delivered.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Self

from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.summary import ExpectationLine
from chainsim.runs.live_business.recording import Recording
from chainsim.support.text.quantities import seconds
from chainsim.testing.arguments.durations import Duration, duration_us
from chainsim.testing.arguments.events import (
    EVENTS,
    OF_CLIENTS,
    Filters,
    Watch,
    refuse_if_count_met_by_few,
    refuse_if_never_reported,
    refuse_if_no_such_request,
    refuse_ignored_filters,
)
from chainsim.testing.arguments.predicates import Predicates, require_function
from chainsim.testing.errors import WrongUse
from chainsim.testing.failure_reports import black_box
from chainsim.testing.false_passes import used_clusters
from chainsim.testing.false_passes.laggards import is_settled
from chainsim.testing.false_passes.oversights import Oversights, Review
from chainsim.testing.operations.queries import Readings
from chainsim.trace.records import MessageMoved, Record
from scenarios.errors import typo_hint
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import ExpectMetric


class TimeOperations(Readings, ABC):
    """Runs the simulation for a duration, or until something happens."""

    # ``Cluster`` sets these attributes, and implements the abstract methods.
    has_ended: bool
    """Whether ``run`` has taken the scenario to its end."""
    has_failed_liveness: bool
    """Whether the last ``check`` has found a violation of liveness."""
    has_deceived_client: bool
    cut_short: bool
    """Whether a time-out or an interrupt has stopped the simulation."""
    unmet_limits: dict[ExpectMetric, ExpectationLine]
    """The bounds on measurements that ``check`` has found violated since time last advanced."""
    failed_invariants: list[str]
    _recording: Recording
    _oversights: Oversights
    _predicates: Predicates
    _invariants: list[Callable[[Any], object]]

    @property
    @abstractmethod
    def scenario(self) -> Scenario:
        """The scenario that is saved if the test fails."""

    @abstractmethod
    def reproduces(self) -> bool:
        """Whether running ``scenario`` gives this run's digest (the hash of its trace)."""

    @abstractmethod
    def _review(self) -> Review:
        """Return the oversights for which the test would fail if it ended now."""

    @abstractmethod
    def _breaks_invariant(self, now_us: int) -> bool:
        """Whether one of the invariants that the test gave to ``always`` is false."""

    @abstractmethod
    def _not_reached(self, what: str, within_us: int) -> AssertionError:
        """Return the error for a wait that timed out."""

    def run_for(self, duration: Duration) -> None:
        """Advance virtual time by ``duration``."""
        self._run(self.now_us + duration_us(duration))

    def run_until(
        self,
        event: str | Callable[[Self], bool] | Callable[[], bool],
        *,
        node: str | None = None,
        view: int | None = None,
        sequence: int | None = None,
        height: int | None = None,
        count: int = 1,
        within: Duration = "60s",
    ) -> None:
        """Run to the end of the microsecond in which ``event`` next occurs for the ``count``-th
        time. ``event`` may be a condition on the cluster, which is evaluated after each event.

        ``height`` is the event's block. So is ``sequence``, except that for ``final`` and
        ``submitted`` it is the number that the client gave its request.

        Raises ``NotReached`` after ``within``, ``WrongUse`` for unknown names.
        """
        self._predicates.refuse_operation()
        within_us = duration_us(within)
        filters = Filters(node, view, sequence, height)
        refuse_ignored_filters(event, filters, count)
        if isinstance(event, str):
            self._run_to_event(event, filters, count, within_us)
        else:
            self._run_to_condition(event, within_us)

    def _run_to_event(self, event: str, filters: Filters, count: int, within_us: int) -> None:
        events = (*EVENTS, *self._simulation.context.protocol.milestones)
        if event not in events:
            listed = ", ".join(sorted(set(events)))
            raise WrongUse(f'unknown event "{event}"{typo_hint(event, events)}\n  events: {listed}')
        if filters.node is not None:
            filters = filters._replace(node=self._host(filters.node).id)
        watch = Watch(event, filters, count, self._stepper.history.replayed)
        earlier_records = len(self._stepper.history.records)
        if self._run_to_record(watch, self.now_us + within_us):
            refuse_if_count_met_by_few(watch, self.nodes)
            if self._simulation.world.network.twins:  # the count may include them
                refuse_if_count_met_by_few(watch, self._ledger_ids())
            return
        refuse_if_never_reported(event, self._simulation.context.protocol, self.records)
        refuse_if_no_such_request(event, filters, self.records)
        error = self._not_reached(f"{watch} wasn't reached", within_us)
        earlier = [record for record in self.records[:earlier_records] if watch.matches(record)]
        if watch.met_by:
            error.add_note(
                f"It occurred {len(watch.met_by)} of {count} times since this wait began."
            )
        elif earlier:
            when = seconds(earlier[-1].at_us)
            error.add_note(f"It last occurred at {when}, before this wait for the next one began.")
        if event in OF_CLIENTS and filters.node and self._host(filters.node).kind != "client":
            error.add_note(f'"{event}" occurs at a client. For a validator, wait for "executed".')
        raise error

    def _run_to_condition(self, condition: Callable[..., bool], within_us: int) -> None:
        """Run until ``condition`` holds. It is tested at each record and after each event."""
        require_function(condition)
        until_us = self.now_us + within_us
        self._boot()
        holds = partial(self._predicates.answer, condition, self)
        if holds():
            return
        stepper = self._stepper
        traced = self._standing()  # the validators' heights and views at the last milestone

        def holds_between_milestones() -> bool:
            # A node reaches a new height or view slightly before the trace records it. If the wait
            # ended in that gap, the test would not find the event in the trace. So evaluate the
            # condition twice. First, set ``_shown``, so that the cluster reports the heights and
            # views of the last milestone.
            self._shown = traced
            stepper.ledgers_read.clear()
            try:
                is_met = self._predicates.ends_run(holds)
            finally:
                self._shown = None
            if not is_met or self._predicates.has_error:
                return is_met
            # Second, evaluate it on the present state, if that differs.
            present = self._standing()
            if present == traced:
                return True
            # ``_shown`` can't turn a ledger back. If the condition has read a ledger that is ahead
            # of the trace, its answer came too early, so wait for the next milestone.
            if any(present.height(node) != traced.height(node) for node in stepper.ledgers_read):
                return False
            return self._predicates.ends_run(holds)

        def holds_at_record(record: Record) -> bool:
            """The watch: evaluate the condition when a record is added to the trace."""
            nonlocal traced
            stepper.now_us = max(stepper.now_us, record.at_us)
            if isinstance(record, MessageMoved):
                return holds_between_milestones()
            traced = self._standing()
            return self._predicates.ends_run(holds)

        def holds_after_event(now_us: int) -> bool:
            """Evaluate the condition after each event too, since not every event leaves a
            record."""
            if stepper.watch is None:  # already met; the rest of the microsecond is being run
                return False
            stepper.now_us = now_us
            if holds_between_milestones():
                stepper.watch = None
            return stepper.watch is None

        if not (self._run_to_record(holds_at_record, until_us, holds_after_event) or holds()):
            raise self._not_reached("the condition wasn't reached", within_us)

    def _run_to_record(
        self, watch: Callable[[Record], bool], until_us: int, *observers: Callable[[int], bool]
    ) -> bool:
        """Run until ``watch`` accepts a record. Returns False if none came by ``until_us``. The
        ``observers`` are called after each event, and stop the run by returning True."""
        self._stepper.watch = watch
        try:
            self._run(until_us, observers=observers)
            return self._stepper.watch is None
        finally:
            self._stepper.watch = None

    def settle(self, within: Duration = "60s") -> None:
        """Run until the network has no work left, without waiting for late messages, or for a node
        that is down or cut off. Raises ``NotReached`` after ``within``, by default 60 s."""
        within_us = duration_us(within)
        until_us = self.now_us + within_us
        self._run(until_us, stop=self._is_settled)
        if not self._is_settled():
            raise self._not_reached("the network didn't settle", within_us)
        if not self._wait_for_disks(until_us):
            raise self._not_reached("the last block wasn't stored", within_us)

    def _is_settled(self) -> bool:
        return is_settled(self._simulation)

    def _wait_for_disks(self, until_us: int) -> bool:
        """Run until the executed blocks are durable, because ``history`` has only those. Returns
        False if that takes longer than ``until_us``."""
        world = self._simulation.world
        executed, durable = self.heights, self._stepper.history.heights

        def are_stored() -> bool:
            # Only a host that is still busy, and not paused, is going to store anything more.
            return all(
                durable.get(host.id, 0) >= executed.get(host.id, 0)
                for host in self._running()
                if host.occupied_until_us > world.now_us and not host.paused
            )

        if not are_stored():
            self._run(until_us, stop=lambda: are_stored() and self._is_settled())
        return are_stored()

    def run(self) -> RunResult:
        """Run to the scenario's end; ``run_for("5s")`` runs for a time. No request or fault can
        follow."""
        self._run(self._recording.base.duration, stop=self._simulation.may_stop)
        self.has_ended = True
        result = self._oversights.result = self._simulation.conclude()
        self._predicates.raise_error()
        return self._oversights.watched(result)

    def _begin_operation(self, name: str) -> None:
        """Raise if the operation ``name`` is called from within a test's condition or invariant,
        or after the run's end."""
        self._predicates.refuse_operation()
        if self.has_ended:
            raise WrongUse(f"{name} does nothing after run(): use run_for or settle until then")

    def _boot(self) -> None:
        """Start the nodes, unless an earlier call has done so. Until then, the time is negative."""
        if self._stepper.now_us < 0:
            self._run(0)

    def _run(
        self,
        until_us: int,
        stop: Callable[[], bool] | None = None,
        observers: Sequence[Callable[[int], bool]] = (),
    ) -> None:
        """Advance to ``until_us``, or until ``stop`` or an observer returns True."""
        self._predicates.refuse_operation()
        # Earlier verdicts no longer describe the run once it goes on.
        self.unmet_limits = {}
        self._oversights.result = None
        used_clusters.note(self)
        black_box.keep(self._recording, until_us)  # saves the run even if this process is killed
        if self._invariants:
            observers = (self._breaks_invariant, *observers)
        try:
            self._stepper.advance(until_us, stop, observers)
        except BaseException as error:
            self.cut_short = isinstance(error, TimeoutError) or not isinstance(error, Exception)
            raise
        self._predicates.raise_error()

    def _run_to_answer(self, until_us: int) -> None:
        """Run to ``until_us``, or until a client gets a result or gives a request up."""
        self._stepper.stops_at_answer = True
        try:
            self._run(until_us)
        finally:
            self._stepper.stops_at_answer = False
