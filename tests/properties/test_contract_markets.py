"""An order book and repos raise no alarm amid orders of authorities, coupons and crashes."""

import warnings
from collections import Counter
from collections.abc import Sequence

import pytest

import chainsim
from tests.cases import sized
from tests.properties.contract_markets import PROTOCOLS, contract_market
from tests.simulation.steps.verb_market import codes

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

SEEDS = sized([range(3)], [range(first, first + 50) for first in range(0, 300, 50)])
GOVERNED_SEEDS = sized([range(2)], [range(first, first + 25) for first in range(0, 200, 25)])


def protocols_of(seed: int) -> Sequence[str]:
    """Below full size, the protocols take turns by seed."""
    return sized([PROTOCOLS[seed % len(PROTOCOLS)]], PROTOCOLS)


def events_of(run) -> Counter:
    """Counts the kinds of settlements, and the types of transactions that ended a reservation."""
    events = Counter(row["kind"] for row in run.settlements.rows())
    for row in run.postings.rows():
        if row["partition"] == "reserved" and row["delta_minor"] < 0:
            events[row["type"]] += 1
    return events


def checked_events(seed: int, protocol: str, **options: bool) -> Counter:
    """Runs a generated market, which must pass all checks."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # Some opening balances are above a limit.
        run = chainsim.run(contract_market(seed, protocol, **options))
    assert run.failures == (), f"seed {seed} under {protocol}"
    assert "no result" not in codes(run), f"seed {seed} under {protocol}"
    return events_of(run)


@pytest.mark.parametrize("seeds", SEEDS, ids=lambda seeds: f"from{seeds.start}")
def test_generated_markets_with_contracts_pass_all_checks(seeds):
    events = Counter()
    for seed in seeds:
        for protocol in protocols_of(seed):
            events += checked_events(seed, protocol)
    assert {"trade", "coupon", "redemption", "FORCED_TRANSFER", "REDEEM"} <= events.keys()


@pytest.mark.parametrize("seeds", GOVERNED_SEEDS, ids=lambda seeds: f"from{seeds.start}")
def test_generated_markets_with_a_governed_bond_pass_all_checks(seeds):
    events = Counter()
    for seed in seeds:
        for protocol in protocols_of(seed):
            events += checked_events(seed, protocol, is_governed=True)
    assert {"trade", "coupon", "redemption", "PAY_DUE"} <= events.keys()
