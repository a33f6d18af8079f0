"""The cast of a scenario for the view model: validators, and faults as the file plans them."""

from __future__ import annotations

from chainsim.dashboard.facts import Cast, PlannedFault
from chainsim.runs.build import Simulation
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.partition import Partition
from scenarios.schema import ledger_nodes


def cast_of(simulation: Simulation, given: int) -> Cast:
    """Builds a simulation's ``RunInfo``; faults from index ``given`` on are live faults."""
    scenario = simulation.scenario
    return Cast(
        scenario=scenario.name,
        seed=scenario.seed,
        duration_us=scenario.duration,
        seats=tuple(ledger_nodes(scenario)),
        committee=simulation.context.committee,
        protocol=simulation.context.protocol,
        faults=planned(scenario.faults, given),
        opening=simulation.context.opening,
    )


def planned(faults: tuple[Fault, ...], given: int) -> tuple[PlannedFault, ...]:
    """One timeline entry per fault; faults from index ``given`` on are marked as live."""
    return tuple(_planned(fault, number >= given) for number, fault in enumerate(faults))


def _planned(fault: Fault, live: bool) -> PlannedFault:
    start_us = fault.begins_us()
    length_us = fault.length_us()
    until_us = fault.until
    if start_us is not None and length_us is not None and fault.every is None:
        until_us = start_us + length_us
    if fault.ENDS_THEN:
        until_us = fault.at
    return PlannedFault(
        kind=fault.kind,
        what=_targets(fault),
        from_us=start_us,
        until_us=until_us,
        live=live,
    )


def _targets(fault: Fault) -> str:
    if isinstance(fault, Partition):
        return " | ".join(", ".join(group) for group in sorted(fault.groups, key=len))
    targets = ", ".join(dict.fromkeys(fault.selectors()))
    if isinstance(fault, ByzantineFault):
        targets += f": {fault.behaviour}"
    return targets
