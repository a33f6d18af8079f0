"""Validates the names of twins, such as ``v0'``.

A *twin* is the second copy of a Byzantine validator. Faults and steps can name it only if the fault
that starts it has ``named = true``.
"""

from collections.abc import Iterator

from consensus.types import original_of
from scenarios.errors import ScenarioError, quoted
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault, named_twins
from scenarios.faults.process import Diverge
from scenarios.faults.stage import Stage
from scenarios.plan.clients import fault_selectors
from scenarios.plan.selectors import corruptible_nodes
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, is_fully_converted


def twins_of(scenario: Scenario) -> tuple[str, ...]:
    """The names of the twins in a scenario, which may be only partly parsed."""
    faults = (fault for _, fault in entries("faults", scenario.faults, Fault))
    return named_twins(filter(is_fully_converted, faults))


def missing_twin_problem(scenario: Scenario, name: str) -> str:
    """Say how to start the twin ``name``; empty if that is not a name for a validator's twin."""
    node = original_of(name)
    if node == name or node not in corruptible_nodes(scenario):
        return ""
    fault = f'{{ kind = "byzantine", node = "{node}", behaviour = "twins", named = true }}'
    return (
        f'no twin is named {quoted(name)}; add the fault {fault}, or call twin("{node}") in a test'
    )


def twin_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report faults that can't act on a twin."""
    twins = twins_of(scenario)
    if not twins:
        return
    for path, fault in entries("faults", scenario.faults, Fault):
        if not is_fully_converted(fault):
            continue
        if isinstance(fault, ByzantineFault | Diverge | Stage):
            for place, name in fault_selectors(scenario):
                if name in twins and place.startswith(f"{path}.") and ".when." not in place:
                    problem = f"{fault.kind} can't tell a twin from its validator"
                    yield ScenarioError(place, f"{problem}; name {original_of(name)}")
