"""A summary begins with the worst concern, its amount and its cause."""

import pytest

import chainsim as api
from chainsim.report.narrative import seats
from chainsim.report.outages import absences
from chainsim.results.judging import verdict as verdicts
from chainsim.results.judging.verdict import full_verdict, result_line, verdict
from chainsim.results.story.facts import story_of
from chainsim.results.story.names import Names
from chainsim.results.story.wording import sentences_of
from scenarios.loader import load_text
from tests.simulation.studies.estimated import estimate

WEEK = """
schema = 5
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
    return sentences_of(story_of(summary))[0]


@pytest.mark.parametrize(("code", "concerns"), [("E_FROZEN", ()), ("any", ("untested-order",))])
def test_only_an_expected_refusal_turns_the_wait_for_an_order_into_a_note(code, concerns):
    expected = '{ pay = "5 KZT", from = "oasis", to = "lotus", expect_code = "E_FROZEN" }'
    second = expected.replace("E_FROZEN", code)
    summary = api.run(week(ISSUE, FREEZE, expected, second, faults=OUTAGE)).summary
    assert summary.outcome.concerns == concerns
    assert ("a step of oasis waited for the freeze" in full_verdict(summary)) == (not concerns)
    assert ("to let them race" in str(sentences_of(story_of(summary))).lower()) == bool(concerns)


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


def test_a_freeze_leads_the_verdict_and_the_story():
    summary = api.run(week(ISSUE, FREEZE, PAY)).summary
    assert verdict(summary).startswith("5.00 KZT was blocked by a freeze; an expectation fails")
    assert "blocked by a freeze" in result_line(summary)
    assert opening(summary).startswith("5.00 KZT was blocked")


def test_a_default_goes_before_a_larger_failure_and_is_never_cut(monkeypatch):
    spend = PAY.replace("03-02", "03-03").replace("5 KZT", "80000 KZT")
    summary = api.run(week(ISSUE, spend, text=WEEK.replace("100000 KZT", "1 KZT"))).summary
    assert opening(summary).startswith("50,000.00 KZT missed its deadline and stayed unpaid")
    assert "ministry lacked the cash" in opening(summary)
    assert " ".join(sentences_of(story_of(summary))).count("stayed unpaid") == 1
    monkeypatch.setattr(verdicts, "LINE_WIDTH", 10)
    assert verdict(summary).startswith("the issuer of BILL defaulted on 50,000.00 KZT; ")
    assert "defaulted" in result_line(summary)


def test_a_calm_week_begins_with_what_settled():
    summary = api.run(week(ISSUE)).summary
    assert "settled on time: 99,750.00 KZT" in opening(summary)
    assert seats(summary, Names(summary)).endswith("held by v0, v1, v2 and v3.")


def test_a_party_that_was_cut_off_leads_the_story_and_has_a_bar():
    cut = '{ kind = "isolate", node = "oasis", at = "2027-03-02 10:30", for = "2h" }'
    summary = api.run(week(ISSUE, PAY, faults=cut)).summary
    assert "oasis was cut off" in opening(summary)
    assert "held up 5.00 KZT" in opening(summary)
    ((label, bar),) = absences(summary.service, Names(summary), 65)  # a cell is an hour
    assert (label, bar) == ("oasis: cut off for 2 h", [(False, 34), (True, 3), (False, 28)])


def test_an_issue_that_reaches_its_deadline_blames_the_absent_issuer_and_not_the_buyer():
    absence = '{ kind = "crash", node = "ministry", at = "2027-03-01 09:30", for = "26h" }'
    scenario = week(ISSUE, faults=absence, text=WEEK.replace("schema = 5", "schema = 6"))
    first = sentences_of(story_of(api.run(scenario).summary, scenario))[0]
    assert first.startswith("Because the finance ministry was absent")
