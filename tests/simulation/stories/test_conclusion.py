"""A summary begins with the worst concern, its amount and its cause."""

import re

import pytest

import chainsim as api
from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome import verdict as verdicts
from chainsim.report.wording.outcome.steps import failed_steps
from chainsim.report.wording.outcome.verdict import full_verdict, verdict
from chainsim.report.wording.story.result_line import result_line
from chainsim.report.wording.summary.overview import overview_of
from scenarios.loader import load_text
from tests.simulation.studies.estimated import estimate
from tests.unit.cli.printed import brief_words, told

pytestmark = pytest.mark.slow

WEEK = """
schema = 6
name = "week"
validators = 4
duration = "2027-03-03 17:00"
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
workload = [{ kind = "coupons" }]

[genesis]
include = "none"
currencies = ["KZT"]
parties = [
  { id = "ministry", role = "ministry", balance = ["100000 KZT"] },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "falcon", role = "exchange", balance = [] },
  { id = "oasis", role = "investor", custodian = "falcon", balance = ["90000 KZT"] },
  { id = "lotus", role = "bank", balance = ["90000 KZT"] },
]
series = [{ id = "BILL", instrument = "bill", maturity_date = 2027-03-03 }]
"""
ISSUE = '{ at = "2027-03-01 10:00", issue = "50000 KZT BILL", to = "oasis", price = 99.5 }'
EARLY = '{ at = "2027-03-01 09:10", issue = "20000 KZT BILL", to = "lotus", price = 99.5 }'
FREEZE = '{ at = "2027-03-02 10:00", freeze = "oasis" }'
PAY = '{ at = "2027-03-02 11:00", pay = "5 KZT", from = "oasis", to = "lotus" }'
OUTAGE = '{ kind = "crash", nodes = ["v0", "v1"], at = "2027-03-02 09:59:59", for = "4s" }'


def week(*steps, faults="", text=WEEK):
    more = f'faults = [{faults}]\nexpect.beside = "undisturbed"' if faults else ""
    return load_text(f"steps = [{', '.join(steps)}]\n{more}{text}")


def opening(summary):
    return overview_of(summary).opening


@pytest.mark.parametrize(("code", "concerns"), [("E_FROZEN", ()), ("any", ("untested-order",))])
def test_only_an_expected_refusal_turns_the_wait_for_an_order_into_a_note(code, concerns):
    expected = '{ pay = "5 KZT", from = "oasis", to = "lotus", expect_code = "E_FROZEN" }'
    second = expected.replace("E_FROZEN", code)
    summary = api.run(week(ISSUE, FREEZE, expected, second, faults=OUTAGE)).summary
    assert summary.outcome.concerns == concerns
    assert ("a step of oasis waited for the freeze" in full_verdict(summary)) == (not concerns)
    assert ("to let them race" in told(summary)) == bool(concerns)


@pytest.mark.parametrize(
    ("steps", "is_repaid", "held_up"),
    [
        ([ISSUE], True, 49_750_00),
        ([EARLY, ISSUE], True, 49_750_00),
        ([EARLY, ISSUE], False, 69_750_00),
        ([EARLY.replace("lotus", "oasis"), ISSUE], False, 69_750_00),
    ],
    ids=["unsold", "partly sold", "partly sold and unpaid", "one holder"],
)
def test_only_the_repayment_of_issued_units_is_held_up(steps, is_repaid, held_up):
    faults = '{ kind = "crash", node = "oasis", at = "2027-03-01 09:30" }'
    if not is_repaid:
        faults += ', { kind = "crash", node = "cb", at = "2027-03-03 08:00", for = "3h" }'
    scenario = week(*steps, faults=faults)
    assert api.run(scenario).summary.money.hold_ups[0].value_held_up == held_up
    assert estimate(scenario)[0].hold_ups[0].value_held_up == held_up


def test_a_freeze_leads_the_verdict_and_the_summary():
    summary = api.run(week(ISSUE, FREEZE, PAY)).summary
    assert verdict(summary).startswith("5.00 KZT was blocked by a freeze; an expectation fails")
    assert "blocked by a freeze" in brief_words(summary)
    assert opening(summary).startswith("5.00 KZT was blocked")


def test_short_summary_opens_with_the_amount_of_its_row_if_a_freeze_blocked_a_part():
    too_much = '{ at = "2027-03-02 12:00", pay = "95000 KZT", from = "lotus", to = "ministry" }'
    words = brief_words(api.run(week(ISSUE, FREEZE, PAY, too_much)).summary)
    assert "95,005.00 KZT failed to settle or was blocked (2 transfers" in words
    assert "failed 95,005.00 KZT (2 settlements); of the total, 5.00 KZT was blocked" in words


def test_a_default_goes_before_a_larger_failure_and_is_never_cut(monkeypatch):
    spend = PAY.replace("03-02", "03-03").replace("5 KZT", "80000 KZT")
    summary = api.run(week(ISSUE, spend, text=WEEK.replace("100000 KZT", "1 KZT"))).summary
    assert opening(summary).startswith("50,000.00 KZT missed its deadline and stayed unpaid")
    assert "ministry had less than 50,000.00 KZT free" in opening(summary)
    assert told(summary).count("stayed unpaid") == 1
    monkeypatch.setattr(verdicts, "MAX_PHRASES", 0)
    assert verdict(summary).startswith("the issuer of BILL defaulted on 50,000.00 KZT; ")
    assert "defaulted" in result_line(summary)


def test_a_calm_week_begins_with_what_settled():
    summary = api.run(week(ISSUE)).summary
    assert opening(summary).startswith("All settlements ")
    assert re.search(r"settled 2 of 2[^|]* 99,750.00 KZT", told(summary))


def test_a_party_that_was_cut_off_leads_the_summary():
    cut = '{ kind = "isolate", node = "oasis", at = "2027-03-02 10:30", for = "2h" }'
    summary = api.run(week(ISSUE, PAY, faults=cut)).summary
    assert opening(summary).startswith("For 2 h, oasis had no service; ")
    assert "delayed by 1 h 30 min" in opening(summary)
    assert "oasis client cut off" in told(summary)
    assert "held up 5.00 KZT at the worst moment; it waited up to 1 h 30 min |" in told(summary)
    assert "no service oasis: 2 h |" in told(summary)


def test_an_issue_that_reaches_its_deadline_blames_the_absent_issuer_and_not_the_buyer():
    absence = '{ kind = "crash", node = "ministry", at = "2027-03-01 09:30", for = "26h" }'
    scenario = week(ISSUE, faults=absence)
    first = overview_of(api.run(scenario).summary, scenario).opening
    assert "because the finance ministry was absent" in first


@pytest.mark.parametrize("is_compared", [True, False])
def test_the_opening_names_the_absent_firm_and_dependent_steps_follow_their_cause(is_compared):
    steps = (
        '{ at = "2027-03-01 10:00", onboard = "ama", by = "falcon" }',
        '{ at = "2027-03-01 11:00", pay = "5 KZT", from = "lotus", to = "ama" }',
    )
    more = 'faults = [{ kind = "crash", node = "falcon", at = "2027-03-01 09:00" }]\n'
    more += 'expect.beside = "undisturbed"' * is_compared
    summary = api.run(week(*steps, text="\n" + more + WEEK.replace("= 5\n", "= 6\n"))).summary
    assert "stayed unpaid (a payment), because falcon was " in opening(summary)
    assert "falcon client down, 1 Mar 09:00 to the end" in told(summary)
    root, dependent = failed_steps(summary, Names(summary))
    assert (root.text, root.is_dependent) == ("onboard ama", False)
    assert (dependent.outcome, dependent.is_dependent) == (f"it needs {root.place}", True)


def test_an_unpaid_redemption_names_its_frozen_issuer():
    summary = api.run(week(ISSUE, FREEZE.replace("oasis", "ministry"))).summary
    assert "because the cash of the issuer, ministry, was frozen." in opening(summary)


@pytest.mark.filterwarnings("ignore:.*needs a business day")  # nothing pays a coupon here
def test_a_late_issue_of_cash_has_no_payer():
    issue = '{ at = "2027-03-01 12:00", issue = "5 KZT", to = "lotus" }'
    crash = '{ kind = "crash", node = "cb", at = "2027-03-01 11:00", for = "8h" }'
    summary = api.run(week(issue, faults=crash)).summary
    assert "late (a cash issue)" in opening(summary)
    assert [line.party for line in summary.money.payers] == [""]


@pytest.mark.filterwarnings("ignore:.*needs a business day")  # nothing pays a coupon here
def test_a_silent_validator_is_silent_from_the_start_of_its_fault():
    silent = (
        '{ kind = "byzantine", nodes = ["v0", "v1"], behaviour = "silent", '
        'at = "2027-03-02 10:58", for = "3m" }'
    )
    scenario = week(PAY, faults=silent, text='\nexpect.safety = "ignore"' + WEEK)
    assert "2 Mar 10:58 to 11:01" in told(api.run(scenario).summary)


@pytest.mark.parametrize(("length", "is_named"), [("2s", False), ("10s", True)])
def test_short_summary_names_an_outage_that_causes_its_warning_mark(length, is_named):
    split = {"kind": "partition", "groups": [["ministry", "central-bank"]], "at": "5s"}
    settings = {"faults": [{**split, "for": length}], "consensus.signatures": "fast"}
    words = brief_words(api.run("sandbox", settings).summary)
    assert ("! no violation found" in words) == is_named
    assert ("service stopped for 10." in words) == is_named


def test_result_and_summary_name_the_same_culprits_if_only_a_forks_inquiry_finds_one():
    run = api.run("fork-bond")
    assert run.summary.highlights.culprits == ("exchange-a",)
    assert run.result.culprits == run.summary.culprits == ("exchange-a", "exchange-b")
