"""The first coupon of debt that is held from the start depends on its ``issue_date``."""

import tomllib

import pytest

import chainsim

pytestmark = pytest.mark.slow

HELD_BOND = """
schema = 6
name = "held-bond"
calendar.start = 2027-03-01
duration = "3d"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "coupons" }]
[genesis]
include = "none"
currencies = ["CZK"]
parties = [
  { id = "mof", role = "ministry", balance = ["10m CZK"] },
  { id = "cb", role = "central-bank" },
  { id = "bank", role = "bank", balance = ["1m CZK BOND"] },
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "4%"
maturity_date = 2030-03-03
"""


# The half-year to 3 March has 181 days, and the run begins 2 days before its end.
@pytest.mark.parametrize(
    ("stated", "days"),
    [("", 181), ("issue_date = 2026-03-03", 181), ("issue_date = 2027-03-01", 2)],
)
def test_held_debt_earns_a_full_coupon_unless_it_was_issued_within_the_period(stated, days):
    run = chainsim.run(tomllib.loads(HELD_BOND + stated))
    assert list(run.settlements["amount_minor"]) == [round(20_000_00 * days / 181)]
