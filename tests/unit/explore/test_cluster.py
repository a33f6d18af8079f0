"""A sweep on a dask.distributed cluster: a real scheduler and two workers, on loopback."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import BrokenExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from importlib import invalidate_caches
from io import StringIO
from pathlib import Path
from threading import Event
from typing import NamedTuple

import pytest
from rich.console import Console

from chainsim.explore.sweep import cluster_workers, executors
from chainsim.explore.sweep.chunks import CHUNK
from chainsim.explore.sweep.cluster_code import PACKAGES
from chainsim.explore.sweep.journal import NAME
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.terminal import render
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Refused
from chainsim.support.stopping import checkpoint
from scenarios.loader import load_text
from tests.unit.cli.conftest import ROOT, Chainsim, environment
from tests.unit.cli.stress_market import MARKET
from tests.unit.explore.support import QUICK, a_job

pytestmark = pytest.mark.slow

pytest.importorskip("distributed", reason="the extra cluster is wanted")

BOUND_S = 120
"""The time-out of every wait."""
HANDLER_S = "0.5"
"""The time after which a worker ends an endless handler of a user's protocol."""
BRIEF = QUICK.replace("260ms", "110ms")
ASKED = ("explore", "./base.toml", "--kinds", "partition,crash", "--no-shrink", "--json")
SHORT = ("--set", "expect.within=40ms")
"""Too short to recover in: many seeds fail."""
UNMONITORED = {
    "DASK_DISTRIBUTED__WORKER__PROFILE__ENABLED": "False",
    "DASK_DISTRIBUTED__ADMIN__TICK__INTERVAL": "1s",
    "DASK_DISTRIBUTED__ADMIN__SYSTEM_MONITOR__INTERVAL": "10s",
    "DASK_DISTRIBUTED__SCHEDULER__HTTP__ROUTES": "[]",
    "DASK_DISTRIBUTED__WORKER__HTTP__ROUTES": "[]",
}
"""Turns off the profilers and status pages of dask, which no sweep uses."""

Process = subprocess.Popen[bytes]


class Cluster(NamedTuple):
    address: str
    worker: Process
    scheduler: Process


@contextmanager
def started(
    *command: str, folder: Path, root: Path = ROOT, modules: Path | None = None
) -> Iterator[Process]:
    """Start a process with the packages in ``root`` and ``modules``, and kill it on exit."""
    path = f"{root}:{modules}" if modules else str(root)
    with (folder / "log").open("ab") as log:
        process = subprocess.Popen(
            [sys.executable, "-m", *command], cwd=root, stdout=log, stderr=log,
            env=environment(PYTHONPATH=path, CHAINSIM_EXEC_TIMEOUT=HANDLER_S, **UNMONITORED),
        )  # fmt: skip
    try:
        yield process
    finally:
        process.kill()
        process.wait(BOUND_S)


@contextmanager
def cluster(folder: Path, threads: str = "1", modules: Path | None = None) -> Iterator[Cluster]:
    file = folder / "scheduler.json"
    file.unlink(missing_ok=True)
    with ExitStack() as stack:
        scheduler = stack.enter_context(
            started("distributed.cli.dask_scheduler", "--host", "tcp://127.0.0.1", "--port", "0",
                    "--no-show", *_quiet(folder), folder=folder)
        )  # fmt: skip
        worker = stack.enter_context(a_worker(folder, threads, modules=modules))
        wait_for(lambda: file.exists() and file.stat().st_size > 0)
        wait_for(lambda: registered(folder))
        address = str(json.loads(file.read_text())["address"])
        yield Cluster(address, worker, scheduler)


def a_worker(
    folder: Path, threads: str = "1", root: Path = ROOT, modules: Path | None = None
) -> AbstractContextManager[Process]:
    where = ("--host", "127.0.0.1", "--local-directory", str(folder))
    worker = ("distributed.cli.dask_worker", "--nthreads", threads, "--no-nanny", *where)
    return started(*worker, *_quiet(folder), folder=folder, root=root, modules=modules)


def _quiet(folder: Path) -> tuple[str, ...]:
    return "--no-dashboard", "--scheduler-file", str(folder / "scheduler.json")


def registered(folder: Path) -> int:
    return (folder / "log").read_text().count("Registered to:")


def wait_for(what: object) -> None:
    start_ns = wall_clock.now_ns()
    while not what():  # type: ignore[operator]
        assert wall_clock.seconds_since(start_ns) < BOUND_S, "it didn't come"
        Event().wait(0.05)


@pytest.fixture(autouse=True)
def _watchful(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cluster_workers, "POLL_S", 0.1)


@pytest.fixture(scope="module")
def shared_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("cluster")


@pytest.fixture(scope="module")
def address(shared_folder: Path) -> Iterator[str]:
    """A cluster of one worker, for the tests that kill only the workers that they add."""
    modules = shared_folder / "modules"
    modules.mkdir()
    with cluster(shared_folder, modules=modules) as shared:
        yield shared.address


@contextmanager
def second_worker(folder: Path, root: Path = ROOT) -> Iterator[Process]:
    """Adds a worker to the shared cluster, which has forgotten it again on exit."""
    before = registered(folder)
    with a_worker(folder, root=root) as worker:
        wait_for(lambda: registered(folder) > before)
        yield worker
    wait_for(lambda: (folder / "log").read_text().count("Remove worker") >= before)


@pytest.fixture
def base(tmp_path: Path) -> Path:
    (tmp_path / "base.toml").write_text(BRIEF)
    return tmp_path


def test_a_cluster_sweep_equals_a_local_one_despite_a_killed_worker(
    chainsim: Chainsim, base: Path, address: str, shared_folder: Path
) -> None:
    seeds = ("--strategy", "random", "--no-spec", "--seeds", str(3 * CHUNK), *SHORT)
    local = json.loads(chainsim(*ASKED, *seeds, "--out", "local").stdout)["sweeps"][0]
    assert 0 < local["failures"] < local["runs"]
    with second_worker(shared_folder) as worker:
        asked = (*ASKED, *seeds, "--out", "far", "--executor", f"dask:{address}")
        sweep = subprocess.Popen(
            [sys.executable, "-m", "chainsim", *asked],
            cwd=base,
            env=environment(),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        try:
            wait_for(lambda: _chunks(base / "far") or sweep.poll() is not None)
            assert 0 < _chunks(base / "far") < 3, "in mid-sweep"
            worker.send_signal(signal.SIGKILL)
            told, complaints = sweep.communicate(timeout=BOUND_S)
        finally:
            sweep.kill()
        _assert_that_the_only_worker_abandons_a_cancelled_task(address, base / "begun")
    far = json.loads(told)["sweeps"][0]
    same = ("runs", "failures", "digest", "coverage", "exit_code", "lost", "interrupted")
    assert {name: far[name] for name in same} == {name: local[name] for name in same}, complaints
    assert [_plain(group) for group in far["groups"]] == [_plain(g) for g in local["groups"]]


def _endless(marker: Path) -> None:
    marker.touch()
    while True:
        checkpoint()
        Event().wait(0.01)


def _assert_that_the_only_worker_abandons_a_cancelled_task(address: str, marker: Path) -> None:
    with executors.workers(1, f"dask:{address}") as (executor, workers):
        endless = executor.submit(_endless, marker)
        wait_for(marker.exists)
        endless.cancel()
        assert (workers, executor.submit(abs, -1).result(BOUND_S)) == (1, 1)


def _chunks(folder: Path) -> int:
    journals = list(folder.glob(f".explore-*/{NAME}"))
    return journals[0].read_bytes().count(b'"chunk":{') if journals else 0


def _plain(group: dict[str, object]) -> dict[str, object]:
    return {name: value for name, value in group.items() if name != "run_dir"}


def test_a_late_worker_with_other_code_gets_no_seeds(
    tmp_path: Path, address: str, shared_folder: Path
) -> None:
    other = tmp_path / "other"
    for package in PACKAGES:
        shutil.copytree(ROOT / package, other / package)
    chunks = other / "chainsim/explore/sweep/chunks.py"
    chunks.write_text(chunks.read_text().replace("hexdigest()", "hexdigest()[::-1]"))
    said: list[str] = []
    job = a_job(base=load_text(BRIEF))
    with (
        executors.workers(1, f"dask:{address}", say=said.append) as (executor, _),
        second_worker(shared_folder, root=other),
    ):
        wait_for(lambda: said)
        found = sweep(job, 0, CHUNK + 1, executor, jobs=2)  # one for each, if both may run them
    assert [line.partition(" came late and gets no seeds: ")[2] for line in said] == [
        "it has another version of chainsim: its runs would differ."
    ]
    assert (found.lost, found.digest) == ("", sweep(job, 0, CHUNK + 1, InProcessExecutor()).digest)


def test_a_call_that_kills_its_workers_is_tried_as_often_as_dask_allows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(UNMONITORED, "DASK_DISTRIBUTED__SCHEDULER__ALLOWED_FAILURES", "1")
    monkeypatch.setattr(cluster_workers, "WORKER_WAIT_S", BOUND_S)
    with (
        cluster(tmp_path) as (address, first, _),
        executors.workers(1, f"dask:{address}") as (executor, _),
    ):
        fatal = executor.submit(os._exit, 9)
        assert first.wait(BOUND_S) == 9
        with a_worker(tmp_path) as second:
            assert second.wait(BOUND_S) == 9
        with a_worker(tmp_path) as third:
            with pytest.raises(BrokenExecutor, match="2 workers died"):
                fatal.result(BOUND_S)
            assert third.poll() is None


@pytest.mark.acceptance
def test_a_late_worker_takes_over_and_losing_all_workers_suggests_resume(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with (
        cluster(tmp_path) as (address, first, _),
        executors.workers(1, f"dask:{address}") as (executor, room),
        ExitStack() as stack,
    ):
        late: list[Process] = []

        def tell(found: Sweep) -> None:
            if found.runs >= CHUNK and not late:
                late.append(stack.enter_context(a_worker(tmp_path)))
                wait_for(lambda: registered(tmp_path) == 2)
                first.kill()
            elif found.runs >= 3 * CHUNK:
                monkeypatch.setattr(cluster_workers, "WORKER_WAIT_S", 0.0)
                late[0].kill()

        found = sweep(a_job(), 0, 1000 * CHUNK, executor, jobs=room, tell=tell)
    assert found.lost == f"no workers are left; {cluster_workers.start_workers_hint(address)}"
    assert 3 * CHUNK <= found.runs < 1000 * CHUNK
    console = Console(width=300, file=StringIO())
    console.print(render([report(a_job(), 0, {}, found)], "shrink"))
    told = console.file.getvalue()  # type: ignore[attr-defined]
    assert f"{found.lost}. Finished seeds are kept: repeat the command with --resume." in told


def test_a_killed_scheduler_exits_70_without_a_traceback(base: Path) -> None:
    with cluster(base) as (address, _, scheduler):
        asked = ("explore", "./base.toml", "--seeds", "9999", "--executor", f"dask:{address}")
        cheap = ("--kinds", "crash", "--strategy", "random", "--no-spec")
        process = subprocess.Popen(
            [sys.executable, "-m", "chainsim", *asked, *cheap, "--out", "far"],
            cwd=base, env=environment(COLUMNS="300"), stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )  # fmt: skip
        try:
            wait_for(lambda: _chunks(base / "far") or process.poll() is not None)
            scheduler.kill()
            told, complaints = (text.decode() for text in process.communicate(timeout=BOUND_S))
        finally:
            process.kill()
    assert f"Aborted: the scheduler at {address} is gone. Finished seeds are kept" in told
    assert process.returncode == 70
    assert all(line.startswith("quick-base: ") for line in complaints.splitlines()), complaints


NODE = """
from chainsim.examples.paxos import Paxos

class Base(Paxos):
    pass
"""
CHECK = "import chainsim\nclass Base(chainsim.Check):\n def on_block(self, b): self.fail('no')"
ENDLESS = "def on_submit(self, token):\n        while True: pass"


def test_a_worker_runs_the_current_code_of_a_node_or_check_or_is_refused(
    chainsim: Chainsim,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    address: str,
    shared_folder: Path,
) -> None:
    here, there = tmp_path / "here", shared_folder / "modules"
    monkeypatch.syspath_prepend(here)

    def install(folder: Path, base: str) -> None:
        folder.mkdir(exist_ok=True)
        (folder / "far_node.py").write_text("from far_base import Base\nclass Own(Base): pass")
        (folder / "far_base.py").write_text(base)
        for name in ("far_node", "far_base"):
            sys.modules.pop(name, None)
        invalidate_caches()

    own = ("--set", "consensus.protocol=far_node:Own", "--strategy", "aimed", "--seeds", "2")
    asked = ("explore", "explore-protocol", *own, "--no-shrink", "--json")
    install(here, NODE)
    install(there, NODE)
    far = (*asked, "--executor", f"dask:{address}")
    local, remote = (json.loads(chainsim(*it).stdout)["sweeps"][0] for it in (asked, far))
    assert (remote["exit_code"], remote["digest"]) == (0, local["digest"])

    install(here, NODE.replace("pass", ENDLESS))
    refused = chainsim(*far)
    assert refused.returncode == 2
    assert "another version of the module far_base" in " ".join(refused.stderr.split())

    install(there, NODE.replace("pass", ENDLESS))
    # This process repeats the find, and would wait for the endless handler much longer.
    hung = chainsim(*far, CHAINSIM_EXEC_TIMEOUT=HANDLER_S)
    [group] = json.loads(hung.stdout)["sweeps"][0]["groups"]
    assert (group["check"], group["category"]) == ("child-failure", "hang")

    ruled = ("explore", "quick", "--set", 'expect.checks=["far_node:Own"]', "--seeds", "1")
    far = (*ruled, "--strategy", "ledger", "--no-shrink", "--executor", f"dask:{address}")
    install(here, CHECK)
    assert "another version of the module" in " ".join(chainsim(*far).stderr.split())
    install(there, CHECK)
    assert chainsim(*far).returncode == 3


def test_a_cluster_of_multithreaded_workers_is_refused(chainsim: Chainsim, base: Path) -> None:
    with cluster(base, threads="2") as (address, *_):
        done = chainsim(*ASKED, "--executor", f"dask:{address}")
    assert done.returncode == 2
    assert "more than one thread" in done.stderr
    assert "--nthreads 1" in done.stderr


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("--executor", "dask:nonsense://x"), "no scheduler answers"),
        (("--executor", "cloud"), "expected local or dask:ADDRESS"),
        (("--executor", "dask:tcp://127.0.0.1:1", "--jobs", "2"), "only to local workers"),
    ],
)
def test_an_invalid_executor_option_exits_2(
    chainsim: Chainsim, base: Path, arguments: tuple[str, ...], says: str
) -> None:
    done = chainsim(*ASKED, *arguments)
    assert done.returncode == 2
    assert says in done.stderr
    assert "Traceback" not in done.stderr


def test_a_missing_dask_package_gives_an_install_hint(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "distributed", None)
    with pytest.raises(Refused, match=r" distributed$"), executors.workers(1, "dask:tcp://x:1"):
        pass


@pytest.mark.usefixtures("shared_runs")
def test_a_stress_test_on_two_workers_gives_the_rows_of_a_local_one(
    chainsim, tmp_path, address, shared_folder
):
    (tmp_path / "market.toml").write_text(MARKET)
    asked = ("stress", "market.toml", "--targets", "city:north", "--csv")
    local = chainsim(*asked, "--jobs", "1")
    with second_worker(shared_folder):
        remote = chainsim(*asked, "--executor", f"dask:{address}")
    assert (remote.returncode, remote.stdout) == (0, local.stdout), remote.stderr
    assert len(remote.stdout.splitlines()) == 1 + 4 + 3  # the header, the grid and the worst starts
