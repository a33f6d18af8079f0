"""Steps that wait out an outage together still execute in order, and keep their value dates."""

import pytest

from chainsim.runs.build import build
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

HOUR = 3_600_000_000
OUTAGE = """
name = "outage-at-maturity"
duration = "72h"
validators = 4
calendar = { start = 2030-03-13, day = "24h" }
consensus.signatures = "fast"
network.latency = { kind = "uniform", low = "2ms", high = "30ms" }
faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "30h", for = "36h" }]

[genesis]
include = "none"
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "bank", role = "bank" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["2000.00 PKR"] },
  { id = "bank/main", owner = "bank", balance = ["1000.00 PKR B", "5.00 PKR"] },
]

[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2029-03-14
maturity_date = 2030-03-14
coupon = 10
denomination = "100.00 PKR"
issuer_account = "mof/cash"

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "coupons"
start = "0s"
declare_after = "9h"
pay_after = "10h"
redeem_after = "11h"

[[workload]]
kind = "script"

[[workload.steps]]
at = "34h"
from = "bank"
tx = "PAYMENT_QUEUE"
body = { source = "bank/main", target = "mof/cash", amount = "5.00 PKR" }
"""


@pytest.mark.parametrize("seed", range(4))
def test_obligations_that_fall_due_during_an_outage_are_paid_when_it_ends(seed):
    owed = build(load_text(OUTAGE, seed=seed), memoise=True).run().owed
    found = {it.kind: (it.outcome, it.lateness.us // HOUR, *it.amounts.values()) for it in owed}
    # The day ends at 48 h, and the outage at 66 h.
    assert found == {
        "coupon": ("late", 18, 5_000),
        "redemption": ("late", 18, 100_000),
        "payment": ("late", 18, 500),
    }


def test_long_run_on_lossy_links_warns_that_idle_time_is_an_estimate():
    said = []
    load_text(OUTAGE, overrides=["network.loss=0.001", "skip_idle=false"], report=said.append)
    assert not said
    load_text(OUTAGE, overrides=["network.loss=0.001"], report=said.append)
    assert "idle time on unreliable links is an estimate" in said[0]
