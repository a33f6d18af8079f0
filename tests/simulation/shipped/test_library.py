"""Every shipped scenario meets its expectations under one seed; ``make scenarios`` runs more."""

from importlib import import_module
from pathlib import Path

import pytest

from scenarios import loader
from tests.cases import sized
from tests.shipped_runs import ShippedRun
from tests.simulation.shipped.library import NAMES, RUN_ELSEWHERE, check_shipped_run

UNDER_LOAD = ("delayed-proposals", "flooding-client", "forced-view-changes")
"""Attacks under a long load, of which other files have short versions."""
UNDER_QBFT = ("future-flood", "late-joiner", "mangled-messages")
"""``test_library_under_qbft`` holds these to their expectations."""
FULL_SIZE_ONLY = (*RUN_ELSEWHERE, *UNDER_LOAD, *UNDER_QBFT)
CASES = sized([name for name in NAMES if name not in FULL_SIZE_ONLY], NAMES)


def marks_of(module_or_test: object) -> list[pytest.Mark | pytest.MarkDecorator]:
    marks = getattr(module_or_test, "pytestmark", [])
    return marks if isinstance(marks, list) else [marks]


@pytest.mark.parametrize(("name", "module_name"), RUN_ELSEWHERE.items())
def test_each_scenario_skipped_here_has_a_test_in_ci_that_must_run_it(
    name: str, module_name: str
) -> None:
    (path,) = Path(__file__).parents[1].glob(f"*/{module_name}.py")
    module = import_module(f"tests.simulation.{path.parent.name}.{module_name}")
    wanted = pytest.mark.runs_shipped(name).mark
    tests = [test for key, test in vars(module).items() if key.startswith("test_")]
    (test,) = [test for test in tests if wanted in marks_of(test)]
    # Any other mark, such as `acceptance` or `skip`, could keep the test out of CI.
    marks = {mark.name for mark in marks_of(module) + marks_of(test)}
    assert marks <= {"runs_shipped", "slow", "parametrize"}


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_every_shipped_scenario_meets_its_expectations_and_attributes_its_losses(
    shipped_run: ShippedRun, name: str
) -> None:
    check_shipped_run(shipped_run(name), loader.load(name))


def test_the_national_day_attributes_its_losses() -> None:
    assert loader.load("national-day").expect.beside
