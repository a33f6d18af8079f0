"""A sweep counts the faults and changes that took effect, and not those that were only drawn."""

import pytest
from rich.console import Console

from chainsim.explore.sweep.changes import CHANGES
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.report import SweepReport, report
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.terminal import render
from scenarios.loader import load_text
from tests.unit.explore.support import a_job

pytestmark = pytest.mark.slow

CLUSTER = """
schema = 6
duration = "3s"
validators = 5
genesis.include = "cash"
expect.refusals = "ignore"
workload = [
  { kind = "transfers", rate = "1000/s", start = "2s", stop = "2003ms", arrivals = "even" },
]
consensus.checkpoint_interval = 1
consensus.window = 2
consensus.block_interval = "50ms"
consensus.block_max_txs = 9
consensus.signatures = "fast"
consensus.leaders = ["v1"]
"""


def report_of(*additions: str) -> SweepReport:
    """The report of a sweep with one seed for each addition to ``CLUSTER``."""
    sweep = Sweep()
    for addition in additions:
        outcome = run_scenario(load_text(CLUSTER + addition))
        assert outcome.found == ()
        sweep.coverage.update(outcome.coverage)
    return report(a_job(), 0, {}, sweep)


def configure(settings: str) -> str:
    return f'steps = [{{ at = "100ms", configure = {{ {settings} }} }}]'


def test_a_fault_counts_only_in_the_seeds_in_which_it_did_something():
    result = report_of(
        'faults = ["crash node=v2 at=1s for=1s", "mangle type=new-view drop=true at=1s for=1s"]',
        'faults = ["crash node=v2 at=1s for=200ms", "crash node=v3 at=1500ms for=200ms"]',
    )
    assert result.effective_faults == {"crash": 2, "mangle": 0}
    assert result.effective_changes == {}


@pytest.mark.parametrize(
    ("addition", "expected"),
    [
        ('faults = ["remove-validator node=v1 at=100ms"]', {"removal", "all-leaders-removed"}),
        (
            'faults = ["remove-validator node=v2 at=100ms", "add-validator node=v2 at=1s"]',
            {"removal", "readmission"},
        ),
        (configure("block_max_txs = 2"), {"block_max_txs", "new-limit-reached"}),
        (configure("block_max_txs = 20"), {"block_max_txs"}),
        (configure('leaders = "all", block_max_txs = 9'), {"leaders"}),
    ],
)
def test_a_change_counts_only_for_what_it_altered(addition, expected):
    seeds = report_of(addition).effective_changes
    assert seeds == {change: int(change in expected) for change in CHANGES}


def test_the_summary_has_a_line_for_faults_and_one_for_changes():
    console = Console(width=400, record=True)
    console.print(render([report_of('faults = ["remove-validator node=v2 at=100ms"]')], "chainsim"))
    text = console.export_text()
    assert "seeds in which a fault took effect: remove-validator 1\n" in text
    assert "seeds in which a change took effect: admission 0, readmission 0, removal 1, " in text
