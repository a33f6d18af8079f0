"""Adds random hardware, client settings and block size limits to a generated scenario.

``stream.chance`` takes a probability in parts per million, and ``spread`` draws log-uniformly.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from chainsim.runs.assembly.settings import world_settings
from chainsim.testing.random_scenarios.faults import spread
from consensus.limits import MAX_PAYLOAD_BYTES
from consensus.types import quorum_size, weak_quorum_size
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import ClientSettings, OwnCpu, OwnDisk, Scenario, Validator
from scenarios.support.rng import Stream
from scenarios.values.units import SECOND_US

MESSAGE_BITS: Final = 800
"""A lower bound on the size of a signed transfer, and about the size of a vote."""
MAX_SLOWDOWN: Final = 10
"""The largest factor by which a machine's own hardware is slower than the scenario's default."""
MIN_KBIT: Final = 32
"""The lowest bandwidth that is drawn, in kbit/s."""


def with_random_machines(stream: Stream, scenario: Scenario) -> Scenario:
    """Give half of the scenarios random hardware, client settings and block size limits.

    Payloads and periodic status messages are limited so that they don't overload the slowest
    machine.
    """
    if stream.chance(500_000):
        return scenario
    scenario = replace(
        scenario,
        cpu=replace(scenario.cpu, cores=_maybe(stream, lambda: spread(stream, 2, 32))),
        network=replace(scenario.network, downlink=_maybe(stream, lambda: _link(stream, scenario))),
        validators=tuple(_validator(stream, scenario, node) for node in scenario.validators),
    )
    world, n = world_settings(scenario), len(scenario.validators)
    machines = [world, *map(world.machine, world.nodes)]
    slowest_bps = min(
        bps
        for machine in machines
        for bps in (machine.network.bandwidth, machine.network.downlink)
        if bps
    )
    # The time that the slowest machine needs to exchange one message with every validator.
    broadcast_us = max(machine.cpu.sign + n * machine.cpu.verify for machine in machines)
    broadcast_us += n * MESSAGE_BITS * SECOND_US // slowest_bps
    # Sending a payload to all validators takes at most a quarter of a second, or of a time-out.
    sending_us = min(SECOND_US, scenario.consensus.request_timeout) // 4
    max_payload = max(16, min(MAX_PAYLOAD_BYTES, slowest_bps * sending_us // (8 * n * SECOND_US)))
    clients = _draw_client_settings(stream, scenario, max_payload)
    request_bytes = 300 + clients.payload_bytes
    consensus = replace(
        scenario.consensus,
        status_interval=max(scenario.consensus.status_interval, 4 * broadcast_us),
        block_max_bytes=_maybe(stream, lambda: spread(stream, 200, 40 * request_bytes)),
    )
    return replace(scenario, consensus=consensus, clients=clients)


def _maybe[T](stream: Stream, draw: Callable[[], T]) -> T | None:
    """A drawn value in 40 % of the cases; otherwise None, which keeps the default."""
    return draw() if stream.chance(400_000) else None


def _link(stream: Stream, scenario: Scenario) -> int:
    """A random bandwidth below or above the network's default, in bits per second."""
    kbit = scenario.network.bandwidth // 1000
    return 1000 * spread(stream, max(MIN_KBIT, kbit // MAX_SLOWDOWN), 2 * kbit)


def _validator(stream: Stream, scenario: Scenario, validator: Validator) -> Validator:
    """With a small probability, give a validator its own hardware, usually slower."""
    if not stream.chance(250_000):
        return validator

    def slower(usual_us: int) -> int | None:
        return _maybe(stream, lambda: spread(stream, usual_us, MAX_SLOWDOWN * usual_us))

    cpu = scenario.cpu
    cores = _maybe(stream, lambda: spread(stream, 1, 8))
    return replace(
        validator,
        cpu=OwnCpu(
            sign=slower(cpu.sign),
            verify=slower(cpu.verify),
            execute=slower(cpu.execute),
            cores=cores,
        ),
        disk=OwnDisk(fsync=slower(scenario.disk.fsync)),
        bandwidth=_maybe(stream, lambda: _link(stream, scenario)),
        downlink=_maybe(stream, lambda: _link(stream, scenario)),
    )


def _draw_client_settings(stream: Stream, scenario: Scenario, max_payload: int) -> ClientSettings:
    """Choose how many equal replies a client waits for, and the sizes of payloads."""
    n, model = len(scenario.validators), protocol_declaration(scenario).fault_bound
    count = stream.between(weak_quorum_size(n, model), quorum_size(n, model))
    choices = ClientSettings(), ClientSettings(replies="quorum"), ClientSettings(replies=count)
    return replace(
        stream.pick(choices),
        payload_bytes=_maybe(stream, lambda: spread(stream, 8, max_payload)) or 0,
        reply_payload_bytes=_maybe(stream, lambda: spread(stream, 8, max_payload)) or 0,
    )
