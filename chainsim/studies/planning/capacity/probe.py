"""Compares a scenario's whole load with the other loads that a search for capacity runs.

A *probe* is the beginning of a long load, without the scenario's faults. It finds an overload
quickly, but misses whatever comes later. So a rate can fail in a probe, but passes only over the
whole load.
"""

from msgspec.structs import replace

from chainsim.runs.follow_ups.loads.joint_load import SteadyLoad, without_totals
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.workload.days import Days
from scenarios.workload.steady import Steady


def probe_of(load: SteadyLoad, min_length_us: int = 0) -> SteadyLoad | None:
    """The beginning of ``load``, long enough to show an overload; None if the whole load takes
    little longer, or if the beginning is not typical of it."""
    shortest = replace(load, stop_us=load.start_us)
    length_us = max(min_length_us, shortest.overloading_us)
    if 2 * length_us > load.length_us:
        return None
    scenario, stop_us = load.scenario, load.start_us + length_us
    cut = {}
    for index, workload in enumerate(scenario.workload):
        if _runs_throughout(load, index):
            cut[index] = replace(load.workloads[index], stop=stop_us)
        elif isinstance(workload, Steady) and workload.start < stop_us:
            return None
    scenario = replace(
        scenario,
        workload=tuple(cut.get(index, each) for index, each in enumerate(scenario.workload)),
        faults=(),
        expect=without_totals(scenario.expect),
    )
    return replace(load, scenario=scenario, workloads=cut, stop_us=stop_us)


def is_uniform(load: SteadyLoad) -> bool:
    """Whether a lengthened load is just more of the same. If not, it may leave out later days, or
    dilute the effect of other business on a percentile."""
    scenario = load.scenario
    if scenario.ends_with_load:  # The options have chosen the length of the sandbox's load.
        return True
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Steady) and _runs_throughout(load, index):
            if len(workload.periods(hours_of(scenario), real_weeks_of(scenario))) > 1:
                return False
        elif not isinstance(workload, Days):  # The opening of a day is no business.
            return False
    return True


def _runs_throughout(load: SteadyLoad, index: int) -> bool:
    """Whether the workload with this index keeps its rate from the load's start to its stop."""
    workload = load.workloads.get(index)
    if workload is None or workload.stages:
        return False
    return workload.start <= load.start_us and workload.stop >= load.stop_us
