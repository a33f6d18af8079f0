"""QBFT mutants apply and revert cleanly."""

import pytest

from chainsim.explore.mutants import Planted, load, planted
from chainsim.explore.sweep.outcome import BROKEN, Outcome
from scenarios import loader
from tests.mutants import MUTANTS, further, qbft
from tests.unit.explore.support import QUICK, a_job, run_seed

pytestmark = pytest.mark.slow

MODULE = "tests.mutants.qbft"


def played() -> Outcome:
    base = loader.load_text(QUICK, overrides=["consensus.protocol=qbft"])
    return run_seed(base, "swarm", a_job().model, 1)


def test_qbft_mutant_numbers_do_not_collide_with_other_tables() -> None:
    assert list(load(MODULE)) == sorted(qbft.MUTANTS)
    assert not set(qbft.MUTANTS) & {*MUTANTS, *further.MUTANTS}


def test_every_qbft_mutant_applies_and_reverts_cleanly() -> None:
    clean = played()
    for number in qbft.MUTANTS:
        with planted(Planted(MODULE, number)):
            found = played().found
        assert BROKEN not in {each.check for each in found}, f"{number} no longer fits the code"
    assert played() == clean
