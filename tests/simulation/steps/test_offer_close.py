"""An offer closes without the orders that a fault keeps away, but waits for those in a queue."""

import pytest

from tests.properties.sales import censor
from tests.simulation.markets.market_day import broken, executed, outage, rows, run

pytestmark = pytest.mark.slow


def sell(accounts, *faults, more="", settings=()):
    """Run an offer that is open for two seconds."""
    offer = f"""{{ kind = "offer", series = "B", amount = "500.00 EUR", \
accounts = {accounts.split()}, start = "10s", close = "12s"{more} }}"""
    settings = ['expect={refusals="ignore"}', "calendar.day=2m", *settings]
    result = run(offer, *faults, duration="3m", settings=settings)
    assert not broken(result)
    assert executed(result, "OFFER_CLOSE") == [("cb", "OK")]
    return result


def codes(result):
    return [code for _, code in executed(result, "SUBSCRIBE", "TENDER")]


def crowd(name, count):
    return f"""{{ id = "{name}", investors = true, count = {count}, \
custodian = "c", balance = ["200.00 EUR"] }}"""


@pytest.mark.parametrize(("party", "more"), [("c", ""), ("a", ", buyback = true")])
def test_close_does_not_wait_for_a_censored_order(party, more):
    assert codes(sell(f"{party}/main", censor(party), more=more)) == ["E_LATE"]


def test_close_waits_for_an_order_that_an_outage_delays():
    assert codes(sell("c/main", outage("10400ms", "30s"))) == ["OK"]


def test_close_waits_for_orders_that_queue_behind_full_blocks():
    """Validators serve clients in the order of their names, so ``cb`` overtakes the savers."""
    settings = [
        f"genesis.crowds=[{crowd('buyer', 30)}, {crowd('saver', 50)}]",
        "consensus.protocol=qbft",
        "consensus.block_max_txs=2",
        'network.latency={ kind = "constant", value = "40ms" }',
    ]
    result = sell("buyer saver", settings=settings)
    assert codes(result) == ["OK"] * 80
    [close] = rows(result, "OFFER_CLOSE")
    assert close.offered_us >= max(it.executed_us for it in rows(result, "SUBSCRIBE"))
