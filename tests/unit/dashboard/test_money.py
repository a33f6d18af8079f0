"""The dashboard's books agree with the summary's."""

from chainsim.dashboard.money import Money
from chainsim.runs.build import build
from scenarios.loader import load


def test_a_trade_that_an_order_cancels_is_not_open() -> None:
    simulation = build(load("orders-reach-everything", ["consensus.signatures=fast"]))
    money = Money(simulation.context.opening)
    for block in simulation.run().chain:
        money.on_block(block)
    assert money.dvp["cancelled"]
    assert money.open_dvps == 0
