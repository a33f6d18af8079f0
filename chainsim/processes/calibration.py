"""Measures this machine's CPU, disk and network costs, so that a simulation can use them.

It times the code that real nodes run. A simulated CPU is charged only for signatures and
transactions. So the price of a signature includes sending a message, and that of a verification
includes receiving one. Each operation is timed after a pause, because a validator that waits for
the network finds its caches cold.
"""

import tempfile
from collections.abc import Awaitable, Callable
from functools import partial
from math import isqrt
from pathlib import Path
from statistics import mean
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from chainsim.processes.certificates import Identity
from chainsim.processes.endpoint import LOOPBACK, Endpoint
from chainsim.processes.files import Files
from chainsim.processes.gate import Gate
from chainsim.processes.local.child import ProcessFailed
from chainsim.processes.local.run import started
from chainsim.runs.assembly.setup import Setup
from chainsim.runs.build import build
from chainsim.support import event_loop, wall_clock
from chainsim.trace.recorder import Recorder
from consensus.effects import Persist
from consensus.encoding import encode
from consensus.messages import Batch, Request, read, signed
from consensus.types import NodeId
from nodes.client_log import Opened
from nodes.durable import CLIENT_FORMATS
from nodes.ledger.execution import Ledger
from scenarios.loader import load, load_text
from scenarios.schema import Scenario

SAMPLES: Final = 200
PAUSE_S: Final = 0.002
PER_BLOCK: Final = 2
"""The number of transfers per block in the measurement, which stands for a light load."""
TRIAL: Final = """
name = "trial"
duration = "30s"
validators = {size}
consensus = {{ protocol = "{protocol}", signatures = "ed25519" }}
network = {{ latency = {{ kind = "uniform", low = "10ms", high = "20ms" }} }}
workload = [
  {{ kind = "transfers", rate = "6/s", arrivals = "even", start = "0s", stop = "{seconds}s" }},
]
"""
"""The scenario that ``calibrate_scenario`` runs both as real processes and simulated."""
TRIAL_S: Final = 8
MAX_PERCENT: Final = 2000
"""Upper bound of the factor, in percent, by which contention for cores scales CPU costs."""


class Costs(msgspec.Struct, frozen=True, kw_only=True):
    """Measured cost of each operation, in microseconds."""

    sign_us: int
    verify_us: int
    execute_us: int
    fsync_us: int
    one_way_us: int
    signature_us: int
    """The part of ``sign_us`` spent on cryptography."""
    check_us: int
    """The part of ``verify_us`` spent on cryptography."""


def measure_costs(disk: Path | None = None) -> Costs:
    """Measures all costs, in a few seconds. Raises ``OSError`` if ``disk`` isn't writable."""
    with tempfile.TemporaryDirectory(prefix="chainsim-", dir=disk) as folder:
        return event_loop.run(_Bench(Path(folder)).measure)


def calibrate_scenario(scenario: Scenario, costs: Costs) -> Scenario:
    """Returns the scenario with this machine's CPU and disk costs; latencies are unchanged.

    The processes of ``run --real`` compete for the cores. To include that, a trial with the same
    number of validators runs as real processes, and CPU costs are scaled until its simulation has
    the same median finality. Raises ``ProcessFailed``.
    """
    size, protocol = len(scenario.validators), scenario.consensus.protocol
    trial = load_text(TRIAL.format(size=size, protocol=protocol, seconds=TRIAL_S))
    with started(trial, Recorder()) as run:
        real_us = run.finish().measures.finality.p50
    if real_us is None:
        raise ProcessFailed(f"{size} validators decided no block: this machine is too busy")
    trial = replace(trial, consensus=replace(trial.consensus, signatures="fast"))
    # Bisect the factor (in percent) geometrically, until it is known to within 5 %.
    low, high = 100, MAX_PERCENT
    while high * 100 > low * 105:
        middle = isqrt(low * high)
        simulated_us = build(_with_costs(trial, costs, middle)).run().measures.finality.p50
        low, high = (middle, high) if 0 < (simulated_us or 0) < real_us else (low, middle)
    return _with_costs(scenario, costs, isqrt(low * high))


def _with_costs(scenario: Scenario, costs: Costs, percent: int) -> Scenario:
    sign, verify, execute = (
        us * percent // 100 for us in (costs.sign_us, costs.verify_us, costs.execute_us)
    )
    cpu = replace(scenario.cpu, sign=sign, verify=verify, execute=execute)
    return replace(scenario, cpu=cpu, disk=replace(scenario.disk, fsync=costs.fsync_us))


class _Bench:
    """Times signing, verification, execution, fsync and sending, with the scenario ``quick``."""

    def __init__(self, folder: Path) -> None:
        self._setup: Final = Setup(load("quick"), Recorder())
        self._requests: Final[list[Request]] = []
        self._ledger: Final = Ledger(self._setup.genesis)
        self._files: Final = Files(folder, "bench", CLIENT_FORMATS)
        self._files.format()
        self._files.open()

    async def measure(self) -> Costs:
        signature_us, check_us = await _timed(self._sign), await _timed(self._verify)
        execute_us = await _timed(self._execute, PER_BLOCK) // PER_BLOCK
        fsync_us, trip_us = await _timed(self._sync), await self._round_trip_us()
        return Costs(
            sign_us=signature_us + trip_us // 4,  # a round trip sends twice and receives twice
            verify_us=check_us + trip_us // 4,
            execute_us=execute_us,
            fsync_us=fsync_us * 2 // 3,  # a simulated fsync takes 1 to 2 times this, 1.5 on average
            one_way_us=trip_us // 2,
            signature_us=signature_us,
            check_us=check_us,
        )

    async def _sign(self, index: int) -> None:
        planned = self._setup.plan[index]
        number = 1 + sum(earlier.party == planned.party for earlier in self._setup.plan[:index])
        signer, chain = self._setup.keys.party(planned.party), self._setup.genesis.hash
        request = Request(chain, 0, planned.party, number, planned.operation, signer.public_key)
        self._requests.append(signed(request, signer))

    async def _verify(self, index: int) -> None:
        request = self._requests[index]
        self._setup.verifier.verify(request.public_key, request.signing_bytes, request.signature)

    async def _execute(self, index: int) -> None:
        batch = Batch(index, tuple(self._requests[index * PER_BLOCK :][:PER_BLOCK]))
        outcome = self._ledger.execute_block(index + 1, index, batch)
        assert all(receipt.code == "OK" for receipt in outcome.receipts)

    async def _sync(self, index: int) -> None:
        self._files.append(Persist("log", Opened(self._requests[index], index)))
        await trio.to_thread.run_sync(self._files.flush().sync)

    async def _round_trip_us(self) -> int:
        """Times a request that goes to a second endpoint and back, over TLS on this machine."""
        here, there = self._setup.spec.directory[:2]
        back, returned = trio.open_memory_channel[None](1)

        async def take(sender: NodeId, payload: bytes) -> None:
            message = read(payload, self._setup.spec.declared.decoder)
            if sender == here:
                answering.send(here, message.TYPE, encode(message))
            else:
                await back.send(None)

        async def trip(index: int) -> None:
            calling.send(there, Request.TYPE, encode(self._requests[index]))
            await returned.receive()

        calling, answering = self._endpoint(here, take), self._endpoint(there, take)
        async with trio.open_nursery() as nursery:
            listeners = await trio.open_tcp_listeners(0, host=LOOPBACK)
            nursery.start_soon(trio.serve_listeners, answering.answer, listeners)
            connect = partial(trio.open_tcp_stream, *listeners[0].socket.getsockname())
            nursery.start_soon(calling.call, there, connect)
            while not calling.connected:
                await trio.sleep(PAUSE_S)
            trip_us = await _timed(trip)
            nursery.cancel_scope.cancel()
        return trip_us

    def _endpoint(self, id_: NodeId, take: Callable[[NodeId, bytes], Awaitable[None]]) -> Endpoint:
        setup = self._setup
        gate = Gate(setup.nodes.validator(id_), setup.spec, {}, lambda: 0)
        return Endpoint(Identity(id_, [setup.keys.validator(id_)]), gate, take, lambda *_: None)


async def _timed(work: Callable[[int], Awaitable[None]], transfers: int = 1) -> int:
    """Mean duration of ``work`` in microseconds, without the slowest 5 %. Each call consumes
    ``transfers`` transfers."""
    times_ns, samples = [], SAMPLES // transfers
    for index in range(samples):
        await trio.sleep(PAUSE_S)
        start_ns = wall_clock.now_ns()
        await work(index)
        times_ns.append(wall_clock.now_ns() - start_ns)
    return round(mean(sorted(times_ns)[: samples - samples // 20]) / 1000)
