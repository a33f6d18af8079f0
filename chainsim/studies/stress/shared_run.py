"""Saves time in a stress test: its outages branch off one shared run without faults.

Until an outage starts, its run equals that without faults, so that part is simulated only once. The
shared run then continues to its end, as the *baseline* with which each outage is compared.

    snapshot at 09:00 ──> snapshot at 11:00 ──> … ──> the rest of the baseline
        └─> outage            ├─> outage
                              └─> outage

Each of these is a process. Just before an outage's start time, the shared run forks: the child
continues, and the parent sleeps as a *snapshot*. On request, a snapshot forks a *branch*, which
adds an outage's faults, finishes the run, and sends its result to the main process. So the shared
run can begin before it is known which outages will be wanted.

``runs.paired_runs.branching`` explains why a branch equals a run that had its faults all along.
"""

import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from math import ceil
from multiprocessing.connection import Connection, Pipe
from typing import Final, NoReturn

from msgspec.structs import replace

from chainsim.results.figures.reference import Reference
from chainsim.runs.follow_ups.baseline import shared_baseline
from chainsim.runs.follow_ups.needs import Needs
from chainsim.runs.paired_runs.branching import (
    BaselineFile,
    end_as_baseline,
    has_baseline_clients,
    has_baseline_deadlines,
    start_us,
)
from chainsim.runs.paired_runs.child_processes import (
    Children,
    Forks,
    await_readable,
    exit_if_orphaned,
    send_result,
)
from chainsim.runs.play import Play
from chainsim.runs.users_code.users_errors import attach_error_origin
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from chainsim.studies.planning.measuring import MeteredRun, measure
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.screening.refusals import screening_obstacle
from scenarios.schema import Scenario

MAX_SNAPSHOTS: Final = 8
"""The most snapshots of one run. Each keeps a copy of the memory that changes until the next."""
_INDEX_BYTES: Final = 4
_ACKNOWLEDGEMENT: Final = b"A"


def can_branch(scenario: Scenario) -> bool:
    """Whether branching off a shared run gives the same results as running this scenario alone."""
    # The shared run is built before its faults are known, so it takes only plain outages.
    return not screening_obstacle(scenario) and has_baseline_deadlines(scenario)


class SharedRun:
    """The shared run of scenarios that differ only in their outages. ``close`` ends its forks."""

    def __init__(
        self,
        tasks: Mapping[int, tuple[Scenario, Point]],
        forks: Forks[RunRow],
        needs: Needs,
        likely: Iterable[int] = (),
        on_baseline: Callable[[dict[str, int]], None] | None = None,
    ) -> None:
        """Begin the shared run, as a job in the process pool ``forks``.

        ``tasks`` maps an index to a scenario and its settings, and ``can_branch`` must hold for
        all. Snapshots are timed for the tasks ``likely`` to be started, by default for all.
        ``needs`` has each branch's follow-ups, as for ``measure``. ``on_baseline`` receives the
        figures of the run without faults; if it is given, ``forks.wait`` waits for that run too.
        """
        self._tasks: Final = tasks
        self._forks: Final = forks
        self._needs: Final = needs
        first, _ = next(iter(tasks.values()))
        self._market: Final = _without_faults(first)
        self._baseline: Final = BaselineFile(first.consensus.protocol)
        self._children: Final = Children()
        self._requests: Final[dict[int, socket.socket]] = {}
        """The main process's connection to each snapshot, by its start."""
        self._inboxes: Final[dict[int, socket.socket]] = {}
        """The snapshots' ends of those connections. Each stays open only in its own snapshot, so
        that the main process notices if the snapshot dies."""
        starts_us = {index: start_us(scenario) for index, (scenario, _) in tasks.items()}
        wanted_us = [starts_us[index] for index in likely or tasks]
        for at_us in _snapshot_times_us([min(starts_us.values()), *wanted_us]):
            self._requests[at_us], self._inboxes[at_us] = socket.socketpair()
        self._outcome, self._outcome_writer = Pipe(duplex=False)
        self._children.fork(partial(send_result, self._begin, self._outcome_writer), is_parent=True)
        self._close_run_connections()
        forks.expect(self._outcome, on_baseline)

    def start(
        self,
        index: int,
        on_row: Callable[[RunRow], None],
        task: tuple[Scenario, Point] | None = None,
    ) -> None:
        """Start a branch for the task ``index``, whose result goes to ``on_row``.

        ``task`` gives a task that the constructor didn't get. It may differ from the others only in
        its faults, which must not begin before the first snapshot.
        """
        scenario, point = task or self._tasks[index]
        outage_us = start_us(scenario)
        # Ask the latest snapshot before the outage, and pass it a pipe for the result.
        snapshot = self._requests[max(at_us for at_us in self._requests if at_us <= outage_us)]
        reader, writer = Pipe()
        self._forks.expect(reader, on_row)
        # The errors below mean that the snapshot is lost, which the reader then reports.
        with writer:
            with suppress(ConnectionError):
                socket.send_fds(snapshot, [index.to_bytes(_INDEX_BYTES)], [writer.fileno()])
            # On macOS, a descriptor can arrive broken if its sender has closed it meanwhile
            # (python/cpython#58874). So this copy stays open until the snapshot has its own.
            self._forks.wait_until_readable(snapshot)
            with suppress(ConnectionError):
                snapshot.recv(len(_ACKNOWLEDGEMENT))
        # Send the faults only now that the snapshot reads the pipe: many of them could fill it, and
        # block this process for good.
        with suppress(ConnectionError):
            reader.send((scenario.faults, point))
        self._forks.wait_for_room()

    def close(self) -> None:
        self._children.end_all()
        self._forks.forget(self._outcome)
        self._baseline.close()
        for connection in self._requests.values():
            connection.close()

    def _close_run_connections(self) -> None:
        """Close the connections that belong to the fork in which the run continues."""
        self._outcome_writer.close()
        for inbox in self._inboxes.values():
            inbox.close()

    # The methods below run in forks.

    def _begin(self) -> dict[str, int]:
        # A garbage collection would touch, and so copy, every page that a fork shares.
        with gc_disabled(), attach_error_origin(self._market):
            return self._snapshot_or_finish(MeteredRun(self._market, self._needs))

    def _snapshot_or_finish(self, run: MeteredRun) -> dict[str, int]:
        """Become the next snapshot. After the last, finish the baseline and return its figures."""
        simulation = run.simulation
        if not self._inboxes:
            with attach_error_origin(self._market):
                baseline = end_as_baseline(simulation, exit_if_orphaned)
                self._baseline.write(baseline)
            return baseline.metrics
        at_us = min(self._inboxes)
        with attach_error_origin(self._market):
            simulation.run_before(at_us, exit_if_orphaned)
        inbox = self._inboxes.pop(at_us)

        def continue_run() -> None:
            inbox.close()
            send_result(partial(self._snapshot_or_finish, run), self._outcome_writer)

        self._children.fork(continue_run, is_parent=True)
        self._close_run_connections()
        return self._serve_branch_requests(run, inbox)

    def _serve_branch_requests(self, run: MeteredRun, inbox: socket.socket) -> NoReturn:
        """Fork a branch for each request, until this process is ended."""
        while True:
            await_readable(inbox)
            self._children.reap()
            index, (descriptor,), _, _ = socket.recv_fds(inbox, _INDEX_BYTES, 1)
            inbox.sendall(_ACKNOWLEDGEMENT)
            with Connection(descriptor) as writer:
                faults, point = writer.recv()
                template, _ = (
                    self._tasks.get(int.from_bytes(index)) or self._tasks[min(self._tasks)]
                )
                branch = partial(self._branch, run, replace(template, faults=faults), point)
                self._children.fork(partial(send_result, branch, writer))

    def _branch(self, run: MeteredRun, scenario: Scenario, point: Point) -> RunRow:
        """Finish the run with an outage's faults. If the scenario needs other clients or differs in
        more than its faults, run it from the start instead."""
        simulation = run.simulation
        has_same_nodes = has_baseline_clients(scenario, simulation.plan)
        if not has_same_nodes or _without_faults(scenario) != self._market:
            return measure(scenario, point, progress=exit_if_orphaned, needs=self._needs)
        simulation.adopt(scenario)
        with attach_error_origin(scenario):
            return run.row(point, simulation.run(exit_if_orphaned, baseline=self._await_baseline))

    def _await_baseline(self, play: Play, progress: OnProgress) -> Reference:
        await_readable(self._baseline.written)
        return self._baseline.read() or shared_baseline(play, progress)


def _without_faults(scenario: Scenario) -> Scenario:
    return replace(scenario, faults=(), warnings=None)


def _snapshot_times_us(starts_us: Iterable[int]) -> list[int]:
    """Choose up to ``MAX_SNAPSHOTS`` start times, evenly from the sorted list, with the first."""
    distinct = sorted(set(starts_us))
    return distinct[:: ceil(len(distinct) / MAX_SNAPSHOTS)]
