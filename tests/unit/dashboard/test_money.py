"""The dashboard's trade counts agree with the summary's."""

from chainsim.dashboard.money import Money
from chainsim.runs.build import build
from scenarios.loader import load


def test_trade_cancelled_by_a_legal_order_is_not_counted_as_open() -> None:
    simulation = build(load("orders-reach-everything", ["consensus.signatures=fast"]))
    money = Money(simulation.context.opening)
    for block in simulation.run().chain:
        money.on_block(block)
    assert money.dvp["cancelled"]
    assert money.open_dvps == 0
