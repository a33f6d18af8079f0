"""Finality describes a market's business, and not the transactions that every business day has."""

import pytest

from chainsim import run
from chainsim.report.wording.summary.figure_texts import blocks_text
from scenarios.loader import load_text

MARKET = """
schema = 6
name = "routine"
consensus.signatures = "fast"
calendar = { start = 2027-03-01, hours = "10:00-16:00" }
[genesis]
include = "none"
currencies = ["BDT"]
parties = [
  { id = "state", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "a", role = "bank", balance = ["9000 BDT"] },
  { id = "b", role = "bank", balance = ["9000 BDT"] },
]
series = [{ id = "GOLD", instrument = "commodity", unit = "oz", price = "200000 BDT" }]
"""
DAYS = '{ kind = "days", per_usd = { BDT = 122 } }'
GOLD = '{ kind = "commodity", series = "GOLD", price = 200000 }'
BURST = 'rate = "20/s", start = "11h", stop = "11h200ms"'
FIGURES = (
    *("finality_p50", "finality_p99", "finality_max", "finality_mean"),
    *("submit_to_final_p50", "submit_to_final_p99", "load_p50"),
)


def market(days, *workloads, settings=()):
    overrides = [f"duration={days}d", f"workload=[{', '.join(workloads)}]", *settings]
    return run(load_text(MARKET, overrides=overrides))


@pytest.mark.parametrize("kind", ["transfers", "requests"])
def test_finality_is_that_of_the_business_however_many_idle_days_follow(kind):
    burst = f'{{ kind = "{kind}", {BURST} }}'
    short, long = (market(days, burst, DAYS, GOLD) for days in (1, 4))
    for name in FIGURES:
        assert long.summary.figures[name] == short.summary.figures[name], name
    assert long.summary.finality_stages_us == short.summary.finality_stages_us
    timed = [row for row in long.requests.rows() if row["finality_us"] is not None]
    assert [row["type"] for row in timed] == ["TRANSFER" if kind == "transfers" else "NOOP"] * 4
    assert (long.summary.transactions.final, long.summary.transactions.daily) == (20, 16)
    assert "with 20 transactions (16 routine)" in blocks_text(long.summary)


def test_a_run_with_only_routine_transactions_is_measured_by_those():
    routine = market(2, DAYS)
    waits_us = routine.requests["wait_us"]
    assert list(routine.requests["finality_us"]) == list(waits_us)
    assert routine.summary.figures["finality_max"] == max(waits_us)


def test_a_delayed_opening_counts_for_the_longest_wait_but_not_for_a_limit_on_finality():
    settings = ('faults=["crash node=v0,v1 at=1d for=1m"]', "expect.finality_p99=1s")
    delayed = market(2, f'{{ kind = "transfers", {BURST} }}', DAYS, settings=settings)
    assert delayed.summary.figures["longest_wait"] > 59_000_000
    (limit,) = [line for line in delayed.summary.expectations if line.subject == "finality_p99"]
    assert limit.ok
    assert limit.covered.startswith("4 transactions, but not 4 of the daily routine;")
