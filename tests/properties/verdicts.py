"""Compares a run's verdict with the final cluster state, independently of the checks.

A pass must mean that every request of an honest client has a result, and that every honest
validator without an active fault has caught up. Faults are drawn as by ``explore``; for odd seeds,
some are made permanent.
"""

from functools import cache

from msgspec.structs import replace

from chainsim.explore.generate.model import MODELS
from chainsim.explore.sweep.strategies import drawn
from chainsim.runs.build import Simulation, build
from chainsim.support.exit_codes import ExitCode
from scenarios.faults import Fault
from scenarios.faults.base import LineFault
from scenarios.faults.network import Isolate, Partition
from scenarios.faults.process import Crash, Pause
from scenarios.loader import load
from scenarios.schema import Scenario

LASTING = (Crash, Isolate, Partition, Pause, LineFault)


@cache
def base() -> Scenario:
    return load("explore-base")


def scenario_of(seed: int) -> Scenario:
    """Draw the scenario for one seed."""
    strategy = ("random", "swarm")[seed // 2 % 2]
    scenario = drawn(base(), strategy, MODELS["explore-base"], seed)
    if seed % 2:
        faults = [_lasting(fault, seed + k) for k, fault in enumerate(scenario.faults)]
        scenario = replace(scenario, faults=tuple(faults))
    return scenario


def _lasting(fault: Fault, lot: int) -> Fault:
    """Make the fault permanent if its kind allows that and ``lot`` is a multiple of three."""
    if lot % 3 or not isinstance(fault, LASTING) or fault.every is not None:
        return fault
    return replace(fault, for_=None, until=None)


def judged(seed: int) -> tuple[int, str]:
    """Run a seed; return its exit code and any unfinished work that contradicts a pass."""
    simulation = build(scenario_of(seed), memoise=True)
    result = simulation.run()
    wrong = "" if result.exit_code != ExitCode.OK else "; ".join(_left_over(simulation))
    code = int(result.exit_code)
    simulation.discard()
    return code, wrong


def _left_over(simulation: Simulation) -> list[str]:
    world, honest = simulation.world, simulation.context.honest
    held = {host.id for window in world.faults.active for host in window.hosts}
    # A client may be left waiting only if the verdict calls it lost, and a lasting fault hits it.
    lost = simulation.suite.cluster.lost_clients()
    excused = {client for client in lost if held & {client, client.removesuffix(".desk")}}
    found = [
        f"{host.id} waits for {host.user.signed_us or host.user.wanted}"
        for host in world.hosts[1:]
        if host.id in simulation.context.clients and (host.user.waits or host.has_orders())
        if host.id not in excused
    ]
    heights = {
        host.id: host.node.status()[2]  # type: ignore[union-attr]
        for host in world.validators
        if host.up and not host.paused and host.id in honest and host.id not in held
    }
    if len(set(heights.values())) > 1:
        found.append(f"heights differ: {heights}")
    return found
