"""QBFT mutants apply, revert cleanly and are detected."""

from __future__ import annotations

import pytest

from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Planted, load, planted
from chainsim.explore.sweep.outcome import BROKEN, Outcome
from chainsim.explore.sweep.strategies import run_seed
from scenarios import loader
from tests.mutants import MUTANTS, further, qbft
from tests.unit.explore.support import QUICK, a_job

MODULE = "tests.mutants.qbft"


def played() -> Outcome:
    base = loader.load_text(QUICK, overrides=["consensus.protocol=qbft"])
    return run_seed(base, "swarm", a_job().model, 1)


@pytest.fixture(scope="module")
def clean() -> Outcome:
    return played()


def test_qbft_mutant_numbers_do_not_collide_with_other_tables() -> None:
    assert list(load(MODULE)) == sorted(qbft.MUTANTS)
    assert not set(qbft.MUTANTS) & {*MUTANTS, *further.MUTANTS}


@pytest.mark.slow
@pytest.mark.parametrize("number", sorted(qbft.MUTANTS))
def test_a_qbft_mutant_applies_and_reverts_cleanly(number: int, clean: Outcome) -> None:
    with planted(Planted(MODULE, number)):
        found = played().found
    assert BROKEN not in {each.check for each in found}, "the patch no longer fits the code"
    assert played() == clean


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "seed", "flaw"),
    [
        (403, 81, "PREPARE of round 0 at height 2"),
        (404, 20, "PREPARE of round 0 at height 2"),
        (410, 8, "ROUND-CHANGE without a valid signature"),
    ],
)
def test_an_unjustified_proposal_is_detected_without_a_fork(
    number: int, seed: int, flaw: str
) -> None:
    base = loader.load("explore-base", ["consensus.protocol=qbft"])
    with planted(Planted(MODULE, number)):
        (found,) = run_seed(base, "swarm", model_of(base), seed).found
    assert found.category == "unjustified-proposal"
    assert flaw in found.detail
    assert not run_seed(base, "swarm", model_of(base), seed).found
