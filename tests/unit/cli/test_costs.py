"""``chainsim costs``: measurements match the run, and scale to a day by duration."""

from __future__ import annotations

import json

import pytest

from chainsim.runs.build import build
from chainsim.runs.costs import DAY_US, measure
from consensus.encoding import encode
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim


def test_costs_match_the_traffic_signatures_and_blocks_of_the_run() -> None:
    scenario = load("quick", ["consensus.signatures=fast"])
    costs, result = measure(scenario), build(scenario).run()
    assert (costs.final, costs.blocks) == (200, result.height)
    assert costs.chain_bytes == sum(len(encode(block)) for block in result.chain)
    votes = 2 * costs.blocks  # PREPARE and COMMIT; the primary proposes and commits
    for done in costs.work.values():
        assert done.signatures >= votes + costs.final  # and a reply to each request
    assert costs.grown_bytes < 1000  # transfers move money, and leave nothing else
    assert sum(costs.lines.values()) > 200 * 100


def test_trades_option_simulates_the_requested_daily_volume(chainsim: Chainsim) -> None:
    cheap = ("--set", "consensus.signatures=fast", "--set", "consensus.status_interval=30s")
    done = chainsim("costs", "quick", *cheap, "--trades", "10,000/day", "--json")
    assert done.returncode == 0, done.stderr
    costs = json.loads(done.stdout)
    assert 9_500 <= costs["final"] * DAY_US / costs["virtual_time_us"] <= 10_500
    words = chainsim("costs", "quick", *cheap, "--trades", "10000/day").stdout
    assert "a year on each validator's disk" in words
    assert max(map(len, words.splitlines())) <= 80


@pytest.mark.parametrize("trades", ["many", "5/day", "10/s", "0/hour"])
def test_costs_rejects_an_invalid_trade_rate(chainsim: Chainsim, trades: str) -> None:
    done = chainsim("costs", "quick", "--trades", trades)
    assert done.returncode == 2
    assert "--trades requires" in done.stderr
