"""The value of the differences in a party's holdings."""

from chainsim.results.comparison.gains import gains
from chainsim.results.values.changes import Cost, Gain
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.transactions import FxFixing
from scenarios.loader import load_text
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys

MARKET = """
schema = 6
duration = "1s"
genesis.currencies = ["PKR", "USD"]
genesis.include = "cash"
"""


def test_currencies_are_added_up_in_dollars_only_once_their_rate_is_known():
    prices = CurrentPrices(make_genesis(load_text(MARKET), Keys(1, "fast")))
    costs = [
        Cost(party="a", asset="PKR", difference=-500_000),
        Cost(party="a", asset="USD", difference=3_000),
    ]
    assert gains(costs, prices) == [Gain("a", "USD", 3_000), Gain("a", "PKR", -500_000)]
    prices.note(FxFixing(date=prices.today, rate_e4=2_500_000))
    assert gains(costs, prices) == [Gain("a", "USD", 1_000)]
    assert gains(costs[:1], prices) == [Gain("a", "PKR", -500_000)]
