"""Measures one row at 1, N and 10 N units: ``python -m tools.growth.measure ROW N``.

Each run is a complete ``chainsim run`` in a fork of this process, which has the code loaded. The
small runs are repeated beside the large one on the same core, so that a change in the machine's
speed affects all sizes alike.
"""

import os
import sys
import tempfile
from contextlib import redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from statistics import fmean
from typing import Final, NamedTuple

import msgspec

from chainsim.benchmark.measure import BenchmarkFailed
from chainsim.cli import main
from tools.growth.parts import SCENARIO, THEN
from tools.growth.rows import ROWS

FACTOR: Final = 10
RESOLUTION_KB: Final = 1_000
"""Memory grows in steps of about this size, so a smaller increase at N counts as this much."""


class Cost(NamedTuple):
    cpu_s: float
    peak_kb: float


class Growth(msgspec.Struct, frozen=True, kw_only=True):
    """A row's costs above those of its scenario with one unit. Pairs are for N and 10 N."""

    name: str
    n: int
    cpu_s: tuple[float, float]
    memory_mb: tuple[float, float]
    time_ratio: float
    """The time per unit at 10 N, divided by that at N."""
    memory_ratio: float


def growth(name: str, n: int, empty: Cost, small: Cost, large: Cost) -> Growth:
    """Derives a row's result from the costs of 1, ``n`` and 10 ``n`` units."""
    cpu_s = (small.cpu_s - empty.cpu_s, large.cpu_s - empty.cpu_s)
    kb = (small.peak_kb - empty.peak_kb, large.peak_kb - empty.peak_kb)
    units = (FACTOR * n - 1) / (n - 1)
    return Growth(
        name=name,
        n=n,
        cpu_s=(round(cpu_s[0], 3), round(cpu_s[1], 3)),
        memory_mb=(round(kb[0] / 1000, 1), round(kb[1] / 1000, 1)),
        time_ratio=round(cpu_s[1] / max(cpu_s[0], 0.001) / units, 2),
        memory_ratio=round(kb[1] / max(kb[0], RESOLUTION_KB) / units, 2),
    )


def write(name: str, n: int, folder: Path) -> Path:
    """Writes the files of a row with ``n`` units; returns the scenario's path."""
    folder.mkdir(parents=True, exist_ok=True)
    for file, text in ROWS[name][0](n).items():
        (folder / file).write_text(text, encoding="utf-8")
    return folder / SCENARIO


def run(file: Path) -> int:
    """Does ``chainsim run``, with its output and run folder beside ``file``, and then the row's
    command if it has one. Returns the exit code."""
    runs, then = file.parent / "runs", file.parent / THEN
    log = file.with_suffix(".txt").open("w", encoding="utf-8")
    with log, redirect_stdout(log), redirect_stderr(log):
        code = _command("run", str(file), "--out", str(runs))
        if code or not then.exists():
            return code
        name, *arguments = then.read_text(encoding="utf-8").split()
        return _command(name, str(max(runs.glob("growth-*"))), *arguments)


def _command(*arguments: str) -> int:
    try:
        main(list(arguments))
    except SystemExit as end:
        return int(end.code or 0)


def _start(name: str, n: int, folder: Path) -> int:
    """Starts a run in a child, and returns its process id. Another child writes the files, so that
    no run reuses memory that this process has freed."""
    if not (folder / str(n)).exists():
        if not (writer := os.fork()):
            write(name, n, folder / str(n))
            os._exit(0)
        os.waitpid(writer, 0)
    if not (child := os.fork()):
        os._exit(run(folder / str(n) / SCENARIO))
    return child


def _cost(child: int, n: int, folder: Path, flags: int = 0) -> Cost | None:
    """The cost of a child's run; None if it hasn't ended and ``flags`` say not to wait."""
    ended, status, usage = os.wait4(child, flags)
    if not ended:
        return None
    if status:
        output = (folder / str(n) / SCENARIO).with_suffix(".txt").read_text(encoding="utf-8")
        code = os.waitstatus_to_exitcode(status)
        raise BenchmarkFailed(f"the run of {n} units ends with {code}:\n{output[-2000:]}")
    peak_kb = usage.ru_maxrss / (1000 if sys.platform == "darwin" else 1000 / 1024)
    return Cost(usage.ru_utime + usage.ru_stime, peak_kb)


def measure(name: str, n: int, folder: Path) -> Growth:
    """Measures a row; raises ``BenchmarkFailed`` if one of its runs fails."""
    with suppress(AttributeError):  # only Linux has it
        os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    run(write(name, 1, folder / "1"))  # imports the code
    # Fills the free space of the heap, which would hide the first megabyte that a run needs.
    _ballast = [bytes(size) for _ in range(200) for size in (*range(8, 512, 16), 2_000, 10_000)]
    child = _start(name, FACTOR * n, folder)
    costs: dict[int, list[Cost]] = {1: [], n: []}
    large = None
    try:
        while large is None:
            for size, found in costs.items():
                found.extend(filter(None, [_cost(_start(name, size, folder), size, folder)]))
            flags = os.WNOHANG if len(costs[n]) < FACTOR else 0
            large = _cost(child, FACTOR * n, folder, flags)
    finally:
        with suppress(ChildProcessError):
            os.waitpid(child, 0)
    empty, small = (Cost(*map(fmean, zip(*it, strict=True))) for it in costs.values())
    return growth(name, n, empty, small, large)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="chainsim-") as temporary:
        try:
            result = measure(sys.argv[1], int(sys.argv[2]), Path(temporary))
        except BenchmarkFailed as problem:
            sys.exit(str(problem))
    sys.stdout.write(msgspec.json.encode(result).decode())
