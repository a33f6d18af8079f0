"""No movement breaks a limit on holders without an exemption, and no refusal or lapse is wrong."""

import warnings
from collections import Counter

import pytest

import chainsim
from chainsim.explore.mutants import Planted, planted
from tests.cases import sized
from tests.properties.limit_oracle import CODES, Oracle
from tests.properties.limited_markets import limited_market

pytestmark = pytest.mark.slow


def judged(seed):
    """The run of a seed's market, and the oracle that has replayed it."""
    market = limited_market(seed)
    if seed % 2:
        # Old version: up to this one, every refusal says how much would have fitted.
        market["genesis"]["rules_version"] = 11
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # Some opening balances are above a limit.
        run = chainsim.run(chainsim.load(market))
    oracle = Oracle(market)
    oracle.replay(list(run.transactions.rows()), list(run.postings.rows()))
    return run, oracle


@pytest.mark.parametrize(
    "seeds", sized([range(7, 11)], [range(n, n + 50) for n in (1, 51, 101, 151)])
)
def test_limits_refuse_exactly_the_movements_that_break_them(seeds):
    seen = Counter()
    for seed in seeds:
        run, oracle = judged(seed)
        assert (oracle.errors, run.failures) == ([], ()), f"seed {seed}"
        seen += oracle.seen
    assert all(seen[code] for code in CODES), seen


@pytest.mark.acceptance
@pytest.mark.parametrize("number", [607, 608, 609, 610])
def test_the_oracle_finds_each_mutant_of_the_limits(number):
    with planted(Planted("tests.mutants.ledger", number)):
        assert any(judged(seed)[1].errors for seed in range(1, 201))
