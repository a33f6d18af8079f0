"""Benchmarks of a complete simulated network: PBFT, ledger, durable log, checks and trace.

A *decision* is a block of one transaction. With ``memoise``, the validators share one execution of
each block. "Fast" signatures are a cheap stand-in for Ed25519.
"""

import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.benchmark.measure import BenchmarkFailed, Stopwatch, Work
from chainsim.results.figures.run_result import RunResult
from chainsim.results.storage.run_folder import TRACE
from chainsim.runs.build import build
from chainsim.support import wall_clock
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Level, Recorder
from scenarios import loader
from scenarios.schema import Scenario

STEADY: Final = """
schema = 1
name = "bench"
title = "A steady stream of requests"
seed = 1
duration = "{duration}s"
validators = {n}

[consensus]
signatures = "{signatures}"

[genesis]
include = "cash"

[[workload]]
kind = "transfers"
rate = "{rate}/s"
start = "1s"
stop = "{stop}s"
"""
"""Scenario template with ten blocks a second, each holding ``rate`` / 10 transfers."""

QUIET: Final = """
schema = 1
name = "quiet-day"
title = "Twelve payments an hour, default settings"
duration = "25h"
validators = 7
consensus.protocol = "{protocol}"
workload = [{{ kind = "transfers", rate = "12/h", stop = "{hours}h" }}]
"""

BLOCKS_PER_S: Final = 10
PER_BLOCK: Final = 200
"""Block size in the transaction throughput benchmarks."""
SLICE_NS: Final = 20_000_000
"""Wall time between two frames in the dashboard benchmark."""


def steady(n: int, blocks: int, *, size: int = 1, signatures: str = "fast") -> Scenario:
    """Builds a scenario in which ``n`` validators order ``blocks`` blocks of ``size`` transfers."""
    stop = 1 + blocks / BLOCKS_PER_S
    text = STEADY.format(
        n=n,
        signatures=signatures,
        rate=BLOCKS_PER_S * size,
        stop=f"{stop:.1f}",
        duration=int(2 * stop) + 60,
    )
    return loader.load_text(text, "benchmark")


def timed_run(
    scenario: Scenario,
    *,
    level: Level = "milestones",
    memoise: bool = False,
    verify_own: bool = False,
) -> tuple[RunResult, Work]:
    """Runs and times a scenario. Raises ``BenchmarkFailed`` unless its exit code is 0."""
    with tempfile.TemporaryDirectory(prefix="chainsim-") as folder:
        recorder = Recorder(level, Path(folder) / TRACE)
        simulation = build(scenario, recorder, memoise=memoise, verify_own=verify_own)
        stopwatch = Stopwatch()
        result = simulation.run()
        recorder.close()
        if result.exit_code != ExitCode.OK:
            raise BenchmarkFailed(f"the benchmark's own run ends with {result.exit_code!r}")
        return result, _measured_work(stopwatch, result)


def _measured_work(stopwatch: Stopwatch, result: RunResult, **detail: int) -> Work:
    return replace(
        stopwatch.work("decisions", result.height),
        sent=sum(result.messages.sent.values()),
        delivered=sum(result.messages.delivered.values()),
        detail={"digest": result.digest[:16], **detail},
    )


def decisions(
    n: int,
    blocks: int,
    signatures: str = "fast",
    *,
    level: Level = "milestones",
    memoise: bool = False,
) -> Work:
    """Times decisions on one-transaction blocks; with ``memoise``, validators share execution.
    Each Ed25519 signature is really verified, since its cost is what those rows measure."""
    scenario = steady(n, blocks, signatures=signatures)
    return timed_run(scenario, level=level, memoise=memoise, verify_own=True)[1]


def time_decisions_over_tcp(n: int, blocks: int) -> Work:
    """Times consensus on one-transaction blocks, over the simulated TCP transport."""
    scenario = steady(n, blocks)
    return timed_run(replace(scenario, network=replace(scenario.network, transport="tcp")))[1]


def transactions(count: int, *, memoise: bool) -> Work:
    """Times ``count`` transactions on four validators; with ``memoise``, they share execution."""
    result, work = timed_run(steady(4, count // PER_BLOCK, size=PER_BLOCK), memoise=memoise)
    detail = work.detail | {"height": result.height}
    return replace(
        work, unit="transactions", count=result.measures.transactions.final, detail=detail
    )


def quiet(hours: int, protocol: str) -> Work:
    """Times up to 24 hours of a network that is nearly always idle."""
    scenario = loader.load_text(QUIET.format(hours=hours, protocol=protocol), "benchmark")
    return replace(timed_run(scenario)[1], unit="hours", count=hours)


def time_one_run(load: Callable[[], Scenario]) -> Work:
    """Times one run of a scenario, but not its loading."""
    result, work = timed_run(load())
    return replace(work, unit="runs", count=1, detail=work.detail | {"height": result.height})


def time_with_dashboard(blocks: int) -> Work:
    """Times decisions of seven validators while the dashboard renders off screen."""
    from chainsim.dashboard.app import App
    from chainsim.dashboard.model.live_run import LiveRun

    scenario = steady(7, blocks)
    with tempfile.TemporaryDirectory(prefix="chainsim-") as folder:
        run = LiveRun(scenario, lambda: Recorder("milestones", Path(folder) / TRACE))
        app, frames = App(run, 1_000), 0
        stopwatch = Stopwatch()
        while not run.over:
            run.advance(scenario.duration, wall_clock.now_ns() + SLICE_NS)
            app.frame(120, 40)
            frames += 1
        run.simulation.recorder.close()
        assert run.result is not None
        return _measured_work(stopwatch, run.result, frames=frames)
