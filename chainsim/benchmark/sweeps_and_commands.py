"""Benchmarks of sweeps, standalone ledger execution and command start-up.

A *sweep* searches for failures: it runs a base scenario once for each seed, with faults that a
*strategy* chooses. ``explore-base`` and the like are built-in scenarios, and ``ON_REQUEST`` lists
the optional checks. Each function returns the ``Work`` that was done, with the time that it took.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import msgspec

from chainsim._packages import ROOT
from chainsim.benchmark.ledger import TRANSFERS, Alone
from chainsim.benchmark.measure import BenchmarkFailed, Stopwatch, Work
from chainsim.checks.suite import ON_REQUEST
from chainsim.explore.generate.market.ledger import LEDGER
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.runner import sweep
from chainsim.support import wall_clock
from chainsim.support.system import IS_WINDOWS
from chainsim.users_protocols.external import commands
from scenarios import loader
from scenarios.support import shell

STARTS: Final = 5
"""Repetitions of a start-up measurement; the fastest counts."""
ETCD_ADAPTER: Final = ROOT / "build/etcd-raft"


def exploring(seeds: int) -> Work:
    """Times a sweep of ``explore-base`` with four validators and all checks, after a warm-up."""
    base = loader.load("explore-base")
    model = msgspec.structs.replace(model_of(base), sizes=(4,))
    job = Job(base=base, strategy="random", model=model, further=tuple(ON_REQUEST))
    return _time_sweep_job(job, seeds, "seeds")


def time_etcd_sweep(seeds: int) -> Work:
    """Times a sweep of ``explore-base`` with etcd's raft, including the adapter's processes."""
    if not ETCD_ADAPTER.exists():
        raise BenchmarkFailed(f"{ETCD_ADAPTER} is missing; make build/etcd-raft builds it")
    command = shell.quote(str(ETCD_ADAPTER))
    base = loader.load("explore-base", [commands.setting(command)])
    model = msgspec.structs.replace(model_of(base), sizes=(4,))
    before_ns = wall_clock.children_cpu_ns()
    work = _time_sweep_job(Job(base=base, strategy="random", model=model), seeds, "seeds")
    # A child process's CPU time is known only once it has ended, so stop the adapters first. Their
    # time includes the warm-up.
    commands.revoke()
    child_ns = wall_clock.children_cpu_ns() - before_ns
    detail = {**work.detail, "child_ms": child_ns // 10**6}
    return msgspec.structs.replace(work, detail=detail)


def twins(schedules: int) -> Work:
    """Times a sweep with the Twins method, in which two copies of a validator act as a Byzantine
    one: four validators, one twin, and four rounds with two partitions each."""
    base = loader.load("explore-twins")
    job = Job(base=base, strategy="twins", model=model_of(base), further=tuple(ON_REQUEST))
    return _time_sweep_job(job, schedules, "schedules")


def time_ledger_sweep(seeds: int) -> Work:
    """Times the strategy ``ledger`` on ``explore-money``, with planning and all its checks."""
    base = loader.load("explore-money")
    return _time_sweep_job(
        Job(base=base, strategy=LEDGER, model=model_of(base)), seeds, "transactions"
    )


def _time_sweep_job(job: Job, seeds: int, unit: str) -> Work:
    run_chunk(job, 0, 2)  # Warm up, so that lazy loading is not timed.
    totals = sweep(job, 0, seeds, InProcessExecutor())
    if totals.failures:
        raise BenchmarkFailed(f"seed {totals.first_failure} of {job.base.name} breaks a property")
    return Work(
        unit=unit,
        count=totals.transactions or totals.runs,
        cpu_ns=totals.busy_ns,
        wall_ns=totals.wall_ns,
        delivered=totals.deliveries,
        detail={"median_deliveries": totals.median_deliveries, "digest": totals.digest[:16]},
    )


def exploring_command(seeds: int) -> Work:
    """Times ``chainsim explore`` as a subprocess, including start-up."""
    arguments = ("explore", "explore-base", "--sizes", "4", "--seeds", str(seeds), "--jobs", "1")
    return _time_command(arguments, "seeds", seeds)


def time_stress_test() -> Work:
    """Times the stress test of ``sovereign-week`` as a subprocess, including start-up."""
    ranges = ("--vary", "faults[0].node=every:party,every:city", "--vary", "faults[0].at=every:2h")
    return _time_command(("run", "sovereign-week", *ranges, "--jobs", "1"), "commands", 1)


def time_ledger_alone(accounts: int, *, hashing: bool) -> Work:
    """Times transfers on a standalone ledger, with or without state hashing."""
    spent_ns = Alone(accounts).transfers_ns(hashing=hashing)
    return Work(unit="transfers", count=TRANSFERS, cpu_ns=spent_ns, wall_ns=spent_ns)


def time_start_up(*arguments: str) -> Work:
    """Times a complete chainsim command, best of ``STARTS``."""
    starts = (_time_command(arguments, "runs", 1) for _ in range(STARTS))
    return min(starts, key=lambda work: (work.cpu_ns, work.wall_ns))


def time_show_command() -> Work:
    """Times the first screen of ``chainsim show`` on a run of ``national-day``.

    The details give each kind of screen as a percentage of the time of ``chainsim validate quick``.
    The target is 400 %, or 800 % for the history of one transaction ("life").
    """
    screens = {"first": "", "block": "last", "party": "bank-01", "asset": "PKR"}
    screens |= {"slowest": "slowest", "list": "transactions"}
    screens["life"] = "bank-01#2709"  # a transaction that waits through a late outage
    with tempfile.TemporaryDirectory(prefix="chainsim-") as out:
        _time_command(("run", "national-day", "--out", out), "runs", 1)
        [folder] = Path(out).iterdir()
        base_ns = time_start_up("validate", "quick").cpu_ns
        times = {name: time_start_up("show", str(folder), what) for name, what in screens.items()}
    detail = {f"{name}_percent": 100 * work.cpu_ns // base_ns for name, work in times.items()}
    return msgspec.structs.replace(times["first"], detail=detail)


def _time_command(arguments: tuple[str, ...], unit: str, count: int) -> Work:
    """Times a chainsim command in a subprocess. Raises ``BenchmarkFailed``."""
    if IS_WINDOWS:
        raise BenchmarkFailed("Windows doesn't report the CPU time of a command; measure it in WSL")
    command = [sys.executable, "-m", "chainsim", *arguments]
    env = {**os.environ, "PYTHONPATH": str(ROOT)}
    with tempfile.TemporaryDirectory(prefix="chainsim-") as folder:
        stopwatch = Stopwatch(wall_clock.children_cpu_ns)
        done = subprocess.run(command, cwd=folder, env=env, capture_output=True, check=False)
        if done.returncode:
            tail = done.stderr.decode(errors="replace")[-300:]
            raise BenchmarkFailed(f"chainsim {' '.join(arguments)} fails: {tail}")
        return stopwatch.work(unit, count)
