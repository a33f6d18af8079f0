"""``chainsim report``: where its file goes, and what it says when it can't be drawn."""

from __future__ import annotations

import filecmp
import json
from pathlib import Path

import pytest

from chainsim.cli import report
from tests.unit.cli.conftest import SMALL, Chainsim


def recorded(chainsim: Chainsim, *options: str) -> Path:
    Path("small.toml").write_text(SMALL)
    done = chainsim("run", "small.toml", *options)
    assert done.returncode == 0, done.stderr
    (folder,) = Path("runs").iterdir()
    return folder


def test_it_goes_into_the_runs_folder_and_is_the_same_each_time(
    chainsim: Chainsim, process: Chainsim
) -> None:
    """Nothing of the clock, the machine or the process is in it."""
    folder = recorded(chainsim)
    done = process("report", "@last", PYTHONHASHSEED="1")
    assert (done.returncode, done.stdout) == (0, f"{folder}/report.html\n")
    assert (folder / "report.html").read_text("utf-8").startswith("<!DOCTYPE html>")
    assert "messages are drawn" in done.stderr
    done = process("report", str(folder), "-o", "again.html", PYTHONHASHSEED="2")
    assert (done.returncode, done.stdout) == (0, "again.html\n"), done.stderr
    assert filecmp.cmp("again.html", folder / "report.html", shallow=False)
    assert str(Path.cwd()) not in Path("again.html").read_text("utf-8")


@pytest.mark.parametrize("level", ["off", "messages"])
def test_whatever_was_recorded(chainsim: Chainsim, level: str) -> None:
    recorded(chainsim, "--trace", level)
    assert chainsim("report", "@last", "-o", "x.html").returncode == 0
    assert Path("x.html").exists()


def test_another_run_than_the_recorded_one_is_not_drawn(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    text = (folder / "scenario.toml").read_text("utf-8").replace("seed = 5", "seed = 6")
    (folder / "scenario.toml").write_text(text)
    done = chainsim("report", "@last")
    assert done.returncode == 5
    assert "first at milestone" in done.stderr
    assert not (folder / "report.html").exists()


def test_a_run_that_comes_out_otherwise_by_now_is_drawn_as_recorded(chainsim: Chainsim) -> None:
    """As one that an earlier version recorded."""
    folder = recorded(chainsim)
    text = (folder / "scenario.toml").read_text("utf-8")
    changed = text.replace('fsync = "2ms"', 'fsync = "3ms"', 1)
    assert changed != text
    (folder / "scenario.toml").write_text(changed)
    done = chainsim("report", "@last")
    assert done.returncode == 0, done.stderr
    assert "Drawn from the recording" in done.stderr
    assert "drawn from the recording" in (folder / "report.html").read_text("utf-8")


def test_a_run_without_summary(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    (folder / "summary.json").unlink()
    done = chainsim("report", "small")
    assert done.returncode == 2
    assert "holds no summary.json" in done.stderr


def test_without_bokeh_it_says_what_to_do(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded(chainsim)
    monkeypatch.setattr(report, "find_spec", lambda name: None)
    done = chainsim("report", "@last")
    assert done.returncode == 2
    assert "needs Bokeh" in done.stderr
    assert "make report" in done.stderr
    assert "-m pip install bokeh" in done.stderr


def test_wrong_targets_are_refused_before_the_run_is_played(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded(chainsim)
    assert chainsim("report", "nothing").returncode == 2
    monkeypatch.delattr(report, "_observed")
    done = chainsim("report", "@last", "-o", "no/such/folder.html")
    assert done.returncode == 2
    assert "can't write no/such/folder.html" in done.stderr


def test_a_damaged_recording_is_no_traceback(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    summary = json.loads((folder / "summary.json").read_text("utf-8"))
    del summary["height"]
    (folder / "summary.json").write_text(json.dumps(summary))
    done = chainsim("report", "@last")
    assert done.returncode == 2
    assert "can't be read" in done.stderr


def test_a_trace_for_perfetto(chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = recorded(chainsim)
    monkeypatch.setattr(report, "find_spec", lambda name: None)  # Bokeh isn't needed
    done = chainsim("report", "@last", "--format", "perfetto")
    assert (done.returncode, done.stdout) == (0, f"{folder}/perfetto.json\n")
    assert json.loads((folder / "perfetto.json").read_text("utf-8"))["traceEvents"]
