"""The fast path of screening gives the ordinary path's estimates, or is not taken."""

from functools import cache

import pytest

from chainsim import load
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.studies.stress.screening.estimates import Undisturbed
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.net_debits import NetDebits
from chainsim.studies.stress.screening.probe import FaultProbe
from chainsim.studies.stress.screening.punctual import Punctual
from chainsim.studies.stress.screening.rows import fresh_markets
from nodes.ledger.plain_payments import PlainPayments
from nodes.ledger.queues import queue_rules
from tests.simulation.studies.screened_day import DAY
from tools.acceptance.screening import both_paths

pytestmark = pytest.mark.slow

STEP = '[[workload.steps]]\nat = 2027-03-01T16:50:00\nfrom = "a"\n'
STREAM = """[[workload]]
kind = "transfers"
rate = "3/s"
start = 2027-03-01T10:59:40
stop = 2027-03-01T11:00:30
arrivals = "random"
largest = "500.00 EUR"
queue = true
ordered = true
deadline = "15s"
"""


@cache
def network():
    scenario = load(DAY)
    probe = FaultProbe(build(undisturbed(scenario)))
    return probe.health().pace, probe.schedule(scenario.faults)


def path_of(text):
    setup = build(undisturbed(load(text)))
    pace, _ = network()
    baseline = Undisturbed(setup, pace)
    return next(fresh_markets(setup, pace, baseline)), baseline, Market(setup, pace)


def test_both_paths_agree_over_two_days_with_credit_trades_a_log_and_urgent_payments():
    name, pairs = both_paths(0, has_credit=True)
    assert name == "fast"
    assert any(ordinary.amount("PKR", "value_failed") for _, ordinary in pairs)
    for fast, ordinary in pairs:
        assert fast == ordinary


@pytest.mark.parametrize("more", ["", ' { id = "c/other", owner = "c", balance = ["9.00 EUR"] },'])
def test_both_paths_agree_on_shared_blocks_a_full_queue_and_a_second_account(monkeypatch, more):
    monkeypatch.setattr(queue_rules, "MAX_WAITING_PER_PARTY", 5)
    path, baseline, market = path_of(DAY.replace("accounts = [", f"accounts = [{more}") + STREAM)
    _, schedule = network()
    ordinary = baseline.estimate(market, schedule)
    assert ordinary.queue_overflow
    assert (path.name, path.estimate(schedule)) == ("fast", ordinary)


@pytest.mark.parametrize(
    "step",
    [
        'tx = "PAYMENT_CANCEL"\nbody = { id = "a#1" }',
        'tx = "PAYMENT_QUEUE"\nbody = { source = "c/cash", target = "a/cash", amount = "1 EUR" }',
    ],
)
def test_a_cancellation_or_a_forbidden_payment_keeps_a_market_on_the_ordinary_path(step):
    assert path_of(DAY + STEP + step)[0].name == "ordinary"


@pytest.mark.parametrize(
    ("owner", "name", "mutant"),
    [
        (PlainPayments, "settle", lambda *_: ([], [])),
        (
            queue_rules.QueueRules,
            "settles_at_once",
            lambda _rules, _source, amount, free: amount <= free,
        ),
        (NetDebits, "book", lambda *_: None),
        (Punctual, "equivalent_rows", lambda _sums: ()),
    ],
)
def test_a_fast_path_that_changes_the_undisturbed_day_is_not_taken(
    monkeypatch, owner, name, mutant
):
    monkeypatch.setattr(owner, name, mutant)
    assert path_of(DAY + STREAM)[0].name == "fallback"
