"""A deal beside a move has the cause that the run recorded, in every output."""

import json

import msgspec
import pytest

import chainsim
from chainsim.results.values.summary import RunSummary
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.findings.reasons import describe_failure
from tests.unit.cli.printed import brief_words, fits_one_screen

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "moves"
duration = 2027-04-06T12:00:00
calendar = { start = 2027-04-05, hours = "08:30-15:30" }
validators = 4
consensus.signatures = "fast"

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "sec", role = "licensor" },
  { id = "east", role = "exchange" },
  { id = "west", role = "exchange" },
  { id = "bank", role = "bank", balance = ["9000 EUR", "4000 EUR BOND"] },
  { id = "fund", role = "investor", custodian = "east", balance = ["9000 EUR", "4000 EUR BOND"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "6%", issue_date = 2025-09-15, maturity_date = 2030-09-15 },
  { id = "BILL", instrument = "bill", maturity_date = 2027-07-06, price = 98, terms.bids = "yield" },
]
"""  # noqa: E501
MOVE = 'at = "12:00", move = "east", to = "west", by = "sec"'
BUY = 'at = "09:30", sell = "1000 EUR BOND", from = "bank", to = "fund", for = "990 EUR"'
SELL = 'at = "09:30", sell = "1000 EUR BOND", from = "fund", to = "bank", for = "990 EUR"'
PAY_IN = 'at = "09:30", pay = "500 EUR", from = "bank", to = "fund"'
PAY_OUT = 'at = "09:30", pay = "500 EUR", from = "fund", to = "bank"'
ISSUE = 'at = "09:30", issue = "1000 EUR BILL", to = "fund"'
REDEEM = 'at = "09:30", redeem = "500 EUR", from = "fund"'
REVOKE = 'at = "15:00", revoke = "east"'
OVERTOOK = "the move of east to west overtook"


def run(steps, away="", length="5h", *, is_compared=True):
    """Run the market with the party ``away`` down from 09:00."""
    faults = [f"crash node={away} at=09:00 for={length}"] if away else []
    lines = [f"faults = {json.dumps(faults)}", "steps = [", *(f"{{ {s} }}," for s in steps), "]"]
    if is_compared:
        lines.append('expect.beside = "undisturbed"')
    return chainsim.run("\n".join((*lines, MARKET)))


def causes(result):
    return [row["cause"] for row in result.settlements.rows()]


def remarks(result):
    return [
        (each.kind, each.text) for line in result.summary.expectations for each in line.warnings
    ]


@pytest.mark.parametrize(
    ("deal", "away", "noun"),
    [
        (BUY, "bank", "a sale"),
        (SELL, "bank", "a sale"),
        (PAY_OUT, "fund", "a payment"),
        (ISSUE, "mof", "an issue"),
        (REDEEM, "cb", "a withdrawal"),
    ],
)
def test_deal_that_lacks_what_a_move_took_has_that_move_as_its_cause(deal, away, noun):
    result = run([deal, MOVE], away)
    assert causes(result) == [f"{OVERTOOK} {noun} while {away} was absent"]
    text = brief_words(result.summary)
    assert f"because {OVERTOOK} {noun} while" in text
    assert "the move of east to west had emptied fund/cash at 2027-04-05 12:00" in text
    assert fits_one_screen(result.summary, None)
    assert list(result.summary.changes.by_cause) == ["move"]


def test_move_is_the_cause_without_a_comparison_and_survives_storing():
    result = run([BUY, MOVE], "bank", is_compared=False)
    assert causes(result) == [f"{OVERTOOK} a sale"]
    stored = msgspec.json.decode(msgspec.json.encode(result.summary), type=RunSummary)
    [root] = [line.root_cause for line in stored.expectations if line.root_cause]
    assert (root.kind, root.move.account, root.move.is_credit) == ("move", "fund/cash", False)
    assert f"because {OVERTOOK} a sale." in brief_words(stored)


def test_move_is_not_blamed_for_more_than_it_took():
    result = run([PAY_OUT.replace("500", "9001"), MOVE], "fund", is_compared=False)
    assert causes(result) == [None]
    assert "the move" not in brief_words(result.summary)


def test_deal_that_settles_before_the_move_is_only_delayed():
    result = run([BUY, MOVE], "bank", "1h")
    assert (causes(result), remarks(result)) == (["bank was absent"], [])


@pytest.mark.parametrize("is_compared", [True, False])
def test_sale_of_what_went_to_the_old_account_has_the_move_as_its_cause(is_compared):
    sale = 'at = "15:00", sell = "1000 EUR BILL", from = "fund", to = "bank", for = "980 EUR"'
    result = run([ISSUE, MOVE.replace(', by = "sec"', ""), sale], "cb", is_compared=is_compared)
    delay = " while cb was absent" if is_compared else ""
    assert causes(result) == [f"{OVERTOOK} an issue{delay}"] * 2
    short = brief_words(result.summary)
    assert f"an earlier issue, which {OVERTOOK} at " in short
    assert "had delivered to the old account fund/cash" in short
    # The issue has spent the cash that it had reserved, so the move has left nothing behind.
    warning = (
        "1,000.00 EUR of BILL went to the old account fund/cash, after the move of east to west"
    )
    assert remarks(result) == [("old-account", warning)]


def test_move_is_not_blamed_for_an_amount_that_a_second_move_has_fetched():
    again = MOVE.replace("12:00", "14:30")
    too_much = PAY_OUT.replace("09:30", "15:00").replace("500", "9700")
    result = run([PAY_IN, MOVE, again, too_much], "bank", is_compared=False)
    assert causes(result) == [f"{OVERTOOK} a payment", None]


def test_payment_that_names_an_old_account_warns_without_any_fault():
    late = 'at = "13:00", pay = "500 EUR", from = "bank", to = "fund/cash"'
    result = run([MOVE, late])
    assert "500.00 EUR went to the old account fund/cash" in brief_words(result.summary)
    assert causes(result) == [None]


@pytest.mark.parametrize(("length", "outcome"), [("5h", "on-time"), ("26h", "failed")])
def test_deal_that_needs_the_account_of_an_absent_custodian_has_that_cause(length, outcome):
    result = run([MOVE.replace("12:00", "09:10"), SELL], "west", length)
    [row] = result.settlements.rows()
    assert (row["outcome"], row["cause"]) == (outcome, "west was absent")
    assert "unfinished" not in result.summary.changes.by_cause


def test_sale_that_waits_for_the_transfers_of_an_absent_licensor_has_that_cause():
    result = run([MOVE.replace("12:00", "09:10"), SELL], "sec", "26h", is_compared=False)
    assert causes(result) == ["sec was absent"]


@pytest.mark.parametrize(
    ("is_compared", "opening"),
    [
        (True, "The faults left 500.00 EUR stranded at east"),
        (False, "At the end, 1 customer had 500.00 EUR stranded at east"),
    ],
)
def test_opening_names_what_a_fault_left_stranded(is_compared, opening):
    result = run([PAY_IN, MOVE, REVOKE], "bank", is_compared=is_compared)
    assert f"seed 1 {opening}" in brief_words(result.summary)


def test_what_is_stranded_anyway_is_not_put_down_to_the_faults():
    result = run([PAY_IN, REVOKE], "bank")
    assert not result.summary.highlights.stranded_by_faults
    assert "The faults left" not in brief_words(result.summary)


@pytest.mark.parametrize("buyer", ['"fund"', '"bank", rate = "5%"'])
def test_refused_issue_has_its_planned_time_and_source(buyer):
    result = run([f'at = "09:30", issue = "20000 EUR BILL", to = {buyer}'])
    [row] = result.settlements.rows()
    assert (row["outcome"], row["source"]) == ("failed", "workload[0].steps[0]")
    assert str(row["planned_at"]).startswith("2027-04-05 09:30:00")


def test_stress_test_names_the_move_behind_a_failure():
    [setback] = run([BUY, MOVE], "bank").summary.money.setbacks
    _, why = describe_failure(setback, Money())
    assert why.endswith(f"{OVERTOOK} a sale while bank was absent")
