"""Rows that run a whole network: PBFT, ledger, durable log, checks and trace."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim import wall_clock
from chainsim.exit_codes import ExitCode
from chainsim.results.run_folder import TRACE
from chainsim.results.run_result import RunResult
from chainsim.runs.build import build
from chainsim.selftest.bench.measure import (
    BenchmarkFailed,
    Stopwatch,
    Work,
)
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
"""Ten blocks a second; ``rate`` over ten is the size of a block."""

BLOCKS_PER_S: Final = 10
PER_BLOCK: Final = 200
"""Transactions per block where transactions are what counts."""
SLICE_NS: Final = 20_000_000
"""Wall time between two frames of a dashboard that nobody sees."""


def steady(n: int, blocks: int, *, size: int = 1, signatures: str = "fast") -> Scenario:
    """``n`` validators that order ``blocks`` blocks of ``size`` transfers."""
    stop = 1 + blocks / BLOCKS_PER_S
    text = STEADY.format(
        n=n,
        signatures=signatures,
        rate=BLOCKS_PER_S * size,
        stop=f"{stop:.1f}",
        duration=int(2 * stop) + 60,
    )
    return loader.load_text(text, "benchmark")


def _finished(
    scenario: Scenario, *, level: Level = "milestones", memoise: bool = False
) -> tuple[RunResult, Work]:
    """A full run, and its decisions. Raises ``BenchmarkFailed`` if it isn't right."""
    with tempfile.TemporaryDirectory(prefix="chainsim-") as folder:
        recorder = Recorder(level, Path(folder) / TRACE)
        simulation = build(scenario, recorder, memoise=memoise)
        stopwatch = Stopwatch()
        result = simulation.run()
        recorder.close()
        if result.exit_code != ExitCode.OK:
            raise BenchmarkFailed(f"the benchmark's own run ends with {result.exit_code!r}")
        return result, _work(stopwatch, result)


def _work(stopwatch: Stopwatch, result: RunResult, **detail: int) -> Work:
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
    """Decisions on blocks of one transaction; ``memoise``: each block is executed once."""
    return _finished(steady(n, blocks, signatures=signatures), level=level, memoise=memoise)[1]


def transactions(count: int, *, memoise: bool) -> Work:
    """So many transactions through four validators; ``memoise``: each block is executed once."""
    result, work = _finished(steady(4, count // PER_BLOCK, size=PER_BLOCK), memoise=memoise)
    detail = work.detail | {"height": result.height}
    return replace(
        work, unit="transactions", count=result.measures.transactions.final, detail=detail
    )


def shipped(name: str) -> Work:
    """A scenario of the library."""
    result, work = _finished(loader.load(name))
    return replace(work, unit="runs", count=1, detail=work.detail | {"height": result.height})


def watched(blocks: int) -> Work:
    """Decisions of seven validators under the dashboard, frames drawn for nobody."""
    from chainsim.dashboard.app import App
    from chainsim.dashboard.live_run import LiveRun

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
        return _work(stopwatch, run.result, frames=frames)
