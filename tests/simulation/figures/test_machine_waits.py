"""Finality leaves out the wait for another party's machine, but never an outage of the network."""

import pytest

from chainsim.runs.build import build
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SECOND, MINUTE = 1_000_000, 60_000_000
TRADE = 'amount = "99000.00 PKR", quantity = "100000.00 PKR PIB-5Y-05MAR2024"'
DAY = f"""
schema = 6
name = "counterparty-down"
duration = "13h"
validators = 4
calendar = {{ start = 2021-03-03, day = "24h" }}
genesis.include = "market"
expect.finality_p99 = "5s"
workload = [{{ kind = "log", rows = [
  {{ time = "09:00:00", from = "bank-a", to = "bank-b", amount = "500.00 PKR" }},
  {{ time = "10:01:00", from = "bank-b", to = "bank-a", amount = "500.00 PKR" }},
  {{ time = "10:02:00", from = "bank-b", to = "bank-a", {TRADE} }},
  {{ time = "10:03:00", from = "bank-a", to = "bank-b", {TRADE} }},
] }}]
"""
DOWN = 'kind = "crash", node = "bank-b", at = "10h"'


def run(*faults):
    tables = ", ".join(f"{{ {it} }}" for it in faults)
    return build(load_text(f"{DAY}faults = [{tables}]")).run()


@pytest.mark.parametrize(("length", "minutes"), [(', for = "2h"', 119), ("", 179)])
def test_only_the_longest_wait_has_the_downtime_of_a_counterparty(length, minutes):
    result = run(DOWN + length)
    assert [it.ok for it in result.expectations if it.name == "finality_p99"] == [True]
    assert result.metrics["longest_wait"] == pytest.approx(minutes * MINUTE, abs=5 * SECOND)


def test_an_outage_counts_while_a_step_is_held_for_a_counterparty():
    outage = 'kind = "crash", nodes = ["v2", "v3"], at = "11h", for = "10m"'
    requests = run(DOWN + ', for = "2h"', outage).measures.tables.requests
    own = (it for it in requests.rows if it.plan.party == "bank-a")
    longest = max(own, key=requests.wait_us)
    assert requests.wait_us(longest) > 110 * MINUTE
    assert requests.finality_us(longest) == pytest.approx(10 * MINUTE, abs=5 * SECOND)
