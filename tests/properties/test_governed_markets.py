"""Verbs of governance follow their rules during faults and attacks, and raise no false alarm."""

import warnings

import pytest

import chainsim
from tests.cases import sized
from tests.properties.governed_markets import governed_market
from tests.simulation.steps.verb_market import codes

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


@pytest.mark.parametrize("seed", sized((0, 2), range(200)))
def test_generated_governance_passes_all_checks_and_every_verb_ends(seed):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        run = chainsim.run(chainsim.load(governed_market(seed)))
    assert run.failures == ()
    assert len(codes(run)) == 12
    assert "no result" not in codes(run)
