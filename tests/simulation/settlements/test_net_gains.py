"""Faults' gains and losses are net of what a party kept, is owed, and owes."""

import pytest
from msgspec import UNSET
from rich.console import Console

import chainsim
from chainsim.report.terminal.short_summary import ShortSummary
from chainsim.report.wording.names import Names
from chainsim.report.wording.settlements.changes import gains_phrase
from chainsim.report.wording.summary.money_tables import change_tables, gains_table
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.changes import Changes, Gain
from tests.simulation.settlements.loans import called, market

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
LOAN = """
from datetime import timedelta
from chainsim.contracts import Contract, Debt, Money, PartyId, Table, call

class Loan(Contract):
    debts = Table(Debt)

    @call
    def lend(self, to: PartyId) -> None:
        loan, due = Money(1000, "USD"), self.now + timedelta(seconds=10)
        self.pay(self.reserve(loan), loan, to=to)
        self.debts[to] = self.owe(to, self.sender, Money(1010, "USD"), due=due)

    @call
    def repay(self) -> None:
        self.require(self.sender in self.debts, "no loan")
        debt = self.debts[self.sender]
        rest = self.left(debt)
        self.pay(self.reserve(rest), rest, to="seller", settles=debt)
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


def test_the_summary_says_why_an_open_repo_leaves_the_gains_unknown():
    steps = """steps = [
      { at = "2s", by = "bank-a", call = "repo.offer(name='a', to='bank-b', bonds='10m USD BOND', loan='9.5m USD', repay='9,501,000 USD', term='1h')" },
      { at = "4s", by = "bank-b", call = "repo.lend(name='a')" },
      { at = "15s", by = "bank-a", call = "repo.repay(name='a')" },
    ]"""  # noqa: E501
    fault = 'faults = ["crash node=bank-a at=12s"]'
    summary = chainsim.run("repo-default", [steps, fault]).summary
    assert (summary.changes.gains, summary.changes.unvalued_contracts) == (UNSET, ("repo",))
    reason = (
        "net gains are unknown, as the collateral of an open debt in repo may have changed hands"
    )
    assert reason in [row.text for row in overview_of(summary).figures]
    assert gains_table(summary, Names(summary), 5).rows == [(reason,)]


@pytest.mark.parametrize(("taker", "unvalued"), [("fir", UNSET), ("elm", ("loans",))])
def test_only_an_asset_that_the_creditor_got_leaves_an_open_debt_unvalued(taker, unvalued):
    scenario = market(
        called(1, "ash", f"loans.promise(name='a', to='{taker}', amount='100 USD BOND', by='1h')"),
        called(2, "ash", "loans.repay(name='a', amount='100 USD BOND')"),
        called(3, "ash", "loans.promise(name='b', to='elm', amount='50 USD', by='1h')"),
        called(6, "ash", "loans.repay(name='b', amount='50 USD')"),
        faults=["crash node=ash at=5s"],
        expect={"beside": "undisturbed"},
    )
    assert chainsim.run(scenario).summary.changes.unvalued_contracts == unvalued


def test_an_open_debt_counts_in_full_and_one_that_never_arose_does_not(tmp_path, monkeypatch):
    steps = """{ at = "2s", by = "seller", call = "loan.lend(to='buyer')" },
      { at = "5s", by = "buyer", call = "loan.repay()", expect_code = "any" }"""
    (tmp_path / "plain_loan.py").write_text(LOAN)
    monkeypatch.syspath_prepend(tmp_path)
    market = MARKET.replace("STEP", steps).replace('["1m USD BOND"]', '["1m USD"]')
    (path := tmp_path / "loan.toml").write_text('contracts.loan.code = "plain_loan:Loan"' + market)
    unpaid = chainsim.run(path, ['faults = ["crash node=buyer at=3s"]']).summary.changes
    assert (unpaid.gains, unpaid.counts_unpaid) == ((), True)
    never_lent = chainsim.run(path, ['faults = ["crash node=seller at=1s"]']).summary.changes
    assert never_lent.gains == (Gain("buyer", "USD", 10_00), Gain("seller", "USD", -10_00))


def test_a_gain_is_named_with_the_loss_of_an_asset_that_has_no_price():
    gains = (Gain("buyer", "USD", 100_00), Gain("buyer", "XAU", -1_00))
    assert "buyer gained 100.00 USD (but lost " in gains_phrase(Changes(gains=gains))


def test_the_short_summary_keeps_the_gains_and_says_that_a_missed_payment_is_still_owed(tmp_path):
    steps = """{ at = "5s", pay = "2m USD", from = "buyer", to = "seller" },
      { at = "6s", sell = "1m USD BOND", from = "seller", to = "buyer", price = 101 }"""
    (path := tmp_path / "deal.toml").write_text(MARKET.replace("STEP", steps))
    summary = chainsim.run(path).summary
    overview = overview_of(summary)
    [row] = [row for row in overview.figures if row.label == "net"]
    assert row.text == (
        "against the run without faults, buyer gained 10,000.00 USD and seller lost 10,000.00 USD; "
        "open debts and missed payments count in full"
    )
    assert row not in ShortSummary(summary, overview, Console(width=60)).left_out


@pytest.mark.parametrize(
    "step",
    [
        '{ at = "5s", issue = "1m USD BOND", to = "buyer" }',
        '{ at = "5s", sell = "1m USD BOND", from = "seller", to = "buyer", price = 100 }',
        '{ at = "5s", pay = "1m USD", from = "buyer", to = "seller" }',
    ],
)
def test_a_missed_deal_at_the_current_price_costs_neither_side_anything(step, tmp_path):
    (path := tmp_path / "deal.toml").write_text(MARKET.replace("STEP", step))
    changes = chainsim.run(path).summary.changes
    assert changes.balance_count > 0
    assert changes.gains == ()
