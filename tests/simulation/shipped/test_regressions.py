"""Runs every scenario in ``regressions/``."""

from pathlib import Path

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.runs.regressions import FOLDER, keep
from scenarios.loader import load
from tests.mutants.counterexamples import saved

pytestmark = pytest.mark.slow

KEPT = sorted((Path(__file__).parents[3] / FOLDER).glob("*.toml"))


def test_the_regressions_folder_is_not_empty() -> None:
    assert KEPT


@pytest.mark.parametrize("path", KEPT, ids=lambda path: path.stem)
def test_each_regression_scenario_passes_all_checks(path: Path) -> None:
    scenario = load(path.as_posix())
    outcome = run_scenario(scenario, further=judges(scenario))
    assert outcome.found == run_on_ledger(scenario).found == ()
    assert outcome.height, "a run in which nothing happens shows nothing"


def test_a_saved_regression_fails_only_while_its_mutant_is_applied(tmp_path: Path) -> None:
    fork = Planted("tests.mutants", 2)
    with planted(fork):
        failing = saved("2")
        check = run_scenario(failing).found[0].check
        path = keep(failing, check, "seed 1 of\nsomething", tmp_path / "new")
        assert keep(failing, check, "again", tmp_path / "new") == path
        assert run_scenario(load(path.as_posix())).found[0].check == check
    assert path.name.startswith(f"counterexample-{check}-")
    assert run_scenario(load(path.as_posix())).found == ()
