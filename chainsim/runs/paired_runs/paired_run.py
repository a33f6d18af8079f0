"""Runs a scenario in this process, and its *baseline* (the same run without faults) in a fork.

    time 0 ──────> first fault ──> the rest of the run ──> comparison
                       └─────────> the rest of the baseline ───┘

The fork is a child process, made just before the first fault. If the two runs would differ even
before that (see ``branching``), the child simulates the baseline from time 0. With one core, it
sleeps until the run has ended. The child only saves time: if it fails for any reason, this process
simulates the baseline itself, and so raises any error that the child had.
"""

import os
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, closing, redirect_stderr, redirect_stdout, suppress
from functools import partial
from mmap import mmap
from multiprocessing.connection import Pipe
from pathlib import Path
from struct import Struct
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.reference import Reference
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation, build
from chainsim.runs.follow_ups.baseline import BaselineSource, run_baseline, undisturbed
from chainsim.runs.follow_ups.needs import may_need_baseline
from chainsim.runs.paired_runs.branching import (
    BaselineFile,
    end_as_baseline,
    has_baseline_clients,
    has_baseline_deadlines,
    shares_beginning,
    start_us,
)
from chainsim.runs.paired_runs.child_processes import Children, await_readable, exit_if_orphaned
from chainsim.runs.play import Play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import BaselineProgress, BaselineTurn, OnProgress, Progress
from chainsim.support import system
from chainsim.support.stopping import POLL_S
from chainsim.support.system.cores import available_cores
from consensus.declaring.external import command_of

_COUNTERS: Final = Struct("4q")
"""The time, height, view and messages of the baseline, in memory that both processes share."""


def usable_cores() -> int:
    """The number of cores on which this process and its forks may run; 0 if it must not fork."""
    # A fork has only the calling thread, and a user's protocol may depend on another one.
    if not system.can_fork() or threading.active_count() > 1:
        return 0
    return available_cores()


def run_paired(
    simulation: Simulation, progress: Callable[[Progress], None] | None, *, cores: int
) -> RunResult:
    """Like ``Simulation.run``, but ``progress`` also learns how far the baseline is.

    ``cores`` comes from ``usable_cores``. No process outlives the call.
    """
    scenario = simulation.scenario
    # A baseline that may not be needed is begun only if it has a core of its own.
    if not (scenario.expect.compares or (may_need_baseline(scenario) and cores > 1)):
        return simulation.run(progress)
    # A garbage collection would write to, and so copy, every page that the fork shares.
    with gc_disabled(), ExitStack() as resources:
        return _Pair(simulation, progress, cores, resources).run()


def _branch_us(simulation: Simulation) -> int:
    """The time at which the baseline can branch off; 0 if it needs a simulation of its own."""
    scenario = simulation.scenario
    if not shares_beginning(scenario) or not has_baseline_clients(scenario, simulation.plan):
        return 0
    # If the faults lengthen the checks' deadlines, a branched baseline inherits those. It is then
    # exact only if it needs no extra time after the scenario's end.
    if not has_baseline_deadlines(scenario) and simulation.plan:
        margin_us = scenario.duration - simulation.plan[-1].at_us
        if margin_us < simulation.world.settings.timeout_us:
            return 0  # The last transaction is so late that extra time is likely.
    return start_us(scenario) if scenario.faults else scenario.duration


class _Pair:
    """A run and the fork that simulates its baseline; ``resources`` ends that fork."""

    def __init__(
        self,
        simulation: Simulation,
        progress: Callable[[Progress], None] | None,
        cores: int,
        resources: ExitStack,
    ) -> None:
        self._simulation: Final = simulation
        self._progress: Final = progress
        self._resources: Final = resources
        self._children: Final = Children()
        resources.callback(self._children.end_all)
        # Two processes can't share the pipes to the programs of a protocol behind --exec.
        may_fork = cores > 0 and command_of(simulation.scenario.consensus.protocol) is None
        self._from_us = _branch_us(simulation) if may_fork else 0
        """The time at which the baseline branches off; 0 if it is simulated from the start."""
        self._turn: BaselineTurn = "parallel" if may_fork and cores > 1 else "later"
        """When the baseline runs, for the progress display: "parallel" to the run, "later" (after
        it), or "last" (the run has ended, and only the baseline is left)."""
        self._counters: Final = resources.enter_context(mmap(-1, _COUNTERS.size))

    def run(self) -> RunResult:
        simulation, threads = self._simulation, threading.active_count()
        baseline = None
        try:
            # Run the shared beginning without the faults. They are added again after the fork.
            if self._from_us:
                simulation.withdraw_faults()
                simulation.run_before(self._from_us, self._report)
            saves_time = self._from_us > 0 or self._turn == "parallel"
            # A user's protocol may have started a thread meanwhile.
            if saves_time and threading.active_count() <= threads:
                with suppress(OSError):  # there is no room for another process or file
                    baseline = self._fork_baseline()
        finally:  # an interrupted run reports its faults too
            if self._from_us:
                simulation.adopt(simulation.scenario)
        if baseline is None:
            self._from_us, self._turn = 0, "later"
        return simulation.run(self._report, baseline=baseline or run_baseline)

    def _fork_baseline(self) -> BaselineSource:
        """Start the baseline's process, and return a function that waits for its result."""
        protocol = self._simulation.scenario.consensus.protocol
        file = self._resources.enter_context(closing(BaselineFile(protocol)))
        alarm, waker = map(self._resources.enter_context, Pipe(duplex=False))

        def in_fork() -> None:
            if self._turn == "later":
                await_readable(alarm)
            file.write(self._simulate_baseline())

        self._publish(self._simulation.world.progress())
        self._children.fork(in_fork)
        return partial(self._collect_baseline, file, partial(waker.send, None))

    def _collect_baseline(
        self, file: BaselineFile, wake: Callable[[], None], play: Play, progress: OnProgress
    ) -> Reference:
        """Wait for the baseline, or simulate it if its process has ended without one."""
        wake()
        self._turn = "last"
        while not file.written.poll(POLL_S) and self._children.are_running():
            self._report(Progress(*_COUNTERS.unpack(self._counters)))
        self._children.end_all()  # frees its memory before this process needs more
        return file.read() or run_baseline(play, progress)

    def _report(self, progress: Progress) -> None:
        """Pass on the progress of either run, together with the baseline's time."""
        # This process may be simulating the baseline itself, or be past it.
        if progress.baseline is None and not progress.is_follow_up:
            now_us = max(self._from_us, _COUNTERS.unpack(self._counters)[0])
            baseline = BaselineProgress(self._from_us, now_us, self._turn)
            progress = replace(progress, baseline=baseline)
        if self._progress is not None:
            self._progress(progress)

    def _publish(self, progress: Progress) -> None:
        counters = progress.now_us, progress.height, progress.view, progress.messages
        _COUNTERS.pack_into(self._counters, 0, *counters)

    def _simulate_baseline(self) -> RunResult:
        """Simulate the rest of the baseline, in the fork. The trace file and the terminal belong
        to the main process."""
        scenario = self._simulation.scenario
        self._simulation.recorder.abandon_file()

        def on_progress(progress: Progress) -> None:
            exit_if_orphaned()
            self._publish(progress)

        def complete(simulation: Simulation) -> RunResult:
            # The determinism check would start another process, and the main process does it too.
            simulation.checks_determinism = False
            return end_as_baseline(simulation, on_progress)

        with Path(os.devnull).open("r+") as null, redirect_stdout(null), redirect_stderr(null):
            sys.stdin = null  # or a breakpoint in a user's protocol would wait unseen
            if self._from_us:
                result = complete(self._simulation)
                # Fall back to a separate simulation if this one isn't exact; see ``_branch_us``.
                needed_extra_time = result.ended != "settled" or result.settling_us > 0
                if has_baseline_deadlines(scenario) or not needed_extra_time:
                    return result
            return complete(build(undisturbed(scenario), memoise=True))
