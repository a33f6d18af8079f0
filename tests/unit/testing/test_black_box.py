"""A killed test reports its seed and leaves a replayable run."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from chainsim.testing import cluster
from chainsim.testing.failure_reports import black_box
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.sources import ROOT
from tests.unit.cli.conftest import Chainsim, chainsim

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]

HANGS = """
import itertools, os, signal, threading, time
import pytest

asked = itertools.count()
signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job may ignore it

def at_once():
    {how}

@pytest.mark.seeds(4)
def test_it(cluster):
    c = cluster()
    c.submit("a", "b")
    lost = c.isolate("r1")
    c.run_for("300ms")
    lost.heal()
    c.submit("c")
    c.run_until(lambda _: next(asked) > 5 and at_once(), within="2s")
"""
SELF = "os.kill(os.getpid(), signal.{})"
THREAD = "threading.Thread(target=os._exit, args=(1,)).start() or time.sleep(9)"
ALARM = """signal.signal(signal.SIGALRM, lambda *_: pytest.fail("too slow"))
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    while True: pass"""


def run(folder: Path, text: str, *options: str) -> str:
    """Run ``text`` in a pytest subprocess; return its stdout and stderr."""
    (folder / "test_page.py").write_text(text)
    line = [sys.executable, "-m", "pytest", "-p", "chainsim.pytest_plugin", "-q"]
    done = subprocess.run(
        [*line, "--chainsim-seeds=3:4", *options],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=100,
        check=False,
    )
    return done.stdout


def replayable(chainsim: Chainsim, folder: Path, output: str) -> Scenario:
    """Assert that one run was saved and the printed command replays it; return its scenario."""
    assert "test_page.py::test_it[seed3]" in output
    assert "Seed 3: cut short" in output
    (line,) = re.findall(r"^python -m chainsim replay runs/\S+$", output, re.M)
    (run,) = (folder / "runs").iterdir()
    assert line.endswith(f"runs/{run.name}")
    assert chainsim(*line.split()[3:]).returncode == 0
    return load(str(run / "scenario.toml"))


@pytest.mark.parametrize(
    ("how", "options"),
    [
        (SELF.format("SIGKILL"), ()),
        pytest.param(SELF.format("SIGTERM"), (), marks=pytest.mark.acceptance),
        (SELF.format("SIGINT"), ()),
        (SELF.format("SIGKILL"), ("-pxdist", "-n1", "--max-worker-restart=0")),
        pytest.param(THREAD, (), marks=pytest.mark.acceptance),
        (ALARM, ()),
    ],
    ids=["SIGKILL", "SIGTERM", "Ctrl-C", "a worker's SIGKILL", "exit from a thread", "time-out"],
)
def test_killed_or_timed_out_test_leaves_a_replayable_run(
    chainsim: Chainsim, tmp_path: Path, how: str, options: tuple[str]
) -> None:
    scenario = replayable(chainsim, tmp_path, run(tmp_path, HANGS.format(how=how), *options))
    assert scenario.seed == 3
    assert scenario.duration > 2_000_000
    assert [fault.until for fault in scenario.faults] == [300_003], "healed"
    (script,) = scenario.workload
    assert len(script.steps) == 3  # type: ignore[attr-defined]


def test_run_killed_with_its_watchdog_is_recovered_by_the_next_pytest_run(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    """Stopping a container kills both processes."""
    shell = "from chainsim.testing.failure_reports import black_box; black_box._open.shell.kill()"
    output = run(tmp_path, HANGS.format(how=f"{shell}; {SELF.format('SIGKILL')}"))
    assert "replay" not in output
    (left,) = (tmp_path / "runs").iterdir()
    assert left.name.startswith(black_box.PREFIX)
    replayable(chainsim, tmp_path, run(tmp_path, "def test_other(cluster): cluster().settle()"))


def test_recorder_file_grows_beyond_its_initial_size_without_losing_steps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    box = black_box.BlackBox(Path("runs"))
    box.begin("long")
    c = cluster()
    steps = 0
    while box._end < 2 * black_box.INITIAL_SIZE:
        c.submit("a")
        steps += 1
        box.keep(c._recording, steps)
    box.close()
    assert "long didn't end" in capfd.readouterr().err
    (run,) = (tmp_path / "runs").iterdir()
    assert load(str(run / "scenario.toml")).workload == c.scenario.workload
    assert steps == len(c.scenario.workload[0].steps)  # type: ignore[attr-defined]
