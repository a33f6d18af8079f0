"""Fixtures that run the command line in an empty folder.

``chainsim`` runs it in the test's process, which is fast. ``process`` uses a subprocess, for tests
of pipes, signals, hash seeds and start-up.
"""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from chainsim.cli import entry

ROOT = Path(__file__).parents[3]
UNWANTED = ("NO_COLOR", "FORCE_COLOR", "COLUMNS", "PYTHONOPTIMIZE", "TTY_COMPATIBLE")
"""Environment variables that would change the output's colour or width, or strip assertions."""

SMALL = """
schema = 6
name = "small"
seed = 5
duration = "20s"
ends_with_work = true
calendar.day = "20s"
validators = 4
[consensus]
signatures = "fast"
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "10/s"
start = "1s"
stop = "2s"
[expect]
min_height = 1
"""

Done = subprocess.CompletedProcess[str]
Chainsim = Callable[..., Done]


def environment(**extra: str) -> dict[str, str]:
    """A clean subprocess environment that imports the checkout's packages."""
    kept = {name: value for name, value in os.environ.items() if name not in UNWANTED}
    return {**kept, "PYTHONPATH": str(ROOT), "TERM": "xterm", **extra}


@pytest.fixture
def chainsim(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Chainsim:
    """Runs a command in-process; keyword arguments set environment variables. ``main`` is the entry
    point, for a program other than chainsim."""
    monkeypatch.chdir(tmp_path)
    for name in UNWANTED:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("TERM", "xterm")

    def run(*arguments: str, main: Callable[..., None] | None = None, **extra: str) -> Done:
        with monkeypatch.context() as changed, pytest.raises(SystemExit) as end:
            for name, value in extra.items():
                changed.setenv(name, value)
            (main or entry.main)(arguments)
        captured = capsys.readouterr()
        assert isinstance(end.value.code, int)
        return Done(arguments, end.value.code, captured.out, captured.err)

    return run


@pytest.fixture
def small(tmp_path: Path) -> str:
    """Writes a short scenario into the working folder and returns its path."""
    (tmp_path / "small.toml").write_text(SMALL)
    return "./small.toml"


@pytest.fixture
def process(tmp_path: Path) -> Chainsim:
    """Like ``chainsim``, in a process of its own."""

    def run(*arguments: str, **extra: str) -> Done:
        return subprocess.run(
            [sys.executable, "-m", "chainsim", *arguments],
            cwd=tmp_path,
            env=environment(**extra),
            capture_output=True,
            text=True,
            encoding="utf-8",
            timeout=100,
            check=False,
        )

    return run
