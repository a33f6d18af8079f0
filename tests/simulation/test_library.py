"""Every shipped scenario meets its expectations under one seed; ``make scenarios`` runs more."""

from __future__ import annotations

from pathlib import Path

import pytest

from chainsim.results.story.facts import story_of
from chainsim.results.story.wording import sentences_of
from chainsim.runs.build import build
from chainsim.runs.recorded import summarise
from scenarios import loader
from tests.cases import sized, slow_if
from tests.simulation.library import NAMES
from tools.acceptance.scenarios import FAST

SEED = 4
RUN_ELSEWHERE = {
    "add-and-remove-validator": "test_membership.py",
    "chaotic-start": "test_classics.py",
    "checkpoint-lag-state-transfer": "test_state_transfer.py",
    "colluders-fork": "test_forensics.py",
    "key-rotation": "test_membership.py",
    "lone-prepared-is-discarded": "test_classics.py",
    "missed-two-view-changes": "test_classics.py",
    "observer-follows": "test_light_observers.py",
    "only-the-primary-committed": "test_classics.py",
    "overseas-retail-bond": "test_quoted_figures.py",
    "proactive-recovery": "test_membership.py",
    "state-transfer-source-lies": "test_state_transfer.py",
    "weekly-bills-egypt": "test_weekly_bills.py",
}
"""Scenarios that another file runs unchanged, and requires to pass."""
UNDER_LOAD = ("delayed-proposals", "flooding-client", "forced-view-changes")
"""Attacks under a long load, of which other files have short versions."""
CASES = sized([name for name in NAMES if name not in (*RUN_ELSEWHERE, *UNDER_LOAD)], NAMES)
QUICK = (
    "all-restart",
    "coupon-day-partition",
    "court-order",
    "dollar-bill-and-floater",
    "equivocating-primary",
    "gridlock",
    "partition-heal",
    "primary-crash",
    "quick",
    "sealed-sukuk-auction",
    "upgrade-and-new-holiday",
)
"""The scenarios of ``make test``."""


@pytest.mark.parametrize(("name", "file"), RUN_ELSEWHERE.items())
def test_each_scenario_skipped_here_appears_in_the_test_file_said_to_cover_it(
    name: str, file: str
) -> None:
    assert name in (Path(__file__).parent / file).read_text("utf-8")


@pytest.mark.parametrize("name", slow_if(lambda name: name not in QUICK, CASES))
def test_every_shipped_scenario_meets_its_expectations_and_attributes_its_losses(name: str) -> None:
    scenario = loader.load(name, FAST, SEED)
    result = build(scenario, memoise=True).run()
    story = " ".join(sentences_of(story_of(summarise(scenario, result, 0), scenario)))
    assert result.exit_code == 0, story
    assert not [check for check in result.checks if check.kind == "coverage" and check.findings]
    assert "expect.beside" not in story, "a scenario with faults and losses must compare"


def test_the_national_day_attributes_its_losses() -> None:
    assert loader.load("national-day").expect.beside
