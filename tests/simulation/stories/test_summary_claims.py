"""The summary claims only what a run has tested, and a verdict that isn't good says why."""

import json
from typing import get_args

import pytest
from msgspec import UNSET
from msgspec.structs import replace

import chainsim as api
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.story.result_line import REASONS, result_line
from chainsim.results.values.outcome import Concern
from scenarios.loader import load_text
from tests.unit.cli.printed import brief_words, fits_one_screen, invoke

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "claims"
duration = "26h"
validators = 4
calendar.start = 2027-03-01
consensus.signatures = "fast"
steps = [{steps}]
faults = {faults}
{settings}

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  {{ id = "central-bank", role = "central-bank" }},
  {{ id = "east", role = "bank", balance = ["1m USD"] }},
  {{ id = "west", role = "bank" }},
]
"""
DAYS = 'workload = [{ kind = "days" }]'
HOURS = 'calendar.hours = "09:00-17:00"'
LIMIT = 'expect.metric = ["longest outage <= 1s"]'
COMPRESSED = 'calendar.day = "12h"'
OVERNIGHT = "crash nodes=v2,v3 at=23:45 for=40m"
IDLE_CRASH = "crash node=primary at=11:00 for=10m"


def pay(at, more=""):
    return f'{{ at = "{at}", pay = "10 USD", from = "east", to = "west"{more} }}'


def market(*faults, steps=None, settings=""):
    steps = ", ".join(steps or [pay("10:00")])
    return MARKET.format(steps=steps, faults=json.dumps(faults), settings=settings)


def run(*faults, **parts):
    result = api.run(load_text(market(*faults, **parts), "claims"))
    assert result.summary.outcome.violated or fits_one_screen(result.summary, result.scenario)
    return result.summary, brief_words(result.summary, result.scenario)


def test_payment_without_a_deadline_has_its_delay_and_is_never_on_time():
    outage = "crash nodes=v2,v3 at=1425m for=40m"
    summary, words = run(outage, steps=[pay("1430m")], settings=COMPRESSED)
    assert "1 of 1 settled, for 10.00 USD; no deadline, longest delay 35 min" in words
    assert "on time" not in words + full_verdict(summary)
    assert summary.money.count("on_time") == 1  # the figures stay


@pytest.mark.parametrize("settings", ["", DAYS, HOURS])
def test_payment_that_meets_a_deadline_is_called_not_late(settings):
    _, words = run(settings=settings)
    assert "All settlements were on time" in words
    assert "1 of 1 settled, none late, for 10.00 USD" in words


def test_payments_with_and_without_a_deadline_both_count_as_settled():
    # No day is opened for the second payment.
    day = 'workload = [{ kind = "days", count = 1 }]'
    _, words = run(steps=[pay("10h"), pay("25h")], settings=f"{COMPRESSED}\n{day}")
    assert "2 of 2 settled, none late" in words
    assert "1 had no deadline, their longest delay" in words
    assert "were on time" not in words


def test_run_that_recorded_no_deadlines_is_not_called_on_time():
    summary, _ = run(settings=DAYS)
    money = replace(summary.money, details=replace(summary.money.details, timing=UNSET))
    words = brief_words(replace(summary, settlements=money))
    assert "settled 1 of 1 settled, for 10.00 USD" in words
    assert "on time" not in words


@pytest.mark.parametrize(
    "fault",
    [
        IDLE_CRASH,
        "pause node=primary at=11:00 for=10m",
    ],
)
def test_fault_between_two_requests_is_untested_and_so_is_the_limit(fault):
    summary, words = run(fault, steps=[pay("10:00"), pay("12:00")], settings=LIMIT)
    assert (summary.exit_code, summary.faults[0].nothing) == (1, "")
    assert summary.outcome.concerns == ("untested-faults",)
    assert f"untested {fault.split()[0]} of" in words
    assert [line.title for line in summary.expectations if line.untested] == ["longest outage"]
    assert "kept serving" not in words
    assert "so send requests while it lasts" in words
    assert "untested" in full_verdict(summary)


def test_idle_client_that_crashes_is_untested_but_hides_no_outage():
    fault = "crash node=west at=11:00 for=10m"
    summary, _ = run(fault, steps=[pay("10:00"), pay("12:00")], settings=LIMIT)
    assert (summary.exit_code, summary.outcome.concerns) == (0, ("untested-faults",))
    assert summary.faults[0].unobserved == ()


@pytest.mark.parametrize(
    "faults",
    [
        ["crash node=primary at=09:50 for=600200ms"],  # The payment meets only its last moments.
        ["crash node=primary at=36000010ms for=10m"],  # It begins while the payment is under way.
        [IDLE_CRASH, "crash node=v3 at=11:05 for=100ms"],  # Together they cause a short outage.
    ],
)
def test_limit_is_untested_if_no_request_is_sent_and_served_during_a_fault(faults):
    limit = 'expect.metric = ["longest outage <= 5m"]'
    summary, _ = run(*faults, steps=[pay("10:00"), pay("12:00")], settings=limit)
    assert summary.exit_code == 1
    assert [line.title for line in summary.expectations if line.untested] == ["longest outage"]
    assert summary.faults[0].unobserved_spans.within(0, 86_400_000_000) > 590_000_000


@pytest.mark.parametrize("fault", ["restart node=primary", "change-view node=all"])
def test_untested_fault_that_is_too_short_to_miss_the_limit_only_warns(fault):
    summary, words = run(f"{fault} at=11:00", steps=[pay("10:00"), pay("12:00")], settings=LIMIT)
    assert (summary.exit_code, summary.outcome.concerns) == (0, ("untested-faults",))
    assert "! no violation found, but 1 fault met no request (untested)" in words


@pytest.mark.parametrize(
    "fault",
    [
        "crash node=v3 at=09:59 for=10m",
        "crash nodes=v2,v3 at=11:00 for=1s",  # an outage without requests
        "crash node=east at=09:59 for=10m",  # a request that can't be sent
        "rotate-key node=v3 at=11:00",  # it is a request itself
    ],
)
def test_fault_that_meets_a_request_or_causes_an_outage_is_tested(fault):
    summary, words = run(fault, settings=LIMIT)
    assert not summary.faults[0].untested
    assert "untested" not in words


def test_limit_is_untested_if_one_of_several_faults_is():
    summary, words = run("crash node=v3 at=09:59 for=10m", IDLE_CRASH, settings=LIMIT)
    assert [bool(fault.untested) for fault in summary.faults] == [False, True]
    assert any(line.untested for line in summary.expectations)
    assert "untested crash of v0 at 11:00" in words


def test_limit_is_untested_if_one_period_of_a_repeating_fault_is():
    summary, _ = run("crash node=v3 at=09:59 for=10m every=1h until=11:30", settings=LIMIT)
    assert [bool(fault.untested) for fault in summary.faults] == [False, True]
    assert any(line.untested for line in summary.expectations)
    assert "untested-faults" not in summary.outcome.concerns


def test_request_that_waits_for_its_own_client_does_not_test_a_validator():
    summary, _ = run("crash node=east at=09:59 for=3h", IDLE_CRASH)
    assert [bool(fault.untested) for fault in summary.faults] == [False, True]


def test_every_concern_has_a_reason():
    assert set(REASONS) == set(get_args(Concern))


@pytest.mark.parametrize(
    ("fault", "parts", "line"),
    [
        (OVERNIGHT, {}, "no violation found, but service was down for 40 min"),
        (
            OVERNIGHT,
            {"steps": [pay("23:50")], "settings": DAYS},
            "no violation found, but 1 settlement came late",
        ),
        (
            OVERNIGHT,
            {"settings": LIMIT},
            "an expectation fails: longest outage (wanted <= 1s, got 40 min",
        ),
        (
            IDLE_CRASH,
            {"steps": [pay("10:00", ', expect_code = "E_FUNDS"')]},
            'an expectation fails: the step "pay 10 USD',
        ),
        ("crash nodes=v2,v3 at=09:00", {}, "LIVENESS IS VIOLATED: the network stood still, as too"),
    ],
)
def test_closing_line_says_why_the_run_is_not_good(fault, parts, line):
    summary, _ = run(fault, **parts)
    assert result_line(summary).startswith(line)


def test_varied_runs_warn_of_an_untested_fault(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "claims.toml").write_text(market(IDLE_CRASH))
    code, output = invoke("run", "claims.toml", "--vary", "validators=4")
    assert code == 0
    assert "untested: 1 fault (crash) met no request" in " ".join(output.split())
