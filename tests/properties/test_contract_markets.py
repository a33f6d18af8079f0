"""An order book and repos raise no alarm amid orders of authorities, coupons and crashes."""

import warnings
from collections import Counter

import pytest

import chainsim
from tests.cases import sized
from tests.properties.contract_markets import PROTOCOLS, contract_market
from tests.simulation.steps.verb_market import codes

pytestmark = pytest.mark.slow

SEEDS = sized([range(2)], [range(first, first + 50) for first in range(0, 300, 50)])


def events_of(run) -> Counter:
    """Counts the kinds of settlements, and the types of transactions that ended a reservation."""
    events = Counter(row["kind"] for row in run.settlements.rows())
    for row in run.postings.rows():
        if row["partition"] == "reserved" and row["delta_minor"] < 0:
            events[row["type"]] += 1
    return events


@pytest.mark.parametrize("seeds", SEEDS, ids=lambda seeds: f"from{seeds.start}")
def test_generated_markets_with_contracts_pass_all_checks(seeds):
    events = Counter()
    for seed in seeds:
        for protocol in PROTOCOLS:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # Some opening balances are above a limit.
                run = chainsim.run(contract_market(seed, protocol))
            assert run.failures == (), f"seed {seed} under {protocol}"
            assert "no result" not in codes(run), f"seed {seed} under {protocol}"
            events += events_of(run)
    assert {"trade", "coupon", "redemption", "FORCED_TRANSFER", "REDEEM"} <= events.keys()
