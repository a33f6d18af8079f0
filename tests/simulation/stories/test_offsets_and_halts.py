"""A netted loss keeps its true cause, and a loss with a known cause leaves room for a halt."""

import pytest

import chainsim
from chainsim.report.wording.settlements.money import attributed
from chainsim.report.wording.settlements.obligations import fault_attribution
from tests.points import WITH_BASELINE
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = 2027-03-05T20:00:00
calendar = { start = 2027-03-01, hours = "09:00-17:00" }
validators = 4
consensus.signatures = "fast"

[genesis]
include = "none"
currencies = ["PLN"]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "north", role = "bank", balance = ["90m PLN"] },
  { id = "first", role = "investor", custodian = "north", balance = ["30m PLN"] },
  { id = "second", role = "investor", custodian = "north", balance = ["30m PLN"] },
]

[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "5%"
issue_date = 2027-03-01
maturity_date = 2032-03-01
rules = { max_investors = 1 }
"""
OFFER = """
[[workload]]
kind = "offer"
series = "BOND"
amount = "20m PLN"
accounts = ["first/cash", "second/cash"]
min_order = "10m PLN"
start = 2027-03-02T09:00:00
close = 2027-03-03T16:00:00
"""
STEPS = """steps = [
  { at = 2027-03-01T10:00:00, issue = "60m PLN BOND", to = "north", price = 100 },
  { at = 2027-03-02T11:00:00, sell = "5m PLN BOND", from = "north", to = "first", for = "5m PLN" },
  { at = 2027-03-04T15:00:00, pay = "7m PLN", from = "north", to = "second" },
]"""


WINNER, LOSER = "first", "second"
"""Who gets the only place of an investor without faults, and who does not."""


def crash(nodes, at, length):
    return f'{{kind="crash",nodes={nodes.split()},at=2027-03-{at}:00,for="{length}"}}'


def offer_without(investor):
    faults = f"faults=[{crash(investor, '02T08:00', '40h')}]"
    return chainsim.run(MARKET + OFFER, [faults, WITH_BASELINE]).summary


def test_a_missed_order_that_another_replaces_keeps_its_cause_and_is_no_net_loss():
    summary = offer_without(WINNER)
    money = summary.money
    (setback,) = money.setbacks
    assert (setback.is_offset, setback.cause.parties) == (True, (WINNER,))
    assert money.impacts[0].value_failed_or_late == 0
    assert attributed(money, "it failed", "failed") == "it failed"
    (row,) = (row for row in money.details.worst if row.outcome == "failed")
    assert fault_attribution(row) == f"cause: {WINNER} was absent"
    assert "with or without the faults" not in told(summary).lower()


def test_an_order_that_fails_in_both_runs_is_not_offset():
    money = offer_without(LOSER).money
    assert [(it.origin, bool(it.is_offset)) for it in money.setbacks] == [("anyway", False)]


def test_a_loss_with_a_known_cause_is_followed_by_a_halt_that_is_shorter_than_an_absence():
    faults = crash("north", "02T10:00", "30h"), crash("v0 v1", "04T14:00", "2h")
    summary = chainsim.run(STEPS + MARKET, [f"faults=[{','.join(faults)}]"]).summary
    assert "because north was absent. At 14:00 on Thursday 4 March, service stopped" in told(
        summary
    )
