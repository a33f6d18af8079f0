"""The main table of mutants: they apply, revert cleanly and are detected."""

import pytest

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.mutants import NoMutants, Planted, load, planted
from chainsim.explore.sweep.outcome import BROKEN, Outcome, run_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from tests.mutants import MUTANTS
from tests.mutants.counterexamples import saved
from tests.unit.explore.support import a_job, run_seed

pytestmark = pytest.mark.slow

APPLICABLE = [number for number, mutant in MUTANTS.items() if mutant.apply is not None]


def test_the_mutant_table_is_complete_and_explains_inapplicable_rows() -> None:
    assert list(load()) == list(range(1, 33))
    assert all(mutant.number == number for number, mutant in MUTANTS.items())
    assert all(mutant.note for mutant in MUTANTS.values() if mutant.apply is None)


def test_every_mutant_applies_and_reverts_cleanly(clean: Outcome) -> None:
    job = a_job()
    scenario = STRATEGIES[job.strategy].draw(job.base, job.model, 1)
    for number in APPLICABLE:
        with planted(Planted("tests.mutants", number)):
            found = run_scenario(scenario).found
        assert BROKEN not in {each.check for each in found}, f"{number} no longer fits the code"
    assert run_seed(job.base, job.strategy, job.model, 1) == clean


def test_violations_found_before_an_exception_are_reported_with_it() -> None:
    """Without watermarks, the specification is violated long before an assertion fails."""
    with planted(Planted("tests.mutants", 17)):
        outcome = run_scenario(saved("17"), further=(SPECIFICATION,))
    broken, *before = outcome.found
    assert (broken.check, broken.kind) == (BROKEN, "error")
    assert outcome.key == ("error", BROKEN, broken.category, "")
    assert broken.detail.startswith(broken.category)
    assert (before[-1].check, before[-1].kind) == (SPECIFICATION, "safety")
    assert "rule 3: accepted a proposal above the high watermark" in before[-1].detail


def test_loading_a_missing_mutant_table_gives_a_clear_error() -> None:
    with pytest.raises(NoMutants, match="run from the root of a checkout"):
        load("no_such_package.mutants")
    with pytest.raises(NoMutants, match="has no table MUTANTS"):
        load("chainsim.support.exit_codes")
