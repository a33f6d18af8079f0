"""The table of settlements and the closing line, against amounts that are worked out by hand."""

from datetime import date

import pytest

import chainsim
from chainsim.report.wording.outcome.verdict import MAX_PHRASES, full_verdict, headline, verdict
from chainsim.results.tables.settlements.rows import requested
from chainsim.results.wording import changes as wording
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.simulation.markets.euro_market import (
    AUCTION,
    MARKET,
    OFFER,
    PROPOSAL,
    QUORUM,
    TRADE,
    pay,
    step,
)

pytestmark = pytest.mark.slow

WITH_BASELINE = 'expect.beside="undisturbed"'


def down(nodes, hour, until=None):
    end = f', until="{until}h"' if until else ""
    return f'faults=[{{kind="crash", nodes={nodes.split()}, at="{hour}h"{end}}}]'


def run(workloads, *settings):
    scenario = load_text(MARKET + workloads, overrides=("expect.refusals=report", *settings))
    summary = summarise(scenario, build(scenario, memoise=True).run(), 0)
    assert len(headline(summary)) <= MAX_PHRASES + 1
    return summary


def euros(summary):
    """The value of each outcome that occurs."""
    assert all(check.ok for check in summary.checks if check.kind == "money")
    parts = ("on_time", "late", "failed", "open")
    lines = summary.money.totals
    return {it: line.part(it).value / 100 for line in lines for it in parts if line.part(it)}


@pytest.mark.parametrize(
    "fault", [down(QUORUM, 9, 13), down(QUORUM, 9), down("birch", 9, 13), down("alder", 9)]
)
def test_trade_that_a_fault_kills_at_any_stage_has_failed(fault):
    summary = run(TRADE, fault, 'expect={obligations="on-time", liveness="ignore"}')
    assert (euros(summary), summary.exit_code) == ({"failed": 990}, 1)
    assert summary.figures["final_by_value_date_ppm"] == 0
    assert verdict(summary).startswith("990.00 EUR failed to settle (1 trade in BOND); ")
    assert "cause" not in verdict(summary), "the runs were not compared"


def test_lost_trade_is_amber_but_meets_the_expectation_that_binding_obligations_are_paid():
    summary = run(TRADE, down("birch", 9, 13), 'expect.obligations="paid"')
    assert (summary.exit_code, summary.outcome.tone) == (0, "warning")


@pytest.mark.diagonal
@pytest.mark.parametrize("faults", ["faults=[]", down("alder", 9, 13), down("alder", 9)])
@pytest.mark.parametrize(
    "workloads",
    [
        PROPOSAL,
        PROPOSAL
        + step(11, "birch", "DVP_ACCEPT", 'id = "t"')
        + step(11.5, "birch", "DVP_CANCEL", 'id = "t"'),
        pay(10, 9000, more=', expect_code = "E_FREE_BAL"'),
    ],
    ids=["never agreed", "cancelled", "expected refusal"],
)
def test_what_was_not_meant_to_settle_is_not_due_whatever_the_faults(workloads, faults):
    assert euros(run(workloads, faults)) == {}


@pytest.mark.parametrize(
    ("faults", "outcome"), [("faults=[]", "on_time"), (down("alder", 9), "failed")]
)
def test_repeated_payment_counts_once(faults, outcome):
    twice = "".join(pay(hour, 7, more=', reference = "r"') for hour in (10, 11))
    assert euros(run(twice, faults)) == {outcome: 7}


@pytest.mark.parametrize(("hour", "sender"), [(14, "alder"), (11.5, "cb")])
def test_cancellation_that_cannot_succeed_hides_no_failed_trade(hour, sender):
    agreed = PROPOSAL + step(11, "birch", "DVP_ACCEPT", 'id = "t"')
    assert euros(run(agreed + step(hour, sender, "DVP_CANCEL", 'id = "t"'))) == {"failed": 990}


def test_cancellation_that_is_planned_after_the_settlement_hides_no_lost_order():
    cancel = step(45, "cb", "OFFER_CLOSE", 'offer = "offer-1", cancel = true')
    assert euros(run(OFFER + cancel, down(QUORUM, 8))) == {"failed": 1900}


def test_offer_that_never_opens_is_not_on_time():
    expect = 'expect={obligations="on-time", refusals="ignore"}'
    summary = run(OFFER, down("treasury", 8), expect, 'workload[1].min_order="2000.00 EUR"')
    assert (euros(summary), summary.exit_code) == ({"failed": 1900}, 1)


def test_repeated_order_that_is_never_sent_counts_once():
    body = 'offer = "offer-1", amount = "1000.00 EUR BILL", cash_account = "birch/a", '
    body += 'securities_account = "birch/a"'
    twice = "".join(step(it, "birch", "SUBSCRIBE", body, ', reference = "r"') for it in (10, 11))
    summary = run(OFFER + twice, down("birch", 10.5), 'workload[1].accounts=["alder/a"]')
    assert euros(summary) == {"on_time": 1900}


def test_second_proposal_under_one_id_is_no_lost_trade():
    assert euros(run(TRADE + PROPOSAL.replace('"10h"', '"10.5h"'))) == {"on_time": 990}


def test_closing_line_adds_allotments_and_payments_that_missed_the_close():
    summary = run(AUCTION + pay(38, 25, "PAYMENT_QUEUE") + pay(39, 5), down(QUORUM, 36, 41))
    assert verdict(summary).startswith("1,930.00 EUR missed the close and settled late (3 of 3")
    assert [it.amount for it in summary.money.details.worst] == [190_000, 2_500, 500]


@pytest.mark.parametrize("fault", [down("cb", 8), down(QUORUM, 11.5), down("alder birch", 9, 14)])
def test_auction_that_allots_nothing_is_unsold_with_its_face_value(fault):
    summary = run(AUCTION, fault)
    assert (euros(summary), summary.money.details.counts) == ({"failed": 2000}, {"unsold": 1})


@pytest.mark.parametrize(
    ("absent", "found", "harms"),
    [("alder", {"on_time": 1880}, ("changed", "missed-bids")), ("birch", {"on_time": 1900}, ())],
)
def test_bid_that_misses_its_auction_is_a_harm_only_if_it_would_have_won(absent, found, harms):
    summary = run(AUCTION, down(absent, 9, 14), WITH_BASELINE, 'expect.obligations="on-time"')
    assert (euros(summary), summary.outcome.concerns) == (found, (*harms, "unserved"))


def test_face_value_that_no_other_bid_takes_from_an_absent_winner_is_unsold():
    summary = run(AUCTION, down("alder", 9, 14), 'workload[1].target="3000.00 EUR"')
    assert euros(summary) == {"on_time": 1880, "failed": 1000}


def test_closing_line_names_the_issuer_that_lost_money_and_not_the_bank_that_bought_bills():
    assert verdict(run(AUCTION, down("alder", 9, 14), WITH_BASELINE)).startswith(
        "against the run without faults, alder gained 20.00 EUR and treasury lost 20.00 EUR"
    )


def test_lost_exchange_counts_once_and_in_both_currencies():
    exchange = TRADE.replace("1000.00 EUR BOND", "1100.00 USD")
    money = run(exchange, down("birch", 9, 13), 'genesis.currencies=["EUR", "USD"]').money
    payers = [(it.party, it.asset, it.failed.value) for it in money.payers]
    assert payers == [("birch", "EUR", 99_000), ("alder", "USD", 110_000)]
    assert (money.count("due"), money.count("failed")) == (1, 1)


def test_wait_for_funds_in_both_runs_is_not_attributed_to_the_outage():
    funds = step(11, "cb", "CASH_MINT", 'account = "alder/a", amount = "2000.00 EUR"')
    summary = run(
        pay(10, 6000, "PAYMENT_QUEUE") + funds + pay(13, 5), down(QUORUM, 12, 14), WITH_BASELINE
    )
    [line] = summary.money.totals
    assert (line.delayed.value, line.delayed_anyway.value) == (600_500, 600_000)
    assert "; 5.00 EUR was delayed by 1 h because of the faults" in full_verdict(summary)


def test_changed_balance_is_not_blamed_on_an_outage_that_only_delayed_a_payment():
    """Without an exchange rate the offer never settles, so only birch's reservation differs."""
    faults = down("birch", 9, 14)[:-1] + "," + down(QUORUM, 35, 37).removeprefix("faults=[")
    cap = ('genesis.policies.programme_cap="9000.00 USD"', "genesis.series[0].per_usd=0")
    summary = run(OFFER + pay(36, 5), faults, WITH_BASELINE, *cap, "workload[0].per_usd={}")
    assert "2 balances; cause: birch was absent" in verdict(summary)


def test_order_that_misses_its_offer_fails_with_the_absence_as_its_cause():
    summary = run(OFFER, down("birch", 9, 14), WITH_BASELINE)
    assert euros(summary) == {"on_time": 950, "failed": 950}
    assert list(map(wording.cause, summary.money.causes)) == ["birch was absent"]


def test_order_that_others_replace_in_an_offer_is_amber_and_no_failure():
    summary = run(OFFER, down("birch", 9, 14), WITH_BASELINE, 'workload[1].min_order="2000.00 EUR"')
    assert euros(summary) == {"on_time": 1900}
    assert (summary.money.missed_orders, summary.money.impacts[0].value_failed_or_late) == (1, 0)
    assert "missed-bids" in summary.outcome.concerns


@pytest.mark.parametrize(
    ("fault", "values"),
    [
        (down("birch", 9, 14), {"on_time": 1900, "failed": 950}),
        (down("birch cb", 9.5), {"failed": 2850}),
    ],
)
def test_order_that_others_replace_in_part_fails_only_with_what_stays_unsold(fault, values):
    settings = 'workload[1].amount="3000.00 EUR"', 'workload[1].min_order="2000.00 EUR"'
    assert euros(run(OFFER, fault, *settings)) == values


@pytest.mark.parametrize("sale", [AUCTION, OFFER], ids=["auction", "offer"])
@pytest.mark.parametrize(
    "limit",
    [
        'genesis.policies.programme_cap="4000.00 USD"',
        'genesis.series[1].rules.supply_limit="1000.00 EUR"',
    ],
)
def test_issue_that_a_limit_refuses_counts_for_the_issuer(sale, limit):
    payers = run(sale, limit).money.payers
    assert [line.party for line in payers if line.failed] == ["treasury"]


def test_payment_that_fails_in_both_runs_is_not_attributed_to_the_outage():
    summary = run(pay(10, 9000) + pay(12, 10), down(QUORUM, 11, 13), WITH_BASELINE)
    assert verdict(summary).startswith(
        "9,000.00 EUR failed to settle (1 transfer), but not because of the faults; no service"
    )
    assert "1 h because of the faults" in full_verdict(summary)


def test_main_cause_is_that_of_the_largest_value_and_not_of_the_most_rows():
    large = step(
        12, "birch", "TRANSFER", 'source = "birch/a", target = "treasury/a", amount = "900.00 EUR"'
    )
    summary = run(pay(10, 1) + pay(11, 1) + large, down("alder birch", 9, 17), WITH_BASELINE)
    assert "main cause: birch was absent" in verdict(summary)


def test_money_that_moves_only_because_of_a_fault_leads_an_amber_closing_line():
    freeze = step(10, "cb", "FREEZE", 'account = "alder/a", order = "o"')
    summary = run(freeze + pay(11, 1500), down("cb", 9, 12), WITH_BASELINE)
    assert summary.outcome.tone == "warning"
    assert summary.outcome.concerns == ("escaped", "changed", "unserved")
    assert verdict(summary).startswith("1,500.00 EUR escaped an authority's order")
    assert "alder lost 1,500.00 EUR" in verdict(summary)
    assert [(it.used, it.baseline_used) for it in summary.money.liquidity] == [(150_000, 0)]


@pytest.mark.parametrize(
    ("settings", "hours"), [([], 31), (['calendar={start=2027-03-11, day="24h"}'], 23)]
)
def test_unpaid_coupon_is_late_until_the_end_of_the_scenario(settings, hours):
    [coupon] = run("", "duration=2027-03-16T23:00:00", *settings).money.details.worst
    assert (coupon.outcome, coupon.amount, coupon.late_minutes) == ("unpaid", 9_000, hours * 60)


def test_unpaid_coupon_names_the_refusal_of_its_payment_and_no_fault_if_there_is_none():
    summary = run(
        '[[workload]]\nkind = "coupons"\nstart = "0s"',
        "duration=2027-03-15T23:00:00",
        WITH_BASELINE,
    )
    assert [it.reason for it in summary.money.details.worst] == ["E_FUNDS"]
    assert "faults" not in verdict(summary)


def test_payment_that_still_waits_before_the_close_makes_the_closing_line_amber():
    summary = run(pay(10, 7), down("alder", 9), 'duration="15h"')
    assert (euros(summary), summary.outcome.tone) == ({"open": 7}, "warning")
    assert verdict(summary).startswith("7.00 EUR remained open (1 settlement)")


def test_liquidity_counts_a_reservation_on_its_own_day_and_nets_earlier_receipts():
    summary = run(OFFER + pay(9.5, 100) + pay(35, 7))
    assert [(it.party, it.date, it.used) for it in summary.money.liquidity] == [
        ("alder", date(2027, 3, 11), 105_000),
        ("birch", date(2027, 3, 11), 85_000),
        ("alder", date(2027, 3, 12), 700),
    ]


def test_deadline_beyond_any_calendar_counts_as_none(tmp_path):
    distant = PROPOSAL.replace(
        'deadline = "12h"', "deadline_us = 4000000000000000000, settlement_date = 2030-03-12"
    )
    found = chainsim.run(MARKET + distant, out=tmp_path).settlements
    assert (found["due_us"], found["due_at"]) == ([None], [None])


def test_check_fails_if_the_table_omits_a_movement(monkeypatch):
    monkeypatch.setattr(requested, "IMMEDIATE", frozenset())
    [check] = (it for it in run(pay(10, 7)).checks if not it.ok)
    assert check.name == "settlements"
    assert "alder/a changed by -7.00 EUR, but its settlements add up to 0.00 EUR" in check.detail
