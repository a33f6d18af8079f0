"""The planted bugs of QBFT: each plants, and goes without a trace."""

from __future__ import annotations

import pytest

from chainsim.explore.outcome import BROKEN, Outcome, run_seed
from chainsim.explore.planting import Planted, load, planted
from scenarios.loader import load_text
from tests.mutants import MUTANTS, further, qbft
from tests.unit.explore.support import QUICK, a_job

MODULE = "tests.mutants.qbft"


def played() -> Outcome:
    base = load_text(QUICK, overrides=["consensus.protocol=qbft"])
    return run_seed(base, "swarm", a_job().model, 1)


@pytest.fixture(scope="module")
def clean() -> Outcome:
    return played()


def test_no_table_shares_a_number() -> None:
    assert list(load(MODULE)) == sorted(qbft.MUTANTS)
    assert not set(qbft.MUTANTS) & {*MUTANTS, *further.MUTANTS}


@pytest.mark.parametrize("number", sorted(qbft.MUTANTS))
def test_it_goes_without_a_trace(number: int, clean: Outcome) -> None:
    with planted(Planted(MODULE, number)):
        found = played().found
    assert BROKEN not in {each.check for each in found}, "the patch no longer fits the code"
    assert played() == clean
