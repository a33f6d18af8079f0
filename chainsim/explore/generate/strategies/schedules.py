"""Generates the scenarios of the search strategy ``stages``, each with a sequence of ``stage``
faults.

A *stage* isolates some validators until its *cue*, such as an election or a decision, or until its
time is up. Then the next stage begins, and isolates others. The module ``stages`` draws the single
stages, and ``plain`` the cluster.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel
from chainsim.explore.generate.plain import (
    RECOVERY,
    lasting_faults,
    plain_cluster,
    until_last_request,
)
from chainsim.explore.generate.strategies.stages import ODDS, StageDrawer
from scenarios.derived_facts import declared
from scenarios.faults import Fault
from scenarios.faults.stage import Stage
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US
from scenarios.workload.requests import Requests

STAGE: Final = "stage"


def schedule(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Return the cluster of ``base`` with plain requests and a random sequence of stages. Raises
    ``CantDraw``."""
    stream, model = Stream(seed, "explore/schedule"), admitted(model, declared(base))
    scenario = plain_cluster(base, model, seed, stream, ODDS[declared(base).fault_model].rates)
    scenario = replace(scenario, faults=tuple(lasting_faults(scenario, model, stream)))
    return continued(scenario, 0, model, stream)


def schedule_kinds(_base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``stages`` can generate."""
    return (STAGE, *(kind for kind in drawn_kinds(model) if kind in ("crash", BYZANTINE)))


def continued(scenario: Scenario, kept: int, model: FaultModel, stream: Stream) -> Scenario:
    """Keep the first ``kept`` stage faults of ``scenario``, and append new random stages."""
    places = [place for place, fault in enumerate(scenario.faults) if isinstance(fault, Stage)]
    faults = list(scenario.faults[: places[kept - 1] + 1] if kept else _lasting_of(scenario))
    [requests] = scenario.workload
    assert isinstance(requests, Requests)
    gap_us = HOUR_US // requests.rate  # the time between two requests
    drawer = StageDrawer(scenario, admitted(model, declared(scenario)), stream, gap_us)
    for _ in range(stream.between(*drawer.odds.lengths)):
        faults += drawer.after(faults[-1] if faults and isinstance(faults[-1], Stage) else None)
    # Requests go on until the stages have probably ended, and the run until they surely have.
    stages = [fault for fault in faults if isinstance(fault, Stage)]
    timeout_us = drawer.cast.timeout_us
    wait_us = drawer.odds.wait * timeout_us
    stop_us = sum(_usual_us(stage, wait_us, gap_us) for stage in stages) + 3 * timeout_us
    longest_us = max(stop_us, sum(stage.for_ or 0 for stage in stages))
    quiet = replace(
        scenario,
        duration=longest_us + RECOVERY * timeout_us,
        workload=(replace(requests, stop=stop_us),),
        faults=(),
    )
    return with_faults(quiet, [until_last_request(fault, stop_us) for fault in faults])


def _usual_us(stage: Stage, wait_us: int, gap_us: int) -> int:
    """An estimate of a stage's duration, so that requests keep coming until the last stage."""
    assert stage.for_ is not None
    usual_us = wait_us + (stage.count - 1) * gap_us + stage.linger
    return stage.for_ if stage.cue is None else min(stage.for_, usual_us)


def _lasting_of(scenario: Scenario) -> list[Fault]:
    """The scenario's faults that no event triggers."""
    return [fault for fault in scenario.faults if fault.when is None]
