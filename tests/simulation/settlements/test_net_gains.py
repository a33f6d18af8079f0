"""Faults' gains and losses are net of what a party kept, is owed, and owes."""

import pytest
from msgspec import UNSET

import chainsim
from chainsim.report.wording.names import Names
from chainsim.report.wording.summary.money_tables import change_tables
from chainsim.results.values.changes import Gain

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
duration = "20s"
calendar.start = 2027-03-01
faults = ["crash node=buyer at=1s"]
expect.beside = "undisturbed"
steps = [STEP]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "seller", role = "bank", balance = ["1m USD BOND"] },
  { id = "buyer", role = "bank", balance = ["5m USD"] },
]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "6%"
issue_date = 2027-01-01
maturity_date = 2030-01-01
"""


def test_a_lender_that_keeps_the_collateral_gains_and_its_receipt_gives_the_amounts():
    run = chainsim.run("repo-default")
    changes = run.summary.changes
    assert changes.gains == (Gain("bank-b", "USD", 499_000_00), Gain("bank-a", "USD", -499_000_00))
    repayment, close_out = changes.receipts
    assert repayment.undisturbed_amounts == {"BOND": 10_000_000_00, "USD": 9_501_000_00}
    assert repayment.disturbed_amounts == {}
    assert (close_out.height, repayment.height) == (run.summary.height - 1, run.summary.height)
    *_, receipts = change_tables(run.summary, Names(run.summary), 10)
    _, _, block, result, *_ = receipts.rows[1]
    assert (block.block, result) == (close_out.height, "OK\n10,000,000.00 USD of BOND")


def test_no_gain_is_claimed_while_a_fault_has_left_a_contracts_debt_open():
    steps = """steps = [
      { at = "2s", by = "bank-a", call = "repo.offer(name='a', to='bank-b', bonds='10m USD BOND', loan='9.5m USD', repay='9,501,000 USD', term='1h')" },
      { at = "4s", by = "bank-b", call = "repo.lend(name='a')" },
      { at = "15s", by = "bank-a", call = "repo.repay(name='a')" },
    ]"""  # noqa: E501
    fault = 'faults = ["crash node=bank-a at=12s"]'
    changes = chainsim.run("repo-default", [steps, fault]).summary.changes
    assert changes.balance_count > 0
    assert changes.gains is UNSET


@pytest.mark.parametrize(
    "step",
    [
        '{ at = "5s", issue = "1m USD BOND", to = "buyer" }',
        '{ at = "5s", sell = "1m USD BOND", from = "seller", to = "buyer", price = 100 }',
    ],
)
def test_a_missed_deal_at_the_current_price_costs_neither_side_anything(step, tmp_path):
    (path := tmp_path / "deal.toml").write_text(MARKET.replace("STEP", step))
    changes = chainsim.run(path).summary.changes
    assert changes.balance_count > 0
    assert changes.gains == ()
