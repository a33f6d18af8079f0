"""Real processes follow the order of the plan."""

import pytest

from chainsim.processes.local.run import started
from chainsim.trace.recorder import Recorder
from scenarios.loader import load_text
from tests.simulation.markets.market_day import broken, executed, pay, rows, script

pytestmark = pytest.mark.slow

STEPS = script(pay("1s", "a", "b"), pay("1100ms", "b", "c"))
SCENARIO = f"""
schema = 6
name = "real-order"
duration = "120s"
ends_with_work = true
validators = 2
clients.patience = "60s"
faults = [{{ kind = "isolate", node = "v1", at = "0s", for = "2s" }}]
workload = [{STEPS}]
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  {{ id = "a", role = "bank" }}, {{ id = "b", role = "bank" }}, {{ id = "c", role = "bank" }},
]
accounts = [
  {{ id = "a/main", owner = "a", balance = ["100.00 EUR"] }},
  {{ id = "b/main", owner = "b" }},
  {{ id = "c/main", owner = "c" }},
]
"""


def test_real_client_gets_a_step_only_after_the_result_that_it_depends_on():
    with started(load_text(SCENARIO), Recorder()) as run:
        result = run.finish()
    first, second = rows(result, "TRANSFER")
    assert 2_000_000 < first.final_us <= second.offered_us
    assert executed(result, "TRANSFER") == [("a", "OK"), ("b", "OK")]
    assert not broken(result)
