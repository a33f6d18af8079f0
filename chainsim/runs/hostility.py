"""Which validators count as hostile.

Checks must know before the first event which validators they can't rely on. Most scenarios say so.
Where it depends on the run (``primary``, five seconds in), a dry run without checks finds out; it
decides nothing else (law 4).
"""

from __future__ import annotations

from collections.abc import Callable

from chainsim.simulation.world import World
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged
from consensus.types import NodeId
from scenarios.schema import Scenario
from scenarios.validation.fault_budget import clocks_apart, is_foreseen


def hostile_validators(
    world: World, scenario: Scenario, rehearse: Callable[[Recorder], None]
) -> frozenset[NodeId]:
    """All validators that some fault makes hostile at some time (``Fault.makes_hostile``), or whose
    clock is apart from the others'.

    ``rehearse`` runs the scenario with a given recorder, if that is the only way to know.
    """
    apart = frozenset(clocks_apart(scenario))
    known = world.director.hostile(scenario.duration)
    if known is not None:
        return known | apart
    found: dict[NodeId, None] = dict.fromkeys(apart)

    def note(record: FaultChanged) -> None:
        fault = scenario.faults[record.index]
        if record.active and fault.makes_hostile() and not is_foreseen(fault):
            found.update(dict.fromkeys(record.nodes))

    recorder = Recorder()
    recorder.subscribe(FaultChanged, note)
    rehearse(recorder)
    return frozenset(found) & {host.id for host in world.validators}
