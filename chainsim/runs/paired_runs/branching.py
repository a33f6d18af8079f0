"""Saves time by simulating the common beginning of a run and its baseline only once.

The *baseline* is the same run without faults, so both are equal until the first fault. That part is
simulated without faults (``Simulation.run_before``), and then the process forks. One copy gets the
faults (``Simulation.adopt``). The other finishes as the baseline, and hands its result over in a
``BaselineFile``. ``paired_run`` forks once, and a stress test once for each outage.

The result must equal that of two separate runs, and the functions here test when it does. If a
fault changes how the run is built, as a Byzantine validator does, nothing is shared.
"""

import os
import pickle
import tempfile
from collections.abc import Callable, Collection
from mmap import mmap
from multiprocessing.connection import Pipe
from types import MappingProxyType
from typing import Any, Final

from chainsim.results.figures.reference import Reference, baseline_reference
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.paired_runs.child_processes import dump
from chainsim.simulation.status import Progress
from consensus.declaring.external import command_of
from consensus.declaring.lookup import declaration_of
from scenarios.faults import Fault
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import CommitteeChange, ProactiveRecovery
from scenarios.faults.primitives import Gate, Hand, Hold
from scenarios.loading.cross_field_rules.fault_budget import clocks_apart, total_clock_error_us
from scenarios.plan.clients import active_parties
from scenarios.schema import Scenario
from scenarios.workload.base import Submission


def start_us(scenario: Scenario) -> int:
    """The time before which the scenario's run equals that without faults."""
    starts_us = (fault.begins_us() or 0 for fault in scenario.faults)
    return min(scenario.duration, min(starts_us, default=0))


def shares_beginning(scenario: Scenario) -> bool:
    """Whether one simulation can serve both a run and its baseline until ``start_us``, provided
    that they have the same clients."""
    if command_of(scenario.consensus.protocol) is not None:  # runs in a process that won't fork
        return False
    if clocks_apart(scenario):  # nodes with badly skewed clocks count as Byzantine
        return False
    return not any(_matters_from_the_start(fault) for fault in scenario.faults)


def _matters_from_the_start(fault: Fault) -> bool:
    """Whether a fault changes how a run is set up or checked, even before the fault begins."""
    if fault.makes_hostile() or isinstance(fault, ClientFault):
        return True  # the checks of such a run collect other evidence from its start
    if isinstance(fault, CommitteeChange | ProactiveRecovery):
        return True  # these add transactions and keys to the plan
    # Faults that hold or copy messages, or that wait for an event, watch the run from time 0.
    follows_messages = any(isinstance(action, Gate | Hold | Hand) for action in fault.primitives())
    return follows_messages or fault.when is not None


def has_baseline_deadlines(scenario: Scenario) -> bool:
    """Whether a run's checks have the same deadlines as its baseline's. If not, a forked baseline
    inherits the run's deadlines, and is exact only if it needs no extra time after its end."""
    return scenario.expect.within is None and not total_clock_error_us(scenario)


def has_baseline_clients(scenario: Scenario, plan: Collection[Submission]) -> bool:
    """Whether a run has the clients of its baseline. In a large market, a party that sends nothing
    has a client only if a fault names it."""
    # Steps that were typed into a running network don't affect the clients at the start.
    plan = [step for step in plan if not step.is_typed]
    return active_parties(scenario, plan) == active_parties(undisturbed(scenario), plan)


def end_as_baseline(simulation: Simulation, progress: Callable[[Progress], None]) -> RunResult:
    """Run the rest of a simulation that has had no faults so far, and gets none."""
    simulation.adopt(undisturbed(simulation.scenario))
    simulation.needs = NOTHING
    return simulation.run(progress)


class BaselineFile:
    """Passes a baseline to other processes. Create it before they are forked."""

    def __init__(self, protocol: str) -> None:
        self._protocol: Final = protocol
        self._file: Final = tempfile.TemporaryFile(prefix="chainsim-")  # noqa: SIM115 - see close
        # No process takes the message out of this pipe, so that all of them see it.
        self.written, self._announcer = Pipe(duplex=False)
        """``written`` becomes readable when ``write`` has ended."""

    def write(self, baseline: RunResult) -> None:
        """Store the part of the baseline that comparisons need, and signal ``written``. If storing
        fails, the file stays empty."""
        protocol = self._protocol
        reference = baseline_reference(baseline)
        reducers: dict[type, Callable[[Any], Any]] = {
            MappingProxyType: lambda mapping: (dict, (dict(mapping),)),
            type(declaration_of(protocol)): lambda _declared: (declaration_of, (protocol,)),
        }
        try:
            dump(reference, self._file, reducers)
            self._file.flush()
        except pickle.PicklingError, AttributeError, TypeError, OSError:
            # The disk is full, or a user's protocol has values that can't leave their process.
            os.ftruncate(self._file.fileno(), 0)
        self._announcer.send(None)

    def read(self) -> Reference | None:
        """The baseline; None if it has not been written, or couldn't be."""
        if not self.written.poll() or not os.fstat(self._file.fileno()).st_size:
            return None
        # Forks share the file's position, so a read must not depend on it.
        with mmap(self._file.fileno(), 0) as data:
            baseline: Reference = pickle.loads(data)
        return baseline

    def close(self) -> None:
        for handle in (self._file, self.written, self._announcer):
            handle.close()
