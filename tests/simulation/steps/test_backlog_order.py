"""In real days, a backlog of cash transfers drains in the planned order."""

import pytest

import chainsim
from chainsim.runs.follow_ups.loads.joint_load import steady_load
from chainsim.studies.planning.capacity.bisection import Bisection
from chainsim.studies.planning.capacity.limit import parse_limit
from chainsim.studies.planning.capacity.search import CapacitySearch
from chainsim.studies.planning.capacity.trials import Trials
from chainsim.studies.planning.measuring import measure
from scenarios.loader import load_text
from scenarios.plan.submissions import plan_of

MARKET = """
schema = 6
name = "backlog"
seed = 3
duration = 2027-03-01T23:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
consensus.signatures = "fast"
validators = 4
cities = ["islamabad", "karachi", "islamabad", "dubai"]
faults = [{ kind = "crash", node = "city:karachi", at = 2027-03-01T13:00:00, for = "2h" }]
expect.beside = "undisturbed"

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank", city = "karachi" },
  { id = "ash", role = "bank", city = "karachi" },
  { id = "birch", role = "bank", city = "karachi" },
  { id = "cedar", role = "bank", city = "karachi" },
]
accounts = [
  { id = "ash/cash", owner = "ash", balance = ["10000000.00 EUR"] },
  { id = "birch/cash", owner = "birch", balance = ["10000000.00 EUR"] },
  { id = "cedar/cash", owner = "cedar", balance = ["10000000.00 EUR"] },
]

[[workload]]
kind = "days"

[[workload]]
kind = "transfers"
rate = "3/h"
arrivals = "random"
smallest = "1000000.00 EUR"
largest = "9000000.00 EUR"
"""


def load(*settings, report=None):
    return load_text(MARKET, overrides=settings, report=report)


@pytest.mark.slow
def test_banks_that_return_together_lose_nothing_in_a_screened_or_full_run():
    starts = {"faults[0].at": ["2027-03-01T13:00..2027-03-01T13:00/1h"]}
    (row,) = chainsim.vary(load(), starts, screen=True, jobs=1).rows
    for money in (row.estimate, row.money):
        assert money.impact("EUR").figure("value_failed_or_late") == 0


@pytest.mark.slow
def test_backlog_after_a_halt_needs_no_extra_liquidity_whenever_it_ends():
    scenario = load(
        "faults[0].node=city:islamabad",
        'workload[1]={kind="transfers", rate="12/h", arrivals="random", queue=true, '
        "start=2027-03-01T13:00:00, stop=2027-03-01T15:00:00}",
    )
    rows = chainsim.vary(scenario, {"faults[0].for": ["2h", "2h1s"]}, jobs=1).rows
    assert [row.money.impact("EUR").figure("extra_liquidity") for row in rows] == [0, 0]


# Old version: up to schema 3, transfers had no order.
@pytest.mark.parametrize("setting", ["schema=3", "calendar.day=1h", "ordered=false"])
def test_transfers_have_no_order_in_older_schemas_and_compressed_days(setting):
    plan = plan_of(load(setting))
    assert {step.ordering for step in plan if step.type == "TRANSFER"} == {"none"}


@pytest.mark.slow
@pytest.mark.parametrize("base", ["sovereign-week", "national-day"])
def test_variant_of_a_shipped_stress_test_has_the_same_workloads_as_its_base(base):
    assert load_text(f'extends = "{base}"').workload == chainsim.load(base).workload


SLOW_NETWORK = """
schema = 6
name = "slow"
duration = "60s"
validators = 4
calendar.day = "24h"
consensus = { signatures = "fast", block_max_txs = 5 }
cpu.execute = "100ms"
genesis.include = "cash"
workload = [{ kind = "transfers", rate = "20/s", arrivals = "random", start = "1s", stop = "9s" }]
"""


@pytest.mark.slow
def test_overload_shows_in_the_backlog_and_latency_of_ordered_transfers():
    scenario = load_text(SLOW_NETWORK)
    row = measure(scenario, (), steady_load(scenario))
    assert row.is_growing
    assert row.metrics["finality_max"] > 8_000_000  # 160 transfers take 16 s, and arrive in 8 s


def test_capacity_search_makes_the_same_runs_as_under_schema_3():
    def first_run(*settings):
        search = CapacitySearch(
            Trials(
                lambda point: load_text(SLOW_NETWORK, overrides=(*settings, *point)),
                "workload[0].rate",
                parse_limit("finality_max <= 5s"),
            )
        )
        return plan_of(next(search.steps(Bisection("5/s", "20/s"))).args[0])

    assert first_run() == first_run("schema=3") != first_run("workload[0].ordered=true")
