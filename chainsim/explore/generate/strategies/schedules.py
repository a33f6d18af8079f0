"""Generates the scenarios of the search strategy ``stages``, each with a sequence of ``stage``
faults.

A *stage* is a fault that isolates some validators until its *cue*, such as an election or a
decision, or until its time is up. Then the next stage begins, and isolates others. For example:
isolate v1 until a new leader is elected, and then isolate that leader until the next decision.
``StageDrawer`` draws each stage; this module chains them and fits the run's length to them.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel
from chainsim.explore.generate.plain import (
    RECOVERY_TIMEOUTS,
    lasting_faults,
    plain_cluster,
    until_last_request,
)
from chainsim.explore.generate.strategies.stages import ODDS, StageDrawer
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.stage import Stage
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US
from scenarios.workload.requests import Requests

STAGE: Final = "stage"


def schedule(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Return the validators of ``base`` with a workload of simple requests and a random sequence
    of stages. Raises ``CantDraw`` if ``base`` doesn't suit this strategy."""
    stream, model = Stream(seed, "explore/schedule"), admitted(model, protocol_declaration(base))
    scenario = plain_cluster(
        base, model, seed, stream, ODDS[protocol_declaration(base).fault_model].rates
    )
    scenario = replace(scenario, faults=tuple(lasting_faults(scenario, model, stream)))
    return continued(scenario, 0, model, stream)


def schedule_kinds(_base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``stages`` can generate."""
    return (STAGE, *(kind for kind in drawn_kinds(model) if kind in ("crash", BYZANTINE)))


def continued(scenario: Scenario, kept: int, model: FaultModel, stream: Stream) -> Scenario:
    """Keep the first ``kept`` stage faults of ``scenario``, and append new random stages."""
    indexes = [index for index, fault in enumerate(scenario.faults) if isinstance(fault, Stage)]
    faults = list(scenario.faults[: indexes[kept - 1] + 1] if kept else _lasting_faults(scenario))
    [requests] = scenario.workload
    assert isinstance(requests, Requests)
    gap_us = HOUR_US // requests.rate  # the time between two requests
    generator = StageDrawer(
        scenario, admitted(model, protocol_declaration(scenario)), stream, gap_us
    )
    for _ in range(stream.between(*generator.odds.lengths)):
        faults += generator.after(faults[-1] if faults and isinstance(faults[-1], Stage) else None)
    # Requests continue for the stages' estimated duration. The run lasts for their maximum
    # duration, and then long enough for the network to recover.
    stages = [fault for fault in faults if isinstance(fault, Stage)]
    timeout_us = generator.cast.timeout_us
    wait_us = generator.odds.wait * timeout_us
    stop_us = sum(_estimated_us(stage, wait_us, gap_us) for stage in stages) + 3 * timeout_us
    longest_us = max(stop_us, sum(stage.for_ or 0 for stage in stages))
    faultless = replace(
        scenario,
        duration=longest_us + RECOVERY_TIMEOUTS * timeout_us,
        workload=(replace(requests, stop=stop_us),),
        faults=(),
    )
    return with_faults(faultless, [until_last_request(fault, stop_us) for fault in faults])


def _estimated_us(stage: Stage, wait_us: int, gap_us: int) -> int:
    """An estimate of a stage's duration, so that requests keep coming until the last stage."""
    assert stage.for_ is not None
    # Wait for the first cue, one request for each further cue, and the stage's time after them.
    usual_us = wait_us + (stage.count - 1) * gap_us + stage.linger
    return stage.for_ if stage.cue is None else min(stage.for_, usual_us)


def _lasting_faults(scenario: Scenario) -> list[Fault]:
    """The faults that last for the whole run, such as a Byzantine validator."""
    return [fault for fault in scenario.faults if fault.when is None]
