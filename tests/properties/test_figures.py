"""Every output of a generated scenario shows the figures that are recomputed from its trace."""

import ast
import sys
from pathlib import Path

import pytest

import chainsim
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.runs.follow_ups.needs import NOTHING
from tests.cases import sized
from tests.properties import recount
from tests.properties.figures import compare

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_trials")]

SITUATIONS = {
    2: "never-sent requests",
    3: "saturation",
    4: "client downtime that counts",
    12: "an absent rate",
    19: "refused requests",
    29: "an outage at the end",
}
"""Seeds, each with a situation that its run must contain."""


@pytest.mark.parametrize("seed", sized(SITUATIONS, range(46)))
def test_summary_figures_equal_an_independent_recount_for_generated_scenarios(seed):
    outcome = compare(seed)
    assert outcome.mismatches == []
    assert seed not in SITUATIONS or SITUATIONS[seed] in outcome.covered


def test_the_recount_imports_only_the_standard_library():
    nodes = list(ast.walk(ast.parse(Path(recount.__file__).read_text(encoding="utf-8"))))
    modules = [it.name for node in nodes if isinstance(node, ast.Import) for it in node.names]
    modules += [node.module for node in nodes if isinstance(node, ast.ImportFrom)]
    assert {module.partition(".")[0] for module in modules} <= sys.stdlib_module_names


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_independent_recount_detects_a_leader_change_without_reading_the_summary(
    tmp_path, protocol
):
    """The links are so slow and lossy that they could explain a gap of this length."""
    scenario = {
        "name": "slow-links",
        "duration": "20s",
        "validators": 4,
        "calendar": {"day": "12s", "hours": "04:00-12:00"},
        "network": {"latency": {"kind": "constant", "value": "40ms"}, "loss": "0.01%"},
        "consensus": {"protocol": protocol, "request_timeout": "600ms", "signatures": "fast"},
        "workload": [{"kind": "transfers", "rate": "20/s", "start": "2s", "stop": "4s"}],
        "faults": [{"kind": "crash", "node": "primary", "at": "3s"}],
    }
    summary = run_recorded(chainsim.load(scenario), tmp_path, "milestones", needs=NOTHING)
    expected = recount.recount(Path(summary.run_dir), borrow=False).figures
    assert 500_000 < expected["time_down"] <= summary.figures["time_down"]
    assert summary.figures["uptime_ppm"] == pytest.approx(expected["uptime_ppm"], abs=25_000)
