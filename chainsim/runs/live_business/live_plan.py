"""Adds a user's command, such as a payment typed into the dashboard, to a running simulation.

A *verb* is an action such as ``pay``, and its transactions are *steps*. The *plan* lists all steps
of a run in order. The user can save the scenario with the new verb, and running that file must
repeat this run exactly. So the new steps get the positions in the plan that they would have there.
That renumbers only steps that are not yet due, to which no trace record refers yet.
"""

from msgspec.structs import replace

from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.steps import DispatchStep
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.censoring import stops_all
from scenarios.plan.order import phase_of
from scenarios.schema import Scenario
from scenarios.workload.base import Submission


def extend_plan(run: Simulation, scenario: Scenario, added: list[Submission], verb: int) -> bool:
    """Insert the steps ``added`` into the plan. They are already scheduled, and belong to verb
    number ``verb`` of ``scenario``'s last workload. Returns False if the run would then differ from
    that of ``scenario``; the caller must then build the run again."""
    events, times_us = run.world.scheduler.client_events(), {step.at_us for step in added}
    for at_us, event in events:
        if at_us in times_us and (not isinstance(event, DispatchStep) or phase_of(event.plan) > 0):
            # This event is scheduled before the new steps of the same instant. In the saved
            # scenario it would come after them.
            return False
    if _alters_setup(run, scenario, added):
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


def _alters_setup(run: Simulation, scenario: Scenario, added: list[Submission]) -> bool:
    """Whether the new steps may alter something that the run computed from the whole plan when it
    started."""
    senders = {step.party for step in run.plan if step.workload is not None}
    has_cut_off = any(step.cut_off_us for step in run.plan)
    if has_cut_off and any(step.party not in senders for step in added):
        return True  # Such a step waits for a list of senders, which would gain a party.
    for fault in scenario.faults:
        is_fixed = fault.when is None and "primary" not in fault.selectors()
        if run.session is not None and fault.makes_hostile() and not is_fixed:
            # An external protocol is told at the start which nodes turn Byzantine. This fault picks
            # its node during the run, and the new steps could change that choice.
            return True
        # Whether a censor blocks all business or only some depends on the plan's senders.
        if isinstance(fault, ByzantineFault) and fault.traits.CENSORS:
            parties = run.context.clients.values()
            if stops_all(fault, run.plan, parties) != stops_all(fault, run.plan + added, parties):
                return True
    return False
