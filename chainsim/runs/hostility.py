"""Determines which validators count as Byzantine in a run.

Checks need this set before the first event. Most scenarios name the nodes. If a selector depends on
the run (``primary`` at five seconds), a dry run without checks resolves it.
"""

from __future__ import annotations

from collections.abc import Callable

from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged
from consensus.types import NodeId
from scenarios.schema import Scenario, declared
from scenarios.validation.fault_budget import clocks_apart, is_foreseen


def hostile_validators(
    world: World, scenario: Scenario, dry_run: Callable[[Recorder], None]
) -> frozenset[NodeId]:
    """The validators that a fault ever makes Byzantine, or whose clocks deviate too far.

    ``dry_run`` runs the scenario with a given recorder; it is called only if necessary.
    """
    is_crash_only = declared(scenario).fault_model == "crash"
    if is_crash_only and not any(fault.exceeds_crash_model() for fault in scenario.faults):
        return frozenset()
    apart = frozenset(clocks_apart(scenario))
    known = world.faults.hostile(scenario.duration)
    if known is not None:
        return known | apart
    found: dict[NodeId, None] = dict.fromkeys(apart)

    def note(record: FaultChanged) -> None:
        fault = scenario.faults[record.index]
        if record.active and fault.makes_hostile() and not is_foreseen(fault):
            found.update(dict.fromkeys(record.nodes))

    recorder = Recorder()
    recorder.subscribe(FaultChanged, note)
    dry_run(recorder)
    return frozenset(found) & {host.id for host in world.validators}
