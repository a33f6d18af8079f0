"""Builds the cluster for short runs: a base scenario's validators, plain requests and no CPU costs.

Plain requests move no assets. Four ways of searching for failures (named ``stages``, ``aimed``,
``locks`` and ``stale``) use this cluster, so that their runs spend all their time on the consensus
protocol. A scenario's *cast* is its validators, protocol and time scales.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import (
    BYZANTINE,
    FaultModel,
    behaviours_of,
    cast_of,
    possible,
    resized,
    without_lost_nodes,
)
from consensus.types import max_byzantine
from scenarios.faults import Fault
from scenarios.faults.byzantine import ALTER, ByzantineFault
from scenarios.faults.disk import TornWrite
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Cpu, Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.tables.expect_spec import Expect
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.values.units import HOUR_US
from scenarios.workload.requests import Requests

BLOCK_SIZES: Final = (1, 64, 64, 64)
"""Maximum requests per block. Large blocks clear a backlog quickly."""
LIKED: Final = (ALTER, ALTER, ALTER, ALTER, "twins")
"""The Byzantine behaviours to prefer, if allowed; repetition is weight. ``ALTER`` changes the
contents of messages, and "twins" runs two copies of a validator with one key."""
FREE_CPU: Final = Cpu(sign=0, verify=0, execute=0)
"""CPU costs of zero. Otherwise messages would queue for the CPU, where faults can't drop them."""
RECOVERY_TIMEOUTS: Final = 64
"""The time that a generated run leaves for recovery, as a multiple of the consensus time-out. With
a time-out of 1 s, 64 s are added to the run's duration. If requests are still open at the end, the
run continues until the liveness check has a verdict."""


def plain_cluster(
    base: Scenario, model: FaultModel, seed: int, stream: Stream, rates: tuple[int, ...]
) -> Scenario:
    """Return ``base`` without faults, and with a placeholder workload of plain requests.

    The workload's rate is drawn from ``rates``, in requests per two time-outs; the caller sets its
    length. ``model`` says what the search may vary. Raises ``CantDraw`` if ``base`` is unsuitable.
    """
    if base.faults:
        raise CantDraw("it replaces a scenario's workload and faults; remove its own faults")
    if model.sizes:  # prefer small sizes, which have fewer different quorums to try
        base = resized(base, min(stream.pick(model.sizes) for _ in range(2)))
    rate = stream.pick(rates) * HOUR_US // (2 * cast_of(base).timeout_us)
    scenario = replace(
        base,
        title=f"Plain requests on the cluster of {base.name}",
        description="",
        seed=seed,
        consensus=replace(base.consensus, block_max_txs=stream.pick(BLOCK_SIZES)),
        cpu=FREE_CPU,
        disk=replace(base.disk, fsync=stream.pick(model.fsyncs or (base.disk.fsync,))),
        observers=(),
        # A user's check may rely on the scenario's parties and opening balances.
        genesis=base.genesis if base.expect.checks else GenesisSpec(include="clients"),
        workload=(Requests(rate=max(1, rate), start=1_000, stop=2_000, arrivals="even"),),
        expect=Expect(
            safety=base.expect.safety,
            liveness=base.expect.liveness,
            checks=base.expect.checks,
            refusals="report",
        ),
    )
    # Clients' routes and the list of leaders may still name nodes that were dropped above.
    scenario = without_lost_nodes(scenario)
    if errors := problems(replace(scenario, duration=HOUR_US)):
        raise CantDraw(f"with plain requests, {errors[0].path}: {errors[0].message}")
    return scenario


def lasting_faults(scenario: Scenario, model: FaultModel, stream: Stream) -> list[Fault]:
    """Draw the faults that last for the whole run: Byzantine validators, and torn disk writes."""
    cast, kinds = cast_of(scenario), drawn_kinds(model)
    faults: list[Fault] = []
    # The model's Byzantine behaviours that fit this protocol.
    known = possible(behaviours_of(model), cast.protocol)
    # Two draws nearly double the model's chance of Byzantine validators.
    is_byzantine = any(stream.chance(model.byzantine) for _ in range(2))
    if BYZANTINE in kinds and known and is_byzantine:
        budget = max_byzantine(len(cast.ids), cast.protocol.fault_bound)
        for id_ in stream.sample(cast.ids, budget):
            liked = [name for name in LIKED if name in known]
            faults.append(ByzantineFault(node=id_, behaviour=(name := stream.pick(liked or known))))
            # In 3 of 4 cases it later falls silent; ``until_last_request`` replaces ``at=1`` with
            # the real time.
            if name == ALTER and "silent" in known and stream.chance(PPM * 3 // 4):
                faults.append(ByzantineFault(node=id_, behaviour="silent", at=1))
    if "torn-write" in kinds and stream.chance(PPM // 4):
        faults.append(TornWrite(nodes=cast.ids, at=1))
    return faults


def until_last_request(fault: Fault, stop_us: int) -> Fault:
    """Set the timing of a fault from ``lasting_faults``, given the time of the last request.

    A validator stops altering messages at ``stop_us``, so that the run can finish. If it is also
    to fall silent, it does so at that time.
    """
    if not isinstance(fault, ByzantineFault):
        return fault
    if fault.behaviour == ALTER:
        return replace(fault, for_=stop_us)
    return fault if fault.at is None else replace(fault, at=stop_us)
