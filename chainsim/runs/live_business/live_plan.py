"""Inserts a verb that a user has added into the plan of a running simulation.

A *verb* is an action such as ``pay``, and its transactions are *steps*. The *plan* lists all steps
of a run, and the figures about money are computed from it. The new steps get the positions that
they will have in the saved scenario, so that its replay is the same run. Only steps that are not
yet due shift, and no trace record refers to those yet.
"""

from __future__ import annotations

from msgspec.structs import replace

from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.steps import DispatchStep
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.censoring import stops_all
from scenarios.plan.order import phase_of
from scenarios.schema import Scenario
from scenarios.workload.base import Submission


def extend_plan(run: Simulation, scenario: Scenario, added: list[Submission], verb: int) -> bool:
    """Insert ``added``, the already scheduled steps of verb number ``verb`` in the last workload of
    ``scenario``. Returns False if that is impossible, and the run must be built again."""
    events, times_us = run.world.scheduler.client_events(), {step.at_us for step in added}
    for at_us, event in events:
        if at_us in times_us and (not isinstance(event, DispatchStep) or phase_of(event.plan) > 0):
            return False  # in the saved scenario, the verb would precede this event
    if _changes_past(run, scenario, added):
        return False
    workload = len(scenario.workload) - 1
    path = f"workload[{workload}].steps[{verb}]"
    upcoming = [event for _, event in events if isinstance(event, DispatchStep)]
    for index, step in enumerate(upcoming, len(run.plan) + len(added) - len(upcoming)):
        if step.index < 0:  # An added step has no position yet.
            run.plan.insert(index, replace(step.plan, workload=workload, path=path))
            run.places.insert(index, None)
        step.index = index
    run.scenario = scenario
    run.measurement.adopt(scenario)
    return True


def _changes_past(run: Simulation, scenario: Scenario, added: list[Submission]) -> bool:
    """Whether the steps may change what the run has derived from its whole plan at the start."""
    senders = {step.party for step in run.plan if step.workload is not None}
    has_cut_off = any(step.cut_off_us for step in run.plan)
    if has_cut_off and any(step.party not in senders for step in added):
        return True  # A step with a cut-off time waits for the senders known at the start.
    for fault in scenario.faults:
        is_fixed = fault.when is None and "primary" not in fault.selectors()
        if run.session is not None and fault.makes_hostile() and not is_fixed:
            return True  # it may now hit another node than the external protocol was told
        if isinstance(fault, ByzantineFault) and fault.traits.CENSORS:
            parties = run.context.clients.values()
            if stops_all(fault, run.plan, parties) != stops_all(fault, run.plan + added, parties):
                return True
    return False
