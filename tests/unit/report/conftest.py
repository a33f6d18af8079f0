"""One recorded run with faults, replayed once for all report tests."""

import json
from pathlib import Path
from typing import Any

import pytest

from chainsim.report.replay.observed import Observed, observe
from chainsim.runs.folder_writing.recorded import run_recorded
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.simulation.runs import BASE

STORY = """
title = "A primary crashes <script>alert(1)</script>, and another contradicts itself"
"""

FAULTS = """
[[workload]]
kind = "transfers"
rate = "20/s"
start = "4s"
stop = "5s"

[[faults]]
kind = "crash"
node = "v0"
at = "1s"
for = "2s"

[[faults]]
kind = "byzantine"
behaviour = "conflicting-votes"
node = "v1"
at = "4s"
for = "1s"

[[faults]]
kind = "link"
from = ["v2"]
to = ["v3"]
loss = 0.3
duplicate = 0.2
at = "500ms"
until = "5s"

[expect]
safety = "holds"
min_height = 1000
beside = "undisturbed"
"""
"""``min_height`` fails, so that the report has a failure to show."""

HOLIDAY = """
schema = 6
name = "holiday"
duration = "25h"
calendar = { start = 2027-03-26, day = "24h", skip_closed_days = true }
consensus.signatures = "fast"
validators = [
  { id = "bsp", name = "Bangko <b>Sentral</b>", role = "central-bank", city = "karachi" },
  { id = "v1", city = "karachi" },
  { id = "v2", city = "dubai" },
  { id = "v3", city = "dubai" },
]
observers = [{ id = "audit", city = "dubai" }]

[genesis]
include = "none"
currencies = ["PHP"]
parties = [{ id = "bsp", role = "central-bank" }, { id = "b", role = "bank", city = "dubai" }]
accounts = [
  { id = "bsp/cash", owner = "bsp", balance = ["1000000.00 PHP"] },
  { id = "b/cash", owner = "b", balance = ["1000000.00 PHP"] },
]

[[workload]]
kind = "transfers"
rate = "2/m"
arrivals = "even"
start = "24h10m"
stop = "24h25m"

[[faults]]
kind = "crash"
node = "city:karachi"
at = "24h15m"
for = "5m"
"""
"""Real days from a Friday, with an outage on Monday from 00:15 to 00:20."""


def scenario_text() -> str:
    """The TOML text of the shared scenario."""
    return BASE.format(n=4).replace('name = "small"', f'name = "small"{STORY}') + FAULTS


def recorded(runs: Path, scenario: Scenario | None = None) -> Path:
    """Records ``scenario``, or the shared one, in ``runs``; returns the run folder."""
    scenario = scenario or load_text(scenario_text())
    return Path(run_recorded(scenario, runs, "milestones").run_dir)


@pytest.fixture(scope="session")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The shared run's folder, traced at milestone level. Tests must not write to it."""
    return recorded(tmp_path_factory.mktemp("runs"))


@pytest.fixture(scope="session")
def summary(folder: Path) -> Any:
    """The shared run's ``summary.json`` as plain JSON values."""
    return json.loads((folder / "summary.json").read_text("utf-8"))


@pytest.fixture(scope="session")
def observed(folder: Path) -> Observed:
    """The report data of the shared run."""
    return observe(load(str(folder / "scenario.toml")), folder, slices=True)


@pytest.fixture(scope="session")
def html(observed: Observed) -> str:
    """The HTML report of the shared run."""
    pytest.importorskip("bokeh", reason="Bokeh draws the report: the extra `report`")
    from chainsim.report.pages.page import page

    return page(observed)


@pytest.fixture
def no_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    """For tests of a page's text: figures are made but not serialised, which takes longest."""
    pages = pytest.importorskip("chainsim.report.pages.page", reason="Bokeh draws the report")
    monkeypatch.setattr(pages, "_serialise_figures", lambda _: ({}, {}))
