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
def test_fault_between_two_requests_is_judged_by_the_stop_that_it_would_cause(fault):
    summary, words = run(fault, steps=[pay("10:00"), pay("12:00")], settings=LIMIT)
    assert (summary.exit_code, summary.outcome.concerns) == (1, ())
    assert 4_000_000 <= summary.figures["longest_recovery"] < 4_200_000
    assert "kept serving" not in words


@pytest.mark.parametrize("node", ["west", "v3"])
def test_idle_fault_that_would_stop_nothing_passes_a_limit(node):
    fault = f"crash node={node} at=11:00 for=10m"
    summary, _ = run(fault, steps=[pay("10:00"), pay("12:00")], settings=LIMIT)
    assert (summary.exit_code, summary.outcome.tone) == (0, "good")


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


def test_varied_runs_have_the_downtime_of_a_fault_that_no_request_met(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "claims.toml").write_text(market(IDLE_CRASH))
    code, output = invoke("run", "claims.toml", "--vary", "validators=4")
    assert code == 0
    down_us = api.run("claims.toml").summary.figures["time_down"]
    assert down_us > 4_000_000
    assert f"{down_us / 1e6:.2f} s" in output
