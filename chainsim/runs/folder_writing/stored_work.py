"""Writes and reads ``work.msgpack``, which spares the report of a long run its replay.

The file has the run's traffic, its CPU work and a sample of its messages. Only a long run in which
nothing went wrong stores it. A shorter run is quick to replay, and the report of one with faults,
losses or view changes needs the messages around them.
"""

from hashlib import sha256
from pathlib import Path
from typing import Final, Literal

import msgspec

from chainsim.results.figures.run_result import RunResult
from chainsim.results.storage.run_folder import SCENARIO, WORK
from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import Simulation
from chainsim.simulation.work_log import RunWork, WorkLog
from chainsim.support.output_files import write_file
from chainsim.trace.records import Executed
from chainsim.trace.time_bins import TimeBins
from consensus.declaring.lookup import PROTOCOLS

LONG_BLOCKS: Final = 1_000
LONG_MESSAGES: Final = 60_000
LONG_US: Final = 90 * 24 * 3600 * 10**6
"""A run is *long* if it has more blocks and more simulated messages than the first two limits, or
lasts longer than the third. A year of a market has few blocks, but each may pay many holders."""

MAX_BYTES: Final = 8_000_000
"""Limit on the size of the sampled messages."""


class StoredWork(msgspec.Struct, frozen=True, kw_only=True):
    """The content of ``work.msgpack``."""

    format: Literal[1] = 1
    origin: bytes
    """A hash of the digest and the scenario of the run to which the file belongs."""
    work: RunWork


def log_work(simulation: Simulation) -> None:
    """Starts to log the work of a run that has not begun, if it may come to store it."""
    world, scenario = simulation.world, simulation.scenario
    # A report can decode the messages of the built-in protocols only.
    if not scenario.faults and scenario.consensus.protocol in PROTOCOLS:
        world.work_log = WorkLog(world.network, world.validators)
        world.recorder.subscribe(Executed, world.work_log.on_block)


def store_work(folder: Path, simulation: Simulation, result: RunResult) -> None:
    """Writes ``work.msgpack`` if the run is long, and its log is exact."""
    log = simulation.world.work_log
    if log is None or simulation.scenario.faults or not log.is_exact:
        return
    is_busy = result.height > LONG_BLOCKS and log.simulated > LONG_MESSAGES
    if not is_busy and result.virtual_time_us <= LONG_US:
        return
    if work := log.work(result.virtual_time_us, MAX_BYTES):
        # The simulation's own scenario may have been lengthened since the file was written.
        scenario_text = (folder / SCENARIO).read_text(encoding="utf-8")
        stored = StoredWork(origin=_origin(result.digest, scenario_text), work=work)
        write_file(folder / WORK, msgspec.msgpack.encode(stored))


def read_work(folder: Path, summary: RunSummary, scenario_text: str) -> RunWork | None:
    """The stored work of a run. Returns None if the file is missing, damaged or another run's,
    since a replay gives the same data."""
    try:
        stored = msgspec.msgpack.decode((folder / WORK).read_bytes(), type=StoredWork)
    except OSError, msgspec.MsgspecError, UnicodeDecodeError:
        return None
    work, bins = stored.work, TimeBins(summary.virtual_time_us).bins
    series = (work.sent, *(cpu.busy_us for cpu in work.cpu.values()))
    if any(len(amounts) != bins for amounts in series):
        return None
    return work if stored.origin == _origin(summary.digest, scenario_text) else None


def _origin(digest: str, scenario_text: str) -> bytes:
    return sha256(f"{digest}\n{scenario_text}".encode(errors="replace")).digest()
