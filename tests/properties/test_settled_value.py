"""The settled value of a summary equals a recount from the exported entries, without refunds."""

import warnings

import pytest

import chainsim
from chainsim.chain.export.tables import write_tables
from tests.cases import sized
from tests.properties.limited_markets import UNIT, limited_market
from tests.properties.settled_value import settled_value

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


def with_small_offers(market):
    """The market with offers of four units, which three orders mostly oversubscribe."""
    for step in market["steps"]:
        if step.get("tx") == "OFFER_OPEN":
            step["body"]["amount"] = f"{4 * UNIT} USD BOND"
    return market


@pytest.mark.parametrize("seeds", sized([range(6, 11)], [range(1, 51), range(51, 101)]))
def test_settled_value_of_limited_markets_equals_a_recount_of_their_exports(seeds, tmp_path):
    refunds = 0
    for seed in seeds:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # Some opening balances are above a limit.
            scenario = chainsim.load(with_small_offers(limited_market(seed)))
            run = chainsim.run(scenario, out=tmp_path)
        write_tables(run.folder / "chain.sqlite", tmp_path)
        settled = {line.asset: line.settled.value for line in run.summary.money.totals}
        expected = settled_value(tmp_path)
        assert {asset: value for asset, value in settled.items() if value} == expected, seed
        refunds += run.settlements["kind"].count("refund")
    assert refunds
