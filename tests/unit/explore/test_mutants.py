"""The main table of mutants: they apply, revert cleanly and are detected."""

from __future__ import annotations

import pytest

from chainsim.checks import SPECIFICATION
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import NoMutants, Planted, load, planted
from chainsim.explore.sweep.outcome import BROKEN, Outcome
from chainsim.explore.sweep.strategies import run_seed
from scenarios.loader import load as load_scenario
from tests.mutants import MUTANTS
from tests.unit.explore.support import a_job

APPLICABLE = [number for number, mutant in MUTANTS.items() if mutant.apply is not None]


def test_the_mutant_table_is_complete_and_explains_inapplicable_rows() -> None:
    assert list(load()) == list(range(1, 33))
    assert all(mutant.number == number for number, mutant in MUTANTS.items())
    assert all(mutant.note for mutant in MUTANTS.values() if mutant.apply is None)


@pytest.mark.parametrize("number", APPLICABLE)
def test_a_mutant_applies_and_reverts_cleanly(number: int, clean: Outcome) -> None:
    job = a_job()
    with planted(Planted("tests.mutants", number)):
        found = run_seed(job.base, job.strategy, job.model, 1).found
    assert BROKEN not in {each.check for each in found}, "the patch no longer fits the code"
    assert run_seed(job.base, job.strategy, job.model, 1) == clean


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "checks"),
    [
        (2, {"agreement"}),
        (3, {"chain-integrity"}),
        (8, {"agreement", "no-honest-accused"}),
        (21, {"liveness"}),
        (23, {"one-signed-digest", "agreement", "durability"}),
    ],
)
def test_crash_and_network_faults_detect_simple_mutants_within_150_seeds(
    number: int, checks: set[str]
) -> None:
    job = a_job("random")
    with planted(Planted("tests.mutants", number)):
        for seed in range(150):
            found = run_seed(job.base, job.strategy, job.model, seed).found
            if {each.check for each in found} & checks:
                return
    pytest.fail("not found in 150 seeds")


def test_violations_found_before_an_exception_are_reported_with_it() -> None:
    """Without watermarks, the specification is violated long before an assertion fails."""
    base = load_scenario("explore-base")
    with planted(Planted("tests.mutants", 17)):
        outcomes = (run_seed(base, "random", model_of(base), seed) for seed in range(2024, 2300))
        seed = next(o.seed for o in outcomes if o.found and o.found[0].check == BROKEN)
        outcome = run_seed(base, "random", model_of(base), seed, further=(SPECIFICATION,))
    broken, *before = outcome.found
    assert (broken.check, broken.kind) == (BROKEN, "error")
    assert outcome.key == ("error", BROKEN, broken.category, ())
    assert broken.detail.startswith(broken.category)
    assert (before[-1].check, before[-1].kind) == (SPECIFICATION, "safety")
    assert "rule 3: accepted a proposal above the high watermark" in before[-1].detail


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "first", "check"), [(31, 210, "coupons"), (32, 0, "delivery-versus-payment")]
)
def test_ledger_mutants_violate_a_money_check(number: int, first: int, check: str) -> None:
    base = load_scenario(MUTANTS[number].base)
    for seed in range(first, first + 40):
        with planted(Planted("tests.mutants", number)):
            found = run_seed(base, "swarm", model_of(base), seed).found
        if check in {each.check for each in found}:
            assert run_seed(base, "swarm", model_of(base), seed).found == ()
            return
    pytest.fail("not found in 40 seeds")


def test_loading_a_missing_mutant_table_gives_a_clear_error() -> None:
    with pytest.raises(NoMutants, match="run from the root of a checkout"):
        load("no_such_package.mutants")
    with pytest.raises(NoMutants, match="has no table MUTANTS"):
        load("chainsim.exit_codes")
