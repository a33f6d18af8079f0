"""Determines which validators count as Byzantine in a run, so that the checks exempt them.

Normally a validator is honest until a *hostile* fault, one that makes it break the protocol,
begins. With real processes or an external protocol, the Byzantine validators must be known before
the start. Most scenarios name them. If a fault's target depends on the run (whoever is ``primary``
after five seconds), a dry run without checks finds it.
"""

from collections.abc import Callable

from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged
from consensus.types import NodeId
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.loading.cross_field_rules.fault_budget import clocks_apart, is_planned_clock_fault
from scenarios.schema import Scenario


def turns_validators(scenario: Scenario, fault: Fault) -> bool:
    """Whether a fault makes the validators that it hits count as Byzantine. It is False for
    scheduled clock errors, whose combined effect ``clocks_apart`` judges."""
    if not fault.makes_hostile() or is_planned_clock_fault(fault):
        return False
    return protocol_declaration(scenario).fault_model != "crash" or fault.exceeds_crash_model()


def find_byzantine_validators(
    world: World, scenario: Scenario, dry_run: Callable[[Recorder, Callable[[], bool]], None]
) -> frozenset[NodeId]:
    """The validators that a fault ever makes Byzantine, or whose clocks deviate too far.

    ``dry_run`` runs the scenario with a given recorder, until a given condition holds.
    """
    bad_clocks, faults = frozenset(clocks_apart(scenario)), scenario.faults
    unresolved = {index for index, fault in enumerate(faults) if turns_validators(scenario, fault)}
    if not unresolved:
        return bad_clocks
    known = world.faults.hostile(scenario.duration)
    if known is not None:
        return known | bad_clocks
    byzantine: dict[NodeId, None] = dict.fromkeys(bad_clocks)

    def note(record: FaultChanged) -> None:
        if record.active and record.index in unresolved:
            byzantine.update(dict.fromkeys(record.nodes))
            fault = faults[record.index]
            if fault.every is None and fault.when is None:  # it picks its targets only once
                unresolved.remove(record.index)

    recorder = Recorder()
    recorder.subscribe(FaultChanged, note)
    dry_run(recorder, lambda: not unresolved)
    return frozenset(byzantine) & {host.id for host in world.validators}
