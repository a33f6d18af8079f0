"""The methods of ``Cluster`` that advance virtual time."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import Any, Self

from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.summary import ExpectationLine
from chainsim.runs.recording import Recording
from chainsim.testing import black_box
from chainsim.testing.durations import Duration, duration_us
from chainsim.testing.errors import WrongUse
from chainsim.testing.events import EVENTS, Watch, warn_of_ignored_filters
from chainsim.testing.oversights import Oversights
from chainsim.testing.predicates import Predicates, require_function
from chainsim.testing.readings import Readings
from chainsim.testing.truth import guarded_run
from chainsim.testing.untested import warn_untested
from chainsim.trace.records import Record
from scenarios.errors import did_you_mean
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import ExpectMetric


class TimeOperations(Readings, ABC):
    """Runs the simulation for a duration, or until something happens."""

    has_ended: bool
    cut_short: bool
    unmet_limits: dict[ExpectMetric, ExpectationLine]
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
        """Whether running ``scenario`` gives this run's digest."""

    @abstractmethod
    def _breaks_invariant(self, now_us: int) -> bool:
        """Whether a predicate of ``always`` fails."""

    @abstractmethod
    def _not_reached(self, what: str, within_us: int) -> AssertionError:
        """The failure of a wait that timed out."""

    def run_for(self, duration: Duration) -> None:
        """Advance virtual time by ``duration``."""
        self._run(self.now_us + duration_us(duration))

    def run_until(
        self,
        event: str | Callable[[Self], bool],
        *,
        node: str | None = None,
        view: int | None = None,
        sequence: int | None = None,
        count: int = 1,
        within: Duration = "60s",
    ) -> None:
        """Run to the end of the microsecond in which ``event`` next occurs for the ``count``-th
        time. ``event`` may be a predicate on the cluster, evaluated after each milestone.

        Raises ``NotReached`` after ``within``, ``WrongUse`` for unknown names.
        """
        self._predicates.refuse_operation()
        within_us = duration_us(within)
        until_us = self.now_us + within_us
        warn_of_ignored_filters(event, node, view, sequence, count)
        watch: Callable[[Record], bool]
        if isinstance(event, str):
            events = (*EVENTS, *self._simulation.context.protocol.milestones)
            if event not in events:
                raise WrongUse(f'unknown event "{event}"{did_you_mean(event, events)}')
            if node is not None:
                node = self._host(node).id
            watch = Watch(event, node, view, sequence, count)
        else:
            require_function(event)
            self._boot()
            if self._predicates.answer(event, self):
                return
            watch = partial(self._meets, event)
        self._stepper.watch = watch
        try:
            self._run(until_us)
            is_reached = self._stepper.watch is None
        finally:
            self._stepper.watch = None
        if is_reached:
            return
        if isinstance(event, str):
            raise self._not_reached(f"{watch} wasn't reached", within_us)
        if not self._predicates.answer(
            event, self
        ):  # a replica may have changed since the last milestone
            raise self._not_reached("the condition wasn't reached", within_us)

    def _meets(self, condition: Callable[[Self], bool], record: Record) -> bool:
        self._stepper.now_us = max(self._stepper.now_us, record.at_us)
        return self._predicates.ends_run(partial(self._predicates.answer, condition, self))

    def settle(self, within: Duration = "60s") -> None:
        """Runs until the network has no work left. Raises ``NotReached`` after ``within``."""
        world, within_us = self._simulation.world, duration_us(within)
        until_us = self.now_us + within_us
        self._run(until_us, stop=world.settled)
        if not world.settled():
            raise self._not_reached("the network didn't settle", within_us)
        if not self._wait_for_disks(until_us):
            raise self._not_reached("the last block wasn't stored", within_us)

    def _wait_for_disks(self, until_us: int) -> bool:
        """Run until the executed blocks are durable, because ``history`` has only those. Returns
        False if that takes longer than ``until_us``."""
        world, executed, durable = (
            self._simulation.world,
            self.heights,
            self._stepper.history.heights,
        )

        def are_stored() -> bool:
            return all(
                durable.get(host.id, 0) >= executed.get(host.id, 0)
                for host in self._running()
                if host.occupied_until_us > world.now_us and not host.paused
            )

        if not are_stored():
            self._run(until_us, stop=lambda: are_stored() and world.settled())
        return are_stored()

    def run(self) -> RunResult:
        """Runs to the end of the scenario, as the command line would."""
        self._run(self._recording.base.duration, stop=self._simulation.may_stop)
        self.has_ended = True
        result = self._oversights.result = self._simulation.conclude()
        self._predicates.raise_error()
        return guarded_run(result)

    def _begin_operation(self, name: str) -> None:
        self._predicates.refuse_operation()
        if self.has_ended:
            warn_untested(f"{name} does nothing after run(): use run_for or settle until then")

    def _boot(self) -> None:
        """Start the nodes, unless an operation has done so."""
        if self._stepper.now_us < 0:
            self._run(0)

    def _run(self, until_us: int, stop: Callable[[], bool] | None = None) -> None:
        self._predicates.refuse_operation()
        self.unmet_limits = {}
        self._oversights.result = None
        black_box.keep(self, self._recording, until_us)
        try:
            self._stepper.advance(
                until_us, stop, self._breaks_invariant if self._invariants else None
            )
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
