"""A stress test says when its fast path fails to reproduce the run without faults."""

import json
from pathlib import Path

import pytest

from chainsim.studies.stress.screening.punctual import Punctual
from tests.simulation.studies.screened_day import DAY

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

NOTE = "its fast path did not reproduce the run without faults"


def test_the_terminal_the_json_and_the_method_name_the_fallback(chainsim, tmp_path, monkeypatch):
    monkeypatch.setattr(Punctual, "equivalent_rows", lambda _sums: ())
    (tmp_path / "day.toml").write_text(DAY)
    command = ("stress", "day.toml", "--jobs", "1", "--targets", "a,b,c", "--every", "6h")
    assert NOTE in " ".join(chainsim(*command).stdout.split())
    result = json.loads(chainsim(*command, "--json", "--resume").stdout)
    paths = {(run["estimate"] or run["money"])["screening_path"] for run in result["runs"]}
    assert paths == {"fallback"}
    assert NOTE in Path(result["page"]).read_text().partition('id="method"')[2]
