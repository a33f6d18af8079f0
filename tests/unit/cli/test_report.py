"""``chainsim report``: output files and error messages."""

import filecmp
import json
from pathlib import Path

import pytest

from chainsim.cli.study_run import report
from tests.unit.cli.conftest import SMALL, Chainsim

pytestmark = pytest.mark.slow


def recorded(chainsim: Chainsim, *options: str) -> Path:
    Path("small.toml").write_text(SMALL)
    done = chainsim("run", "small.toml", *options)
    assert done.returncode == 0, done.stderr
    (folder,) = Path("runs").iterdir()
    return folder


def test_report_is_reproducible_and_defaults_to_the_run_folder(
    chainsim: Chainsim, process: Chainsim
) -> None:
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
def test_report_works_at_every_trace_level(chainsim: Chainsim, level: str) -> None:
    recorded(chainsim, "--trace", level)
    assert chainsim("report", "@last", "-o", "x.html").returncode == 0
    assert Path("x.html").exists()


def test_report_exits_5_if_the_scenario_has_another_seed_than_the_run(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    text = (folder / "scenario.toml").read_text("utf-8").replace("seed = 5", "seed = 6")
    (folder / "scenario.toml").write_text(text)
    done = chainsim("report", "@last")
    assert done.returncode == 5
    assert "first at milestone" in done.stderr
    assert not (folder / "report.html").exists()


def test_report_uses_the_recording_if_the_replay_diverges(chainsim: Chainsim) -> None:
    """Simulates a run recorded by an earlier version."""
    folder = recorded(chainsim)
    text = (folder / "scenario.toml").read_text("utf-8")
    changed = text.replace('fsync = "2ms"', 'fsync = "3ms"', 1)
    assert changed != text
    (folder / "scenario.toml").write_text(changed)
    done = chainsim("report", "@last")
    assert done.returncode == 0, done.stderr
    assert "Drawn from the recording" in done.stderr
    assert "drawn from the recording" in (folder / "report.html").read_text("utf-8")


def test_report_rejects_a_run_without_a_summary(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    (folder / "summary.json").unlink()
    done = chainsim("report", "small")
    assert done.returncode == 2
    assert "has no summary.json" in done.stderr


def test_report_without_bokeh_gives_install_advice(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded(chainsim)
    monkeypatch.setattr(report, "find_spec", lambda name: None)
    done = chainsim("report", "@last")
    assert done.returncode == 2
    assert "needs Bokeh" in done.stderr
    assert done.stderr.endswith(" bokeh matplotlib\n")


def test_report_rejects_an_unwritable_target_before_replaying(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded(chainsim)
    assert chainsim("report", "nothing").returncode == 2
    monkeypatch.delattr(report, "_observed")
    done = chainsim("report", "@last", "-o", "no/such/folder.html")
    assert done.returncode == 2
    assert "can't write no/such/folder.html" in done.stderr


def test_report_rejects_a_damaged_summary(chainsim: Chainsim) -> None:
    folder = recorded(chainsim)
    summary = json.loads((folder / "summary.json").read_text("utf-8"))
    del summary["height"]
    (folder / "summary.json").write_text(json.dumps(summary))
    done = chainsim("report", "@last")
    assert done.returncode == 2
    assert "can't be read" in done.stderr


def test_perfetto_trace_is_written_without_bokeh(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = recorded(chainsim)
    monkeypatch.setattr(report, "find_spec", lambda name: None)  # Bokeh isn't needed
    done = chainsim("report", "@last", "--format", "perfetto")
    assert (done.returncode, done.stdout) == (0, f"{folder}/perfetto.json\n")
    assert json.loads((folder / "perfetto.json").read_text("utf-8"))["traceEvents"]
