"""Draws schedules: sequences of ``stage`` faults, each with its own quorum and its own cut.

``stages`` draws the single stages. A schedule runs on the validators, settings and network of its
base, with plain requests.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.drawing import drawn_kinds
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.model import (
    BYZANTINE,
    FaultModel,
    behaviours_of,
    cast_of,
    possible,
    resized,
)
from chainsim.explore.generate.stages import ODDS, StageDrawer
from consensus.types import max_byzantine
from scenarios.expect_spec import Expect
from scenarios.faults import Fault
from scenarios.faults.byzantine import ALTER, ByzantineFault
from scenarios.faults.disk import TornWrite
from scenarios.faults.stage import Stage
from scenarios.genesis_spec import GenesisSpec
from scenarios.rng import PPM, Stream
from scenarios.schema import Cpu, Scenario, declared
from scenarios.validation.rules import problems
from scenarios.workload.base import HOUR_US
from scenarios.workload.requests import Requests

STAGE: Final = "stage"
BLOCK_SIZES: Final = (1, 64, 64, 64)
"""Maximum requests per block. Large blocks clear a backlog quickly."""
LIKED: Final = (ALTER, ALTER, ALTER, ALTER, "twins")
"""The Byzantine behaviours that are drawn if the protocol and the fault model allow them."""
FREE_CPU: Final = Cpu(sign=0, verify=0, execute=0)
"""A stage cannot stop a message that waits for the CPU, so none shall wait."""
RECOVERY: Final = 200
"""The time-outs that a run may take after its last request."""


def schedule(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Return the cluster of ``base`` with plain requests and a random sequence of stages. Raises
    ``CantDraw``."""
    if base.faults:
        raise CantDraw("stages replaces a scenario's workload and faults; remove its own faults")
    stream, model = Stream(seed, "explore/schedule"), admitted(model, declared(base))
    if model.sizes:  # the smallest sizes have the fewest quorums to choose from
        base = resized(base, min(stream.pick(model.sizes) for _ in range(2)))
    rates, timeout_us = ODDS[declared(base).fault_model].rates, cast_of(base).timeout_us
    rate = stream.pick(rates) * HOUR_US // (2 * timeout_us)
    blocks = stream.pick(BLOCK_SIZES)
    scenario = replace(
        base,
        title=f"A schedule of stages on the cluster of {base.name}",
        description="",
        seed=seed,
        consensus=replace(base.consensus, block_max_txs=blocks),
        cpu=FREE_CPU,
        disk=replace(base.disk, fsync=stream.pick(model.fsyncs or (base.disk.fsync,))),
        observers=(),
        genesis=GenesisSpec(include="clients"),
        workload=(Requests(rate=max(1, rate), start=1_000, stop=2_000),),
        expect=Expect(safety="holds", liveness="recovers"),
    )
    if errors := problems(replace(scenario, duration=HOUR_US)):
        raise CantDraw(f"with plain requests, {errors[0].path}: {errors[0].message}")
    scenario = replace(scenario, faults=tuple(_lasting(scenario, model, stream)))
    return continued(scenario, 0, model, stream)


def schedule_kinds(_base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that ``schedule`` draws."""
    return (STAGE, *(it for it in drawn_kinds(model) if it in ("crash", BYZANTINE)))


def continued(scenario: Scenario, kept: int, model: FaultModel, stream: Stream) -> Scenario:
    """Return a schedule that runs like ``scenario`` for ``kept`` stages, and then differently."""
    places = [place for place, fault in enumerate(scenario.faults) if isinstance(fault, Stage)]
    faults = list(scenario.faults[: places[kept - 1] + 1] if kept else _lasting_of(scenario))
    [requests] = scenario.workload
    assert isinstance(requests, Requests)
    gap_us = HOUR_US // requests.rate
    drawer = StageDrawer(scenario, admitted(model, declared(scenario)), stream, gap_us)
    for _ in range(stream.between(*drawer.odds.lengths)):
        faults += drawer.after(faults[-1] if faults and isinstance(faults[-1], Stage) else None)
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
    return with_faults(quiet, [_timed(fault, stop_us) for fault in faults])


def _timed(fault: Fault, stop_us: int) -> Fault:
    """Let a validator alter messages until the last request, or it might keep the run from ending.
    Its silence follows, in which the others must cope with the damage alone."""
    if not isinstance(fault, ByzantineFault):
        return fault
    if fault.behaviour == ALTER:
        return replace(fault, for_=stop_us)
    return fault if fault.at is None else replace(fault, at=stop_us)


def _usual_us(stage: Stage, wait_us: int, gap_us: int) -> int:
    """An estimate of a stage's duration, so that requests keep coming until the last stage."""
    assert stage.for_ is not None
    usual_us = wait_us + (stage.count - 1) * gap_us + stage.linger
    return stage.for_ if stage.cue is None else min(stage.for_, usual_us)


def _lasting_of(scenario: Scenario) -> list[Fault]:
    return [fault for fault in scenario.faults if fault.when is None]


def _lasting(scenario: Scenario, model: FaultModel, stream: Stream) -> list[Fault]:
    """Draw the faults that last for the whole run: Byzantine validators, and disks that tear."""
    cast, kinds = cast_of(scenario), drawn_kinds(model)
    faults: list[Fault] = []
    known = possible(behaviours_of(model), cast.protocol)
    is_byzantine = any(stream.chance(model.byzantine) for _ in range(2))
    if BYZANTINE in kinds and known and is_byzantine:
        budget = max_byzantine(len(cast.ids), cast.protocol.fault_model)
        for id_ in stream.sample(cast.ids, budget):
            liked = [name for name in LIKED if name in known]
            faults.append(ByzantineFault(node=id_, behaviour=(name := stream.pick(liked or known))))
            if name == ALTER and "silent" in known and stream.chance(PPM * 3 // 4):
                faults.append(ByzantineFault(node=id_, behaviour="silent", at=1))
    if "torn-write" in kinds and stream.chance(PPM // 4):
        faults.append(TornWrite(nodes=cast.ids, at=1))
    return faults
