"""An overload in a scenario file delays settlements, and is limited by a resource."""

import pytest

from chainsim.report.wording.network.steady_load import load_limit_of
from tests.options import api_run

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

SECOND = 1_000_000
MARKET = """
schema = 6
name = "market"
duration = "60s"
validators = 4
consensus.signatures = "fast"
genesis.include = "none"
genesis.currencies = ["EUR"]
genesis.parties = [
  { id = "cb", role = "central-bank" },
  { id = "mof", role = "ministry" },
  { id = "north", role = "bank", balance = ["90000.00 EUR", "5000.00 EUR BOND"] },
  { id = "south", role = "bank", balance = ["90000.00 EUR"] },
]
genesis.series = [{ id = "BOND", instrument = "bond", coupon = "4%", maturity_date = 2030-03-01 }]
"""
SALE = 'steps = [{ sell = "1000 EUR BOND", from = "north", to = "south", for = "990 EUR" }]\n'
BESU = ("consensus.protocol=besu", "consensus.request_timeout=4s")


def load(rate, stop="5s"):
    return (
        f'workload = [{{ kind = "requests", rate = "{rate}/s", start = "100ms", stop = "{stop}" }}]'
    )


def summary_of(text, *settings):
    return api_run(MARKET + text, settings, trace="off").summary


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("rate", [5, 10], ids=["no request is late", "requests are late"])
def test_sale_without_a_time_is_delayed_by_an_overload(rate):
    figures = summary_of(SALE + load(rate), *BESU, "consensus.block_max_txs=3").figures
    assert figures["obligation_delay_max"] > 5 * SECOND
    assert figures["obligations_delayed"] == 1


def test_sale_without_a_time_is_not_delayed_by_slow_blocks_beside_a_light_load():
    figures = summary_of(SALE + load(1, "20s"), *BESU, "consensus.block_interval=3s").figures
    assert figures["obligation_delay_max"] > 7 * SECOND
    assert figures["obligations_delayed"] == 0


@pytest.mark.usefixtures("short_trials")
@pytest.mark.parametrize(
    ("settings", "limit"),
    [
        (("consensus.protocol=raft", "cpu.execute=200ms"), "cpu.execute"),
        ((*BESU, "network.bandwidth=48kbit"), "network.bandwidth"),
    ],
)
def test_overload_that_stops_the_service_is_limited_by_its_resource(settings, limit):
    summary = summary_of(load(15), *settings)
    (served,) = summary.load.steady
    assert summary.service.outages()
    assert (served.keeps_up, served.delay) == (False, "network")
    assert load_limit_of(served).name == limit


@pytest.mark.usefixtures("short_trials")
def test_overload_beside_a_crash_is_limited_by_its_setting():
    settings = *BESU, "consensus.block_max_txs=3", "--fault=crash node=v1 at=1s"
    (served,) = summary_of(load(10, "7s"), *settings).load.steady
    assert (served.delay, load_limit_of(served).name) == ("outage", "consensus.block_max_txs")


@pytest.mark.usefixtures("without_trials")
def test_mild_overload_gets_a_verdict_although_a_crash_interrupts_all_its_requests():
    settings = *BESU, "consensus.block_max_txs=6", "--fault=crash node=v3 at=0s"
    (served,) = summary_of(load(5, "7s"), *settings).load.steady
    assert served.probed_us
    assert served.keeps_up is False


def test_saturation_ends_with_the_run_although_the_checks_go_on():
    summary = summary_of(load(5), "duration=10s", "--fault=slow node=v3 factor=5000 at=1s")
    longest_us = max(use.saturated_us for use in summary.resources)
    assert summary.virtual_time_us // 2 < longest_us <= summary.virtual_time_us
