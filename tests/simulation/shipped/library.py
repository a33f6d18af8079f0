"""The shipped scenarios that are short enough to run in tests, and what their runs must pass."""

from pathlib import Path

from chainsim.api.chains import verify_folder
from chainsim.report.wording.settlements.money import defaulted_phrase
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import RunSummary
from scenarios import loader
from scenarios.schema import Scenario
from tests.unit.cli.printed import brief, fits_one_screen, told

LONG = ("crash-while-paying-10000", "lossy-100-validators", "national-day")
"""The longest scenarios, which ``make scenarios`` runs."""
NAMES = [name for name in loader.shipped() if name not in LONG]
RUN_ELSEWHERE = {
    "add-and-remove-validator": "test_membership",
    "chaotic-start": "test_classics",
    "checkpoint-lag-state-transfer": "test_state_transfer",
    "colluders-fork": "test_forensics",
    "diverged-validator": "test_diverge",
    "key-rotation": "test_membership",
    "lone-prepared-is-discarded": "test_classics",
    "missed-two-view-changes": "test_classics",
    "observer-follows": "test_light_observers",
    "only-the-primary-committed": "test_classics",
    "overseas-retail-bond": "test_quoted_figures",
    "proactive-recovery": "test_membership",
    "state-transfer-source-lies": "test_state_transfer",
    "weekly-bills-egypt": "test_weekly_bills",
}
"""Scenarios that ``test_library`` leaves to a test marked ``runs_shipped`` in another module."""


def check_shipped_run(summary: RunSummary, scenario: Scenario) -> None:
    """Asserts that a stored run met its expectations, attributes its losses, fits one screen,
    and verifies."""
    text = told(summary, scenario)
    assert summary.exit_code == 0, text
    missed = [check for check in summary.checks if check.kind == "coverage" and check.findings]
    assert not missed, missed
    assert "expect.beside" not in text, "a scenario with faults and losses must compare"
    if not outcome_of(summary).violated and not defaulted_phrase(summary.money):
        assert fits_one_screen(summary, scenario), brief(summary, scenario)
    verification = verify_folder(Path(summary.run_dir))
    assert verification.intact, verification
    assert verification.complete, verification
