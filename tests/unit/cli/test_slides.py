"""``chainsim report --format pdf|png|svg``: chart files and errors."""

from pathlib import Path

import pytest

from tests.unit.cli.conftest import SMALL, Chainsim

pytestmark = pytest.mark.slow


def test_report_writes_chart_files_given_a_trace_and_a_matching_suffix(chainsim: Chainsim) -> None:
    Path("small.toml").write_text(SMALL)
    assert chainsim("run", "small.toml").returncode == 0
    (run,) = Path("runs").iterdir()
    assert chainsim("report", "@last", "--format", "pdf").stdout == f"{run / 'charts.pdf'}\n"
    done = chainsim("report", "@last", "--format", "svg", "-o", "day.svg")
    assert done.stdout.split() == ["day-answers.svg", "day-waits.svg", "day-shares.svg"]
    assert all(Path(name).stat().st_size for name in done.stdout.split())
    wrong = chainsim("report", "@last", "--format", "png", "-o", "day.pdf")
    assert (wrong.returncode, "ends in .png" in wrong.stderr) == (2, True)
    (run / "trace.jsonl.gz").unlink()
    bare = chainsim("report", "@last", "--format", "pdf")
    assert (bare.returncode, "no trace that can be read" in bare.stderr) == (2, True)
