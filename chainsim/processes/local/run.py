"""``run --real``: runs a scenario as processes of this machine, and checks their merged trace.

Each node is a child process. This module, in the parent, polls the children, merges their trace
records in time order, and feeds them to the same checks as in a simulation. The operating system
schedules the processes, so a run can't be replayed.

Node files are kept in a temporary folder (under ``TMPDIR``) that is deleted after the run. All
processes end with the command, even if it is killed. If a process dies unexpectedly or fills its
disk, the run reports the cause and exits with 70.

In the summary, ``virtual_time_us`` is wall-clock time, and the time counted as ``client-cpu``
includes the client's fsync. A process that the machine stalls can cause a view change without any
fault, so the checks tolerate that.

The process of a node that joins during the run starts with all the others, but gets no blocks until
the scenario admits the node.
"""

import tempfile
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.checks.context import RunEnd
from chainsim.processes.local.child import ProcessFailed
from chainsim.processes.local.commands import Read
from chainsim.processes.local.supervisor import SILENT_US
from chainsim.processes.local.world import RealWorld
from chainsim.results.figures.reference import baseline_reference
from chainsim.results.figures.run_result import RunResult
from chainsim.results.measurement import Reading
from chainsim.results.values.summary import Ending
from chainsim.runs.build import Simulation
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.simulation.status import BaselineProgress, Progress
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.trace.recorder import Recorder
from scenarios.schema import Scenario

CHECKPOINT_WAIT_US: Final = 2_000_000
"""The longest time for which a finished run waits for its last checkpoint."""
POLL_S: Final = 0.01
"""Interval for polling the children; a fault may start this much later than planned."""

type Steps[T] = Generator[None, None, T]
"""A generator that performs a task, and yields whenever it has to wait."""


@contextmanager
def started(scenario: Scenario, recorder: Recorder) -> Iterator[RealRun]:
    """Launches a scenario's processes, and removes them, their sockets and their files on exit. The
    caller has checked that real processes can run the scenario. Raises ``ProcessFailed``."""
    with tempfile.TemporaryDirectory(prefix="chainsim-", ignore_cleanup_errors=True) as folder:
        run = RealRun(scenario, recorder, Path(folder))
        try:
            run.world.launch(run.simulation)
            yield run
        finally:
            run.close()


class RealRun:
    """A run of real processes. Drive it by calling ``step`` repeatedly, or ``finish`` once."""

    def __init__(self, scenario: Scenario, recorder: Recorder, folder: Path) -> None:
        world = partial(RealWorld, scenario, folder)
        self.simulation: Final = Simulation(scenario, recorder, world=world)
        """Provides the fault scheduler, the checks and the measurements."""
        assert isinstance(self.simulation.world, RealWorld)
        self.world: Final = self.simulation.world
        self.world.dispatch.on_access = self.world.access_changes.append
        # Nodes that join later already run, but get no blocks. Tell the checks that they may lag.
        self.world.entrants.update(self.simulation.nodes.newcomers.nodes)
        self.simulation.suite.cluster.strangers.update(self.world.entrants)
        self.result: RunResult | None = None
        self._interrupted = False
        self._baseline_run: RealRun | None = None
        """The run of the same scenario without faults, for comparison, once it has started."""
        self._calm_us = 0
        """The checks give no verdict on an unfinished run before this time. It is kept one second
        ahead while a fault is still to come, or a node is still booting."""
        self._steps: Final = self._play()

    def step(self) -> None:
        """Advances the run by one poll, without blocking."""
        next(self._steps, None)

    def finish(self, progress: Callable[[Progress], None] = lambda _: None) -> RunResult:
        """Runs to the end, or until ``progress`` raises ``Interrupted``."""
        for count, _ in enumerate(self._steps):
            wall_clock.sleep(POLL_S)
            try:
                if count % 10 == 0:
                    progress(self._progress())
            except Interrupted:
                self._interrupted = True
        assert self.result is not None
        return self.result

    def leave(self) -> RunResult:
        """Interrupts the run if it is still going, and returns the result so far."""
        self._interrupted = True
        return self.finish()

    def close(self) -> None:
        self._steps.close()
        self.world.processes.close()

    def _progress(self) -> Progress:
        if self._baseline_run is None:
            return self.world.progress()
        progress = self._baseline_run.world.progress()
        return replace(progress, baseline=BaselineProgress(0, progress.now_us, "last"))

    def _play(self) -> Steps[None]:
        """Like ``Simulation.run``: runs for the duration, then until the checks reach a verdict."""
        simulation, world = self.simulation, self.world
        yield from self._await_connections()
        yield from self._until(lambda: simulation.may_stop() or self._is_time_up())
        ended: Ending = "settled" if self.simulation.settled() else "duration"
        at_end = None
        world.close()
        if not self._interrupted and (ended == "duration" or self._checks_need_more_time()):
            # Take the measurements now, and freeze them (``seal``). The run then goes on only for
            # the checks, which must see whether the network recovers.
            at_end = yield from self._read_node_states(last=False)
            simulation.seal()
            yield from self._until(self._is_decided)
        yield from self._await_checkpoint()
        last = yield from self._read_node_states(last=True)
        world.processes.close()
        baseline = None if self._interrupted else (yield from self._run_baseline())
        ended = "interrupted" if self._interrupted else ended
        reference = baseline_reference(baseline) if baseline is not None else None
        self.result = simulation.judge(
            ended, at_end or last, last, baseline=lambda _play, _progress: reference
        )

    def _is_time_up(self) -> bool:
        """Whether the scenario's duration is over, and the run waits for no open step."""
        now_us, simulation = self.world.now_us, self.simulation
        return (
            now_us >= simulation.scenario.duration and now_us >= simulation.awaits_steps_until_us()
        )

    def _await_connections(self) -> Steps[None]:
        since_ns = wall_clock.now_ns()
        while not self.world.is_ready():
            if self._interrupted:
                raise KeyboardInterrupt  # there is nothing to keep
            if wall_clock.now_ns() - since_ns > SILENT_US * 1000:
                raise ProcessFailed(f"the processes didn't connect within {SILENT_US // 10**6} s")
            yield
            self.world.processes.poll()
        self.world.begin()

    def _await_checkpoint(self) -> Steps[None]:
        """Waits briefly for a quorum to sign the last checkpoint, which proves the blocks before
        it."""
        simulation, world = self.simulation, self.world
        # The votes of an opaque protocol, such as Raft, can't be read.
        if simulation.context.protocol.opaque or not simulation.settled():
            return
        height, until_us = world.progress().height, world.now_us + CHECKPOINT_WAIT_US
        due = height - height % simulation.parameters.checkpoint_interval
        stable = simulation.measurement.checkpoints
        yield from self._until(lambda: stable.height >= due or world.now_us >= until_us)

    def _until(self, is_done: Callable[[], bool]) -> Steps[None]:
        while not self._interrupted and not is_done():
            yield
            self.world.poll()
            self._record(self.world.now_us)

    def _record(self, until_us: int) -> None:
        """Passes the merged records before ``until_us`` to the checks and measurements."""
        for record in self.world.processes.merge.ready(until_us):
            self.simulation.recorder.take(record)

    def _checks_need_more_time(self) -> bool:
        """Whether some check needs the run to go on before it can give its verdict."""
        now_us = self.world.processes.merge.until_us
        return self.simulation.suite.wants_more(now_us, self.world.standings())

    def _is_decided(self) -> bool:
        """Whether the checks have seen enough, after the scenario's duration, to end the run."""
        world, known_us = self.world, self.world.processes.merge.until_us
        if world.faults.ahead or any(child.report is None for child in world.running()):
            self._calm_us = world.now_us + 1_000_000
        if self.simulation.settled():
            return not self._checks_need_more_time()
        return known_us > self._calm_us and self.simulation.suite.is_decided(known_us)

    def _read_node_states(self, *, last: bool) -> Steps[Reading]:
        """Asks all running nodes for their state, and feeds their records up to that time to the
        checks. ``last`` marks the final reading, after which the processes are stopped."""
        world, processes = self.world, self.world.processes
        asked = world.running()
        for child in asked:
            child.pending_reads += 1
            child.send(Read(last))
        # A child that a disk fault has killed (``struck``) will never answer.
        while any(child.pending_reads and child.struck is None for child in asked):
            yield
            processes.poll()
        now_us = processes.now_us
        world.faults.emit_all(now_us)
        nodes, honest = world.standings(), self.simulation.context.honest
        snapshots = [child.snapshot for child in asked if child.snapshot is not None]
        end = RunEnd(
            at_us=now_us,
            nodes=nodes,
            ledgers={
                i: ledger
                for state in snapshots
                for i, ledger in state.ledgers.items()
                if i in honest
            },
            clients={id_: pending for state in snapshots for id_, pending in state.clients.items()},
        )
        if last:
            processes.merge.sources.clear()  # don't wait for more records from any child
        self._record(now_us + 1)
        while processes.merge.until_us <= now_us:
            yield
            world.poll()
            self._record(now_us + 1)
        return Reading(now_us, end, world.messages())

    def _run_baseline(self) -> Steps[RunResult | None]:
        """Runs the scenario again without faults, if it has expectations that
        compare the two runs."""
        scenario = self.simulation.scenario
        if not scenario.expect.compares:
            return None
        with started(undisturbed(scenario), Recorder()) as other:
            self._baseline_run = other
            while other.result is None and not self._interrupted:
                yield
                other.step()
        return other.result
