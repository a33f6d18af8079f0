"""End-to-end tests of ``run --real``, including the cleanup of processes and files.

The deadlines are generous: other work may share the cores.
"""

import json
import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from chainsim.cli.entry import main
from chainsim.support import wall_clock
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import NodeChanged
from tests.live.leftovers import left
from tests.live.person import ROOT, Person

pytestmark = pytest.mark.slow

DEADLINE_S = 120
SCENARIO = """
name = "small"
duration = "60s"
validators = 4
genesis = { include = "cash" }
network = { latency = { kind = "constant", value = "30ms" } }

[[workload]]
kind = "transfers"
rate = "20/s"
start = "0s"
stop = "1s"

[[expect.receipts]]
tx = "TRANSFER"
code = "OK"
count = 20
"""
ENDLESS = SCENARIO.replace('stop = "1s"', 'stop = "60s"').replace("count = 20", "min = 1")
ENDLESS = ENDLESS.replace("validators = 4", "validators = 2")
PAIR = ENDLESS + '[[faults]]\nkind = "pause"\nnode = "v1"\nat = "100ms"\n'
"""A minimal network for shutdown tests: one validator runs, and one is paused."""
FREQUENT_PROGRESS = (
    "from chainsim.cli import main; from chainsim.cli.common import progress; "
    "progress.LINE_NS = 2 * 10**9; main()"
)
FAULTS = """
faults = [
  { kind = "byzantine", node = "v3", behaviour = "conflicting-votes" },
  { kind = "skew", node = "v1", by = "-50ms", at = "0s" },
  { kind = "link", from = "v1", latency = "40ms", at = "0s" },
  { kind = "slow", node = "v2", factor = 2, at = "0s" },
  { kind = "slow-fsync", node = "v2", factor = 2, at = "0s" },
  { kind = "isolate", node = "v3", at = "500ms", for = "1500ms" },
  { kind = "pause", node = "v2", when = { event = "height", sequence = 2 }, for = "200ms" },
  { kind = "crash", node = "dealer-a", at = "700ms", for = "100ms" },
  { kind = "power-loss", nodes = ["primary", "v1"], boundary = "written", at = "1s", for = "2s" },
  { kind = "rotate-key", node = "v2", at = "3s" },
]
consensus = { checkpoint_interval = 4, window = 8 }
""" + SCENARIO.replace('stop = "1s"', 'stop = "4s"').replace('"20/s"', '"5/s"')


@pytest.fixture
def begin(tmp_path: Path):
    """Starts ``chainsim ARGUMENTS`` in a folder where temporary files can be counted."""
    (tmp_path / "tmp").mkdir()
    (tmp_path / "small.toml").write_text(SCENARIO)
    (tmp_path / "endless.toml").write_text(ENDLESS)
    (tmp_path / "pair.toml").write_text(PAIR)
    begun: list[subprocess.Popen[str]] = []

    def start(*arguments: str) -> subprocess.Popen[str]:
        environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT),
            "TMPDIR": str(tmp_path / "tmp"),
        }
        process = subprocess.Popen(
            [sys.executable, "-c", FREQUENT_PROGRESS, *arguments],
            cwd=tmp_path,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        begun.append(process)
        return process

    yield start
    for process in begun:
        process.kill()
        process.communicate()


def children(process: subprocess.Popen[str]) -> list[psutil.Process]:
    """Waits until the fault of ``PAIR`` has paused a child; returns all children."""
    parent = psutil.Process(process.pid)
    for _ in range(10 * DEADLINE_S):
        found = parent.children()
        if any(child.status() == psutil.STATUS_STOPPED for child in found):
            return found
        with suppress(subprocess.TimeoutExpired):
            process.wait(0.1)
    raise AssertionError("the network doesn't start")


def until_ended(processes: list[psutil.Process]) -> None:
    """Waits until all processes have exited. Zombies count, because reaping may take seconds."""
    start_ns = wall_clock.now_ns()
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            while process.status() != psutil.STATUS_ZOMBIE:
                assert wall_clock.seconds_since(start_ns) < DEADLINE_S, f"{process} goes on"
                wall_clock.sleep(0.01)


def wait_for_a_block(process: subprocess.Popen[str]) -> None:
    """Returns once blocks are decided."""
    assert process.stderr is not None
    while line := process.stderr.readline():
        if re.search(r"height [1-9]", line):
            return
    raise AssertionError("no block is decided")


def test_a_real_process_run_passes_its_checks_and_leaves_only_its_run_folder(
    begin, tmp_path, capsys
) -> None:
    run = begin("run", "./small.toml", "--real", "--json")
    output, errors = run.communicate(timeout=DEADLINE_S)
    summary = json.loads(output)
    assert (run.returncode, summary["ok"]) == (0, True), errors
    assert re.search(r"takes up to about .*\nBusiness begins after ", errors)
    assert summary["world"] == "processes"
    assert summary["ended"] == "settled"
    assert summary["finality_us"]["p50"] > 5 * 30_000, "five trips over the scenario's links"
    judged = {check["name"] for check in summary["checks"] if check["judged"]}
    assert {"agreement", "durability", "replay-from-genesis", "liveness"} <= judged
    assert left(tmp_path / "tmp") == []
    folder = tmp_path / summary["run_dir"]
    names = {path.name for path in folder.iterdir()}
    assert names >= {"scenario.toml", "summary.json", "trace.jsonl.gz", "chain.sqlite"}

    for command, code, words in (
        (("replay", "--verify"), 2, "can't be repeated"),
        (("report",), 0, "Drawn from the recording: the run used real processes"),
    ):
        with pytest.raises(SystemExit) as end:
            main([*command, str(folder)])
        errors = capsys.readouterr().err
        assert (end.value.code, words in errors) == (code, True), errors


@pytest.mark.parametrize(
    ("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143), (signal.SIGKILL, -9)]
)
def test_the_processes_end_with_their_parent(begin, tmp_path, number: int, code: int) -> None:
    run = begin("run", "./pair.toml", "--real", "--json")
    network = children(run)
    run.send_signal(number)
    _, errors = run.communicate(timeout=DEADLINE_S)
    assert run.returncode == code, errors
    if number == signal.SIGTERM:
        assert not list((tmp_path / "runs").iterdir())
    until_ended(network)
    assert left(tmp_path / "tmp") == []


def test_a_process_that_dies_ends_the_run(begin, tmp_path) -> None:
    run = begin("run", "./pair.toml", "--real")
    network = children(run)
    network[0].kill()
    _, errors = run.communicate(timeout=DEADLINE_S)
    assert run.returncode == 70
    assert "the process of v0 ended with code -9" in errors
    until_ended(network)
    assert left(tmp_path / "tmp") == []


@pytest.mark.skipif(not hasattr(psutil, "RLIMIT_FSIZE"), reason="needs Linux")
@pytest.mark.usefixtures("children_without_coverage")
def test_a_real_run_exits_70_naming_the_folder_if_a_write_fails(begin, tmp_path) -> None:
    run = begin("run", "./pair.toml", "--real")
    children(run)[0].rlimit(psutil.RLIMIT_FSIZE, (4_000, 4_000))
    _, errors = run.communicate(timeout=DEADLINE_S)
    assert run.returncode == 70
    assert f"the process of v0 can't continue: {tmp_path / 'tmp'}/chainsim-" in errors
    assert "File too large. TMPDIR=FOLDER keeps its files in another place\n" in errors
    assert left(tmp_path / "tmp") == []


def test_a_real_run_applies_every_fault_family_and_passes_all_checks(begin, tmp_path) -> None:
    unreal = '{ kind = "lost-fsync", node = "v3", at = "0s" },\n]\nconsensus'
    (tmp_path / "faults.toml").write_text(FAULTS.replace("]\nconsensus", unreal))
    run = begin("run", "./faults.toml", "--real", "--json", "--skip-faults")
    output, errors = run.communicate(timeout=DEADLINE_S)
    assert "Left out: faults[10], lost-fsync" in errors
    summary = json.loads(output)
    assert [row for row in summary["checks"] + summary["expectations"] if not row["ok"]] == []
    assert {fault["index"] for fault in summary["faults"] if fault["touched"]} == set(range(10))
    assert {line["node"] for line in summary["misbehaviour"]} == {"v3"}
    trace = read_trace(tmp_path / summary["run_dir"] / "trace.jsonl.gz")
    changes = [(r.state, r.node) for r in trace if isinstance(r, NodeChanged)]
    assert {node for state, node in changes if state == "down"} == {"v0", "v1", "v2", "dealer-a"}
    assert ("paused", "v2") in changes
    assert left(tmp_path / "tmp") == []


def test_the_twin_of_a_real_leader_decides_blocks_with_its_group(begin, tmp_path) -> None:
    # The first copy reaches no quorum, so blocks without a view change are the second copy's.
    twins = 'kind = "byzantine"\nnode = "v0"\nbehaviour = "twins"\ngroups = [["v1"], ["v2", "v3"]]'
    (tmp_path / "twins.toml").write_text(f"{SCENARIO}[[faults]]\n{twins}\n")
    output, _ = begin("run", "./twins.toml", "--real", "--json").communicate(timeout=DEADLINE_S)
    summary = json.loads(output)
    assert [row for row in summary["checks"] + summary["expectations"] if not row["ok"]] == []
    assert summary["faults"][0]["touched"]
    assert summary["views"]["v2"] == 0


def test_the_dashboard_kills_a_real_process(begin, tmp_path) -> None:
    command = ("-m", "chainsim", "run", "./endless.toml", "--real", "--live")
    with Person(tmp_path, *command, TMPDIR=str(tmp_path / "tmp")) as person:
        person.waits(lambda text: bool(re.search(r"block [1-9].*real time", text)), "a block")
        first = psutil.Process(person.process.pid).children()[0]
        person.press(" ")
        person.sees("only a simulation can")
        person.press("c")
        person.sees("No quorum")
        assert not first.is_running()
        person.press(":pay 1 PKR from a to b\r")
        person.sees("takes only faults and heal")
        person.press("\x15heal\r")
        person.sees("healed at", unless=("No quorum",))
        person.press("q")
        assert person.ends() == 130
    assert left(tmp_path / "tmp") == []


def test_suspending_all_processes_is_reported_without_failing_a_check(begin) -> None:
    """View changes and delays caused by the suspension don't count against the validators."""
    settings = "--set", "workload[0].stop=4s", "--set", "validators=2"
    run = begin("run", "./small.toml", "--real", "--json", *settings)
    wait_for_a_block(run)
    machine = [*psutil.Process(run.pid).children(), psutil.Process(run.pid)]
    for process in machine:
        process.suspend()
    with pytest.raises(subprocess.TimeoutExpired):
        run.wait(3)
    for process in machine:
        process.resume()
    output, errors = run.communicate(timeout=DEADLINE_S)
    assert all(check["ok"] for check in json.loads(output)["checks"]), errors
    stood_s = re.search(r"Processes were stalled for ([\d.]+) s", errors)
    assert stood_s is not None, errors
    assert 2.5 < float(stood_s[1]) < DEADLINE_S


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_suspended_node_process_exits_when_its_parent_process_exits() -> None:
    """Job control misses a process that is in an fsync; a separate session has the same effect."""
    script = """
import signal, subprocess, sys
from chainsim.processes.frames import frame
command = [sys.executable, "-m", "chainsim.processes.local"]
child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=sys.stderr, start_new_session=True)
child.stdin.write(frame(bytes(1 << 22))[:-1])  # returns once the child reads
child.stdin.flush()
child.send_signal(signal.SIGSTOP)
print(child.pid)
"""
    pid = int(subprocess.check_output([sys.executable, "-c", script], cwd=ROOT, timeout=DEADLINE_S))
    with suppress(psutil.NoSuchProcess):
        orphan = psutil.Process(pid)
        try:
            until_ended([orphan])
        finally:
            with suppress(psutil.NoSuchProcess):
                orphan.kill()
