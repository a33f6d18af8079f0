"""Uptime follows from what parties could do, and not from who happens to be waiting."""

import pytest

from chainsim.runs.build import build
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SECOND = 1_000_000
HOUR = 3600 * SECOND
PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
TEXT = """
schema = 6
name = "uptime"
duration = "44h"
validators = 4
consensus.signatures = "fast"
calendar = { start = 2027-11-01, day = "24h", hours = "09:00-17:00" }
genesis.include = "none"
genesis.currencies = ["KES"]
genesis.parties = [
  { id = "idle", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "a", role = "bank" }, { id = "b", role = "bank" },
]
genesis.accounts = [
  { id = "a/cash", owner = "a", balance = ["900.00 KES"] },
  { id = "b/cash", owner = "b", balance = ["900.00 KES"] },
]
"""
LAST_VOTE = {"pbft": "commit", "qbft": "commit", "raft": "append-reply"}


def fault(kind, at, length, *nodes, more=""):
    named = f", nodes = {list(nodes)}" * bool(nodes)
    return f'{{ kind = "{kind}", at = "{at}", for = "{length}"{named}{more} }}'


def run(*faults, protocol="pbft", payments=(("a", "10h"), ("b", "15h")), settings=(), needs=None):
    """Two days of eight opening hours, with a payment by each (party, time)."""
    body = '{{ source = "{}/cash", target = "{}/cash", amount = "1.00 KES" }}'.format
    steps = ", ".join(
        f'{{ at = "{at}", from = "{who}", tx = "TRANSFER", body = {body(who, "ab".strip(who))} }}'
        for who, at in payments
    )
    workload = f'[{{ kind = "days", start = "0s" }}, {{ kind = "script", steps = [{steps}] }}]'
    text = f"{TEXT}workload = {workload}\nfaults = [{', '.join(faults)}]"
    scenario = load_text(text, overrides=[f"consensus.protocol={protocol}", *settings])
    return build(scenario, memoise=True, needs=needs).run()


def down_s(result):
    return result.metrics["time_down"] / SECOND


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(("kind", "length", "hours"), [("crash", "20h", 8), ("isolate", "13h", 2)])
def test_opening_hours_before_the_day_is_opened_are_an_outage(protocol, kind, length, hours):
    result = run(fault(kind, "22h", length, "cb"), protocol=protocol)
    assert down_s(result) == pytest.approx(hours * 3600, abs=10)
    reason = result.service.longest_outage().origin.reason
    assert (reason.kind, reason.subject, reason.faults) == ("day-not-opened", "2027-11-02", (0,))


def test_finality_leaves_out_the_wait_for_a_central_bank_that_is_down():
    result = run(fault("crash", "22h", "20h", "cb"), payments=[("a", "34h")])
    assert result.metrics["finality_max"] < SECOND < 7 * HOUR < result.metrics["longest_wait"]


def test_a_day_that_opens_late_but_before_its_opening_hours_costs_nothing():
    assert run(fault("crash", "22h", "10h", "cb")).service.outages() == []


@pytest.mark.parametrize(
    ("kind", "nodes", "seconds"),
    [
        ("isolate", ("idle", "cb", "a", "b"), 600),
        ("isolate", ("cb", "a", "b"), 0),
        ("isolate", ("a", "b"), 0),
        ("crash", ("cb", "a", "b"), 0),
    ],
)
def test_the_service_is_down_if_no_party_could_reach_it(kind, nodes, seconds):
    assert down_s(run(fault(kind, "11h", "10m", *nodes))) == seconds


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(
    ("action", "crash_at"),
    [("drop = true", "9h59m"), ("drop = true, probability = 0.99999", "10h1m")],
)
def test_a_stall_lasts_as_long_as_its_fault_although_the_waiting_client_crashes(
    protocol, action, crash_at
):
    stall = fault("mangle", "9h59m30s", "150s", more=f', type = "{LAST_VOTE[protocol]}", {action}')
    crash = fault("crash", crash_at, "1h", "a")
    result = run(stall, crash, protocol=protocol, needs=frozenset({"service"}))
    assert down_s(result) == pytest.approx(150, abs=10)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_lost_votes_that_leave_a_quorum_are_no_outage(protocol):
    lost = fault("mangle", "9h59m", "2m", more=', from = "v3", type = "commit", drop = true')
    assert down_s(run(lost, protocol=protocol)) == 0


def test_the_loss_of_nearly_all_replies_on_ordered_links_is_an_outage():
    lost = fault("mangle", "10h", "1m", more=', type = "reply", drop = true, probability = 0.9999')
    assert down_s(run(lost, protocol="raft")) == pytest.approx(60, abs=10)


def test_elections_that_fail_are_an_outage_although_no_client_waits():
    slow = fault("slow-fsync", "11h", "1m", "v0", "v1", "v2", "v3", more=", factor = 2000")
    result = run(slow, fault("crash", "11h", "1h", "primary"), protocol="raft")
    assert down_s(result) == pytest.approx(60, abs=10)


def test_the_wait_of_a_client_that_is_cut_off_is_no_stop_of_the_service():
    result = run(fault("isolate", "9h30m", "7h", "v0", "a"))
    assert down_s(result) == pytest.approx(4, abs=0.5)
    assert [note for check in result.checks for note in check.notes] == []


@pytest.mark.parametrize(("length", "share"), [("9h", 1_000_000), ("24h", 500_000)])
def test_throughput_in_real_days_counts_what_was_final_on_its_planned_day(length, share):
    """The plan has two openings and two payments. The second opening is on its day either way."""
    outage = fault("crash", "9h15m", length, "v0", "v1", "v2", "v3")
    result = run(outage, settings=["expect.beside=undisturbed"])
    assert result.metrics["beside_throughput_ppm"] == share
